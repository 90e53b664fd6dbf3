/**
 * Times out calls that get no reply from the ensemble. All calls with the default timeout share one timer, so a call
 * costs little more than its promise. That timeout measures lack of progress, not time in the queue: every reply from a
 * quorum restarts it for all pending calls, unless the shared storage is slow. So does the app's first session.
 */
import { CoordinationError, type Call, type CoordinationErrorDetails } from '@conclave/core'
import { messageOf, TransientSet } from '@conclave/core/internal'
import { beginCall } from '@conclave/runtime'
import { after, link, listen, type Abortable, type LinkedSignal } from '../abort-signals.ts'
import { withNote, type Clock } from '../clock.ts'
import { codeOf } from '../error-codes.ts'
import { chargeOutages, maxOutageMs, type StorageWitness } from './storage-outage.ts'
import { explainSilence, gaveUp, maxStartMs, type Waited } from './wait-timeout.ts'

/** The timeout of a call without `timeoutMs`, the same as for `tryLock`. */
const defaultLimitMs = 4_000
/** The same for a call with `isBrief`. */
const briefLimitMs = 1_000
const tickMs = 250
/** Replaces the default timeout while an answer is unlikely. */
const failFastMs = 50

/** What a call needs for its answer: a `commit`, the confirmation of a `quorum`, or only its `replica`. */
export type Need = 'commit' | 'quorum' | 'replica'

interface TimeoutHost extends StorageWitness {
  readonly clock: Clock
  readonly closing: Abortable
}

type WaitingCall = Pick<
  PendingCall<unknown>,
  'sinceTick' | 'isBrief' | 'behind' | 'giveUp' | 'fail'
>

/** When a group of reads last got an answer. */
export interface Progress {
  tick: number
}

/** A call that has not settled yet. */
export class PendingCall<T> {
  readonly promise: Promise<T>
  /** What the call does, such as `set of map codes`. */
  readonly what: string
  /** The tick at which the call began. Only set if the default timeout applies. */
  sinceTick = 0
  /** See `TimedCall`. */
  isBrief = false
  /** Set while a read waits behind others of its burst. Their answers restart its default timeout. */
  behind: Progress | undefined
  /** True while the call is part of a write whose outcome is unknown. */
  isSent = false
  isSettled = false
  /** What the call waits for, if that is not the ensemble. */
  obstacle: string | undefined
  readonly #path: string | undefined
  readonly #onSettled: () => void
  readonly #endCall = beginCall()
  #resolve: (result: T) => void = ignore
  #reject: (error: unknown) => void = ignore
  #over: LinkedSignal | undefined

