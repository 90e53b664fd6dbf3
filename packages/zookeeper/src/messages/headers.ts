/**
 * The headers of all requests and replies, except those of the handshake.
 *
 *   request   int xid | int opcode | the record of the opcode
 *   reply     int xid | long zxid | int error | the record of the opcode, if there is one and no error
 *
 * Replies come in the order of their requests, except those with a special xid.
 * `closeSession` and `ping` have no record, neither in the request nor in the reply.
 */
import type { Long } from '../jute/long.ts'
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'

export const xids = {
  /** A watch event, which the server sends without a request. */
  notification: -1,
  ping: -2,
  auth: -4,
  /** `setWatches` of the C client. The Java client gives it an ordinary xid. */
  setWatches: -8,
  /**
   * The last message to a client of a socket file: the peer is closing, and has taken none of the requests that it has
   * not answered. ZooKeeper has no such message.
   */
  dismissal: -100,
  /**
   * A ping that asks a Conclave peer how long the session is certain to live. The reply has that time in ms, as an int.
   * Older peers reply without it, and ZooKeeper replies as to any ping.
   */
  leasePing: -101,
} as const

export interface RequestHeader {
  readonly xid: number
  readonly opcode: number
}

export function writeRequestHeader(writer: JuteWriter, xid: number, opcode: number): void {
  writer.int(xid)
  writer.int(opcode)
}

export function readRequestHeader(reader: JuteReader): RequestHeader {
  return { xid: reader.int(), opcode: reader.int() }
}

export interface ReplyHeader {
  readonly xid: number
  readonly zxid: Long
  /** One of `wireErrors`. */
  readonly error: number
}

export function writeReplyHeader(writer: JuteWriter, xid: number, zxid: Long, error: number): void {
  writer.int(xid)
  writer.long(zxid)
  writer.int(error)
}

export function readReplyHeader(reader: JuteReader): ReplyHeader {
  return { xid: reader.int(), zxid: reader.long(), error: reader.int() }
}
