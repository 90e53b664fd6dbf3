/**
 * The server side of one client connection: framing, write batching and backpressure. endpoint.ts does the handshake;
 * client-session.ts handles the requests.
 *
 * All frames of one tick go out in one socket write. If the client stops reading replies, the connection stops reading
 * requests, and does so earlier while the budget of all connections is used up. If watch events then overflow the
 * output buffer, the connection is closed.
 */
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import type { Identity, Zxid } from '@conclave/core/internal'
import { nextTick, type Clock } from '@conclave/runtime'
import { FrameSplitter } from '../jute/frame-splitter.ts'
import { MalformedError } from '../jute/malformed-error.ts'
import type { JuteReader } from '../jute/reader.ts'
import type { JuteWriter } from '../jute/writer.ts'
import { wireErrors, writeReplyHeader, xids } from '../messages/headers.ts'
import { writeWatcherEvent } from '../messages/watches.ts'
import type { ConnectionView } from './words/endpoint-view.ts'
import type { EndpointLimits } from './endpoint-limits.ts'
import type { OutputBudget } from './output-budget.ts'
import type { Output, OutputOwner } from './output.ts'
import { ConnectionStatistics, type Statistics } from './words/statistics.ts'

const unknownZxid = -1
/** The xid, zxid and error code before a reply's record. */
const replyHeaderBytes = 16
/** How often a connection with a full output buffer looks for signs of life. */
const listenMs = 100

/** The owner of a connection: the endpoint. */
export interface ConnectionListener {
  /** Handles a complete frame. The reader is valid only during the call. */
  onFrame(connection: ClientConnection, reader: JuteReader): void
  /** Called when backpressure ends and replies can be written again. */
  onWritable(connection: ClientConnection): void
  /** The client is alive: it has sent bytes, or has emptied a full output buffer. */
  onHeard(connection: ClientConnection): void
  /** The bytes are not a valid frame. The owner must close the connection before it returns. */
  onMalformed(connection: ClientConnection, error: MalformedError): void
  /** A frame caused an error in our own code. The connection is closed, and the peer must stop. */
  onDefect(error: unknown): void
  /** The client has failed to authenticate, or is too old. `reason` is for the operator. */
  onRefused(connection: ClientConnection, reason: string): void
  onClosed(connection: ClientConnection): void
}

/** State shared by all connections of an endpoint. */
export interface SharedByConnections {
  readonly output: Output
  readonly budget: OutputBudget
  readonly reader: JuteReader
  readonly statistics: Statistics
}

/**
 * Why reading is paused. `handshake`: the session does not exist yet. `requests`: too many requests are pending.
 * `output`: the output buffer is full. `turn`: the connection has used up its time slice. `dismissal`: the peer is
 * shutting down. `end`: the session has ended.
 */
type Hold = 'handshake' | 'requests' | 'output' | 'turn' | 'dismissal' | 'end'

const signOfLifeMs = 500

export class ClientConnection implements OutputOwner {
  /** The client's address and port. */
  readonly address: string
  readonly port: number
  /** The identity from the client's certificate, if it has one. */
  readonly identity: Identity | null
  readonly openedMs: number
  /** The wall clock's time, for four-letter words. */
  readonly openedWallMs: number
  readonly statistics = new ConnectionStatistics()
  /** The highest zxid in any reply so far. No later reply has a lower one. */
  lastZxid = 0
  /** Length of the last frame that arrived. */
  frameBytes = 0
  /** True if the client numbers its writes, and resends unanswered ones after a reconnect: see messages/connect.ts. */
  hasNumberedWrites = false
  /** Set if the client has come through the peers' port. Sends it the current replicas, if they have changed or `isDue`. */
  tellReplicas: ((isDue?: boolean) => void) | undefined
  /** When the endpoint last showed a sign of life during a request that arrives slowly. */
  #shownMs: number | undefined
  /** The nonce of the SASL challenge that the client has not answered yet. */
  saslNonce: string | null = null
  /** How long the client may take to read the last replies: the timeout of its session, once it has one. */
  patienceMs: number
  readonly #socket: Socket
  readonly #limits: EndpointLimits
  readonly #clock: Clock
  readonly #listener: ConnectionListener
  readonly #output: Output
  readonly #budget: OutputBudget
  readonly #reader: JuteReader
  readonly #endpointStatistics: Statistics
  readonly #splitter: FrameSplitter
  /** Encoded frames that wait for the next flush. */
  #pieces: Buffer[] = []
  #piecesBytes = 0
  /** The part of the budget that this connection has taken for its unwritten bytes. */
  #budgetedBytes = 0
  #cancelListening: (() => void) | undefined
  #isFlushScheduled = false
  readonly #holds = new Set<Hold>()
  /** When the connection's current time slice began. */
  #turnStartMs = 0
  /** True if the output has reached the high-water mark since the last call of `paceBySize`. */
  #hasFilledBuffer = false
  #isInReadLoop = false
  #awaitsFinalText = false
  #isClosed = false

