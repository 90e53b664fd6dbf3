/**
 * One connection that speaks ZooKeeper's protocol, with a session of its own. It only reads the xid and the
 * error of a reply. For all replies in one read it sends the next requests in one write.
 */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { closeRequest, connectRequest, getRequest, pingRequest, xids } from './wire-frames.ts'

/** Maximum number of outstanding requests per connection; a power of two. */
const maxOutstanding = 1_024

export class Wire {
  readonly #socket: Socket
  readonly #sentMs = new Float64Array(maxOutstanding)
  /** Counts the requests. */
  #xid = 0
  #rest: Buffer = Buffer.alloc(0)
  #onReply: (xid: number, error: number, nowMs: number) => void = () => undefined
  #onRead: () => void = () => undefined
  #onEvent: () => void = () => undefined
  #onClosed = closedUnexpectedly

  /** Use `open` instead. */
  constructor(socket: Socket) {
    this.#socket = socket
    socket.setNoDelay(true)
    socket.on('data', (bytes: Buffer) => this.#take(bytes))
    socket.on('error', () => undefined)
    socket.on('close', () => this.#onClosed())
  }

  /** Opens a session. Fails if the server refuses the connection, or closes it. */
  static async open(port: number): Promise<Wire> {
    const socket = connect(port, '127.0.0.1')
    await once(socket, 'connect')
    const wire = new Wire(socket)
    await wire.#answered(() => socket.write(connectRequest()))
    return wire
  }

  /** Sends one request and returns the error of its reply. Fails if the server closes the connection. */
  ask(request: Buffer): Promise<number> {
    return this.#answered(() => this.#send([request], 1))
  }

  /** Calls `onEvent` at the next change of a znode that exists. */
  async watch(path: string, onEvent: () => void): Promise<void> {
    this.#onEvent = onEvent
    const error = await this.ask(getRequest(path, true))
    if (error !== 0) throw new Error(`watching ${path} failed: ${String(error)}`)
  }

  ping(): void {
    this.#socket.write(pingRequest())
  }

  /** Ends the session. */
  async close(): Promise<void> {
    await this.ask(closeRequest()).catch(() => undefined)
    this.#onClosed = () => undefined
    this.#socket.destroy()
  }

  /**
   * Keeps this many requests outstanding while `goesOn` returns true, and sends the given ones by turns.
   * Resolves when all are answered.
   */
  run(
    requests: readonly Buffer[],
    outstanding: number,
    goesOn: () => boolean,
    onAnswered: (tookMs: number, error: number, nowMs: number) => void,
  ): Promise<void> {
    return new Promise((resolve) => {
      let waiting = outstanding
      let answered = 0
      this.#onReply = (xid, error, nowMs) => {
        answered += 1
        onAnswered(nowMs - (this.#sentMs[xid & (maxOutstanding - 1)] ?? 0), error, nowMs)
      }
      this.#onRead = () => {
        const again = goesOn() ? answered : 0
        waiting += again - answered
        answered = 0
        if (again > 0) this.#send(requests, again)
        if (waiting > 0) return
        this.#onRead = () => undefined
        resolve()
      }
      this.#send(requests, outstanding)
    })
  }

  #answered(send: () => void): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#onClosed = () => reject(new Error('the server has closed the connection'))
      this.#onReply = (_xid, error) => {
        this.#onClosed = closedUnexpectedly
        resolve(error)
      }
      send()
    })
  }

  #send(requests: readonly Buffer[], count: number): void {
    const longest = Math.max(...requests.map((request) => request.length))
    const batch = Buffer.allocUnsafe(longest * count)
    const nowMs = performance.now()
    let at = 0
    for (let index = 0; index < count; index += 1) {
      this.#xid = (this.#xid + 1) & 0x7fffffff
      const request = requests[this.#xid % requests.length] as Buffer
      request.copy(batch, at)
      batch.writeInt32BE(this.#xid, at + 4)
      at += request.length
      this.#sentMs[this.#xid & (maxOutstanding - 1)] = nowMs
    }
    this.#socket.write(batch.subarray(0, at))
  }

  #take(bytes: Buffer): void {
    const all = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes])
    // Read the clock once for all replies: with a million per second it would take most of the time.
    const nowMs = performance.now()
    let at = 0
    while (all.length - at >= 4) {
      const length = all.readInt32BE(at)
      if (all.length - at < 4 + length) break
      const xid = all.readInt32BE(at + 4)
      if (xid >= 0) this.#onReply(xid, all.readInt32BE(at + 16), nowMs)
      else if (xid === xids.watchEvent) this.#onEvent()
      at += 4 + length
    }
    this.#rest = all.subarray(at)
    this.#onRead()
  }
}

function closedUnexpectedly(): void {
  throw new Error(
    'a member closed a connection: it has lost its leader, or the machine is too busy',
  )
}
