/** Servers that send only what a test scripts, and a clock that only the test advances. */
import { protocolVersion } from '@conclave/core/internal'
import {
  Client,
  defaultClientLimits,
  type ClientCall,
  type ClientLimits,
  type Dial,
  FrameSplitter,
  JuteReader,
  JuteWriter,
  opcodeName,
  readAuthRequest,
  readConnectRequest,
  readRequestHeader,
  readSetWatches2Request,
  type Server,
  type ServerFinder,
  type SessionEnding,
  type Wire,
  type WireListener,
  writeConnectResponse,
  writeReplyHeader,
  writeWatcherEvent,
  xids,
  type Long,
  type Credentials,
  type ConnectRequest,
  type ConnectResponse,
} from '@conclave/zookeeper'
import type { Clock } from '@conclave/runtime'

export class VirtualClock implements Clock {
  #nowMs = 1_000
  #lastTimer = 0
  /** The time in which only the wall clock has advanced. */
  sleptMs = 0
  readonly #timers = new Map<number, { readonly atMs: number; readonly callback: () => void }>()

  nowMs(): number {
    return this.#nowMs
  }

  wallMs(): number {
    return this.#nowMs + this.sleptMs
  }

  after(ms: number, callback: () => void): () => void {
    this.#lastTimer += 1
    const timer = this.#lastTimer
    this.#timers.set(timer, { atMs: this.#nowMs + ms, callback })
    return () => this.#timers.delete(timer)
  }

  soon(callback: () => void): void {
    this.after(0, callback)
  }

  get timerCount(): number {
    return this.#timers.size
  }

  /** Lets time pass, and runs the timers that are due in their order. */
  advance(ms: number): void {
    const end = this.#nowMs + ms
    for (;;) {
      const due = [...this.#timers].filter(([, { atMs }]) => atMs <= end)
      const next = due.sort(([, a], [, b]) => a.atMs - b.atMs)[0]
      if (next === undefined) break
      const [timer, { atMs, callback }] = next
      this.#timers.delete(timer)
      this.#nowMs = Math.max(this.#nowMs, atMs)
      callback()
    }
    this.#nowMs = end
  }

  /** Blocks the event loop: time passes, but no timer runs. */
  block(ms: number): void {
    this.#nowMs += ms
  }
}

export interface SentRequest {
  readonly xid: number
  /** The name of the opcode. */
  readonly opcode: string | undefined
  readonly body: JuteReader
}

/** One connection, seen from its server. */
export class ScriptedWire implements Wire {
  readonly server: Server
  readonly listener: WireListener
  /** Frames from the client that the test has not taken yet. */
  #frames: Buffer[] = []
  isClosed = false

  constructor(server: Server, listener: WireListener) {
    this.server = server
    this.listener = listener
  }

  write(frame: Buffer): void {
    this.#frames.push(Buffer.from(frame))
  }

  close(): void {
    this.isClosed = true
  }

  /** Takes all requests as short texts: `create 3`, `ping`, `auth user:secret`. */
  takeNames(): string[] {
    return this.take().map(({ xid, opcode = '?', body }) => {
      if (xid === xids.auth) {
        return `auth ${Buffer.from(readAuthRequest(body).proof ?? []).toString()}`
      }
      if (opcode === 'setWatches2') {
        const { persistent, persistentRecursive } = readSetWatches2Request(body)
        return `setWatches2 ${String(persistent)} | ${String(persistentRecursive)}`
      }
      return xid > 0 ? `${opcode} ${String(xid)}` : opcode
    })
  }

