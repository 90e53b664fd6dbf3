/**
 * One client connection to a server: handshake and SASL, then requests, replies, pings and watch events. A protocol
 * violation closes the connection, and the client tries another server.
 *
 * Replies arrive in request order. An unexpected xid (request id) closes the connection, because later replies could
 * not be matched. Pings, credentials and watch restoration use reserved xids.
 *
 * A server before ZooKeeper 3.6 rejects an unknown opcode and disconnects without answering earlier requests. So the
 * first request with a 3.6 opcode is sent with nothing else in flight. Restoring watches uses such an opcode: reads may
 * be pipelined behind it, since they are safe to retry, but writes wait for its reply.
 *
 * Over a Conclave peer's local socket, writes carry sequence numbers for deduplication: see messages/connect.ts.
 */
import { Fifo, type LockBatch, type LockNotices, isZxid, type Zxid } from '@conclave/core/internal'
import { tooOld, type Clock } from '@conclave/runtime'
import { FrameSplitter } from '../jute/frame-splitter.ts'
import type { Long } from '../jute/long.ts'
import { MalformedError } from '../jute/malformed-error.ts'
import { JuteReader } from '../jute/reader.ts'
import { JuteWriter } from '../jute/writer.ts'
import {
  numberedWritesVersion,
  readConnectResponse,
  writeConnectRequest,
  writeSaslToken,
  type ConnectRequest,
  type ConnectResponse,
} from '../messages/connect.ts'
import {
  opcodes,
  readReplyHeader,
  wireErrors,
  writeRequestHeader,
  xidOfWrite,
  xids,
  type Opcode,
  type ReplyHeader,
} from '../messages/headers.ts'
import {
  readSaveProgress,
  writeSaveRequest,
  type SaveProgress,
  type SaveRequest,
} from '../messages/saves.ts'
import { readLockNotices, writeLockBatch } from '../messages/locks.ts'
import { readWatcherEvent, type WatcherEvent } from '../messages/watches.ts'
import type { SaslLogin } from '../sasl/digest-md5.ts'
import type { ClientCall, NoAnswer } from './client-call.ts'
import { SaslExchange } from './sasl-exchange.ts'
import type { Server } from './server-list.ts'
import type { Dial, Wire, WireListener } from './wire.ts'

/** Receives what a server sends. */
export interface ConnectionListener {
  /** The name and password for SASL, if the client uses it. */
  readonly sasl: SaslLogin | undefined
  /** Returns the handshake request. */
  greeting(): ConnectRequest
  /** Returns true if the session continues on this server. Then `onUp` follows. */
  onGreeted(connection: ServerConnection, response: ConnectResponse): boolean
  onUp(connection: ServerConnection): void
  /** The server has applied this zxid. */
  onZxid(zxid: Zxid): void
  onEvent(event: WatcherEvent, zxid: Zxid | undefined): void
  /** The server has answered `authenticate`. `error` is 0 on success. */
  onAuthenticated(error: number): void
  /** SASL has failed. The listener must close the connection. */
  onSaslRefused(connection: ServerConnection, why: string): void
  /** The server serves only authenticated clients, and is about to close the connection. */
  onAuthRequired(): void
  /** The server has answered `restoreWatches`. `error` is 0 on success. */
  onRestored(error: number): void
  /** A ping was answered. A Conclave peer says how long the session is certain to live, and whether its storage is in trouble. */
  onPong(leaseMs: number | undefined, trouble?: string | null, commonVersion?: number): void
  /** A save ping was answered; with `null` by a server without shared storage. */
  onSaveAnswer(answer: SaveProgress | null): void
  onLockNotices(notices: LockNotices): void
  /** Replies have arrived, so more requests may be sent. */
  sendNext(): void
  onBroken(connection: ServerConnection, why: string): void
  /** A frame caused an error in our own code. */
  onDefect(error: unknown): void
}

const maxXid = 0x7fffffff

