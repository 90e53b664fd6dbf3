/** Converts between a job and its row. A row carries all options of `CheckedJob`, so a new option needs no change here. */
import { Buffer } from 'node:buffer'
import { isRecord } from '@conclave/runtime'
import type { CheckedJob } from '../arguments.ts'
import { textOf } from '../format/stored-json.ts'
import type { OutboxRow } from './outbox-table.ts'

/** Raise it with an option that this release must not ignore. Its movers then leave such rows to newer processes. */
const format = 1

/** A job without an id gets the token as its id, because `add` must return one before the job has a place. */
export function rowOf({ data, ...job }: CheckedJob, token: string): OutboxRow {
  const { id = token } = job.terms
  const hasGeneratedId = job.terms.id === undefined || undefined
  const options = JSON.stringify({ format, ...job, terms: { ...job.terms, id, hasGeneratedId } })
  return { token, id, options: Buffer.from(options), data }
}

/** Returns `undefined` if the row is damaged, or has a later format. */
export function jobOf({ options, data }: OutboxRow): CheckedJob | undefined {
  try {
    const stored = JSON.parse(textOf(options)) as CheckedJob & { readonly format: unknown }
    const isValid =
      stored.format === format && Number.isInteger(stored.priority) && isRecord(stored.terms)
    return isValid ? { ...stored, data } : undefined
  } catch {
    return undefined
  }
}
