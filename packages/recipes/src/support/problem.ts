/** What keeps work from being done although it goes on. `health().works` shows it. */

/**
 * `failing`: its function throws, or the last run of a job was interrupted. `overdue`: a scheduled time of a job has not run. `stuck`: its function still runs
 * long after its signal aborted.
 */
export type WorkProblem = 'failing' | 'overdue' | 'stuck'

/** A problem, with the error that explains it. */
export interface Problem {
  readonly type: WorkProblem
  readonly error: unknown
}
