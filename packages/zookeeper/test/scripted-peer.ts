/** Sessions of an endpoint whose peer, clock and sockets do only what a test says. */
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import type { Delivery, SessionId, Stat, Zxid } from '@conclave/core/internal'
import { expect } from 'vitest'
import { ClientConnection } from '../src/endpoint/client-connection.ts'
import { ClientSession } from '../src/endpoint/client-session.ts'
import { defaultEndpointLimits as limits } from '../src/endpoint/endpoint-limits.ts'
import type { ClientEvent, EndpointHost } from '../src/endpoint/host/endpoint-host.ts'
import { OutputBudget } from '../src/endpoint/output-budget.ts'
import { Output } from '../src/endpoint/output.ts'
import { Outstanding } from '../src/endpoint/outstanding.ts'
import { handleRequest } from '../src/endpoint/requests.ts'
import { Statistics } from '../src/endpoint/words/statistics.ts'
import { WrittenLists } from '../src/endpoint/written-lists.ts'
import { JuteReader } from '../src/jute/reader.ts'
import { opcodes, xids } from '../src/messages/headers.ts'
import { VirtualClock } from './client/scripted-servers.ts'

const ignore = (): void => undefined
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

export const timeoutMs = 10_000
/** The zxid of the peer's state. */
export const lastApplied = 100
/** The data of every znode, unless a test sets another. One reply fills an output buffer. */
export const largeData = Buffer.alloc(limits.highWaterBytes)

function statOf({ length }: Buffer): Stat {
  return new Proxy({} as Stat, { get: (_, key) => (key === 'dataLength' ? length : 0) })
}

/** A socket without a buffer in the kernel. */
class ScriptedSocket extends Duplex {
  /** What the connection has written, whether the client has read it or not. */
  readonly written: Buffer[] = []
  readonly #taken: Buffer[] = []
  bytesRead = 0
  isReading = true
  #takeNext: (() => void) | undefined

  readonly setNoDelay = ignore
  override readonly _read = ignore

  override write(chunk: Buffer): boolean {
    this.written.push(chunk)
    return super.write(chunk)
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#takeNext = () => {
      this.#takeNext = undefined
      this.#taken.push(chunk)
      done()
    }
    if (this.isReading) this.readChunk()
  }

  /** Lets the client read one chunk. */
  readChunk(): void {
    if (!this.destroyed) this.#takeNext?.()
  }

  /** The frames that the client has read. */
  get frames(): Buffer[] {
    const bytes = Buffer.concat(this.#taken)
    const frames = []
    for (let at = 0; at < bytes.length; at += 4 + bytes.readInt32BE(at)) {
      frames.push(bytes.subarray(at + 4, at + 4 + bytes.readInt32BE(at)))
    }
    return frames
  }
}

export class ScriptedPeer {
  readonly clock = new VirtualClock()
  readonly budget = new OutputBudget(limits)
  readonly data = new Map<string, Buffer>()
  readonly shared = {
    budget: this.budget,
    output: new Output(),
    reader: new JuteReader(),
    statistics: new Statistics(),
    outstanding: new Outstanding(limits),
    lists: new WrittenLists(),
  }

  dataOf(path: string): Buffer {
    return this.data.get(path) ?? largeData
  }

  client({ isReading = true } = {}): ScriptedClient {
    const client = new ScriptedClient(this)
    client.socket.isReading = isReading
    return client
  }
}

export class ScriptedClient {
  readonly socket = new ScriptedSocket()
  readonly session: ClientSession
  readonly connection: ClientConnection
  /** The events that the session has submitted to the peer. */
  readonly #submitted: ClientEvent[] = []
  readonly #peer: ScriptedPeer
  #lastCall = 0

  constructor(peer: ScriptedPeer) {
    const { clock, shared } = peer
    this.#peer = peer
    const get = (path: string): object => {
      const data = peer.dataOf(path)
      const znode = { acl: null, borrowData: () => data, dataLength: data.length }
      return new Proxy(znode, {
        get: (_, key) => (key in znode ? Reflect.get(znode, key) : 0) as unknown,
      })
    }
    const host = {
      clock,
      limits: {},
      replica: { lastApplied, sessions: new Map(), tree: { get } },
      nextCall: () => (this.#lastCall += 1),
      submit: (event: ClientEvent) => this.#submitted.push(event),
    }
    const id = 1 as SessionId
    const record = { id, wireId: id, timeoutMs, password: Buffer.alloc(16) }
    const session = new ClientSession(
      host as unknown as EndpointHost,
      { onEnded: ignore },
      shared,
      record,
    )
    this.session = session
    this.connection = new ClientConnection(
      this.socket as unknown as Socket,
      shared,
      limits,
      clock,
      {
        onWritable: () => session.answerWaiting(),
        onDefect: (error) => expect.unreachable(String(error)),
        onFrame: (connection, reader) => handleRequest(session, connection, reader),
        onHeard: () => session.heard(),
        onClosed: (connection) => session.detach(connection),
        onMalformed: ignore,
        onRefused: ignore,
      },
      null,
    )
    session.attach(this.connection)
  }

  countOf(type: ClientEvent['type']): number {
    return this.#submitted.filter((event) => event.type === type).length
  }

  /** Sends a write, and returns the peer's answer to it. Its zxid is its xid. */
  write(xid: number): Delivery & { readonly type: 'reply' } {
    const request = { type: 'close-session' } as const
    this.session.ask(this.connection, xid, opcodes.closeSession, {
      type: 'write',
      request,
      parts: [],
    })
    return { type: 'reply', call: this.#lastCall, zxid: xid as Zxid, result: request }
  }

  read(xid: number, path = '/a'): void {
    this.connection.beginTurn()
    this.session.read(this.connection, xid, {
      opcode: opcodes.getData,
      path,
      watch: null,
      parts: [],
    })
  }

  /** Sends a ping. If it `isReceived`, it came with the requests, before the connection stopped reading. */
  ping({ isReceived = false } = {}): void {
    const frame = Buffer.alloc(12)
    for (const [at, field] of [8, xids.ping, opcodes.ping].entries())
      frame.writeInt32BE(field, 4 * at)
    this.socket.bytesRead += frame.length
    if (isReceived) this.socket.emit('data', frame)
    else this.socket.push(frame)
  }

  /** Serves a write, three large reads and a write, as xids 1 to 5. The last write also causes `effects`. */
  pipeline(...effects: Delivery[]): void {
    const first = this.write(1)
    const readings = [2, 3, 4].map((xid) => {
      this.read(xid)
      return { data: largeData, stat: statOf(largeData) }
    })
    const last = this.write(5)
    const results: Delivery = { type: 'wire-readings', call: last.call, zxid: last.zxid, readings }
    this.session.onDeliveries([first, results, ...effects, last])
  }

  /** Resolves with the xids of all frames that the client has read. */
  async sent(): Promise<number[]> {
    await nextTurn()
    return this.socket.frames.map((frame) => frame.readInt32BE(0))
  }

  /** Lets the client read one chunk, and the connection continue. */
  async readOn(): Promise<void> {
    this.socket.readChunk()
    await nextTurn()
    this.#peer.clock.advance(0)
    await nextTurn()
  }

  /** The same until nothing more comes. Resolves as `sent` does. */
  async readAll(): Promise<number[]> {
    this.socket.isReading = true
    for (let count = -1; count < this.socket.written.length;) {
      count = this.socket.written.length
      await this.readOn()
    }
    return this.sent()
  }
}
