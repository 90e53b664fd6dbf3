/** The CLI's exit codes, and the mapping from errors to them. */
import { UsageError } from '../configuration/usage.ts'

export const exitCodes = {
  done: 0,
  /** Refused, or not healthy. */
  refused: 1,
  misused: 2,
  /** No server has answered in time. */
  unreached: 3,
  /** A write may have taken effect, or not. */
  unknown: 4,
} as const

const unreachedCodes = new Set<unknown>([
  'TIMEOUT',
  'SESSION_EXPIRED',
  'RESULT_LOST',
  'NOT_RUNNING',
])

interface Failure {
  readonly code?: unknown
  readonly outcome?: unknown
}

/** Returns the exit code for an error of a command. `isWriting`: the command may have changed something. */
export function exitCodeOf(error: unknown, isWriting: boolean): number {
  if (error instanceof UsageError) return exitCodes.misused
  const { code, outcome } = (error ?? {}) as Failure
  if (code === 'BAD_ARGUMENT' || code === 'BAD_OPTION') return exitCodes.misused
  if (isWriting && outcome === 'unknown') return exitCodes.unknown
  return unreachedCodes.has(code) ? exitCodes.unreached : exitCodes.refused
}
