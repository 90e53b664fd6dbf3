/**
 * Converts between a job and its row. A row carries all options of `CheckedJob`, so a new option needs no change here.
 *
 * A sealed row has its label in place of the options. Its data is a salt, a tag, and then the options, a line break and the job's
 * data in AES-256-GCM. The salt gives each row a key of its own, so the number of rows has no limit.
 */
import { Buffer } from 'node:buffer'
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto'
import { isRecord } from '@conclave/runtime'
import type { CheckedJob } from '../arguments.ts'
import { textOf } from '../format/stored-json.ts'
import { keyFor, labelOf, type OutboxKey, type OutboxKeys } from './outbox-keys.ts'
import type { OutboxRow } from './outbox-table.ts'

/** Raise it with an option that this release must not ignore. Its movers then leave such rows to newer processes. */
const format = 1
const cipherName = 'aes-256-gcm'
const [saltBytes, authTagLength] = [16, 16]
const iv = new Uint8Array(12)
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
  const salt = randomBytes(saltBytes)
  const cipher = createCipheriv(cipherName, rowKeyOf(key, salt), iv, { authTagLength })
  const parts = [row.options, lineBreak, row.data].map((part) => cipher.update(part))
  const last = cipher.final()
  const data = Buffer.concat([salt, cipher.getAuthTag(), ...parts, last])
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
  const salt = row.data.subarray(0, saltBytes)
  const decipher = createDecipheriv(cipherName, rowKeyOf(key, salt), iv, { authTagLength })
  decipher.setAuthTag(row.data.subarray(saltBytes, saltBytes + authTagLength))
  const text = row.data.subarray(saltBytes + authTagLength)
  const plain = Buffer.concat([decipher.update(text), decipher.final()])
  const end = plain.indexOf(lineBreak)
  return { ...row, options: plain.subarray(0, end), data: plain.subarray(end + 1) }
}

function rowKeyOf({ secret }: OutboxKey, salt: Uint8Array): Uint8Array {
  return createHmac('sha256', Uint8Array.fromBase64(secret)).update(salt).digest()
}
