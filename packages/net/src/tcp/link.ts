/**
 * A *link* to another peer: two TCP connections (*lanes*), one for heartbeats and one for data, that open and close
 * together. Each lane delivers in order and without loss. If it cannot (a socket error, a full queue, lost bytes), the
 * whole link breaks.
 *
 * The peer's state machine decides whether a silent peer is gone. This file watches only the connections: sent bytes
 * must arrive (`data-watch.ts`), and a frame that was begun must end. A frame with a corrupt length would otherwise
 * swallow the following ones, up to its limit of megabytes, on a link that looks alive.
 */
import { laneOf, type Message, type PeerId } from '@conclave/core/internal'
import type { CancelTimer, Clock } from '@conclave/runtime'
import type { Codec } from '../codec/codec.ts'
import type { Connection, ConnectionOwner } from './connection.ts'
import { DataWatch, ticksPerDeadline } from './data-watch.ts'
import { encodeFrame, type FrameLimits } from '../frame.ts'
import type { Incarnation } from '../handshake/hello.ts'
import { maxFarewellBytes, type TransportLimits } from '../limits.ts'
import { ProtocolError } from '../protocol-error.ts'
import type { RemotePeer } from '../transport.ts'

/** Receives the events of a link: at most one call per read, and one at its end. */
export interface LinkOwner {
  onMessages(link: Link, messages: readonly Message[]): void
  onBroken(link: Link, reason: string): void
}

export interface LinkOptions {
  readonly peer: PeerId
  /** Identifies this link: the boot id of the remote process, and the dialler's attempt counter. */
  readonly incarnation: Incarnation
  readonly remote: RemotePeer
  readonly liveness: Connection
  readonly data: Connection
  readonly codec: Codec
  readonly limits: TransportLimits
  readonly silentPeerMs: number
  readonly clock: Clock
  readonly owner: LinkOwner
}

type Lane = 'liveness' | 'data'

/** Describes an error, for people and for `onLinkDown`. */
function describeFault(error: ProtocolError, where: string): string {
  return `${error.code} on ${where}: ${error.message}`
}

/** Makes text from the other side safe to show: one line, no control characters, not long. */
function sanitize(text: string): string {
  return text.slice(0, 300).replace(/\p{C}/gu, '?')
}

export class Link {
  readonly peer: PeerId
  readonly incarnation: Incarnation
  readonly remote: RemotePeer
  readonly openedAtMs: number
  /** True once the listener knows the link. No messages are sent on it before. */
  announced = false
  /** The boot id of another process with the same peer id, which this link has replaced. */
  rivalBoot: string | null = null
  readonly #options: LinkOptions
  readonly #watch = new DataWatch()
  #broken = false
  /** Set while the stall timer runs, which is as long as bytes are in flight. */
  #cancelTick: CancelTimer | undefined
  /** For each connection, the ticks without progress in the middle of a frame. */
  readonly #stalls = { liveness: new Stall(), data: new Stall() }

  constructor(options: LinkOptions) {
    this.#options = options
    this.peer = options.peer
    this.incarnation = options.incarnation
    this.remote = options.remote
    this.openedAtMs = options.clock.nowMs()
  }

  get broken(): boolean {
    return this.#broken
  }

