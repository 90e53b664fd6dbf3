/**
 * The records of a *save ping*, a Conclave extension: a session asks its peer to get writes into the bucket. It is a
 * ping, because every server answers those, and a peer does so outside the order of the other replies.
 */
import { isZxid, type Zxid } from '@conclave/core/internal'
import { MalformedError } from '../jute/malformed-error.ts'
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'

export interface SaveRequest {
  readonly upTo: Zxid
  /** True if the peer should hold its answer until `upTo` is saved, for at most a second. */
  readonly waits: boolean
}

/** How far a peer's bucket reaches. A peer without a bucket answers with `null` instead. */
export interface SaveProgress {
  readonly savedUpTo: Zxid
  /** Why later writes are not saved yet. It names the bucket. */
  readonly reason: string
}

export function writeSaveRequest(writer: JuteWriter, { upTo, waits }: SaveRequest): void {
  writer.long(upTo)
  writer.bool(waits)
}

export function readSaveRequest(reader: JuteReader): SaveRequest {
  return { upTo: readZxid(reader), waits: reader.bool() }
}

export function writeSaveProgress(writer: JuteWriter, progress: SaveProgress | null): void {
  writer.bool(progress !== null)
  if (progress === null) return
  writer.long(progress.savedUpTo)
  writer.string(progress.reason)
}

export function readSaveProgress(reader: JuteReader): SaveProgress | null {
  return reader.bool() ? { savedUpTo: readZxid(reader), reason: reader.string() ?? '' } : null
}

function readZxid(reader: JuteReader): Zxid {
  const zxid = reader.long()
  if (isZxid(zxid)) return zxid
  throw new MalformedError('RECORD', `${zxid.toString()} is no zxid`)
}
