/** The error for a job that has no attempt left. */
import { CoordinationError } from '@conclave/core'
import type { RecordedError } from '../jobs/runs/run-record.ts'

/** `what` names the queue, and `cause` is the stored error of the last attempt. */
export function jobFailedError(
  id: string,
  what: string,
  cause: RecordedError | undefined,
): CoordinationError {
  const message = `job ${id} of ${what} has failed, and is not tried again: ${cause?.message ?? 'it has no error'}; mend the cause, and call retry()`
  return new CoordinationError('JOB_FAILED', message, { cause, outcome: 'unknown' })
}
