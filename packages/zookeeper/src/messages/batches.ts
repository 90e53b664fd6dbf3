/**
 * The records of a *batch*, a Conclave extension: changes of a map, a limiter or a counter that the leader runs. It follows a
 * `setData` that every server refuses, so it may be sent again to any server, and counts as a numbered write there too (T3).
 *
 *   request    setData of the empty path | ustring path | buffer commands | vector<ACL> acl
 *   response   int -2 | buffer data | Stat
 *
 * A peer that has restarted knows only the transaction that the leader has made of a batch, and repeats the response of a multi.
 */
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'
import { writeSetDataRequest } from './writes.ts'
import {
  readAcl,
  readStat,
  writeAcl,
  writeStat,
  type WireAcl,
  type WireStat,
} from './znode-fields.ts'

/** No response of a multi begins with it. */
const responseMark = -2

export interface WireBatch {
  readonly path: string | null
  readonly data: Uint8Array | null
  readonly acl: WireAcl
}

export interface BatchResponse {
  readonly data: Uint8Array | null
  readonly stat: WireStat
}

export function writeBatchRequest(writer: JuteWriter, { path, data, acl }: WireBatch): void {
  writeSetDataRequest(writer, { path: '', data: null, version: -1 })
  writer.string(path)
  writer.buffer(data)
  writeAcl(writer, acl)
}

/** Reads what follows the record of `setData`. */
export function readBatchRequest(reader: JuteReader): WireBatch {
  return { path: reader.string(), data: reader.writtenData(), acl: readAcl(reader) }
}

export function writeBatchResponse(writer: JuteWriter, { data, stat }: BatchResponse): void {
  writer.int(responseMark)
  writer.buffer(data)
  writeStat(writer, stat)
}

/** Returns `undefined` for the response of a multi. */
export function readBatchResponse(reader: JuteReader): BatchResponse | undefined {
  return reader.int() === responseMark
    ? { data: reader.buffer(), stat: readStat(reader) }
    : undefined
}
