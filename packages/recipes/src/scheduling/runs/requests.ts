/**
 * Stores operator requests (`runNow`, `pause`, `resume`) in the znode of a job or a stored schedule, with
 * compare-and-set.
 */
import type { Call, ReadOptions, Transaction } from '@conclave/core'
import { checkCallOptions } from '@conclave/runtime'
import { Backoff } from '../../support/backoff.ts'
import { Deadline } from '../../support/calls/deadline.ts'
import { isConflict, isTransient, type Dependencies } from '../../support/writes/retry.ts'
import { orUnknown } from '../../support/writes/unknown-outcome.ts'
import type { StoredRun } from './run-record.ts'

/** The stored requests. */
export interface Requests {
  /** When the job was paused; `undefined` if it is not paused. */
  readonly pausedMs?: number | undefined
  /** When it was resumed last. */
  readonly resumedMs?: number | undefined
  /** When `runNow()` was called; `undefined` once a run has begun for that. */
  readonly requestedMs?: number | undefined
  /** The number of `runNow` requests so far. It lets a caller detect its own request after a lost reply. */
  readonly requestCount?: number | undefined
}

/** The name of a method that changes the stored requests. */
export type Operation = 'runNow' | 'pause' | 'resume'

/** Returns the new state, or `undefined` if no write is needed. `first` is the state that this call read first. */
type Change = (details: Requests, nowMs: number, first: Requests) => Requests | undefined

const changes: Readonly<Record<Operation, Change>> = {
  runNow(details, requestedMs, first) {
    const { requestCount = 0 } = details
    // No write is needed if a request is pending, or if one was made since this call began. After a lost reply, that
    // request may be our own.
    if (details.requestedMs !== undefined || details.requestCount !== first.requestCount) return
    return { ...details, requestedMs, requestCount: requestCount + 1 }
  },
  pause: (details, pausedMs) =>
    details.pausedMs === undefined ? { ...details, pausedMs } : undefined,
  resume: (details, resumedMs) =>
    details.pausedMs === undefined ? undefined : { ...details, pausedMs: undefined, resumedMs },
}

/** Access to the znode that stores the requests. */
export interface RequestsZnode {
  /** For messages, such as `the job at /a`. */
  readonly subject: string
  /**
   * Reads the requests. `write` builds a transaction that fails if they have changed since. Rejects if there is no such
   * job.
   */
  read(
    options: ReadOptions,
  ): Promise<{ readonly requests: Requests; readonly write: (requests: Requests) => Transaction }>
}

const writeBackoff = { fromMs: 20, upToMs: 2_000 }

/** Stores a request, retrying after conflicts and lost replies. */
export async function request(
  { session, clock, entropy }: Dependencies,
  znode: RequestsZnode,
  operation: Operation,
  call: Call | undefined,
): Promise<void> {
  checkCallOptions(call)
  const backoff = new Backoff(writeBackoff, clock, entropy)
  const store = async (signal: AbortSignal): Promise<void> => {
    let first: Requests | undefined
    for (;;) {
      const { requests, write } = await znode.read({ signal, read: 'linearizable' })
      const changed = changes[operation](requests, clock.now(), (first ??= requests))
      if (changed === undefined) return
      try {
        await write(changed).commit({ signal })
        return
      } catch (error) {
        if (signal.aborted || session.alive.aborted) throw error
        if (!isConflict(error) && !isTransient(error)) throw error
      }
      await backoff.wait(signal)
    }
  }
  const what = `${operation}() of ${znode.subject}`
  await new Deadline(call, clock, what).during(async ({ signal }) => {
    signal.throwIfAborted()
    await orUnknown(what, store(signal), signal)
  })
}

/**
 * Returns the time of the pending `runNow` request; `undefined` if there is none. A request is pending again if a
 * process claimed it, but gave it back before the callback started (`returnedMs`).
 */
export function openRequestMs(requests: Requests, last: StoredRun): number | undefined {
  return last.returnedMs ?? requests.requestedMs
}