export class ServerConnection implements WireListener {
  readonly server: Server
  readonly openedMs: number
  /** When the last bytes arrived. */
  heardMs: number
  readonly #clock: Clock
  readonly #listener: ConnectionListener
  readonly #splitter: FrameSplitter
  readonly #reader = new JuteReader()
  readonly #wire: Wire
  readonly #sent = new Fifo<SentCall>()
  #sentBytes = 0
  #lastXid = 0
  /** Number of unanswered requests that restore watches. */
  #restoringCount = 0
  /** The unanswered pings, oldest first: one for each unordered read in flight, and at most one of each other kind. */
  readonly #pings: SentPing[] = []
  /** The xids for which the server has answered an `inquire` without a result. */
  readonly #unknownInquiries = new Set<number>()
  #isGreeted = false
  /** Holds the handshake response until SASL has succeeded. */
  #pendingSasl: { readonly response: ConnectResponse; readonly exchange: SaslExchange } | undefined
  /** True once the server has answered a request that servers before 3.6 do not know. */
  #supportsRecentOpcodes = false
  #isOver = false
  #numbers: WriteNumbers | undefined

  constructor(
    server: Server,
    dial: Dial,
    clock: Clock,
    maxAnswerBytes: number,
    listener: ConnectionListener,
  ) {
    this.server = server
    this.#clock = clock
    this.#listener = listener
    this.#splitter = new FrameSplitter(maxAnswerBytes)
    this.openedMs = this.heardMs = clock.nowMs()
    this.#wire = dial(server, this)
  }

  /** True once the server has accepted the session, and its SASL user. */
  get isGreeted(): boolean {
    return this.#isGreeted
  }

  /** True if the server deduplicates writes by sequence number, so that resending them is safe. */
  get hasNumberedWrites(): boolean {
    return this.#numbers !== undefined
  }

  /** False once either side has closed the connection. */
  get isOpen(): boolean {
    return !this.#isOver
  }

  /** Number of requests that are sent and not answered. */
  get sentCount(): number {
    return this.#sent.size
  }

  /** Total size of the requests in flight. */
  get sentBytes(): number {
    return this.#sentBytes
  }

  /**
   * Returns false if the call must wait for earlier replies. Until the server is known to be 3.6 or later, writes wait
   * for the restoration of watches, and a call with a 3.6 opcode (`isRecent`) must be the only one in flight.
   */
  canSend(call: ClientCall): boolean {
    if (this.#supportsRecentOpcodes) return true
    if (call.isWrite && this.#restoringCount > 0) return false
    const testsServerVersion = call.isRecent || this.#sent.first?.call.isRecent === true
    return !testsServerVersion || this.#sent.size === 0
  }

  send(call: ClientCall): void {
    const xid = this.#xidFor(call)
    this.#sent.push({ xid, call })
    this.#sentBytes += call.frame.length
    this.#wire.write(call.sendAs(xid))
  }

  #xidFor(call: ClientCall): number {
    if (this.#numbers !== undefined && call.isWrite) return xidOfWrite(this.#numbers.assign(call))
    this.#lastXid = this.#lastXid === maxXid ? 1 : this.#lastXid + 1
    return this.#lastXid
  }

  ping(xid: number): void {
    this.#pings.push({ xid })
    this.#wire.write(frameOf(xid, opcodes.ping))
  }

  lockPing(batch: LockBatch): void {
    this.#wire.write(
      frameOf(xids.lockPing, opcodes.ping, (writer) => writeLockBatch(writer, batch)),
    )
  }

  savePing(request: SaveRequest): void {
    this.#pings.push({ xid: xids.savePing })
    this.#wire.write(
      frameOf(xids.savePing, opcodes.ping, (writer) => writeSaveRequest(writer, request)),
    )
  }

