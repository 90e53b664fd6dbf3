/**
 * Reads and writes the head of the archive, one request at a time, and measures how long the head has stayed unchanged.
 *
 * After a write that has failed, the head is read again, and only its content counts. So a lost answer needs no case
 * of its own.
 */
import type { ArchiveEvent, Head, HeadReading } from '../../step/archive.ts'
import type { ZabState } from '../../zab/state.ts'
import { maxPollGapMs } from './timing.ts'

export class HeadAccess {
  /** `undefined` until the head is read, and after a request that has failed. */
  reading: HeadReading | undefined
  /** Why the last request has failed. A read that succeeds does not clear the failure of a write. */
  failure: string | undefined
  /** When this peer's last write that succeeded was sent. */
  writtenMs = -Infinity
  /** When a read has last shown that another peer has written the head. */
  changedMs = -Infinity
  readonly #state: ZabState
  #request: {
    readonly kind: 'read' | 'probe' | 'write'
    readonly sentMs: number
    isStale?: true
  } | null = null
  #answeredMs = -Infinity
  #hasWriteFailed = false
  /** From the answer of the first probing read that showed this version, to the request of the last one. */
  #unchanged: { readonly version: string; readonly fromMs: number; upToMs: number } | null = null

  constructor(state: ZabState) {
    this.#state = state
  }

  get isBusy(): boolean {
    return this.#request !== null
  }

  /** How long the head has certainly not changed, while this peer could both read and write (B3). */
  get unchangedMs(): number {
    return this.#unchanged === null ? 0 : this.#unchanged.upToMs - this.#unchanged.fromMs
  }

  /** Forgets the head, and the answer to a request in flight. */
  forget(): void {
    this.reading = undefined
    this.#unchanged = null
    this.#answeredMs = -Infinity
    if (this.#request !== null) this.#request.isStale = true
  }

  /** Reads the head, unless a request is in flight, or one was answered within `intervalMs`. */
  read(probes: boolean, intervalMs: number): void {
    const { nowMs, outbox } = this.#state
    if (this.isBusy || nowMs < this.#answeredMs + intervalMs) return
    this.#request = { kind: probes ? 'probe' : 'read', sentMs: nowMs }
    outbox.add({ type: 'read-head', probes })
  }

  /** Replaces the head of `reading`, and raises its counter. Does nothing while a request is in flight. */
  write(head: Head): void {
    const { reading } = this
    if (this.isBusy || reading === undefined) return
    this.#request = { kind: 'write', sentMs: this.#state.nowMs }
    const [counter, version] =
      reading.head === null ? [1, null] : [reading.head.counter + 1, reading.version]
    this.#state.outbox.add({ type: 'write-head', head: { ...head, counter }, version })
  }

  onAccessed({ reading, failure }: Extract<ArchiveEvent, { type: 'head-accessed' }>): void {
    const request = this.#request
    this.#request = null
    if (request === null || request.isStale === true) return
    const { nowMs } = this.#state
    const { kind, sentMs } = request
    if (kind === 'write') this.#hasWriteFailed = failure !== undefined
    if (failure !== undefined || kind !== 'read' || !this.#hasWriteFailed) this.failure = failure
    if (kind === 'write' && reading !== undefined) this.writtenMs = sentMs
    // A conflict is no failure, so read again at once.
    this.#answeredMs = reading === undefined && failure === undefined ? -Infinity : nowMs
    this.reading = reading
    const before = this.#unchanged
    if (kind !== 'probe' || !reading?.head) this.#unchanged = null
    else if (before?.version === reading.version && sentMs - before.upToMs < maxPollGapMs)
      before.upToMs = sentMs
    else {
      if (before !== null && before.version !== reading.version) this.changedMs = nowMs
      this.#unchanged = { version: reading.version, fromMs: nowMs, upToMs: nowMs }
    }
  }
}
