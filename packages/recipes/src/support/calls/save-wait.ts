/** One wait of durable work for the bucket: calls `Session.saved`, reports a long wait, and explains a failed one. */
import { CoordinationError, type Session, type Zxid } from '@conclave/core'
import { messageOf, Throttle } from '@conclave/core/internal'
import { after, link, type Abortable } from '../abort-signals.ts'
import type { Clock } from '../clock.ts'
import { codeOf } from '../error-codes.ts'

/** A wait is reported after this time. */
const longWaitMs = 10_000
/** A session reports at most one wait in this time, however many calls wait. */
const reportMs = 60_000
const throttles = new WeakMap<Session, Throttle>()

interface Reporter {
  readonly clock: Clock
  /** Never throws. */
  readonly onError: (error: unknown, work: string) => void
}

/** Throws `UNIMPLEMENTED` for a session of the application's own making that cannot confirm anything. */
export function requireSaved(session: Session, name: string): void {
  if (typeof session.saved === 'function') return
  const message = `${name} cannot wait for the shared storage: its session has no method saved(); let the wrapper of the session forward it`
  throw new CoordinationError('UNIMPLEMENTED', message)
}

export class SaveWait {
  readonly #name: string
  readonly #reporter: Reporter
  #reason = 'the ensemble has not said whether the shared storage has the writes'

  /** `name` is for reports and errors, such as `once welcome`. */
  constructor(name: string, reporter: Reporter) {
    this.#name = name
    this.#reporter = reporter
  }

  /**
   * Waits until the bucket has what the session has written or seen, or only the writes `upTo` a zxid. Rejects with the
   * outcome `unknown` if one of the signals aborts, or the session ends.
   */
  async in(session: Session, signals: readonly Abortable[], upTo?: Zxid): Promise<void> {
    requireSaved(session, this.#name)
    const over = link(...signals)
    after(this.#reporter.clock, longWaitMs, over, () => this.#report(session))
    try {
      await session.saved({
        signal: over.signal,
        upTo,
        onWait: (reason) => (this.#reason = reason),
      })
    } catch (error) {
      throw this.errorFor(over.aborted ? over.reason : error)
    } finally {
      over.release()
    }
  }

  /** Returns the error for a wait that `cause` has ended. */
  errorFor(cause: unknown): CoordinationError {
    if (isUnsaved(cause)) return cause
    const code = codeOf(cause) ?? 'ABORTED'
    const ending = code === 'TIMEOUT' ? 'timeoutMs has passed' : messageOf(cause)
    const message = `${this.#name} is not known to be saved: ${this.#reason}, and the wait has ended: ${ending}`
    const error = new CoordinationError(code, message, { outcome: 'unknown', cause })
    unsaved.add(error)
    return error
  }

  #report(session: Session): void {
    const { clock, onError } = this.#reporter
    const throttle = throttles.getOrInsertComputed(session, () => new Throttle(reportMs))
    if (!throttle.admits(clock.now())) return
    const message = `${this.#name} has waited for ${String(longWaitMs)} ms, and continues to wait: ${this.#reason}`
    onError(new CoordinationError('TIMEOUT', message, { outcome: 'unknown' }), this.#name)
  }
}

const unsaved = new WeakSet<object>()

/** Returns true for the error of a `SaveWait`, which needs no further explanation. */
export function isUnsaved(error: unknown): error is CoordinationError {
  return unsaved.has(error as object)
}
