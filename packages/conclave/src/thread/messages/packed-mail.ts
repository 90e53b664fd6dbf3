/**
 * Encodes the worker's messages to the application's thread as a `Packet`. Replies to writes, znodes and empty results
 * are frequent, so they are written field by field. Everything else uses structured cloning.
 */
import {
  copyOfData,
  noSession,
  type Delivery,
  type OperationResult,
  type SessionId,
  type Stat,
  type WriteResult,
  type Zxid,
} from '@conclave/core/internal'
import { publicStat } from '../../session/local/session-results.ts'
import type { Mail, ToApplication } from './messages.ts'
import { PacketReader, PacketWriter, type Packet } from './packet.ts'

/**
 * The type tag that starts each message. `noBeginning`: a watch has no initial changes. `noValue`: a reply of
 * `undefined`.
 */
const tags = { cloned: 0, deliver: 1, noBeginning: 2, noValue: 3, znode: 4 } as const
/** The type tag that starts the result of a write. */
const kinds = { cloned: 0, create: 1, set: 2, delete: 3, transaction: 4, batch: 5 } as const
const noChanges = [] as const

const writer = new PacketWriter()

export function packMail({ at, messages }: Mail): Packet {
  writer.number(at)
  for (const message of messages) write(message)
  return writer.take()
}

export function unpackMail(packet: Packet): Mail {
  const reader = new PacketReader(packet)
  const at = reader.number() as Zxid
  const messages: ToApplication[] = []
  while (reader.hasMore) messages.push(read(reader))
  return { at, messages }
}

function write(message: ToApplication): void {
  if (message.type === 'deliver') {
    writer.number(tags.deliver)
    writer.number(message.to)
    writer.number(message.items.length)
    for (const item of message.items) writeDelivery(item)
  } else if (message.type === 'znode' && message.znode.stat.ephemeralOwner === undefined) {
    writer.number(tags.znode)
    writer.number(message.number)
    writer.data(message.znode.data)
    writeStat(message.znode.stat, noSession)
  } else if (message.type === 'part' && message.isLast && message.changes?.length === 0) {
    writer.number(tags.noBeginning)
    writer.number(message.series)
  } else if (
    message.type === 'reply' &&
    !message.reply.error &&
    message.reply.value === undefined
  ) {
    writer.number(tags.noValue)
    writer.number(message.number)
  } else {
    writer.number(tags.cloned)
    writer.clone(message)
  }
}

function read(reader: PacketReader): ToApplication {
  switch (reader.number()) {
    case tags.deliver: {
      const to = reader.number() as SessionId
      const items: Delivery[] = []
      for (let left = reader.number(); left > 0; left -= 1) items.push(readDelivery(reader))
      return { type: 'deliver', to, items }
    }
    case tags.znode: {
      const number = reader.number()
      const data = reader.data(copyOfData) as Uint8Array
      return { type: 'znode', number, znode: { data, stat: publicStat(readStat(reader)) } }
    }
    case tags.noBeginning:
      return { type: 'part', series: reader.number(), changes: noChanges, isLast: true }
    case tags.noValue:
      return { type: 'reply', number: reader.number(), reply: { value: undefined } }
    default:
      return reader.clone() as ToApplication
  }
}

/** A delivery begins with the id of its call if it is a reply, and otherwise with 0. */
function writeDelivery(item: Delivery): void {
  if (item.type !== 'reply') {
    writer.number(0)
    return writer.clone(item)
  }
  writer.number(item.call)
  writer.number(item.zxid)
  writeResult(item.result)
}

function readDelivery(reader: PacketReader): Delivery {
  const call = reader.number()
  if (call === 0) return reader.clone() as Delivery
  return { type: 'reply', call, zxid: reader.number() as Zxid, result: readResult(reader) }
}

function writeResult(result: WriteResult): void {
  switch (result.type) {
    case 'create':
      writer.number(kinds.create)
      writer.text(result.path)
      return writeStat(result.stat, result.stat.ephemeralOwner)
    case 'set':
      writer.number(kinds.set)
      return writeStat(result.stat, result.stat.ephemeralOwner)
    case 'batch':
      writer.number(kinds.batch)
      writer.data(result.data)
      return writeStat(result.stat, result.stat.ephemeralOwner)
    case 'delete':
      return writer.number(kinds.delete)
    case 'transaction':
      writer.number(kinds.transaction)
      writer.number(result.results.length)
      for (const one of result.results) writeResult(one)
      return
    default:
      writer.number(kinds.cloned)
      writer.clone(result)
  }
}

function readResult(reader: PacketReader): WriteResult {
  switch (reader.number()) {
    case kinds.create:
      return { type: 'create', path: reader.text(), stat: readStat(reader) }
    case kinds.set:
      return { type: 'set', stat: readStat(reader) }
    case kinds.batch:
      return { type: 'batch', data: reader.data() as Uint8Array, stat: readStat(reader) }
    case kinds.delete:
      return { type: 'delete' }
    case kinds.transaction: {
      const results: OperationResult[] = []
      for (let left = reader.number(); left > 0; left -= 1) {
        results.push(readResult(reader) as OperationResult)
      }
      return { type: 'transaction', results }
    }
    default:
      return reader.clone() as WriteResult
  }
}

function writeStat(stat: Omit<Stat, 'ephemeralOwner'>, owner: SessionId): void {
  writer.number(stat.czxid)
  writer.number(stat.mzxid)
  writer.number(stat.pzxid)
  writer.number(stat.ctime)
  writer.number(stat.mtime)
  writer.number(stat.version)
  writer.number(stat.cversion)
  writer.number(stat.aversion)
  writer.number(owner)
  writer.number(stat.dataLength)
  writer.number(stat.numChildren)
}

function readStat(reader: PacketReader): Stat {
  return {
    czxid: reader.number() as Zxid,
    mzxid: reader.number() as Zxid,
    pzxid: reader.number() as Zxid,
    ctime: reader.number(),
    mtime: reader.number(),
    version: reader.number(),
    cversion: reader.number(),
    aversion: reader.number(),
    ephemeralOwner: reader.number() as SessionId,
    dataLength: reader.number(),
    numChildren: reader.number(),
  }
}
