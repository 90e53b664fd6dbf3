/**
 * Parses client requests and dispatches them to the client's session. A malformed request gets an error reply, in
 * request order. As in ZooKeeper, an unknown opcode gets a reply and then closes the connection.
 */
import {
  type CreateOperation,
  type SessionId,
  type WireWatchType,
  type WriteRequest,
  type Zxid,
  formatTrouble,
} from '@conclave/core/internal'
import { tooOld } from '@conclave/runtime'
import { MalformedError } from '../jute/malformed-error.ts'
import type { JuteReader } from '../jute/reader.ts'
import {
  readCreateRequest,
  readCreateTtlRequest,
  readReconfigRequest,
  readSetAclRequest,
  readVersionedPathRequest,
} from '../messages/writes.ts'
import { opcodes, wireErrors, xids } from '../messages/headers.ts'
import { readMultiRequest, type MultiPart } from '../messages/multi.ts'
import {
  readRemoveWatchesRequest,
  readSetWatches2Request,
  readSetWatchesRequest,
  watcherTypes,
  type SetWatches2Request,
  type SetWatchesRequest,
} from '../messages/watches.ts'
import { readPathRequest } from '../messages/reads.ts'
import { readLockBatch } from '../messages/locks.ts'
import { readSaveRequest } from '../messages/saves.ts'
import { handleAuth, handleSasl } from './authentication.ts'
import type { ClientConnection } from './client-connection.ts'
import type { ClientSession } from './client-session.ts'
import type { PeerRequest } from './open-requests.ts'
import { readWireRead } from './read-requests.ts'
import { reconfigurationOf } from './reconfig-requests.ts'
import { answerSavePing } from './save-pings.ts'
import {
  createOperationOf,
  operationOf,
  pathOf,
  setAclOperationOf,
  setOrBatchOf,
  normalizedPart,
} from './write-requests.ts'

/** The highest zxid there can be. Clients may send a higher number. */
const lastZxid = Number.MAX_SAFE_INTEGER
const noParts: readonly MultiPart[] = []

/** Handles one request. Throws `MalformedError` if its header cannot be read. */
export function handleRequest(
  session: ClientSession,
  connection: ClientConnection,
  reader: JuteReader,
): void {
  const xid = reader.int()
  const opcode = reader.int()
  if (opcode === opcodes.ping) {
    connection.tellReplicas?.()
    if (xid === xids.lockPing) session.lockPings.onBatch(readLockBatch(reader))
    else if (xid === xids.lockProbe) session.lockPings.onProbe(connection)
    else if (xid === xids.savePing) answerSavePing(session, connection, readSaveRequest(reader))
    else if (xid === xids.readPing) session.readPings.onReadPing(connection, reader.string() ?? '')
    else if (xid === xids.syncPing) session.readPings.onSyncPing(connection, session.sessionId)
    else if (xid === xids.pendingPing || xid === xids.spreadPing)
      connection.refuse(`it ${tooOld.fact}; ${tooOld.remedy}`)
    else answerPing(session, connection, xid)
    return
  }
  try {
    if (opcode === opcodes.auth) handleAuth(session, connection, reader, xid)
    else if (opcode === opcodes.sasl) handleSasl(session, connection, reader, xid)
    else dispatch(session, connection, reader, xid, opcode)
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error
    session.refuse(connection, xid, opcode, wireErrors.marshallingError)
  }
}

/** Answers a ping. A lease ping, a Conclave extension, also gets the time for which the session cannot expire. */
function answerPing(
  { host, sessionId, shownZxid }: ClientSession,
  connection: ClientConnection,
  xid: number,
): void {
  const writer = connection.beginReply(xid, shownZxid, wireErrors.ok)
  if (xid === xids.leasePing) {
    writer.int(Math.max(0, Math.floor(host.deadlineMs(sessionId) - host.clock.nowMs())))
    writer.string(host.storageTrouble === undefined ? null : formatTrouble(host.storageTrouble))
    writer.int(host.commonVersion)
  }
  connection.end()
  connection.noteAnswer(opcodes.ping, xid, null)
}

function dispatch(
  session: ClientSession,
  connection: ClientConnection,
  reader: JuteReader,
  xid: number,
  opcode: number,
): void {
  const read = readWireRead(opcode, reader)
  if (read !== undefined) {
    session.read(connection, xid, read)
    return
  }
  if (opcode === opcodes.reconfig) {
    reconfigure(session, connection, reader, xid)
    return
  }
  const peerRequest = peerRequestOf(session.sessionId, opcode, reader)
  if (peerRequest !== undefined) {
    if (session.isReadOnly && peerRequest.type !== 'watches') {
      refuseReadOnly(session, connection, xid, opcode)
      return
    }
    if (peerRequest.type === 'sync' && isForCurrentRead(session, reader))
      session.refuse(connection, xid, opcode, wireErrors.ok)
    else session.ask(connection, xid, opcode, peerRequest)
    return
  }
  connection.replyUnknown(xid)
  connection.finish()
}

/** Returns true if a `sync` is needless, given the rest of its frame: see `syncForReadRequest` in client/requests.ts. */
function isForCurrentRead({ host }: ClientSession, rest: JuteReader): boolean {
  return rest.remaining > 0 && rest.bool() && host.isCurrent()
}

