/**
 * Converts between a job and its row. A row carries all options of `CheckedJob`, so a new option needs no change here.
 *
 * A sealed row has its label in place of the options. Its data is the options, a line break and the job's data, encrypted.
 */
import { Buffer } from 'node:buffer'
import { isRecord } from '@conclave/runtime'
import { seal, unseal } from '../../support/encoding/sealing.ts'
import type { CheckedJob } from '../arguments.ts'
import { textOf } from '../format/stored-json.ts'
import { keyFor, labelOf, type OutboxKey, type OutboxKeys } from './outbox-keys.ts'
import type { OutboxRow } from './outbox-table.ts'

/** Raise it with an option that this release must not ignore. Its movers then leave such rows to newer processes. */
const format = 1
const lineBreak = Buffer.from('\n')

/** A job without an id gets the token as its id, because `add` must return one before the job has a place. */
export function rowOf({ data, ...job }: CheckedJob, token: string): OutboxRow {
  const { id = token } = job.terms
  const hasGeneratedId = job.terms.id === undefined || undefined
  const options = JSON.stringify({ format, ...job, terms: { ...job.terms, id, hasGeneratedId } })
  return { token, id, options: Buffer.from(options), data }
}

/** Encrypts a row that will be inserted at `origin`. Its token and its id stay readable. */
export function sealed(row: OutboxRow, key: OutboxKey, origin: string): OutboxRow {
  const data = seal(key.secret, [row.options, lineBreak, row.data])
  return { ...row, options: Buffer.from(labelOf(key, origin)), data }
}

/** Returns `undefined` if the row is damaged, or has a later format. */
export function jobOf(row: OutboxRow, keys: OutboxKeys): CheckedJob | undefined {
  try {
    const key = keyFor(keys, textOf(row.options))
    const { options, data } = key === undefined ? row : opened(row, key)
    const stored = JSON.parse(textOf(options)) as CheckedJob & { readonly format: unknown }
    const isValid =
      stored.format === format && Number.isInteger(stored.priority) && isRecord(stored.terms)
    return isValid ? { ...stored, data } : undefined
  } catch {
    return undefined
  }
}

function opened(row: OutboxRow, key: OutboxKey): OutboxRow {
  const plain = unseal(key.secret, row.data)
  const end = plain.indexOf(lineBreak)
  return { ...row, options: plain.subarray(0, end), data: plain.subarray(end + 1) }
}
