/** Maps our error codes to those of ZooKeeper's protocol. */
import { errorCodes, type ErrorCode } from '@conclave/core/internal'
import { wireErrors } from '../messages/headers.ts'

/**
 * The code for a request that exceeds a limit. ZooKeeper 3.7 added `quotaExceeded`, but older clients throw and
 * disconnect on unknown codes, so this is a code that every client knows.
 */
export const limitError = wireErrors.badArguments

/** Returns the code for a write that the leader refused. */
export function wireErrorOf(code: ErrorCode): number {
  return code === 'LIMIT_EXCEEDED' ? limitError : (wireOf(code) ?? wireErrors.systemError)
}

/**
 * Returns the code for a call that ended without an answer. Returns `undefined` if the outcome is
 * unknown, or if only another peer can tell it: then the connection is closed, as in ZooKeeper.
 */
export function wireErrorOfFailure(code: ErrorCode): number | undefined {
  switch (code) {
    case 'SESSION_EXPIRED':
      return wireErrors.sessionExpired
    case 'BUSY':
      // Avoid `throttledOp`: clients before ZooKeeper 3.6 do not know it, and no client retries it.
      return wireErrors.operationTimeout
    case 'LIMIT_EXCEEDED':
      return limitError
    default:
      return undefined
  }
}

function wireOf(code: ErrorCode): number | undefined {
  const kind = errorCodes[code]
  return 'wire' in kind ? kind.wire : undefined
}
