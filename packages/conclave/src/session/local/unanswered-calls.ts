/**
 * Tracks a local session's in-flight writes and syncs by call id, and the reads that are queued behind those writes.
 * Replies from the session's peer settle them.
 *
 * Invariants: C1, a failed write reports its outcome as `not-applied` or `unknown`; C5 and C6, a read runs after all
 * writes that the session began before it.
 */
import {
  CallQueue,
  CoordinationError,
  type CallId,
  type Delivery,
  type Outcome,
  type WriteRequest,
  type Zxid,
} from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import {
  cancellationError,
  withStorageTrouble,
  onCancelled,
  type Cancellation,
} from '../../platform/cancellation.ts'
import { describeWrite, refusalError } from '../refusals.ts'
import { answerTo } from './session-results.ts'
import type { SessionHost } from './session-host.ts'

type Host = Pick<SessionHost, 'clock' | 'storageTrouble'>

/** A call in flight. Thousands can exist at once, so it stores nothing that can be derived. */
interface UnansweredCall {
  readonly call: CallId
  /** The write, or the name of a call that needs a quorum round: `sync`, `get /a`. */
  readonly subject: WriteRequest | string
  readonly resolve: (value: unknown) => void
  readonly reject: (error: CoordinationError) => void
  /** `null` if the call has neither signal nor timeout. */
  cancelState: CancelState | null
}

interface CancelState {
  /** Removes the listener of the signal and the timer. */
  readonly release: () => void
  /** Set when the caller cancels, to build the error once the core has reported the outcome. */
  cancellation: Cancellation | undefined
}

/** A read that waits for writes. */
export interface WaitingRead {
  /** The last write before the read. The read runs once this write and all earlier ones are settled. */
  readonly after: CallId
  /** `undefined` if the caller has cancelled. */
  run: (() => void) | undefined
}

/** The deliveries that settle a call. */
type Settling = Exclude<
  Extract<Delivery, { readonly call: CallId }>,
  { readonly type: 'wire-watches' | 'wire-readings' }
>

export class UnansweredCalls {
  readonly #host: Host
  readonly #onCancel: (call: CallId) => void
  readonly #writes = new CallQueue<UnansweredCall>()
  readonly #syncs = new CallQueue<UnansweredCall>()
  readonly #reads: WaitingRead[] = []
  #lastWrite: CallId = 0
  /** The last write that has failed with an unknown outcome, until a later one is answered; or 0. */
  #lastUnknown: CallId = 0
  /** Number of writes so far. */
  writeCount = 0

  /** `onCancel` informs the core that a caller has cancelled. */
  constructor(host: Host, onCancel: (call: CallId) => void) {
    this.#host = host
    this.#onCancel = onCancel
  }

  /** True while a write is unanswered. */
  get hasWrites(): boolean {
    return this.#writes.size > 0
  }

  /** True if a write that has failed can still take effect. */
  get hasUnknownWrites(): boolean {
    return this.#lastUnknown !== 0
  }

  /** Number of reads that wait for writes. */
  get readCount(): number {
    return this.#reads.length
  }

  /** Registers a write that the caller is about to submit. Resolves with its result. */
  addWrite<T>(call: CallId, request: WriteRequest, options: Call | undefined): Promise<T> {
    this.#lastWrite = call
    this.writeCount += 1
    return this.#add(this.#writes, call, request, options)
  }

  /**
   * Registers a sync that the caller is about to submit. Resolves after its quorum round. `what` names the call in
   * messages.
   */
  addSync(call: CallId, what: string, options: Call | undefined): Promise<Zxid> {
    return this.#add(this.#syncs, call, what, options)
  }