  constructor(
    socket: Socket,
    shared: SharedByConnections,
    limits: EndpointLimits,
    clock: Clock,
    listener: ConnectionListener,
    identity: Identity | null,
  ) {
    this.identity = identity
    this.#socket = socket
    this.address = clientAddress(socket)
    this.port = socket.remotePort ?? 0
    this.#limits = limits
    this.#clock = clock
    this.openedMs = clock.nowMs()
    this.openedWallMs = clock.wallMs()
    this.#listener = listener
    this.#output = shared.output
    this.#budget = shared.budget
    this.patienceMs = limits.lingerMs
    this.#reader = shared.reader
    this.#endpointStatistics = shared.statistics
    this.#splitter = new FrameSplitter(limits.maxFrameBytes)
    socket.setNoDelay(true)
    // Without a listener, a reset connection would end the process. `close` follows.
    socket.on('error', () => undefined)
    socket.on('data', (chunk: Buffer) => {
      this.#onRead(chunk)
    })
    socket.on('end', () => {
      // Tools often close their side after a four-letter word, and wait for the answer.
      if (!this.#awaitsFinalText) socket.end()
    })
    socket.on('drain', () => {
      this.#onDrain()
    })
    socket.once('close', () => {
      this.#close()
      this.#setBudgeted(0)
    })
  }

  /** Returns what the four-letter words report. `session` is `null` until the handshake is done. */
  view(session: ConnectionView['session']): ConnectionView {
    const { address, port, isReading, unwrittenBytes, openedWallMs, lastZxid } = this
    const { statistics, isSecure } = this
    const shown = { address, port, isReading, unwrittenBytes, openedWallMs, lastZxid, isSecure }
    if (session === null) return { ...shown, statistics, session }
    const { wireId, isReadOnly, timeoutMs, outstandingCount } = session
    const figures = { wireId, isReadOnly, timeoutMs, outstandingCount }
    return { ...shown, statistics, session: figures }
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Number of bytes that the kernel has not taken yet. */
  get unwrittenBytes(): number {
    return this.#socket.writableLength + this.#piecesBytes + this.#output.pendingOf(this)
  }

  /** True if the client has authenticated as a peer does. */
  get isOnPeerPort(): boolean {
    return this.tellReplicas !== undefined
  }

  get isSecure(): boolean {
    return this.#socket instanceof TLSSocket
  }

  get isReading(): boolean {
    return !this.#isClosed && this.#holds.size === 0
  }

  /** False while the output buffer is full, or the connection is yielding to others. */
  get isWritable(): boolean {
    return !this.#holds.has('output') && !this.#holds.has('turn')
  }

  /** True while the client does not read its replies fast enough. */
  get isBackedUp(): boolean {
    return this.#holds.has('output')
  }

  /** Starts a new time slice: see `pace`. */
  beginTurn(): void {
    this.#turnStartMs = this.#clock.nowMs()
  }

  /**
   * Yields to other connections once reads have used up the time slice, `maxTurnMs`. Call this after each read request.
   */
  pace(): void {
    const servedMs = this.statistics.lastAnsweredMs - this.#turnStartMs
    if (servedMs >= this.#limits.maxTurnMs) this.#endTurn()
  }

  /**
   * Yields after each `highWaterBytes`. Call this after each stored result of a read: a client that reads fast causes no
   * backpressure, and its large replies would block the peer.
   */
  paceBySize(): void {
    if (this.#hasFilledBuffer) this.#endTurn()
    this.#hasFilledBuffer = false
  }

  #endTurn(): void {
    if (this.#holds.has('turn')) return
    this.hold('turn')
    this.#clock.after(0, () => {
      this.beginTurn()
      this.#resumeReplies('turn')
    })
  }

  /** Stops reading until `release` is called with the same reason. */
  hold(reason: Hold): void {
    this.#holds.add(reason)
    this.#socket.pause()
  }

  release(reason: Hold): void {
    if (!this.#holds.delete(reason) || this.#holds.size > 0 || this.#isClosed) return
    this.#readFrames()
    if (this.#holds.size === 0 && !this.#socket.destroyed) this.#socket.resume()
  }

  /** Begins a reply and writes its header. The caller writes the record, then calls `end`. */
  beginReply(xid: number, zxid: Zxid, error: number): JuteWriter {
    if (zxid > this.lastZxid) this.lastZxid = zxid
    const writer = this.begin()
    // Reply zxids must not decrease (W5), so send the highest so far. The exception is a client with numbered writes,
    // which expects the original zxid in the reply to a resent write.
    const shown = this.hasNumberedWrites ? zxid : this.lastZxid
    writeReplyHeader(writer, xid, xid === xids.auth ? 0 : shown, error)
    return writer
  }

  /** Sends a reply without a record. */
  reply(xid: number, zxid: Zxid, error: number): void {
    this.beginReply(xid, zxid, error)
    this.end()
  }

  /** Replies to an unknown opcode. As in ZooKeeper, the reply has the zxid -1. */
  replyUnknown(xid: number): void {
    writeReplyHeader(this.begin(), xid, unknownZxid, wireErrors.unimplemented)
    this.end()
  }

  /** Sends a watch event. The zxid is `null` if the change happened before the watch was set again. */
  notify(type: number, path: string, zxid: Zxid | null): void {
    const writer = this.begin()
    writeReplyHeader(writer, xids.notification, zxid ?? unknownZxid, 0)
    writeWatcherEvent(writer, type, path)
    this.end()
    this.limitEvents(0)
  }

  /** Closes the connection if its output is too large, together with `queuedBytes` of watch events that wait for it. */
  limitEvents(queuedBytes: number): void {
    if (this.unwrittenBytes + queuedBytes > this.#limits.maxUnwrittenBytes) this.destroy()
  }

  /** Records a reply in the statistics. `receivedMs` is `null` if the request was answered immediately. */
  noteAnswer(opcode: number, xid: number, receivedMs: number | null): void {
    const nowMs = this.#clock.nowMs()
    const latencyMs = receivedMs === null ? 0 : nowMs - receivedMs
    const { statistics } = this
    statistics.lastOpcode = opcode
    statistics.lastXid = xid
    statistics.lastLatencyMs = latencyMs
    statistics.lastAnsweredMs = nowMs
    statistics.latency.add(latencyMs)
    this.#endpointStatistics.latency.add(latencyMs)
  }

  /** Counts a frame or a four-letter word as a request. */
  noteReceived(): void {
    this.statistics.receivedCount += 1
    this.#endpointStatistics.receivedCount += 1
  }

  noteAuthFailure(reason: string): void {
    this.#endpointStatistics.authFailureCount += 1
    this.#listener.onRefused(this, reason)
  }

  /** Closes the connection, and reports why. */
  refuse(reason: string): void {
    this.#listener.onRefused(this, reason)
    this.finish()
  }

  /** Begins a frame. The caller writes it, then calls `end`. */
  begin(): JuteWriter {
    return this.#output.begin(this)
  }

  end(): void {
    const bytes = this.#output.end()
    this.#endpointStatistics.sent(bytes)
    this.statistics.sentCount += 1
    if (this.#isClosed) return this.#output.flushToOwner()
    const budget = this.#budget
    const isShared = budget.isUsedUp && bytes > this.#limits.guaranteedOutputBytes
    this.#setBudgeted(this.#budgetedBytes + bytes)
    // Flush at the high-water mark, because backpressure is only detected by writing to the socket.
    if (this.#piecesBytes + this.#output.pendingOf(this) < budget.highWaterBytes) {
      this.#flushSoon()
    } else {
      this.#flush(
        isShared ? budget.share(this, this.#output.retract(bytes - replyHeaderBytes)) : null,
      )
      this.#hasFilledBuffer = true
    }
  }

  addPiece(piece: Buffer): void {
    if (this.#isClosed) return
    this.#pieces.push(piece)
    this.#piecesBytes += piece.length
  }

  /** Stops reading until `finish` is called with the answer to a four-letter word. */
  awaitFinalText(): void {
    this.#awaitsFinalText = true
    this.hold('handshake')
  }

  /** Closes the connection once all output is written, or after `patienceMs`. */
  finish(finalText?: string): void {
    this.hold('requests')
    this.#flush()
    this.#destroyAfter(this.patienceMs)
    this.#socket.once('finish', () => this.#destroyAfter(this.#limits.lingerMs))
    if (finalText === undefined) this.#socket.end()
    else this.#socket.end(finalText)
    // Read and ignore further bytes: with unread ones, the kernel would reset the connection.
    this.#close()
    this.#socket.resume()
  }

  /** Closes the connection at once. */
  destroy(): void {
    this.#socket.destroy()
    this.#close()
  }

  #destroyAfter(ms: number): void {
    const cancel = this.#clock.after(ms, () => this.#socket.destroy())
    this.#socket.once('close', cancel)
  }

  #onDrain(): void {
    this.#setBudgeted(0)
    if (!this.isBackedUp || this.#isClosed) return
    this.#cancelListening?.()
    // The client's pings can be behind thousands of requests, so its reading must keep the session alive.
    this.#listener.onHeard(this)
    this.#resumeReplies('output')
  }

  /** Notices pings while the output buffer is full. A paused socket still takes some bytes from the kernel. */
  #listen(): void {
    const { bytesRead } = this.#socket
    this.#cancelListening = this.#clock.after(listenMs, () => {
      if (this.#socket.bytesRead > bytesRead) this.#listener.onHeard(this)
      this.#listen()
    })
  }

  #setBudgeted(bytes: number): void {
    this.#budget.add(bytes - this.#budgetedBytes)
    this.#budgetedBytes = bytes
    if (bytes === 0) this.#budget.unshare(this)
  }

  #onRead(chunk: Buffer): void {
    if (this.#isClosed) return
    this.#endpointStatistics.receivedBytes += chunk.length
    this.beginTurn()
    this.#listener.onHeard(this)
    this.#splitter.push(chunk)
    this.#readFrames()
    if (this.#splitter.partial) this.#maybeShowLife()
  }

  /** The client's ping waits behind its upload, so without this it would take the replica for silent. */
  #maybeShowLife(): void {
    const nowMs = this.#clock.nowMs()
    if (nowMs - (this.#shownMs ?? this.openedMs) < signOfLifeMs || !this.isWritable) return
    this.#shownMs = nowMs
    this.tellReplicas?.(true)
  }

  #resumeReplies(reason: 'output' | 'turn'): void {
    this.release(reason)
    this.#guard(() => {
      if (this.isWritable) this.#listener.onWritable(this)
    })
  }

  #readFrames(): void {
    // Guard against reentry: handling a frame can call `release`. The outer loop reads the remaining frames.
    if (this.#isInReadLoop) return
    this.#isInReadLoop = true
    this.#guard(() => {
      while (!this.#isClosed && this.#holds.size === 0 && this.#splitter.next(this.#reader)) {
        this.noteReceived()
        this.frameBytes = this.#reader.remaining
        this.#listener.onFrame(this, this.#reader)
      }
    })
    this.#isInReadLoop = false
  }