  take(): SentRequest[] {
    return this.#takePayloads().map((body) => {
      const { xid, opcode } = readRequestHeader(body)
      return { xid, opcode: opcodeName(opcode), body }
    })
  }

  takeGreeting(): ConnectRequest {
    const [reader] = this.#takePayloads()
    return readConnectRequest(reader!)
  }

  greet(response: Partial<ConnectResponse> = {}): void {
    this.say((writer) => {
      writeConnectResponse(writer, {
        protocolVersion: 0,
        timeoutMs: 9_000,
        sessionId: 0x1234n << 48n,
        password: new Uint8Array(16).fill(7),
        readOnly: false,
        ...response,
      })
    })
  }

  reply(xid: number, zxid: Long, error = 0, write?: (writer: JuteWriter) => void): void {
    this.say((writer) => {
      writeReplyHeader(writer, xid, zxid, error)
      write?.(writer)
    })
  }

  event(type: number, path: string, zxid: Long = -1): void {
    this.say((writer) => {
      writeReplyHeader(writer, xids.notification, zxid, 0)
      writeWatcherEvent(writer, type, path)
    })
  }

  say(write: (writer: JuteWriter) => void): void {
    const writer = new JuteWriter()
    writer.begin()
    write(writer)
    writer.end()
    this.sayBytes(writer.take())
  }

  sayBytes(bytes: Buffer): void {
    if (!this.isClosed) this.listener.onData(bytes)
  }

  break(why = 'reset'): void {
    this.isClosed = true
    this.listener.onClosed(why)
  }

  #takePayloads(): JuteReader[] {
    const splitter = new FrameSplitter(0x7fffffff)
    splitter.push(Buffer.concat(this.#frames))
    this.#frames = []
    const payloads: JuteReader[] = []
    for (let reader = new JuteReader(); splitter.next(reader); reader = new JuteReader()) {
      payloads.push(reader)
    }
    return payloads
  }
}

export interface WorldOptions {
  readonly servers?: readonly Server[]
  readonly finder?: ServerFinder
  readonly proofs?: readonly Credentials[]
  readonly limits?: Partial<ClientLimits>
  readonly random?: () => number
}

/** A client, and a log of its events. */
export class ClientWorld {
  readonly clock = new VirtualClock()
  readonly wires: ScriptedWire[] = []
  readonly log: string[] = []
  readonly client: Client

  constructor(options: WorldOptions = {}) {
    const dial: Dial = (server, listener) => {
      const wire = new ScriptedWire(server, listener)
      this.wires.push(wire)
      return wire
    }
    this.client = new Client(
      {
        servers: options.servers ?? [{ host: 'a', port: 1 }],
        finder: options.finder,
        sessionTimeoutMs: 9_000,
        proofs: options.proofs ?? [],
        limits: { ...defaultClientLimits, ...options.limits },
      },
      { clock: this.clock, random: options.random ?? (() => 0), dial },
      {
        onOpened: () => this.log.push('opened'),
        onTime: () => undefined,
        onEnded: (ending: SessionEnding) => this.log.push(`ended: ${ending.reason}`),
      },
    )
    this.client.start()
  }

  /** The latest connection, open or not. */
  get wire(): ScriptedWire {
    return this.wires.at(-1)!
  }

  /** Opens the connection and returns the client's handshake request. */
  reach(): ConnectRequest {
    this.wire.listener.onOpen()
    return this.wire.takeGreeting()
  }

  /** Opens the connection and completes the handshake. */
  up(response: Partial<ConnectResponse> = {}): ConnectRequest {
    const greeting = this.reach()
    this.wire.greet(response)
    return greeting
  }

  /** Breaks the connection, and waits until the client opens the next one. */
  breakAndDial(): void {
    const count = this.wires.length
    this.wire.break()
    for (let ms = 0; ms < 6_000 && this.wires.length === count; ms += 10) this.clock.advance(10)
  }

  submit(call: ClientCall): ClientCall {
    this.client.submit(call)
    return call
  }
}

/** Returns what writes a peer's answer to a lease ping. */
export function leaseOf(leaseMs: number): (writer: JuteWriter) => void {
  return (writer) => {
    writer.int(leaseMs)
    writer.string(null)
    writer.int(protocolVersion)
  }
}