  constructor(what: string, path: string | undefined, onSettled: () => void) {
    this.what = what
    this.#path = path
    this.#onSettled = onSettled
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  /** A signal that is released when the call resolves, and aborted when it rejects. */
  get over(): LinkedSignal {
    return (this.#over ??= link())
  }

  resolve(result: T): void {
    if (!this.#settle()) return
    this.#over?.release()
    this.#resolve(result)
  }

  reject(error: unknown): void {
    if (!this.#settle()) return
    this.#over?.abort(error)
    this.#reject(error)
  }

  /** Rejects with a wrapper around an error that several calls share, such as a failed batch. */
  fail(cause: unknown): void {
    if (this.isSettled) return
    const message = `${this.what} failed: ${messageOf(cause)}`
    this.reject(new CoordinationError(codeOf(cause) ?? 'ABORTED', message, this.#details(cause)))
  }

  /** Rejects because the signal of the caller has aborted. */
  cancel(cause: unknown): void {
    const message = `${this.what} was cancelled: its signal aborted`
    this.reject(new CoordinationError('ABORTED', message, this.#details(cause)))
  }

  /** Rejects with a `WaitTimeout`. */
  giveUp(ms: Waited, host: TimeoutHost): void {
    const obstacle = host.isStarting === true ? undefined : this.obstacle
    const why = obstacle ?? explainSilence(host, this.isSent ? 'unknown' : 'not-applied')
    const message = `${gaveUp(this.what, ms)}: ${why}`
    const error = new CoordinationError('TIMEOUT', withNote(host.clock, message), this.#details())
    this.reject(Object.assign(error, { waitedFor: 'quorum', holder: undefined }))
  }

  #details(cause?: unknown): CoordinationErrorDetails {
    const outcome = this.isSent ? 'unknown' : 'not-applied'
    const { limit } = Object(cause) as CoordinationErrorDetails
    return {
      outcome,
      cause,
      ...(limit === 'memory' && { limit }),
      ...(this.#path === undefined ? {} : { path: this.#path }),
    }
  }

  #settle(): boolean {
    if (this.isSettled) return false
    this.isSettled = true
    this.#endCall()
    this.#onSettled()
    return true
  }
}

/** The options of a call. With `neverFailsFast`, the full timeout applies even during a known outage. */
export interface TimedCall extends Call {
  readonly neverFailsFast?: boolean
  /** Shortens the default timeout, for a caller that can do without the answer. Its end makes no other call fail fast. */
  readonly isBrief?: boolean
}

export interface CallTimeoutOptions {
  /** The timeout of a call without `timeoutMs`; `Infinity` for none. */
  readonly limitMs?: number
  /** If true, such a call instead gives up after `maxOutageMs` in outages of the shared storage. */
  readonly limitsOnlyOutages?: boolean
  /**
   * Returns whether the session's lease is valid. If given, calls fail fast from the first timeout until it returns
   * true, and during an outage of the shared storage.
   */
  readonly isCertain?: () => boolean
  /** Rejects a call that has waited for `ms`. By default, the error says why no quorum has answered. */
  readonly giveUp?: (call: WaitingCall, ms: Waited) => void
}

export class CallTimeouts {
  readonly #host: TimeoutHost
  readonly #limitMs: number
  readonly #limitsOnlyOutages: boolean
  readonly #calls = new TransientSet<WaitingCall>()
  /** Timeouts count timer ticks instead of elapsed time, so that a blocked event loop does not cause them. */
  #tick = 0
  #answeredTick = 0
  /** The last tick at which the shared storage was in trouble. */
  #troubleTick = -Infinity
  readonly #giveUp: NonNullable<CallTimeoutOptions['giveUp']>
  readonly #isCertain: (() => boolean) | undefined
  /** True from a timeout until the next reply, or until the lease is seen to be valid. */
  #hasTimedOut = false
  #timer: LinkedSignal | undefined

  /** Once `closing` has aborted, the timer stops as soon as no call is pending. */
  constructor(
    host: TimeoutHost,
    { limitMs = defaultLimitMs, limitsOnlyOutages = false, isCertain, giveUp }: CallTimeoutOptions,
  ) {
    this.#giveUp = giveUp ?? ((call, ms) => call.giveUp(ms, host))
    this.#isCertain = isCertain
    this.#limitMs = limitsOnlyOutages ? Infinity : limitMs
    this.#limitsOnlyOutages = limitsOnlyOutages
    this.#host = host
    listen(host.closing, () => this.#maybeStop())
  }

  /**
   * Starts tracking a call. `options` must be validated. If the signal has aborted, the returned call is already
   * rejected.
   */
  begin<T>(
    what: string,
    need: Need,
    options: TimedCall | undefined,
    path?: string,
    onSettled?: () => void,
  ): PendingCall<T> {
    const { signal, timeoutMs } = options ?? noOptions
    const hasDefault = timeoutMs === undefined && this.#limitMs !== Infinity
    const call: PendingCall<T> = new PendingCall<T>(what, path, () => {
      if (hasDefault) this.#forget(call)
      endCharge?.()
      onSettled?.()
    })
    const endCharge =
      timeoutMs === undefined && this.#limitsOnlyOutages
        ? chargeOutages(this.#host, this.#host.clock, {
            leftMs: maxOutageMs,
            giveUp: () => this.#giveUp(call, maxOutageMs),
          })
        : undefined
    if (hasDefault) {
      call.sinceTick = this.#tick
      call.isBrief = options?.isBrief === true
      this.#calls.add(call)
      if (this.#timer === undefined) this.#startTimer()
    }
    if (timeoutMs !== undefined && timeoutMs !== Infinity) {
      after(this.#host.clock, timeoutMs, call.over, () => this.#giveUp(call, timeoutMs))
    }
    const shortMs = this.#failFastMsFor(need)
    if (shortMs !== undefined && hasDefault && options?.neverFailsFast !== true) {
      // Even 0 takes a timer, so that a retry loop yields to the event loop.
      after(this.#host.clock, Math.max(1, shortMs), call.over, () => {
        if (this.#failFastMsFor(need) !== undefined) this.#giveUp(call, shortMs === 0 ? 0 : 'early')
      })
    }
    if (signal?.aborted === true) call.cancel(signal.reason)
    else if (signal) call.over.onRelease(listen(signal, () => call.cancel(signal.reason)))
    return call
  }

  /** Notes that a quorum has answered. An answer that ends a wait for the storage is no progress: slow commits would let a backlog wait without end. */
  onAnswer(): void {
    if (this.#tick > this.#troubleTick) this.#answeredTick = this.#tick
    this.#hasTimedOut = false
  }

  /** Notes that a read was answered, which needs no quorum under a lease. So it is progress only for the reads behind it. */
  onRead(progress: Progress): void {
    progress.tick = this.#tick
  }

  /** Notes that a call is no longer held back. */
  onStarted(call: WaitingCall): void {
    call.sinceTick = Math.max(call.sinceTick, call.behind?.tick ?? 0)
    call.behind = undefined
  }

  /** Notes a call that was answered without waiting, so that it can end a known outage as `begin` would. */
  onImmediateAnswer(): void {
    this.#isKnownOutage()
  }

  #forget(call: WaitingCall): void {
    this.#calls.delete(call)
    this.#maybeStop()
  }

  /** Returns the time that a call gets instead of the default timeout, if it is unlikely to be answered. */
  #failFastMsFor(need: Need): number | undefined {
    const trouble = this.#host.storageTrouble
    if (trouble?.isOutage !== true || this.#isCertain === undefined)
      return this.#isKnownOutage() ? failFastMs : undefined
    if (need === 'commit' || !this.#isCertain()) return 0
    if (need === 'replica') return undefined
    // While the lease lasts, only a read that waits for a write of its key gets no answer.
    return trouble.stopsReads ? 0 : failFastMs
  }

  #isKnownOutage(): boolean {
    return (this.#hasTimedOut &&= this.#isCertain?.() === false)
  }

  #maybeStop(): void {
    if (this.#calls.size > 0 || !this.#host.closing.aborted) return
    this.#timer?.release()
    this.#timer = undefined
  }

  #startTimer(): void {
    const wasStarting = this.#host.isStarting === true
    this.#timer = link()
    after(this.#host.clock, tickMs, this.#timer, () => {
      this.#tick += 1
      if (this.#host.storageTrouble !== undefined) this.#troubleTick = this.#tick
      const isStarting = this.#host.isStarting === true
      if (wasStarting && !isStarting) this.#answeredTick = this.#tick
      const limitMs = isStarting ? maxStartMs : this.#limitMs
      const msSince = (tick: number): number => (this.#tick - 1 - tick) * tickMs
      const isSilent = msSince(this.#answeredTick) >= Math.min(limitMs, briefLimitMs)
      for (const call of isSilent ? this.#calls : []) {
        const ownMs = call.isBrief ? briefLimitMs : limitMs
        // A call times out if both its start and the last reply were that long ago.
        if (msSince(Math.max(call.sinceTick, call.behind?.tick ?? 0, this.#answeredTick)) < ownMs)
          continue
        this.#hasTimedOut ||= !call.isBrief
        this.#giveUp(call, ownMs)
      }
      this.#timer = undefined
      if (this.#calls.size > 0) this.#startTimer()
    })
  }
}

const noOptions: Call = {}

function ignore(): void {
  // A placeholder until the constructor of `PendingCall` has the promise's resolvers.
}