  /** Sends a ping with one of Conclave's xids. Resolves with `undefined` if the server does not know it, or the connection ends. */
  inquire<T>(xid: number, read: InquiryReader<T>, path?: string): Promise<T | undefined> {
    if (this.#unknownInquiries.has(xid)) return Promise.resolve(undefined)
    const write = path === undefined ? undefined : (writer: JuteWriter) => writer.string(path)
    return new Promise((resolve) => {
      this.#pings.push({
        xid,
        onAnswer: (answer) => resolve(answer && read(answer.body, answer.error)),
      })
      this.#wire.write(frameOf(xid, opcodes.ping, write))
    })
  }

  authenticate(write: (writer: JuteWriter) => void): void {
    this.#wire.write(frameOf(xids.auth, opcodes.auth, write))
  }

  restoreWatches(opcode: Opcode, write: (writer: JuteWriter) => void): void {
    this.#restoringCount += 1
    this.#wire.write(frameOf(xids.setWatches, opcode, write))
  }

  /** Closes the connection without a call of `onBroken`. */
  close(): void {
    this.#isOver = true
    this.#wire.close()
  }

  /** Closes the connection because of a fault of the server. `why` becomes part of error messages. */
  hangUp(why: string): void {
    if (this.#isOver) return
    this.close()
    this.#listener.onBroken(this, why)
  }

  /** Removes and returns the calls that were sent and not answered, in order. */
  takeUnanswered(): ClientCall[] {
    const calls = [...this.#sent].map(({ call }) => call)
    for (const { onAnswer } of this.#pings.splice(0)) onAnswer?.(undefined)
    this.#sent.clear()
    this.#sentBytes = 0
    return calls
  }

  /** Sends the handshake. This method and the next two implement `WireListener`. */
  onOpen(): void {
    if (this.#isOver) return
    const writer = new JuteWriter()
    writer.begin()
    // Only a server on a local socket has a `name`.
    const protocolVersion = 'name' in this.server ? numberedWritesVersion : 0
    writeConnectRequest(writer, { ...this.#listener.greeting(), protocolVersion })
    writer.end()
    this.#wire.write(writer.take())
  }

  onData(chunk: Buffer): void {
    if (this.#isOver) return
    this.heardMs = this.#clock.nowMs()
    const inFlightBefore = this.#sent.size
    try {
      this.#splitter.push(chunk)
      while (this.isOpen && this.#splitter.next(this.#reader)) this.#onFrame(this.#reader)
    } catch (error) {
      if (error instanceof MalformedError) this.#onMalformed(error)
      // Do not throw: the error would end the application's process.
      else this.#listener.onDefect(error)
      return
    }
    if (this.isOpen && this.#sent.size < inFlightBefore) this.#listener.sendNext()
  }

  onClosed(why: string): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#listener.onBroken(this, why)
  }

  /** Handles the handshake response. Starts SASL if it is configured and the server has granted a session. */
  #onConnectResponse(response: ConnectResponse): void {
    const { sasl } = this.#listener
    if (sasl === undefined || response.timeoutMs <= 0 || response.sessionId === 0) {
      this.#onGreeted(response)
      return
    }
    // The frame's bytes are only valid until the next one arrives.
    const password = response.password && Uint8Array.from(response.password)
    this.#pendingSasl = { response: { ...response, password }, exchange: new SaslExchange(sasl) }
    this.#sendSasl(new Uint8Array())
  }

  #sendSasl(token: Uint8Array): void {
    this.#lastXid += 1
    const write = (writer: JuteWriter): void => writeSaslToken(writer, { token })
    this.#wire.write(frameOf(this.#lastXid, opcodes.sasl, write))
  }

  #onHandshakeFrame(reader: JuteReader): void {
    if (this.#pendingSasl === undefined) {
      this.#onConnectResponse(readConnectResponse(reader))
      return
    }
    const { xid, error } = readReplyHeader(reader)
    if (xid !== this.#lastXid) {
      this.hangUp(`the server answered request ${String(xid)} during SASL`)
      return
    }
    const step = this.#pendingSasl.exchange.onReply(error, reader)
    if (step.type === 'send') this.#sendSasl(step.token)
    else if (step.type === 'done') this.#onGreeted(this.#pendingSasl.response)
    else this.#listener.onSaslRefused(this, step.why)
  }

  #onGreeted(response: ConnectResponse): void {
    this.#isGreeted = this.#listener.onGreeted(this, response)
    if (!this.#isGreeted) return
    if (response.lastRequestId !== undefined) {
      this.#numbers = new WriteNumbers(Number(response.lastRequestId))
      this.#supportsRecentOpcodes = true
    }
    this.#listener.onUp(this)
  }

  #onFrame(reader: JuteReader): void {
    if (!this.#isGreeted) {
      this.#onHandshakeFrame(reader)
      return
    }
    const header = readReplyHeader(reader)
    if (header.error === wireErrors.sessionClosedRequireSaslAuth) {
      this.#onAuthRequired(header.error, reader)
      return
    }
    const zxid = zxidOf(header.zxid)
    switch (header.xid) {
      case xids.notification:
        // The event comes first: a caller that reads the latest zxid must have all events up to it (W4).
        this.#listener.onEvent(readWatcherEvent(reader), zxid)
        if (zxid !== undefined) this.#listener.onZxid(zxid)
        return
      case xids.ping:
        // ZooKeeper answers all pings with this xid, in their order.
        this.#onPlainPong(this.#pings.shift())
        break
      case xids.lockPing:
        // A later connection must not show an older state than the one at the grant.
        if (zxid !== undefined) this.#listener.onZxid(zxid)
        this.#listener.onLockNotices(readLockNotices(reader))
        return
      case xids.lockProbe:
        if (reader.remaining === 0) this.#refuseOldPeer()
        else this.#onInquiryAnswer(header, reader)
        return
      case xids.readPing:
      case xids.syncPing:
        this.#onInquiryAnswer(header, reader)
        return
      case xids.savePing:
        this.#onPeerPong(header.xid, reader)
        return
      case xids.leasePing:
        this.#onPeerPong(header.xid, reader)
        break
      case xids.auth:
        this.#listener.onAuthenticated(header.error)
        return
      case xids.setWatches:
        this.#restoringCount = Math.max(0, this.#restoringCount - 1)
        this.#supportsRecentOpcodes ||= header.error === wireErrors.ok
        this.#listener.onRestored(header.error)
        this.#listener.sendNext()
        break
      case xids.announcement:
        if ('socket' in this.server) this.server.onAnnouncement(reader.buffer() ?? new Uint8Array())
        return
      case xids.dismissal:
        // The peer is shutting down, and guarantees that it has not processed these calls.
        for (const { call } of this.#sent) call.markUnsent()
        this.hangUp('the peer is closing')
        return
      default:
        this.#onReply(header, zxid, reader)
        return
    }
    if (zxid !== undefined) this.#listener.onZxid(zxid)
  }

  /** Handles the answer of a Conclave peer to one of the pings that ZooKeeper does not know. */
  #onPeerPong(xid: number, body: JuteReader): void {
    if (body.remaining === 0) return this.#refuseOldPeer()
    this.#removePing(xid)
    if (xid === xids.savePing) return this.#listener.onSaveAnswer(readSaveProgress(body))
    const leaseMs = body.int()
    const trouble = body.remaining > 0 ? body.string() : null
    if (body.remaining === 0) return this.#refuseOldPeer()
    this.#listener.onPong(leaseMs, trouble, body.int())
  }

  /** Only a Conclave peer repeats the xid of a ping, and only an old one then leaves out a part of the answer. */
  #refuseOldPeer(): void {
    this.hangUp(`the server ${tooOld.fact}; ${tooOld.remedy}`)
  }

  /** An answer without a record means that the server does not know the ping. It is then read like ZooKeeper. */
  #onInquiryAnswer({ xid, error }: ReplyHeader, body: JuteReader): void {
    if (body.remaining === 0) this.#unknownInquiries.add(xid)
    // The ping stays until its answer is read, so that a malformed one ends it with the connection.
    this.#pings
      .find((ping) => ping.xid === xid)
      ?.onAnswer?.(body.remaining === 0 ? undefined : { body, error })
    this.#removePing(xid)
  }

  #removePing(xid: number): void {
    const at = this.#pings.findIndex((ping) => ping.xid === xid)
    if (at >= 0) this.#pings.splice(at, 1)
  }

  #onPlainPong(ping: SentPing | undefined): void {
    if (ping?.onAnswer !== undefined) {
      this.#unknownInquiries.add(ping.xid)
      ping.onAnswer(undefined)
    } else if (ping?.xid === xids.savePing) this.#listener.onSaveAnswer(null)
    else this.#listener.onPong(undefined)
  }

  /** Fails all in-flight calls with "authentication required". The server replies only once, but has processed none. */
  #onAuthRequired(error: number, body: JuteReader): void {
    const calls = this.takeUnanswered()
    this.#listener.onAuthRequired()
    this.hangUp('the server admits only authenticated clients')
    for (const call of calls) call.answer({ zxid: 0 as Zxid, error, body })
  }

  /** Completes the oldest in-flight call with its reply. */
  #onReply({ xid, error }: ReplyHeader, zxid: Zxid | undefined, body: JuteReader): void {
    const first = this.#sent.first
    if (first?.xid !== xid) {
      const expected = first === undefined ? 'none' : String(first.xid)
      this.hangUp(`the server answered request ${String(xid)} instead of ${expected}`)
      return
    }
    const { call } = first
    this.#sent.shift()
    this.#sentBytes -= call.frame.length
    if (zxid !== undefined) this.#listener.onZxid(zxid)
    if (this.hasNumberedWrites && error === wireErrors.connectionLoss) {
      // The write is in the log, but the server no longer has its result.
      call.fail('lost')
      return
    }
    if (call.isRecent) {
      if (error === wireErrors.unimplemented) this.hangUp('the server is older than ZooKeeper 3.6')
      else this.#supportsRecentOpcodes = true
    }
    try {
      call.answer({ zxid: zxid ?? (0 as Zxid), error, body })
    } catch (fault) {
      if (!(fault instanceof MalformedError)) throw fault
      this.#onCorrupt(call, fault)
    }
  }

  #onCorrupt(call: ClientCall, { message }: MalformedError): void {
    this.#failAt(call, 'damaged', `an answer of the server cannot be read: ${message}`)
  }

  /** Handles an invalid frame. If it is too long, it is the answer to the next unanswered call. */
  #onMalformed(error: MalformedError): void {
    const isTooLong = error.reason === 'FRAME_LENGTH' && error.prefix > 0
    const call = isTooLong ? this.#sent.first?.call : undefined
    this.#failAt(call, 'too-long', `a frame of the server cannot be read: ${error.message}`)
  }

  /** Closes the connection after an unreadable reply. Fails the call first, so that it is not retried. */
  #failAt(call: ClientCall | undefined, reason: NoAnswer, why: string): void {
    this.close()
    call?.fail(reason)
    this.#listener.onBroken(this, why)
  }
}