  /** Runs `act` and passes its errors to the listener, so that they do not become uncaught exceptions. */
  #guard(act: () => void): void {
    try {
      act()
    } catch (error) {
      this.#output.abandon()
      if (error instanceof MalformedError) {
        this.#listener.onMalformed(this, error)
      } else {
        this.destroy()
        this.#listener.onDefect(error)
      }
    }
  }

  #flushSoon(): void {
    if (this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    nextTick(() => {
      this.#flush()
    })
  }

  /** Writes the waiting frames. `record` is the rest of the last one, and must not be copied. */
  #flush(record: Buffer | null = null): void {
    this.#isFlushScheduled = false
    if (this.#output.pendingOf(this) > 0) this.#output.flushToOwner()
    const pieces = this.#pieces
    if (pieces.length === 0 || this.#isClosed) return
    this.#pieces = []
    this.#piecesBytes = 0
    const socket = this.#socket
    let hasRoom = socket.write(pieces.length === 1 ? (pieces[0] as Buffer) : Buffer.concat(pieces))
    if (record !== null) hasRoom = socket.write(record)
    // No `drain` follows for the few bytes of a socket that still has room, so they do not count.
    this.#setBudgeted(hasRoom ? 0 : socket.writableLength)
    if (this.#budgetedBytes <= this.#budget.highWaterBytes || this.isBackedUp) return
    this.hold('output')
    this.#listen()
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#cancelListening?.()
    this.#pieces = []
    this.#piecesBytes = 0
    this.#listener.onClosed(this)
  }
}

/** The placeholder address of clients on the peer's local socket. */
export const localAddress = 'local'

/** Returns the address of a client; an IPv4 address without its IPv6 prefix. */
export function clientAddress({ remoteAddress: address = localAddress }: Socket): string {
  return address.startsWith('::ffff:') ? address.slice('::ffff:'.length) : address
}
