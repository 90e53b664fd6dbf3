/**
 * Cancels calls by their `signal` or `timeoutMs`. The code that runs the call decides about its outcome:
 * whether it was sent, and whether it may have been applied.
 */
import { CoordinationError, type Outcome, type StorageTrouble } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import { onAbort, type Clock } from '@conclave/runtime'

/** Why a call was cancelled. */
export interface Cancellation {
  readonly code: 'ABORTED' | 'TIMEOUT'
  /** The signal's reason, for `cause`. */
  readonly cause: unknown
  /** The reason as error messages state it: `was aborted`, `took longer than its timeoutMs of 50`. */
  readonly why: string
}

/**
 * Calls back at most once, when the call is cancelled. Call the returned function when the call settles; it
 * is `undefined` if the call cannot be cancelled.
 */
export function onCancelled(
  call: Call | undefined,
  clock: Clock,
  callback: (cancellation: Cancellation) => void,
): (() => void) | undefined {
  const signal = call?.signal
  const timeoutMs = call?.timeoutMs
  const bounded = timeoutMs !== undefined && timeoutMs !== Infinity
  if (signal === undefined && !bounded) return undefined

  const cancelTimer = bounded
    ? clock.after(timeoutMs, () => {
        release()
        callback(tookTooLong(timeoutMs))
      })
    : undefined
  const forget =
    signal &&
    onAbort(signal, () => {
      release()
      callback(wasAborted(signal))
    })
  const release = (): void => {
    cancelTimer?.()
    forget?.()
  }
  return release
}

/** Returns a reason if the call's signal is already aborted, or `undefined` if the call may start. */
export function cancelledBefore(call: Call | undefined): Cancellation | undefined {
  return call?.signal?.aborted === true ? wasAborted(call.signal) : undefined
}

/** Throws `ABORTED` if the call's signal is already aborted. Call it before any work starts. */
export function refuseAborted(call: Call | undefined, what: string): void {
  const cancellation = cancelledBefore(call)
  if (cancellation === undefined) return
  throw cancellationError(cancellation, what, { outcome: 'not-applied', so: 'it was not started' })
}

/**
 * Returns the error of a cancelled call. `what` names the call, and `so` states the consequence, such as "nothing was
 * read".
 */
export function cancellationError(
  cancellation: Cancellation,
  what: string,
  details: { readonly outcome: Outcome; readonly path?: string | undefined; readonly so: string },
): CoordinationError {
  const { outcome, path, so } = details
  return new CoordinationError(cancellation.code, `${what} ${cancellation.why}: ${so}`, {
    outcome,
    cause: cancellation.cause,
    ...(path === undefined ? {} : { path }),
  })
}

/** Adds to a timeout why the peer waits for the shared storage, if it does. */
export function withStorageTrouble(
  cancellation: Cancellation,
  { storageTrouble }: { readonly storageTrouble: StorageTrouble | undefined },
): Cancellation {
  if (storageTrouble === undefined || cancellation.code !== 'TIMEOUT') return cancellation
  return {
    ...cancellation,
    why: `${cancellation.why} (the service waits for its shared storage, and ${storageTrouble.cause})`,
  }
}

function wasAborted(signal: AbortSignal): Cancellation {
  return { code: 'ABORTED', cause: signal.reason, why: 'was aborted' }
}

function tookTooLong(timeoutMs: number): Cancellation {
  return {
    code: 'TIMEOUT',
    cause: undefined,
    why: `took longer than its timeoutMs of ${String(timeoutMs)}`,
  }
}