  /** Runs a read after all earlier writes are settled: at once, if none is unanswered. */
  afterWrites(run: () => void): WaitingRead | undefined {
    if (this.#writes.size === 0) {
      run()
      return undefined
    }
    const read: WaitingRead = { after: this.#lastWrite, run }
    this.#reads.push(read)
    return read
  }

  /** Settles a call, and then runs the reads that waited for it. Ignores calls that are no longer waiting. */
  settle(item: Settling): void {
    const unanswered = this.#writes.take(item.call) ?? this.#syncs.take(item.call)
    if (unanswered === undefined) return
    const { subject, cancelState, resolve, reject } = unanswered
    cancelState?.release()
    if (item.type === 'failed' && item.outcome === 'unknown')
      this.#lastUnknown = Math.max(this.#lastUnknown, item.call)
    else if (item.type !== 'failed' && item.type !== 'synced' && item.call > this.#lastUnknown)
      this.#lastUnknown = 0
    switch (item.type) {
      case 'reply':
        resolve(answerTo(subject, item.result, item.zxid))
        break
      case 'synced':
        resolve(item.zxid)
        break
      case 'refused':
        reject(
          typeof subject === 'string'
            ? failure(subject, item.refusal.code, 'not-applied', 'it was refused')
            : refusalError(item.refusal, subject, item.version),
        )
        break
      case 'failed': {
        const cancellation = item.code === 'ABORTED' ? cancelState?.cancellation : undefined
        reject(
          cancellation === undefined
            ? failure(subject, item.code, item.outcome, item.detail)
            : cancelled(subject, withStorageTrouble(cancellation, this.#host), item.outcome),
        )
        break
      }
    }
    this.#runReads()
  }

  /** Rejects all calls: no more answers will come. The calls in `unsent` never left the peer. */
  rejectAll(
    unsent: ReadonlySet<CallId>,
    errorOf: (what: string, outcome: Outcome) => CoordinationError,
  ): void {
    const waiting = [...this.#writes, ...this.#syncs]
    this.#writes.clear()
    this.#syncs.clear()
    for (const { call, subject, cancelState, reject } of waiting) {
      cancelState?.release()
      const isUnknown = typeof subject !== 'string' && !unsent.has(call)
      reject(errorOf(describe(subject), isUnknown ? 'unknown' : 'not-applied'))
    }
    this.#runReads()
  }

  /** Removes a cancelled sync. Returns whether it was unanswered. */
  forgetSync(call: CallId): boolean {
    const unanswered = this.#syncs.take(call)
    unanswered?.cancelState?.release()
    return unanswered !== undefined
  }

  #add<T>(
    queue: CallQueue<UnansweredCall>,
    call: CallId,
    subject: WriteRequest | string,
    options: Call | undefined,
  ): Promise<T> {
    return new Promise<unknown>((resolve, reject) => {
      const unanswered = { call, subject, resolve, reject, cancelState: null }
      queue.push(unanswered)
      if (options !== undefined) this.#watchCancellation(unanswered, options)
    }) as Promise<T>
  }

  /** Informs the core if the caller cancels. */
  #watchCancellation(unanswered: UnansweredCall, options: Call): void {
    const release = onCancelled(options, this.#host.clock, (cancellation) => {
      if (unanswered.cancelState !== null) unanswered.cancelState.cancellation = cancellation
      this.#onCancel(unanswered.call)
    })
    if (release !== undefined) unanswered.cancelState = { release, cancellation: undefined }
  }

  /** Runs the queued reads that no longer have an unanswered write before them. */
  #runReads(): void {
    if (this.#reads.length === 0) return
    const oldest = this.#writes.first?.call ?? Infinity
    let count = 0
    for (const read of this.#reads) {
      if (read.after >= oldest) break
      count += 1
    }
    for (const read of this.#reads.splice(0, count)) read.run?.()
  }
}

function describe(subject: WriteRequest | string): string {
  return typeof subject === 'string' ? subject : describeWrite(subject)
}

function failure(
  subject: WriteRequest | string,
  code: CoordinationError['code'],
  outcome: Outcome,
  detail: string,
): CoordinationError {
  const message = `${describe(subject)} failed: ${detail}`
  return new CoordinationError(code, message, { outcome, ...pathOf(subject) })
}

function cancelled(
  subject: WriteRequest | string,
  cancellation: Cancellation,
  outcome: Outcome,
): CoordinationError {
  const isUnknown = outcome === 'unknown' && typeof subject !== 'string'
  const so = isUnknown
    ? 'it was sent before, so it may be applied or not; read to know'
    : 'nothing was applied'
  return cancellationError(cancellation, describe(subject), {
    outcome: isUnknown ? 'unknown' : 'not-applied',
    so,
    ...pathOf(subject),
  })
}

function pathOf(subject: WriteRequest | string): { readonly path?: string } {
  return typeof subject !== 'string' && 'path' in subject ? { path: subject.path } : {}
}
