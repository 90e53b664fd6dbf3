/**
 * Parses the read requests of ZooKeeper clients, and answers them from the replica, this peer's copy of the tree.
 * `readWireRead` parses a read on arrival. Once the session's earlier requests are answered, `errorOfRead` checks the
 * read and sets its watch, and `writeReading` encodes the result.
 *
 * As in ZooKeeper, paths are not validated: an invalid path has no znode, and the empty path is the root.
 */
import {
  isAllowed,
  maskAcl,
  mayRead,
  openAcl,
  permissions,
  statOf,
  type Identity,
  type ReadBefore,
  type ReadingBefore,
  type Replica,
  type SessionId,
  type WireWatchMode,
  type Znode,
} from '@conclave/core/internal'
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'
import { MalformedError } from '../jute/malformed-error.ts'
import {
  addWatchModes,
  readAddWatchRequest,
  writeAddWatchResponse,
  type AddWatchRequest,
} from '../messages/watches.ts'
import { opcodes, wireErrors } from '../messages/headers.ts'
import {
  readGetEphemeralsRequest,
  readPathRequest,
  readWatchedPathRequest,
  writeGetAclResponse,
  writeGetAllChildrenNumberResponse,
  writeGetDataResponse,
  writeGetEphemeralsResponse,
  writeWhoAmIResponse,
} from '../messages/reads.ts'
import {
  readMultiReadRequest,
  writeMultiReadResponse,
  type MultiReadPart,
  type MultiReadResult,
} from '../messages/multi.ts'
import { writeStat } from '../messages/znode-fields.ts'
import { limitError } from './wire-error-of.ts'
import { pathOf } from './write-requests.ts'
import type { WrittenLists } from './written-lists.ts'

/** A parsed read that is not answered yet. */
export interface WireRead {
  readonly opcode: number
  readonly path: string
  /** The watch to set on the path, if any. */
  readonly watch: WireWatchMode | null
  /** The reads of a `multiRead`. */
  readonly parts: readonly MultiReadPart[]
}

/** The state to read from, and the session that reads. */
export interface ReadContext {
  readonly replica: Replica
  readonly session: SessionId
  readonly identities: readonly Identity[]
  /** Maximum size of the answer to a `multiRead`, whose parts may all read the same large znode. */
  readonly maxAnswerBytes: number
  /** Cache of encoded child lists, shared by all sessions. */
  readonly lists: WrittenLists
  /** Sets a watch, before the next change is applied. Returns false if there are too many. */
  watch(path: string, mode: WireWatchMode): boolean
}

const noParts: readonly MultiReadPart[] = []

/** Parses a read. Returns `undefined` if the opcode is not a read. */
export function readWireRead(opcode: number, reader: JuteReader): WireRead | undefined {
  switch (opcode) {
    case opcodes.getData:
    case opcodes.exists:
      return watching(opcode, readWatchedPathRequest(reader), 'data')
    case opcodes.getChildren:
    case opcodes.getChildren2:
      return watching(opcode, readWatchedPathRequest(reader), 'child')
    case opcodes.addWatch:
      return addingWatch(readAddWatchRequest(reader))
    case opcodes.getAcl:
    case opcodes.getAllChildrenNumber:
      return plainRead(opcode, pathOf(readPathRequest(reader).path))
    case opcodes.getEphemerals:
      return plainRead(opcode, readGetEphemeralsRequest(reader).prefixPath ?? '')
    case opcodes.whoAmI:
      return plainRead(opcode, '')
    case opcodes.multiRead:
      return { opcode, path: '', watch: null, parts: readMultiReadRequest(reader).map(readable) }
    default:
      return undefined
  }
}

/**
 * Converts a read into an operation that the peer can execute just before the session's next write, so that the write
 * can be pipelined. Returns `null` unless it reads one znode without a watch, or adds a persistent watch.
 */
