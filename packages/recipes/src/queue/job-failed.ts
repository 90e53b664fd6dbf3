/** The errors for a job, and for its hook `onFailed`, that have no attempt left. */
import { CoordinationError } from '@conclave/core'
import type { RecordedError } from '../support/recorded-error.ts'

/** `what` names the queue, and `cause` is the stored error of the last attempt. */
export function jobFailedError(
  id: string,
  what: string,
  cause: RecordedError | undefined,
): CoordinationError {
  const message = `job ${id} of ${what} has failed, and is not tried again: ${cause?.message ?? 'it has no error'}; mend the cause, and call retry()`
  return new CoordinationError('JOB_FAILED', message, { cause, outcome: 'unknown' })
}

/** `cause` is the error of the hook's last attempt; `undefined` if its worker has crashed. */
export function hookFailedError(
  id: string,
  what: string,
  cause: RecordedError | undefined,
): CoordinationError {
  const message = `onFailed of job ${id} of ${what} has failed, and is not tried again: ${cause?.message ?? 'its process has crashed or lost its session'}; the job stays failed: do what the hook should have done, and call remove()`
  return new CoordinationError('JOB_FAILED', message, { cause, outcome: 'unknown' })
}
