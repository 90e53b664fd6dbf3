/** Reads the answers to `readPing` and `syncPing` (messages/headers.ts). They are `undefined` if the request has failed. */
import type { ReadResult, Zxid } from '@conclave/core'
import type { JuteReader } from '../jute/reader.ts'
import { wireErrors } from '../messages/headers.ts'
import { readReading } from './readings.ts'

export interface UnorderedReading {
  readonly znode: ReadResult | undefined
  readonly isCurrent: boolean
  readonly appliedUpTo: number
}

export function readUnorderedReading(
  body: JuteReader,
  error: number,
): UnorderedReading | undefined {
  if (error !== wireErrors.ok && error !== wireErrors.noNode) return undefined
  const [isCurrent, appliedUpTo] = [body.bool(), Number(body.long())]
  return { znode: error === wireErrors.ok ? readReading(body) : undefined, isCurrent, appliedUpTo }
}

export function readUnorderedSync(body: JuteReader, error: number): Zxid | undefined {
  return error === wireErrors.ok ? (Number(body.long()) as Zxid) : undefined
}