export function readBeforeOf({ opcode, path, watch }: WireRead): ReadBefore | null {
  if (watch !== null) return opcode === opcodes.addWatch ? { path, adds: watch } : null
  const isOfZnode = opcode === opcodes.getData || opcode === opcodes.exists
  return isOfZnode && !path.includes('\0') ? rooted(path) : null
}

/** Returns the error code for the result of a `readBeforeOf` operation or a watch removal. */
export function errorOfReading(opcode: number, reading: ReadingBefore): number {
  if (reading === undefined) return wireErrors.noNode
  if (reading === false) return opcode === opcodes.addWatch ? limitError : wireErrors.noWatcher
  return reading === 'forbidden' ? wireErrors.noAuth : wireErrors.ok
}

/** Encodes the successful result of an operation that the peer executed before a write. */
export function writeEarlierReading(
  writer: JuteWriter,
  opcode: number,
  reading: ReadingBefore,
): void {
  if (opcode === opcodes.addWatch) writeAddWatchResponse(writer, wireErrors.ok)
  else if (typeof reading !== 'object') return
  else if (opcode === opcodes.getData) writeGetDataResponse(writer, reading.data, reading.stat)
  else writeStat(writer, reading.stat)
}

function watching(
  opcode: number,
  { path, watch }: { readonly path: string | null; readonly watch: boolean },
  mode: WireWatchMode,
): WireRead {
  return { opcode, path: pathOf(path), watch: watch ? mode : null, parts: noParts }
}

/** Parses `addWatch`. As in ZooKeeper, it may have no path; then the watch never fires. */
function addingWatch({ path: given, mode }: AddWatchRequest): WireRead {
  const opcode = opcodes.addWatch
  const path = given ?? ''
  switch (mode) {
    case addWatchModes.persistent:
      return { opcode, path, watch: 'persistent', parts: noParts }
    case addWatchModes.persistentRecursive:
      return { opcode, path, watch: 'recursive', parts: noParts }
    default:
      throw new MalformedError('RECORD', `no watch has the mode ${String(mode)}`)
  }
}

/** Validates a part's path at parse time, because an error cannot be sent once the reply has started. */
function readable(part: MultiReadPart): MultiReadPart {
  pathOf(part.request.path)
  return part
}

export function plainRead(opcode: number, path: string): WireRead {
  return { opcode, path, watch: null, parts: noParts }
}

function rooted(path: string): string {
  return path === '' ? '/' : path
}

/** Returns a read's error code, or 0, and sets its watch. `exists` sets a watch even on a missing znode. */
export function errorOfRead(read: WireRead, context: ReadContext): number {
  const { opcode, path } = read
  switch (opcode) {
    case opcodes.getEphemerals:
    case opcodes.whoAmI:
      return wireErrors.ok
    case opcodes.multiRead:
      return exceedsMaxAnswer(read.parts, context) ? wireErrors.badArguments : wireErrors.ok
    case opcodes.addWatch:
      return errorOfWatch(read, context, wireErrors.ok)
    case opcodes.exists:
      // ZooKeeper validates the path only for `exists`.
      if (path.includes('\0')) return wireErrors.badArguments
      break
    default:
  }
  const znode = context.replica.tree.get(rooted(path))
  if (znode === undefined) {
    if (opcode !== opcodes.exists) return wireErrors.noNode
    return errorOfWatch(read, context, wireErrors.noNode)
  }
  if (!mayRead(znode, context.identities)) {
    const mayAdmin = opcode === opcodes.getAcl && isAdmin(znode, context.identities)
    if (!mayAdmin) return wireErrors.noAuth
  }
  return errorOfWatch(read, context, wireErrors.ok)
}

/** Sets the read's watch, if any. Returns `error`, or `limitError` if there are too many watches. */
function errorOfWatch({ path, watch }: WireRead, context: ReadContext, error: number): number {
  return watch === null || context.watch(path, watch) ? error : limitError
}

