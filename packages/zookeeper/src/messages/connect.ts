/** Codecs for the handshake and authentication messages of ZooKeeper's client protocol. */
import type { Long } from '../jute/long.ts'
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'

// The handshake: the first frame each way, without a header.
//
//   request   int protocolVersion (0) | long lastZxidSeen | int timeoutMs | long sessionId (0: a new
//             one) | buffer password | bool readOnly, which old clients and go-zookeeper leave out
//   response  int protocolVersion (0) | int timeoutMs | long sessionId | buffer password | bool readOnly,
//             if and only if the request had it
//
// Numbered writes are a Conclave extension that makes resending safe. A client on the local socket requests it with
// protocolVersion 1. A peer that supports it responds with 1, and appends a long: the sequence number of the last
// logged write of the session. The xid of each write is then the low 31 bits of its sequence number. If that number is
// already in the log, the write is a duplicate, and the peer only repeats its reply.
//
// If the session has expired, the server responds with zeros and a password of 16 zero bytes, then closes
// the connection. The C client always reads 41 bytes: that is the length of a response with readOnly and a
// password of 16 bytes.

/** Length of every password, including the zeros in a request for a new session. */
export const passwordBytes = 16

/** The protocol version with numbered writes. */
export const numberedWritesVersion = 1

export interface ConnectRequest {
  readonly protocolVersion: number
  readonly lastZxidSeen: Long
  readonly timeoutMs: number
  readonly sessionId: Long
  readonly password: Uint8Array | null
  /** `undefined` if the request does not have this byte. */
  readonly readOnly: boolean | undefined
}

export function writeConnectRequest(writer: JuteWriter, request: ConnectRequest): void {
  writer.int(request.protocolVersion)
  writer.long(request.lastZxidSeen)
  writer.int(request.timeoutMs)
  writer.long(request.sessionId)
  writer.buffer(request.password)
  if (request.readOnly !== undefined) writer.bool(request.readOnly)
}

export function readConnectRequest(reader: JuteReader): ConnectRequest {
  return {
    protocolVersion: reader.int(),
    lastZxidSeen: reader.long(),
    timeoutMs: reader.int(),
    sessionId: reader.long(),
    password: reader.buffer(),
    readOnly: reader.remaining > 0 ? reader.bool() : undefined,
  }
}

export interface ConnectResponse {
  readonly protocolVersion: number
  readonly timeoutMs: number
  readonly sessionId: Long
  readonly password: Uint8Array | null
  /** `undefined` if the request did not have this byte. */
  readonly readOnly: boolean | undefined
  /** The sequence number of the session's last logged write. Only present with numbered writes. */
  readonly lastRequestId?: Long | undefined
}

export function writeConnectResponse(writer: JuteWriter, response: ConnectResponse): void {
  writer.int(response.protocolVersion)
  writer.int(response.timeoutMs)
  writer.long(response.sessionId)
  writer.buffer(response.password)
  if (response.readOnly !== undefined) writer.bool(response.readOnly)
  if (response.lastRequestId !== undefined) writer.long(response.lastRequestId)
}

export function readConnectResponse(reader: JuteReader): ConnectResponse {
  const response = {
    protocolVersion: reader.int(),
    timeoutMs: reader.int(),
    sessionId: reader.long(),
    password: reader.buffer(),
    readOnly: reader.remaining > 0 ? reader.bool() : undefined,
  }
  const isCounting = response.protocolVersion === numberedWritesVersion && reader.remaining > 0
  return isCounting ? { ...response, lastRequestId: reader.long() } : response
}

/** Returns the response for a session that does not exist, or no longer. */
export function expiredResponse(readOnly: boolean | undefined): ConnectResponse {
  return {
    protocolVersion: 0,
    timeoutMs: 0,
    sessionId: 0,
    password: new Uint8Array(passwordBytes),
    readOnly: readOnly === undefined ? undefined : false,
  }
}

// Proves an identity for the lifetime of the connection. Its xid is -4.
//
//   request    int type (0) | ustring scheme | buffer proof
//   response   no record; after the error authFailed, the server closes the connection

export interface AuthRequest {
  readonly type: number
  readonly scheme: string | null
  readonly proof: Uint8Array | null
}

export function writeAuthRequest(writer: JuteWriter, request: AuthRequest): void {
  writer.int(request.type)
  writer.string(request.scheme)
  writer.buffer(request.proof)
}

export function readAuthRequest(reader: JuteReader): AuthRequest {
  return { type: reader.int(), scheme: reader.string(), proof: reader.buffer() }
}

// One step of a SASL exchange.
//
//   request    buffer token
//   response   buffer token, which may be null

export interface SaslToken {
  readonly token: Uint8Array | null
}

export function writeSaslToken(writer: JuteWriter, { token }: SaslToken): void {
  writer.buffer(token)
}

export function readSaslToken(reader: JuteReader): SaslToken {
  return { token: reader.buffer() }
}
