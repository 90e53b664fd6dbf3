/** The records of the pings with the xid `lockPing`, a Conclave extension: batches for the lock table, and its notices. */
import type { LockBatch, LockNotices } from '@conclave/core/internal'
import { MalformedError } from '../jute/malformed-error.ts'
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'

// batch     long generation | long number | string ops
// notices   long generation | long answered | string notices

export function writeLockBatch(writer: JuteWriter, { generation, number, ops }: LockBatch): void {
  writer.long(generation)
  writer.long(number)
  writer.string(ops)
}

export function readLockBatch(reader: JuteReader): LockBatch {
  return { generation: readCount(reader), number: readCount(reader), ops: reader.string() ?? '' }
}

export function writeLockNotices(writer: JuteWriter, notices: LockNotices): void {
  writer.long(notices.generation)
  writer.long(notices.answered)
  writer.string(notices.notices)
}

export function readLockNotices(reader: JuteReader): LockNotices {
  const [generation, answered] = [readCount(reader), readCount(reader)]
  return { generation, answered, notices: reader.string() ?? '[]' }
}

function readCount(reader: JuteReader): number {
  const count = reader.long()
  if (typeof count === 'number' && count >= 0) return count
  throw new MalformedError('RECORD', `${String(count)} is no number of the lock table`)
}