  /** Resolves when both sockets are closed. */
  get gone(): Promise<unknown> {
    return Promise.all([this.#options.liveness.gone, this.#options.data.gone])
  }

  /** Begins to deliver messages. */
  start(): void {
    const { liveness, data, limits } = this.#options
    const livenessFrames: FrameLimits = { liveness: limits.maxLivenessBytes }
    const dataFrames: FrameLimits = {
      control: limits.maxControlBytes,
      page: limits.maxPageBytes,
      'snap-chunk': limits.maxSnapshotChunkBytes,
      farewell: maxFarewellBytes,
    }
    liveness.assign(this.#ownerOf('liveness'), livenessFrames)
    data.assign(this.#ownerOf('data'), dataFrames)
    liveness.release()
    if (!this.#broken) data.release()
  }

  /** Writes at the end of this tick. Breaks the link if a lane cannot take its messages. */
  send(messages: readonly Message[]): void {
    if (this.#broken) return
    const { liveness, data, codec, limits } = this.#options
    const ofData = messages.filter((message) => laneOf(message) === 'data')
    const ofLiveness =
      ofData.length === 0 ? messages : messages.filter((message) => laneOf(message) === 'liveness')
    try {
      // Heartbeats carry the byte counts of the data lane. Write the data first, so that those counts include it.
      if (ofData.length > 0) {
        this.#write(data, codec.encodeData(ofData), limits.maxDataQueueBytes)
      }
      if (ofLiveness.length > 0) {
        const count = { sent: data.sentBytes, received: data.receivedBytes }
        const frame = codec.encodeLiveness(count, ofLiveness)
        this.#write(liveness, [frame], limits.maxLivenessQueueBytes)
      }
      this.#beginTicks()
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      this.break(describeFault(error, `the link to ${this.remote.address}`))
    }
  }

  /** Closes both connections at once. Notifies the owner the first time. */
  break(reason: string): void {
    if (!this.#end(reason)) return
    this.#options.liveness.destroy()
    this.#options.data.destroy()
  }

  /**
   * Breaks the link, but delivers sent messages first, and then the reason. The owner is notified at
   * once. The liveness lane stays open until the data lane is finished, because the other side closes
   * both as soon as one of them ends.
   */
  conclude(reason: string): void {
    if (!this.#end(reason)) return
    const { liveness, data, clock, limits } = this.#options
    const farewell = Buffer.from(sanitize(reason), 'utf8').subarray(0, maxFarewellBytes)
    if (farewell.length > 0) data.write([encodeFrame('farewell', farewell)])
    data.end(clock, limits.farewellMs)
    liveness.ignore()
    void data.gone.then(() => {
      liveness.destroy()
    })
  }

  /** Marks the link as broken and notifies the owner. Returns false if it was already broken. */
  #end(reason: string): boolean {
    if (this.#broken) return false
    this.#broken = true
    this.#cancelTick?.()
    this.#options.owner.onBroken(this, reason)
    return true
  }

  #write(connection: Connection, pieces: readonly Uint8Array[], maxQueueBytes: number): void {
    const bytes = pieces.reduce((total, piece) => total + piece.length, 0)
    if (connection.queuedBytes + bytes > maxQueueBytes) {
      throw new ProtocolError(
        'QUEUE_OVERFLOW',
        `${connection.queuedBytes} bytes wait to be sent and ${bytes} more exceed the limit of ` +
          `${maxQueueBytes}: the peer reads more slowly than we write; check its load and ` +
          'the network',
      )
    }
    connection.write(pieces)
  }

  #ownerOf(lane: Lane): ConnectionOwner {
    return {
      onReadable: () => {
        this.#onReadable(lane)
      },
      onFault: (error) => {
        this.#onFault(error, lane)
      },
      onEnded: (reason) => {
        this.break(`the ${lane} connection to ${this.remote.address} is gone: ${reason}`)
      },
    }
  }

  #onReadable(lane: Lane): void {
    const { codec, data, owner } = this.#options
    const connection = this.#options[lane]
    const messages: Message[] = []
    let farewell: string | null = null
    for (let frame = connection.next(); frame !== null; frame = connection.next()) {
      if (frame.name === 'farewell') {
        farewell = sanitize(Buffer.from(frame.body).toString('utf8'))
        break
      }
      if (lane === 'data') {
        for (const message of codec.decodeData(frame)) messages.push(message)
      } else {
        const decoded = codec.decodeLiveness(frame)
        this.#watch.onCount(decoded.count, data.sentBytes)
        for (const message of decoded.messages) messages.push(message)
      }
    }
    const { incomplete } = data
    if (incomplete !== null) this.#watch.checkLength(incomplete)
    this.#beginTicks()
    if (messages.length > 0) owner.onMessages(this, messages)
    if (farewell !== null) this.break(`peer ${this.peer} broke the link: ${farewell}`)
  }

  /** Tells the other side the reason, so that its operator need not guess. */
  #onFault(error: ProtocolError, lane: Lane): void {
    const reason = describeFault(error, `the ${lane} connection from ${this.remote.address}`)
    if (error.code === 'FRAME_TRUNCATED') this.break(reason)
    else this.conclude(reason)
  }

  /** True if no bytes are known to be in flight, so that the stall timer can stop. */
  get #isQuiet(): boolean {
    const { data, liveness } = this.#options
    const count = { sent: data.sentBytes, received: data.receivedBytes }
    return this.#watch.hasAllArrived(count) && !data.partial && !liveness.partial
  }

  #beginTicks(): void {
    if (this.#cancelTick === undefined && !this.#broken && !this.#isQuiet) this.#onTick()
  }

  /** Runs while bytes are in flight. Breaks the link if sent data does not arrive, or if a frame stalls halfway. */
  #onTick(): void {
    const { data, liveness, silentPeerMs, limits, clock } = this.#options
    const tickMs = silentPeerMs / ticksPerDeadline
    this.#cancelTick = this.#isQuiet ? undefined : clock.after(tickMs, () => this.#onTick())
    if (this.#watch.tick({ sent: data.sentBytes, received: data.receivedBytes })) {
      const message =
        `bytes that were sent on the data connection did not arrive within ${silentPeerMs} ms, nor ` +
        'did any others; check the network'
      const error = new ProtocolError('DATA_LOST', message)
      return this.break(describeFault(error, `the link to ${this.remote.address}`))
    }
    // A large frame of data may take any time, as long as bytes arrive. A heartbeat must arrive whole.
    const { frameStallMs } = limits
    for (const [lane, position, limitMs] of [
      ['data', data.partial ? data.receivedBytes : null, frameStallMs],
      ['liveness', progressOfHeartbeat(liveness), Math.max(frameStallMs, silentPeerMs)],
    ] as const) {
      if (this.#stalls[lane].tick(position) * tickMs <= limitMs) continue
      const message = `a frame was started and is still incomplete after ${limitMs} ms`
      const where = `the ${lane} connection from ${this.remote.address}`
      return this.break(describeFault(new ProtocolError('FRAME_STALLED', message), where))
    }
  }
}

/** Returns a number that changes when a frame ends, or when its header grows; `null` between frames. */
function progressOfHeartbeat({ partial, incomplete, receivedBytes }: Connection): number | null {
  return partial ? (incomplete?.start ?? receivedBytes) : null
}

/** Counts the ticks at which a connection is at the same position in the middle of a frame. */
class Stall {
  #position: number | null = null
  #ticks = 0

  tick(position: number | null): number {
    this.#ticks = position !== null && position === this.#position ? this.#ticks + 1 : 0
    this.#position = position
    return this.#ticks
  }
}
