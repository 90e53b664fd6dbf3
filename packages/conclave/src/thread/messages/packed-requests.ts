/**
 * Encodes the application's messages to the peer's worker as a `Packet`. Writes, watches and anonymous reads are
 * frequent, so they are written field by field. Everything else uses structured cloning.
 */
import type {
  CreateMode,
  Operation,
  SessionEvent,
  SessionId,
  WriteRequest,
  Zxid,
} from '@conclave/core/internal'
import type { Depth } from '@conclave/core'
import { freeBuffer } from '@conclave/runtime'
import type { ReadType } from '../../session/local/applied-state.ts'
import type { ToPeer } from './messages.ts'
import { PacketReader, PacketWriter, type Packet } from './packet.ts'

/** The first number of a message. `beginning` asks for the initial changes of a watch. */
const tags = { cloned: 0, write: 1, watchAdded: 2, watchRemoved: 3, beginning: 4, read: 5 } as const
/** The first number of a write request. */
const kinds = { cloned: 0, create: 1, set: 2, delete: 3, transaction: 4, batch: 5 } as const
const depths: readonly Depth[] = ['node', 'children', 'subtree']
const reads: readonly ReadType[] = ['get', 'find', 'exists', 'children']
/** A create mode is encoded as its index in this list, and a TTL as `-ttlMs`. */
const modes: readonly CreateMode[] = ['persistent', 'ephemeral', 'container']
const noIdentities = [] as const
/** A smaller batch can share its buffer. */
const minFreedBytes = 8 * 1024

const writer = new PacketWriter()

export function packRequests(messages: readonly ToPeer[]): Packet {
  for (const message of messages) {
    if (write(message)) continue
    writer.number(tags.cloned)
    writer.clone(message)
  }
  return writer.take()
}

/** Frees the data of large batches, once their packet has been posted. It is the session's own copy, and is sent only once. */
export function freeBatches(messages: readonly ToPeer[]): void {
  for (const message of messages) {
    if (message.type !== 'submit' || message.event.type !== 'request-received') continue
    const { request } = message.event
    if (request.type !== 'batch') continue
    const { buffer, length } = request.data
    if (length >= minFreedBytes && length === buffer.byteLength) freeBuffer(buffer)
  }
}

/** Calls back for each message, in order. */
export function unpackRequests(packet: Packet, onMessage: (message: ToPeer) => void): void {
  for (const reader = new PacketReader(packet); reader.hasMore;) onMessage(read(reader))
}

/** Returns false, and writes nothing, if the message must be cloned. */
function write(message: ToPeer): boolean {
  if (message.type === 'submit') return writeEvent(message.event)
  if (message.type === 'begin' && message.request.type === 'beginning') {
    const { since, path, depth, identities } = message.request
    if (since === 'initial' || identities.length > 0) return false
    writer.number(tags.beginning)
    writer.number(message.series)
    writer.number(since)
    writer.text(path)
    writer.number(depths.indexOf(depth))
    return true
  }
  if (message.type !== 'ask' || message.request.type !== 'read') return false
  const { read: asked, identities } = message.request
  if (!reads.includes(asked.type) || identities.length > 0) return false
  writer.number(tags.read)
  writer.number(message.number)
  writer.number(reads.indexOf(asked.type))
  writer.text(asked.path)
  return true
}

function writeEvent(event: SessionEvent): boolean {
  switch (event.type) {
    case 'request-received':
      writer.number(tags.write)
      writer.number(event.session)
      writer.number(event.call)
      writeRequest(event.request)
      return true
    case 'watch-added':
      writer.number(tags.watchAdded)
      writer.number(event.session)
      writer.number(event.watch)
      writer.text(event.path)
      writer.number(depths.indexOf(event.depth))
      return true
    case 'watch-removed':
      writer.number(tags.watchRemoved)
      writer.number(event.session)
      writer.number(event.watch)
      return true
    default:
      return false
  }
}

