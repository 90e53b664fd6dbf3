/** The problems that `health().works` reports for a task that is running but makes no progress. */

/** A function or a holder is stuck after this time. */
export const stuckMs = 60_000

/**
 * `failing`: its function throws, its last run was interrupted, or a map or limiter is full. `overdue`: a scheduled
 * time has not run. `stuck`: its function still runs a minute after its signal aborted, or calls have waited that long
 * for one holder, or jobs for a slot of a queue's worker.
 */
export type WorkProblem = 'failing' | 'overdue' | 'stuck'

/** A problem, with the error that explains it. */
export interface Problem {
  readonly type: WorkProblem
  readonly error: unknown
}
