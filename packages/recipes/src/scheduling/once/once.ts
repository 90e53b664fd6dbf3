/**
 * `Once`: a function that runs once across all processes, such as a migration. once-run.ts has the steps of one call.
 */
import type { Call, ReadOptions, Session } from '@conclave/core'
import { validatePath } from '@conclave/core/internal'
import { checkCallOptions, checkOptions } from '@conclave/runtime'
import { safely, warnOfError } from '../../support/application-callbacks.ts'
import { decodeJson } from '../../support/encoding/json-text.ts'
import { systemClock, type Clock } from '../../support/clock.ts'
import { systemEntropy, type Entropy } from '../../support/entropy.ts'
import { codeOf } from '../../support/error-codes.ts'
import { checkFunction } from '../../support/option-checks.ts'
import type { Owner } from '../../support/ownership/owner.ts'
import { sessionsOf } from '../../support/calls/sessions.ts'
import { latestRead } from '../../support/calls/latest-read.ts'
import { Supervisor } from '../../support/ownership/supervisor.ts'
import { recordOf, type RunRecord } from '../runs/run-record.ts'
import { RunZnode, type Runner } from '../runs/run-znode.ts'
import { hasExpired } from './expiry.ts'
import { checkOnceCall, type OnceCall } from './once-call.ts'
import { OnceRun } from './once-run.ts'

/** Options of `Once`. */
export interface OnceOptions {
  /** The name that others see in `record()`. Default: the id of the session. */
  readonly id?: string | undefined
  /** The clock for timeouts and records. Default: that of the machine. */
  readonly clock?: Clock | undefined
  /** The randomness of ids and backoff. Default: that of the machine. */
  readonly entropy?: Entropy | undefined
  /** Called if the function loses its ownership or exceeds a time limit. Default: a warning of the process. */
  readonly onError?: ((error: unknown, work: string) => void) | undefined
}

/** The last run of a function that runs once. */
export interface OnceRecord extends RunRecord {
  /** What the function has returned. */
  readonly result: unknown
}

/** A function that runs once per path. This object is usable only as long as its session. */
export class Once {
  /** The path of the record. */
  readonly path: string
  readonly #session: Session
  readonly #runner: Runner
  readonly #supervisor: Supervisor

  /** Creates no znode yet. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
  constructor(session: Session, path: string, options?: OnceOptions) {
    validatePath(path)
    checkOptions(options, ['id', 'clock', 'entropy', 'onError'], 'Once')
    const { id = session.id, clock = systemClock, entropy = systemEntropy } = options ?? {}
    this.path = path
    this.#session = session
    this.#runner = { id, clock, entropy }
    this.#supervisor = new Supervisor(clock, safely('onError', options?.onError ?? warnOfError))
  }

  /**
   * Runs `fn`, unless it has finished before in any process. Returns its result in every process; `undefined` if it was
   * skipped. Two processes never run it at the same time.
   *
   * Rejects with the error of `fn`. If the session ends before the result is stored, `fn` can run again: let writes to
   * other systems check `token`.
   */
  async run<T>(fn: (owner: Owner) => T | PromiseLike<T>, call?: OnceCall): Promise<T | undefined> {
    checkFunction(fn, 'once')
    const { path } = this
    const context = {
      name: `once ${path}`,
      path,
      runner: this.#runner,
      supervisor: this.#supervisor,
    }
    const sessions = sessionsOf(this.#session, this.#runner.clock, this.#runner.entropy)
    return new OnceRun(fn, checkOnceCall(call), context).begin(sessions).result
  }

  /** Reads the state of the function's last run. Returns `undefined` if it was never begun, or has expired. */
  async record(options?: ReadOptions): Promise<OnceRecord | undefined> {
    const reading = await new RunZnode(this.#session, this.path, this.#runner).read(
      latestRead(options),
    )
    if (reading === undefined || hasExpired(reading, this.#runner.clock.now())) return undefined
    const { stored } = reading
    const record = recordOf(stored)
    return record && { ...record, result: decodeJson(stored.result, stored.exactResult) }
  }

  /**
   * Deletes the record, so that the next call runs the function again. If the function is running, its signal aborts,
   * and it runs again from the start.
   */
  async forget(call?: Call): Promise<void> {
    try {
      const { signal, timeoutMs }: Call = checkCallOptions(call)
      await this.#session.delete(this.path, { signal, timeoutMs, recursive: true })
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
  }
}