function read(reader: PacketReader): ToPeer {
  const tag = reader.number()
  if (tag === tags.cloned) return reader.clone() as ToPeer
  if (tag === tags.read) {
    const number = reader.number()
    const asked = { type: reads[reader.number()] as ReadType, path: reader.text() }
    return { type: 'ask', number, request: { type: 'read', read: asked, identities: noIdentities } }
  }
  if (tag !== tags.beginning) return { type: 'submit', event: readEvent(tag, reader) }
  const [series, since] = [reader.number(), reader.number() as Zxid]
  const [path, depth] = [reader.text(), depths[reader.number()] as Depth]
  const request = { type: 'beginning', since, path, depth, identities: noIdentities } as const
  return { type: 'begin', series, request }
}

function readEvent(tag: number, reader: PacketReader): SessionEvent {
  const session = reader.number() as SessionId
  const number = reader.number()
  if (tag === tags.write) {
    const request = readRequest(reader, false) as WriteRequest
    return { type: 'request-received', session, call: number, request }
  }
  if (tag === tags.watchRemoved) return { type: 'watch-removed', session, watch: number }
  const depth = depths[reader.number()] as Depth
  return { type: 'watch-added', session, watch: number, path: reader.text(), depth }
}

function writeRequest(request: WriteRequest | Operation): void {
  if (request.type === 'set') {
    writer.number(kinds.set)
    writer.text(request.path)
    writer.data(request.data)
    writer.number(request.version)
  } else if (request.type === 'create' && request.acl === null) {
    const { mode } = request
    writer.number(kinds.create)
    writer.text(request.path)
    writer.data(request.data)
    writer.number(typeof mode === 'object' ? -mode.ttlMs : modes.indexOf(mode))
    writer.number(Number(request.sequential))
    if ('parents' in request) writer.number(Number(request.parents))
  } else if (request.type === 'delete') {
    writer.number(kinds.delete)
    writer.text(request.path)
    writer.number(request.version)
    if ('recursive' in request) writer.number(Number(request.recursive))
  } else if (request.type === 'batch' && request.acl === null) {
    writer.number(kinds.batch)
    writer.text(request.path)
    writer.data(request.data)
  } else if (request.type === 'transaction') {
    writer.number(kinds.transaction)
    writer.number(request.operations.length)
    for (const operation of request.operations) writeRequest(operation)
  } else {
    writer.number(kinds.cloned)
    writer.clone(request)
  }
}

/** Decodes a write. `isOperation` is true inside a transaction, where `parents` and `recursive` are not encoded. */
function readRequest(reader: PacketReader, isOperation: boolean): WriteRequest | Operation {
  switch (reader.number()) {
    case kinds.set:
      return { type: 'set', path: reader.text(), data: reader.data(), version: reader.number() }
    case kinds.create: {
      const path = reader.text()
      const data = reader.data()
      const code = reader.number()
      const mode = code < 0 ? { ttlMs: -code } : (modes[code] as CreateMode)
      const sequential = reader.number() === 1
      if (isOperation) return { type: 'create', path, data, mode, sequential, acl: null }
      const parents = reader.number() === 1
      return { type: 'create', path, data, mode, sequential, acl: null, parents }
    }
    case kinds.delete: {
      const path = reader.text()
      const version = reader.number()
      if (isOperation) return { type: 'delete', path, version }
      return { type: 'delete', path, version, recursive: reader.number() === 1 }
    }
    case kinds.batch:
      return { type: 'batch', path: reader.text(), data: reader.data() as Uint8Array, acl: null }
    case kinds.transaction: {
      const operations: Operation[] = []
      for (let left = reader.number(); left > 0; left -= 1) {
        operations.push(readRequest(reader, true) as Operation)
      }
      return { type: 'transaction', operations }
    }
    default:
      return reader.clone() as WriteRequest | Operation
  }
}
