/** Encodes the peer's result for a write, `sync` or watch request as a ZooKeeper protocol reply. */
import {
  assert,
  statOf,
  type Delivery,
  type Replica,
  type WriteResult,
  type Zxid,
} from '@conclave/core/internal'
import type { JuteWriter } from '../jute/writer.ts'
import { writeBatchResponse } from '../messages/batches.ts'
import { writeCreate2Response, writeCreateResponse } from '../messages/writes.ts'
import { memoryFullError, opcodes, wireErrors } from '../messages/headers.ts'
import { writeGetDataResponse, writeSyncResponse } from '../messages/reads.ts'
import { writeMultiResponse, type MultiPart } from '../messages/multi.ts'
import { writeStat } from '../messages/znode-fields.ts'
import type { ClientConnection } from './client-connection.ts'
import type { OpenRequest, RequestingSession } from './open-requests.ts'
import { configPath } from './words/server-texts.ts'
import { wireErrorOf, wireErrorOfFailure } from './wire-error-of.ts'
import { multiErrorsOf, multiResultsOf } from './write-requests.ts'

export type Answer = Extract<
  Delivery,
  { readonly type: 'reply' | 'refused' | 'failed' | 'synced' | 'wire-watches' }
>

const noParts: readonly MultiPart[] = []

/**
 * Writes the reply. Returns false if no accurate reply exists: the outcome is unknown, the session has moved to another
 * peer, or the write's sequence number is wrong. The caller must then close the connection.
 */
export function writeAnswer(
  connection: ClientConnection,
  { xid, opcode, what, upTo }: OpenRequest,
  answer: Answer,
  { replica, shownZxid }: RequestingSession,
): boolean {
  const peerRequest = typeof what === 'object' && 'type' in what ? what : null
  const parts = peerRequest?.type === 'write' ? peerRequest.parts : noParts
  switch (answer.type) {
    case 'reply': {
      const writer = connection.beginReply(xid, answer.zxid, wireErrors.ok)
      if (answer.result.type === 'reconfigure') writeConfiguration(writer, replica)
      else writeResult(writer, opcode, parts, answer.result)
      connection.end()
      return true
    }
    case 'refused': {
      const { code, operation, limit } = answer.refusal
      const error = wireErrorOf(code)
      const isMulti = opcode === opcodes.multi
      const writer = connection.beginReply(xid, answer.zxid, isMulti ? wireErrors.ok : error)
      if (isMulti) writeMultiResponse(writer, multiErrorsOf(parts, operation, error))
      if (code === 'LIMIT_EXCEEDED' && limit === null) writer.int(memoryFullError)
      connection.end()
      return true
    }
    case 'failed': {
      // The write was logged, but its result is gone. A client that numbers its writes for deduplication would resend
      // it after every disconnect, so it gets an explicit error instead.
      const isLost = answer.code === 'RESULT_LOST' && connection.hasNumberedWrites
      const error = isLost ? wireErrors.connectionLoss : wireErrorOfFailure(answer.code)
      if (error === undefined) return false
      connection.reply(xid, shownZxid, error)
      return true
    }
    case 'synced': {
      // `upTo` keeps the zxid below that of a later write which has completed first.
      const zxid = Math.min(answer.zxid, upTo) as Zxid
      const writer = connection.beginReply(xid, zxid, wireErrors.ok)
      writeSyncResponse(writer, peerRequest?.type === 'sync' ? peerRequest.path : null)
      connection.end()
      return true
    }
    case 'wire-watches':
      connection.reply(xid, shownZxid, answer.found ? wireErrors.ok : wireErrors.noWatcher)
      return true
  }
}

/** Writes `/zookeeper/config` as it is now, which may already be a later configuration. */
function writeConfiguration(writer: JuteWriter, { tree }: Replica): void {
  const znode = tree.get(configPath)
  assert(znode !== undefined, 'D5: a system znode is never deleted')
  writeGetDataResponse(writer, znode.data, statOf(znode))
}

function writeResult(
  writer: JuteWriter,
  opcode: number,
  parts: readonly MultiPart[],
  result: WriteResult,
): void {
  switch (result.type) {
    case 'create':
      if (opcode === opcodes.create) writeCreateResponse(writer, result.path)
      else writeCreate2Response(writer, result.path, result.stat)
      return
    case 'set':
    case 'set-acl':
      writeStat(writer, result.stat)
      return
    case 'batch':
      writeBatchResponse(writer, result)
      return
    case 'transaction':
      writeMultiResponse(writer, multiResultsOf(parts, result))
      return
    case 'delete':
    case 'check':
    case 'close-session':
    case 'reconfigure':
  }
}
