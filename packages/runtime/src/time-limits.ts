/** Divides the timeout of a call between its requests: each one gets the time that is left. */
import type { Call } from '@conclave/core'

/**
 * Starts the call's time, and returns a function that gives the limits for its next request. If no time is left, that
 * calls `onTimeout`, which may throw. Otherwise the request gets 1 ms.
 */
export function divideTimeout(
  call: Call | undefined,
  nowMs: () => number,
  onTimeout?: () => void,
): () => Call {
  const { signal, timeoutMs } = call ?? {}
  if (timeoutMs === undefined) return () => ({ signal })
  const endMs = nowMs() + timeoutMs
  return () => {
    const leftMs = Math.ceil(endMs - nowMs())
    if (leftMs <= 0) onTimeout?.()
    // An application's own clock can go back.
    return { signal, timeoutMs: Math.min(timeoutMs, Math.max(1, leftMs)) }
  }
}
