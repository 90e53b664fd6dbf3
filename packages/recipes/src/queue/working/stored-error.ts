/** Cuts the error of an attempt down to the size that a job can store. */
import { Buffer } from 'node:buffer'
import { recordedError, type RecordedError } from '../../jobs/runs/run-record.ts'

/** An error is stored in its batch, which each claim and end of 31 other jobs writes again. */
const maxErrorBytes = 2_048

/** Returns what is stored of an error. The farthest causes go first, and then the end of the message. */
export function storedError(thrown: unknown): RecordedError {
  let error = recordedError(thrown)
  while (Buffer.byteLength(JSON.stringify(error)) > maxErrorBytes) {
    const { causes = [], ...own } = error
    if (causes.length > 1) error = { ...own, causes: causes.slice(0, -1) }
    else if (causes.length === 1) error = own
    else {
      const message = own.message.slice(0, own.message.length / 2)
      error = { ...own, name: own.name.slice(0, 100), message }
    }
  }
  return error
}