interface SentPing {
  readonly xid: number
  readonly onAnswer?: (answer: { body: JuteReader; error: number } | undefined) => void
}

/** Reads the answer to an inquiry. May throw `MalformedError`. */
export type InquiryReader<T> = (body: JuteReader, error: number) => T

interface SentCall {
  readonly xid: number
  readonly call: ClientCall
}

function frameOf(xid: number, opcode: Opcode, write?: (writer: JuteWriter) => void): Buffer {
  const writer = new JuteWriter(64)
  writer.begin()
  writeRequestHeader(writer, xid, opcode)
  write?.(writer)
  writer.end()
  return writer.take()
}

/** Returns `undefined` for -1, which events have before ZooKeeper 3.9. Throws if the zxid is too large. */
function zxidOf(zxid: Long): Zxid | undefined {
  if (zxid < 0) return undefined
  if (isZxid(zxid)) return zxid
  throw new MalformedError('RECORD', `the zxid ${zxid.toString()} is above 2^53`)
}

/**
 * Assigns sequence numbers to a session's writes on one connection, in step with the peer. The peer recognizes a resent
 * write by its number, and repeats the reply instead of applying the write twice.
 *
 * A resent write keeps its number if that number is already in the log. Higher numbers never took effect, and are
 * reassigned in send order. For example, with the log at 7, write 7 keeps its number and the next write gets 8.
 */
class WriteNumbers {
  readonly #upTo: number
  #last: number

  /** `upTo` is the number of the session's last write in the log, when the connection opened. */
  constructor(upTo: number) {
    this.#upTo = upTo
    this.#last = upTo
  }

  /** Returns the number for a write that is sent now. Writes must be sent in their order. */
  assign(call: ClientCall): number {
    if (call.number === undefined || call.number > this.#upTo) {
      this.#last += 1
      call.number = this.#last
    }
    return call.number
  }
}
