/**
 * Converts the core's results to the types of the public API: session ids become opaque strings, null data becomes an
 * empty array, and the caller gets its own copy of the bytes.
 */
import {
  formatSessionId,
  InvariantError,
  noSession,
  unreachable,
  type OperationResult,
  type SessionId as NumericSessionId,
  type Stat as ZnodeStat,
  type WatchEvent,
  type WriteRequest,
  type WriteResult,
  type Zxid,
  type ZnodeReading,
} from '@conclave/core/internal'
import type { Change, ReadResult, SessionId, Stat, TransactionResult } from '@conclave/core'

const noBytes = new Uint8Array(0)

/** Returns the public id of a session. */
export function publicSessionId(id: NumericSessionId): SessionId {
  return formatSessionId(id) as SessionId
}

export function publicStat(stat: ZnodeStat): Stat {
  const { ephemeralOwner } = stat
  return {
    czxid: stat.czxid,
    mzxid: stat.mzxid,
    pzxid: stat.pzxid,
    ctime: stat.ctime,
    mtime: stat.mtime,
    version: stat.version,
    cversion: stat.cversion,
    aversion: stat.aversion,
    ephemeralOwner: ephemeralOwner === noSession ? undefined : publicSessionId(ephemeralOwner),
    dataLength: stat.dataLength,
    numChildren: stat.numChildren,
  }
}

/** Returns a read result, which takes over the reading's data. */
export function publicReading(reading: ZnodeReading): ReadResult {
  return { data: reading.data ?? new Uint8Array(), stat: publicStat(reading.stat) }
}

/** Returns the change that a watch reports, with a copy of the data. */
export function publicChange(event: WatchEvent): Change {
  const { type, path, zxid } = event
  if (type === 'deleted' || event.stat === null) return { type: 'deleted', path, zxid }
  const data = new Uint8Array(event.data ?? noBytes)
  return { type, path, zxid, data, stat: publicStat(event.stat) }
}

/** Returns the answer to a write. Throws if `result` belongs to another kind of write. */
export function answerTo(asked: WriteRequest | string, result: WriteResult, zxid: Zxid): unknown {
  if (typeof asked === 'string' || asked.type !== result.type) {
    throw new InvariantError(`C1: the answer to a write is its own; this is one to ${result.type}`)
  }
  switch (result.type) {
    case 'set':
    case 'set-acl':
      return publicStat(result.stat)
    case 'create':
      return { path: result.path, stat: publicStat(result.stat) }
    case 'transaction':
      return { zxid, results: result.results.map(publicResult) }
    case 'batch':
      return { data: result.data, stat: publicStat(result.stat) }
    case 'delete':
    case 'close-session':
      return undefined
    case 'reconfigure':
      return result.configuration
  }
}

function publicResult(result: OperationResult): TransactionResult {
  switch (result.type) {
    case 'create':
      return { type: 'create', path: result.path, stat: publicStat(result.stat) }
    case 'set':
      return { type: 'set', stat: publicStat(result.stat) }
    case 'set-acl':
      throw new InvariantError('a transaction changes no ACL')
    case 'delete':
    case 'check':
      return { type: result.type }
    default:
      return unreachable(result)
  }
}
