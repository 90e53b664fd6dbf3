/**
 * One end of an in-memory link between two peers. A link has two FIFO *lanes*, one for heartbeats and one for data, and
 * each end queues the incoming bytes per lane. The bytes pass through the same splitter and codec as those of a socket.
 */
import { laneOf, isBytes, type Message, type PeerId } from '@conclave/core/internal'
import type { Codec } from '../codec/codec.ts'
import { FrameSplitter } from '../frame.ts'
import type { RemoteHello } from '../handshake/handshake.ts'
import type { TransportLimits } from '../limits.ts'
import { ProtocolError } from '../protocol-error.ts'

export type Lane = 'liveness' | 'data'

export interface MemoryLinkEndOptions {
  readonly remote: RemoteHello
  readonly codec: Codec
  readonly limits: TransportLimits
  readonly ownId: PeerId
  /** Runs a task that delivers the oldest data of a lane. */
  readonly schedule: (task: () => void, lane: Lane) => void
  /** Returns true while the link is silent: data stays queued until `resume`, and the link does not break. */
  readonly isSilent: () => boolean
  readonly onMessages: (messages: readonly Message[]) => void
  readonly onBroken: (reason: string) => void
}

/** Incoming data on a lane: bytes, or the reason why the other side closed the link. */
type Arrival = Uint8Array | { readonly ended: string }

function sizeOf(arrival: Arrival): number {
  return isBytes(arrival) ? arrival.length : 0
}

/** One end of a link, with its queues of incoming data. */
export class MemoryLinkEnd {
  readonly remote: RemoteHello
  /** True once the transport's listener has been told of this link. Nothing is sent before. */
  announced = false
  readonly #options: MemoryLinkEndOptions
  readonly #arrivals: Readonly<Record<Lane, Arrival[]>> = { liveness: [], data: [] }
  readonly #queued: Record<Lane, number> = { liveness: 0, data: 0 }
  readonly #splitters: Readonly<Record<Lane, FrameSplitter>>
  readonly #count = { sent: 0, received: 0 }
  #other: MemoryLinkEnd | null = null
  #broken = false

  constructor(options: MemoryLinkEndOptions) {
    this.#options = options
    this.remote = options.remote
    const { limits } = options
    this.#splitters = {
      liveness: new FrameSplitter({ liveness: limits.maxLivenessBytes }),
      data: new FrameSplitter({
        control: limits.maxControlBytes,
        page: limits.maxPageBytes,
        'snap-chunk': limits.maxSnapshotChunkBytes,
      }),
    }
  }

  join(other: MemoryLinkEnd): void {
    this.#other = other
  }

  send(messages: readonly Message[]): void {
    if (this.#broken) return
    const { codec, limits } = this.#options
    const ofData = messages.filter((message) => laneOf(message) === 'data')
    const ofLiveness = messages.filter((message) => laneOf(message) === 'liveness')
    try {
      if (ofData.length > 0) {
        const bytes = Buffer.concat(codec.encodeData(ofData))
        this.#post('data', bytes, limits.maxDataQueueBytes)
        this.#count.sent += bytes.length
      }
      if (ofLiveness.length > 0) {
        const frame = codec.encodeLiveness({ ...this.#count }, ofLiveness)
        this.#post('liveness', frame, limits.maxLivenessQueueBytes)
      }
    } catch (error) {
      this.#onFault(error)
    }
  }

  /** Closes the link. Sent messages arrive before the other side learns of it. */
  conclude(reason: string): void {
    if (this.#broken) return
    this.#other?.arrive('data', { ended: `peer ${this.#options.ownId} broke the link: ${reason}` })
    this.break(reason)
  }

  /** Breaks the link. Data in flight to this end is lost. */
  break(reason: string): void {
    if (this.#broken) return
    this.#broken = true
    this.#forgetArrivals()
    this.#options.onBroken(reason)
  }

  /** Simulates a crash. Data in flight to the other end is lost. */
  vanish(): void {
    this.#broken = true
    this.#other?.lose()
  }

  /** The other end has disappeared. */
  lose(): void {
    this.#forgetArrivals()
    this.arrive('data', { ended: 'the other side is gone' })
  }

  arrive(lane: Lane, arrival: Arrival): void {
    if (this.#broken) return
    this.#arrivals[lane].push(arrival)
    this.#queued[lane] += sizeOf(arrival)
    this.#scheduleDelivery(lane)
  }

  /** Delivers data that a silence has delayed. */
  resume(): void {
    for (const lane of ['liveness', 'data'] as const) {
      this.#arrivals[lane].forEach(() => this.#scheduleDelivery(lane))
    }
  }

  /** Returns the number of bytes in flight to this end. */
  queuedBytes(lane: Lane): number {
    return this.#queued[lane]
  }

  #forgetArrivals(): void {
    for (const lane of ['liveness', 'data'] as const) {
      this.#arrivals[lane].length = 0
      this.#queued[lane] = 0
    }
  }

  #post(lane: Lane, bytes: Uint8Array, maxQueueBytes: number): void {
    const queued = this.#other?.queuedBytes(lane) ?? 0
    if (queued + bytes.length > maxQueueBytes) {
      throw new ProtocolError(
        'QUEUE_OVERFLOW',
        `${queued} bytes wait to be sent and ${bytes.length} more exceed the limit of ` +
          `${maxQueueBytes}; check the load of the peer`,
      )
    }
    this.#other?.arrive(lane, bytes)
  }

  #scheduleDelivery(lane: Lane): void {
    this.#options.schedule(() => {
      if (this.#broken || this.#options.isSilent()) return
      const arrival = this.#arrivals[lane].shift()
      if (arrival === undefined) return
      this.#queued[lane] -= sizeOf(arrival)
      if (isBytes(arrival)) this.#deliver(lane, arrival)
      else this.break(arrival.ended)
    }, lane)
  }

  #deliver(lane: Lane, bytes: Uint8Array): void {
    const { codec, onMessages } = this.#options
    const splitter = this.#splitters[lane]
    const messages: Message[] = []
    try {
      if (lane === 'data') this.#count.received += bytes.length
      splitter.push(bytes)
      for (let frame = splitter.next(); frame !== null; frame = splitter.next()) {
        const decoded =
          lane === 'data' ? codec.decodeData(frame) : codec.decodeLiveness(frame).messages
        for (const message of decoded) messages.push(message)
      }
    } catch (error) {
      this.#onFault(error)
      return
    }
    onMessages(messages)
  }

  #onFault(error: unknown): void {
    if (!(error instanceof ProtocolError)) throw error
    this.conclude(`${error.code} on the link to peer ${this.remote.hello.from}: ${error.message}`)
  }
}
