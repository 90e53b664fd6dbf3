/**
 * Reads and writes the head of the archive, one request at a time, and reports each result to head-watch.ts.
 *
 * After a write that has failed, the head is read again, and only its content counts. So a lost answer needs no case
 * of its own, except on a database: that shows a commit which its standby may lack.
 */
import type { ArchiveEvent, Head, HeadReading } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { HeadWatch } from './head-watch.ts'

/** A `probe` first proves that the peer can write. Its time counts for a hold, and so does that of a `watch`, which proves nothing. A `check` proves it too, but does not count. Only a `read` lists the tail. */
type ReadKind = 'read' | 'watch' | 'probe' | 'check'

interface RequestOptions {
  /** A time limit below the usual one. */
  readonly withinMs?: number | undefined
  /** Tells the asker that its request has ended, even if it has failed or was forgotten. */
  readonly onAnswer?: (() => void) | undefined
}

interface WriteOptions extends RequestOptions {
  /** Moves the inherited head and objects to this prefix. */
  readonly keptAs?: string | undefined
  /** True if no run can end beyond the tail of `reading`. */
  readonly isTailFinal?: boolean
}

interface Request extends Pick<RequestOptions, 'onAnswer'> {
  readonly kind: ReadKind | 'write'
  readonly sentMs: number
  isStale?: true
}

type Answer = Extract<ArchiveEvent, { type: 'head-accessed' }>

export class HeadAccess {
  /** `undefined` until the head is read, and after a request that has failed. */
  reading: HeadReading | undefined
  /** Why the last request has failed. A read that succeeds does not clear the failure of a write. */
  failure: string | undefined
  /** When this peer's last write that succeeded was sent. */
  writtenMs = -Infinity
  /** The head of that write, until another write is sent. */
  written: Head | null = null
  /** When a request has last proved that this peer may write. */
  provenMs = -Infinity
  /** When the last request that failed was sent. */
  failedMs = -Infinity
  readonly #watch: HeadWatch
  readonly #state: ZabState
  #request: Request | null = null
  #answeredMs = -Infinity
  #hasWriteFailed = false
  #writtenVersion: string | undefined

  constructor(state: ZabState, watch: HeadWatch) {
    this.#watch = watch
    this.#state = state
  }

  get isBusy(): boolean {
    return this.#request !== null
  }

  /** When the request in flight was sent; `Infinity` if there is none. */
  get sentMs(): number {
    return this.#request?.sentMs ?? Infinity
  }

  get isWriting(): boolean {
    return this.#request?.kind === 'write'
  }

  /** True if `reading` is the result of a write that this peer has seen succeed, and no more. */
  get isAcknowledged(): boolean {
    const { reading } = this
    return reading?.head ? reading.version === this.#writtenVersion && !reading.withoutTail : false
  }

  /** True if the asker of the request in flight waits for its answer. */
  get isAwaited(): boolean {
    return this.#request?.onAnswer !== undefined
  }

  /** Forgets the head, and the answer to a request in flight. */
  forget(): void {
    this.reading = undefined
    this.#answeredMs = -Infinity
    if (this.#request !== null) this.#request.isStale = true
  }

  /** For a follower, so that it does not report an old failure when it leads. */
  clearFailure(): void {
    this.failure = undefined
    this.#hasWriteFailed = false
  }

  /** Reads the head, unless a request is in flight, or one was answered within `intervalMs`. */
  read(kind: ReadKind, intervalMs: number, { withinMs, onAnswer }: RequestOptions = {}): void {
    const { nowMs, output } = this.#state
    if (this.isBusy || nowMs < this.#answeredMs + intervalMs) return
    this.#request = { kind, sentMs: nowMs, onAnswer }
    const proof =
      kind === 'check' ? ({ probes: true, isRoutine: true } as const) : { probes: kind === 'probe' }
    const scope = { greets: countsForHold(kind), listsTail: kind === 'read' }
    output.add({ type: 'read-head', ...proof, ...scope, withinMs })
  }

  /**
   * Replaces the head of `reading`, and raises its counter. Does nothing while a request is in flight.
   * Until a claim, the owner can confirm a run that begins inside the listed tail. A head that named the tail would hide it (B12).
   */
  write(head: Head, { withinMs, onAnswer, keptAs, isTailFinal }: WriteOptions = {}): void {
    const { reading } = this
    if (this.isBusy || reading === undefined) return
    this.#request = { kind: 'write', sentMs: this.#state.nowMs, onAnswer }
    this.written = null
    const [counter, version] =
      reading.head === null ? [1, null] : [reading.head.counter + 1, reading.version]
    const mayGrow =
      reading.head?.claimant === 0 && reading.head.chain === head.chain && isTailFinal !== true
    const withoutTail = reading.head === null || !mayGrow ? undefined : reading.withoutTail
    this.#state.output.add({
      type: 'write-head',
      head: { ...head, ...withoutTail, counter },
      version,
      withinMs,
      keptAs,
    })
  }

  onAccessed(answer: Answer): void {
    const request = this.#request
    this.#request = null
    if (request !== null && request.isStale !== true) this.#note(request, answer)
    request?.onAnswer?.()
  }

  #note({ kind, sentMs }: Request, { reading, failure }: Answer): void {
    const { nowMs } = this.#state
    if (kind === 'write') this.#hasWriteFailed = failure !== undefined
    if (failure !== undefined || kind !== 'read' || !this.#hasWriteFailed) this.failure = failure
    if (failure !== undefined) this.failedMs = sentMs
    else if (kind !== 'read' && kind !== 'watch') this.provenMs = nowMs
    if (kind === 'write' && reading !== undefined) {
      this.writtenMs = sentMs
      this.written = reading.head
      this.#writtenVersion = reading.head === null ? undefined : reading.version
    }
    // A conflict is no failure, so read again at once.
    this.#answeredMs = reading === undefined && failure === undefined ? -Infinity : nowMs
    this.reading = reading
    if (failure !== undefined) this.#watch.onFailed(sentMs)
    else if (reading === undefined) this.#watch.restartHold()
    else if (kind === 'write') this.#watch.onWritten(reading)
    else this.#watch.onRead(reading, countsForHold(kind), sentMs)
  }
}

function countsForHold(kind: ReadKind): boolean {
  return kind === 'watch' || kind === 'probe'
}