/** Refuses a write or `sync` of a read-only session. Closing the session succeeds. */
function refuseReadOnly(
  session: ClientSession,
  connection: ClientConnection,
  xid: number,
  opcode: number,
): void {
  const isClose = opcode === opcodes.closeSession
  session.refuse(connection, xid, opcode, isClose ? wireErrors.ok : wireErrors.notReadOnly)
  if (isClose) connection.finish()
}

/** Builds a create request. Avoids object spread, which gives each object its own V8 hidden class and slows access. */
function createOf({ type, path, data, mode, sequential, acl }: CreateOperation): WriteRequest {
  return { type, path, data, mode, sequential, acl, parents: false }
}

/** Reads a request that the peer answers later. Returns `undefined` for an unknown opcode. */
function peerRequestOf(
  session: SessionId,
  opcode: number,
  reader: JuteReader,
): PeerRequest | undefined {
  switch (opcode) {
    case opcodes.setData:
      return write(setOrBatchOf(reader))
    case opcodes.create:
    case opcodes.create2:
    case opcodes.createContainer:
      return write(createOf(createOperationOf(opcode, readCreateRequest(reader))))
    case opcodes.createTtl:
      return write(createOf(createOperationOf(opcode, readCreateTtlRequest(reader))))
    case opcodes.delete: {
      const { path, version } = readVersionedPathRequest(reader)
      return write({ type: 'delete', path: pathOf(path), version, recursive: false })
    }
    case opcodes.setAcl:
      return write(setAclOperationOf(readSetAclRequest(reader)))
    case opcodes.multi: {
      const parts = readMultiRequest(reader).map(normalizedPart)
      return write({ type: 'transaction', operations: parts.map(operationOf) }, parts)
    }
    case opcodes.closeSession:
      return write({ type: 'close-session' })
    case opcodes.sync:
      return { type: 'sync', path: readPathRequest(reader).path }
    case opcodes.checkWatches:
    case opcodes.removeWatches:
      return watchesAsked(session, opcode === opcodes.removeWatches, reader)
    case opcodes.setWatches:
      return watchesRestored(session, readSetWatchesRequest(reader), [], [])
    case opcodes.setWatches2: {
      const request: SetWatches2Request = readSetWatches2Request(reader)
      const { persistent, persistentRecursive } = request
      return watchesRestored(session, request, pathsOf(persistent), pathsOf(persistentRecursive))
    }
    default:
      return undefined
  }
}

/** Requests a reconfiguration. The leader checks permissions, and whether the new members can work. */
function reconfigure(
  session: ClientSession,
  connection: ClientConnection,
  reader: JuteReader,
  xid: number,
): void {
  const { reconfiguration, status } = session.host
  const request = readReconfigRequest(reader)
  const refuse = (error: number): void => session.refuse(connection, xid, opcodes.reconfig, error)
  if (session.isReadOnly) return refuse(wireErrors.notReadOnly)
  if (reconfiguration === null) return refuse(wireErrors.reconfigDisabled)
  if (status.mode === 'standalone') return refuse(wireErrors.unimplemented)
  const change = reconfigurationOf(request, session, (members) => reconfiguration.accepts(members))
  if (typeof change === 'number') return refuse(change)
  session.ask(connection, xid, opcodes.reconfig, write(change))
}

function write(
  request: (PeerRequest & { readonly type: 'write' })['request'],
  parts = noParts,
): PeerRequest {
  return { type: 'write', request, parts }
}

/** Parses `checkWatches` or `removeWatches`. */
function watchesAsked(session: SessionId, removes: boolean, reader: JuteReader): PeerRequest {
  const { path: given, watcherType } = readRemoveWatchesRequest(reader)
  // As in ZooKeeper, the path may be null. It is treated as the empty path.
  const path = given ?? ''
  const watches = watchesOf(watcherType)
  return {
    type: 'watches',
    removal: removes ? { path, removes: watches } : null,
    event: (call) => ({ type: 'wire-watches-asked', session, call, path, watches, removes }),
  }
}

/** Converts `setWatches`, with which a client registers its watches again after a reconnect. */
function watchesRestored(
  session: SessionId,
  request: SetWatchesRequest,
  persistent: readonly string[],
  recursive: readonly string[],
): PeerRequest {
  const restoration = {
    after: Math.min(Number(request.relativeZxid), lastZxid) as Zxid,
    data: pathsOf(request.data),
    exist: pathsOf(request.exist),
    child: pathsOf(request.child),
    persistent,
    recursive,
  }
  return {
    type: 'watches',
    removal: null,
    event: (call) => ({ type: 'wire-watches-restored', session, call, restoration }),
  }
}

function pathsOf(paths: readonly (string | null)[] | null): readonly string[] {
  return (paths ?? []).map(pathOf)
}

function watchesOf(watcherType: number): WireWatchType {
  switch (watcherType) {
    case watcherTypes.children:
      return 'child'
    case watcherTypes.data:
      return 'data'
    case watcherTypes.any:
      return 'any'
    case watcherTypes.persistent:
      return 'persistent'
    case watcherTypes.persistentRecursive:
      return 'recursive'
    default:
      throw new MalformedError('RECORD', `no watch has the type ${String(watcherType)}`)
  }
}