/** Writes the result of a read without an error. */
export function writeReading(writer: JuteWriter, read: WireRead, context: ReadContext): void {
  const { replica, identities, session } = context
  switch (read.opcode) {
    case opcodes.getEphemerals: {
      const prefix = read.path === '/' ? '' : read.path
      const paths = [...replica.sessions.ephemeralsOf(session)]
      writeGetEphemeralsResponse(
        writer,
        paths.filter((path) => path.startsWith(prefix)),
      )
      return
    }
    case opcodes.addWatch:
      writeAddWatchResponse(writer, wireErrors.ok)
      return
    case opcodes.whoAmI:
      writeWhoAmIResponse(writer, identities.map(infoOf))
      return
    case opcodes.multiRead:
      writeMultiReadResponse(
        writer,
        read.parts.map((part) => multiReadResultOf(part, context)),
      )
      return
    default:
  }
  const znode = replica.tree.get(rooted(read.path))
  if (znode !== undefined) writeZnode(writer, read.opcode, znode, context)
}

function writeZnode(
  writer: JuteWriter,
  opcode: number,
  znode: Znode,
  { replica, identities, lists }: ReadContext,
): void {
  switch (opcode) {
    case opcodes.getData:
      writeGetDataResponse(writer, znode.borrowData(), statOf(znode))
      return
    case opcodes.exists:
      writeStat(writer, statOf(znode))
      return
    case opcodes.getChildren:
      lists.write(writer, znode)
      return
    case opcodes.getChildren2:
      lists.write(writer, znode)
      writeStat(writer, statOf(znode))
      return
    case opcodes.getAcl: {
      const acl = isAdmin(znode, identities) ? (znode.acl ?? openAcl) : maskAcl(znode.acl)
      writeGetAclResponse(writer, acl, statOf(znode))
      return
    }
    case opcodes.getAllChildrenNumber:
      writeGetAllChildrenNumberResponse(writer, countBelow(replica, znode))
      return
    default:
  }
}

function exceedsMaxAnswer(
  parts: readonly MultiReadPart[],
  { replica, maxAnswerBytes }: ReadContext,
): boolean {
  let bytes = 0
  for (const { opcode, request } of parts) {
    const znode = replica.tree.get(rooted(pathOf(request.path)))
    if (znode === undefined) continue
    if (opcode === opcodes.getData) bytes += znode.dataLength
    else for (const { path } of znode.children ?? []) bytes += path.length
    if (bytes > maxAnswerBytes) return true
  }
  return false
}

function multiReadResultOf(
  { opcode, request }: MultiReadPart,
  context: ReadContext,
): MultiReadResult {
  const path = rooted(pathOf(request.path))
  const error = errorOfRead(plainRead(opcode, path), context)
  const znode = context.replica.tree.get(path)
  if (error !== wireErrors.ok || znode === undefined) return { opcode: opcodes.error, error }
  if (opcode === opcodes.getChildren) return { opcode, names: znode.childNames }
  return { opcode, data: znode.data, stat: statOf(znode) }
}

function isAdmin(znode: Znode, identities: readonly Identity[]): boolean {
  return znode.acl === null || isAllowed(znode.acl, permissions.admin, identities)
}

/** Counts all descendants of a znode. */
function countBelow(replica: Replica, root: Znode): number {
  if (root.path === '/') return replica.tree.size - 1
  let count = 0
  const open = [root]
  for (let znode = open.pop(); znode !== undefined; znode = open.pop()) {
    count += znode.numChildren
    for (const child of znode.children ?? []) if (child.numChildren > 0) open.push(child)
  }
  return count
}

/** Returns the scheme and the user. For `digest`, the hash of the password is left out. */
function infoOf({ scheme, id }: Identity): { readonly scheme: string; readonly user: string } {
  const end = scheme === 'digest' ? id.indexOf(':') : -1
  return { scheme, user: end < 0 ? id : id.slice(0, end) }
}
