/** Converts znode data, stats and session ids from their wire form to the types of the public API. */
import type { ReadResult, SessionId, Stat } from '@conclave/core'
import { isZxid, type Zxid } from '@conclave/core/internal'
import type { Long } from '../jute/long.ts'
import { MalformedError } from '../jute/malformed-error.ts'
import type { JuteReader } from '../jute/reader.ts'
import { readGetDataResponse } from '../messages/reads.ts'
import type { WireStat } from '../messages/znode-fields.ts'

const noBytes = new Uint8Array(0)

/** Formats a session id as 16 hexadecimal digits. */
export function sessionIdText(id: Long): SessionId {
  return BigInt.asUintN(64, BigInt(id)).toString(16).padStart(16, '0') as SessionId
}

/** Converts the stat of a znode. Throws `MalformedError` if a zxid is too large. */
export function statOfWire(stat: WireStat): Stat {
  const { ephemeralOwner } = stat
  return {
    czxid: exactZxid(stat.czxid),
    mzxid: exactZxid(stat.mzxid),
    pzxid: exactZxid(stat.pzxid),
    ctime: Number(stat.ctime),
    mtime: Number(stat.mtime),
    version: stat.version,
    cversion: stat.cversion,
    aversion: stat.aversion,
    ephemeralOwner: ephemeralOwner === 0 ? undefined : sessionIdText(ephemeralOwner),
    dataLength: stat.dataLength,
    numChildren: stat.numChildren,
  }
}

/** Reads data and stat. Missing data becomes an empty array. */
export function readReading(reader: JuteReader): ReadResult {
  return readingOf(readGetDataResponse(reader))
}

export function readingOf({
  data,
  stat,
}: {
  readonly data: Uint8Array | null
  readonly stat: WireStat
}): ReadResult {
  return { data: data ?? noBytes, stat: statOfWire(stat) }
}

/** Returns the value. Throws `MalformedError` if the server has sent null. */
export function present<T>(value: T | null, what: string): T {
  if (value !== null) return value
  throw new MalformedError('RECORD', `${what} of an answer is null`)
}

function exactZxid(zxid: Long): Zxid {
  if (isZxid(zxid)) return zxid
  throw new MalformedError('RECORD', `the zxid ${zxid.toString()} is above 2^53`)
}
