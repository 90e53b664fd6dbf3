/**
 * Loopback with a TCP proxy for each pair of a dialling and an accepting peer. A proxy can delay,
 * slow down or change bytes, and cut connections. Needs no privileges.
 */
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { freePorts } from '../../support/processes/free-ports.ts'
import type { Network } from './network.ts'
import { Random } from './random.ts'

/** Changes to the bytes between two peers, in both directions. */
export interface Disturbance {
  /** Delays each chunk by this time; the order is kept. */
  readonly delayMs?: number
  /** Adds a random delay of up to this time to each chunk. */
  readonly jitterMs?: number
  /** Limits the rate of each connection. */
  readonly bytesPerSecond?: number
  /** The share of chunks in which one bit is flipped. */
  readonly corrupt?: number
  /** The share of chunks after whose first half the connection is reset. */
  readonly cut?: number
  /** Holds back all bytes, and the end of a connection, as a partition does. */
  readonly isSilent?: boolean
}

interface Proxy {
  readonly from: number
  readonly to: number
  readonly server: Server
  readonly port: number
}

const nothing: Disturbance = {}

export class Proxies implements Network {
  readonly type = 'proxies'
  readonly #ids: readonly number[]
  readonly #ports: ReadonlyMap<number, number>
  readonly #proxies: Proxy[] = []
  readonly #sockets = new Set<Socket>()
  readonly #disturbances = new Map<string, Disturbance>()
  readonly #random: Random
  /** The number of delayed or changed chunks and of cut connections. */
  disturbedCount = 0

  constructor(ids: readonly number[], ports: ReadonlyMap<number, number>, seed: number) {
    this.#ids = ids
    this.#ports = ports
    this.#random = new Random(seed)
  }

  static async open(ids: readonly number[], seed: number): Promise<Proxies> {
    const free = await freePorts(ids.length)
    const proxies = new Proxies(ids, new Map(ids.map((id, index) => [id, free[index] ?? 0])), seed)
    for (const from of ids) {
      for (const to of ids) if (to !== from) await proxies.#listen(from, to)
    }
    return proxies
  }

  optionsOf(id: number): ReturnType<Network['optionsOf']> {
    const ensemble = this.#ids.map((to) => ({
      id: to,
      host: '127.0.0.1',
      port: this.portBetween(id, to),
    }))
    return { ensemble, listen: { host: '127.0.0.1', port: this.#portOf(id) } }
  }

  /** Returns the port that one peer dials for another, or its own. */
  portBetween(from: number, to: number): number {
    return this.#proxies.find((one) => one.from === from && one.to === to)?.port ?? this.#portOf(to)
  }

  commandOf(): readonly string[] {
    return []
  }

  /** Disturbs everything between this peer and the others, no matter which end has dialled. */
  disturb(id: number, disturbance: Disturbance): void {
    for (const other of this.#ids) this.#disturbances.set(pairOf(id, other), disturbance)
  }

  heal(): void {
    this.#disturbances.clear()
  }

  async close(): Promise<void> {
    this.heal()
    for (const socket of this.#sockets) socket.destroy()
    await Promise.all(
      this.#proxies.map(({ server }) => new Promise((resolve) => server.close(resolve))),
    )
  }

  #portOf(id: number): number {
    return this.#ports.get(id) ?? 0
  }

  async #listen(from: number, to: number): Promise<void> {
    const server = createServer({ noDelay: true, pauseOnConnect: true }, (dialling) => {
      const accepting = connect({ host: '127.0.0.1', port: this.#portOf(to), noDelay: true })
      const pair = pairOf(from, to)
      for (const socket of [dialling, accepting]) {
        this.#sockets.add(socket)
        socket.on('error', () => undefined)
        socket.once('close', () => {
          this.#sockets.delete(socket)
          void this.#whileSilent(pair).then(() => {
            dialling.destroy()
            accepting.destroy()
          })
        })
      }
      accepting.once('connect', () => {
        void this.#pass(dialling, accepting, pair)
        void this.#pass(accepting, dialling, pair)
      })
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const { port } = server.address() as AddressInfo
    this.#proxies.push({ from, to, server, port })
  }

  /** Passes chunks on, one after the other, until one of the two connections is closed. */
  async #pass(source: Socket, target: Socket, pair: string): Promise<void> {
    const due: { readonly chunk: Buffer; readonly atMs: number }[] = []
    let wake: () => void = () => undefined
    source.on('data', (chunk: Buffer) => {
      const { delayMs = 0, jitterMs = 0 } = this.#disturbances.get(pair) ?? nothing
      if (delayMs + jitterMs > 0) this.disturbedCount += 1
      due.push({ chunk, atMs: performance.now() + delayMs + jitterMs * this.#random.unit() })
      if (due.length > 64) source.pause()
      wake()
    })
    source.once('close', () => wake())
    source.resume()
    while (!source.destroyed && !target.destroyed) {
      const next = due.shift()
      if (next === undefined) {
        source.resume()
        await new Promise<void>((resolve) => (wake = resolve))
        continue
      }
      await pauseMs(next.atMs - performance.now())
      await this.#whileSilent(pair)
      await this.#write(next.chunk, source, target, pair)
    }
  }

  async #whileSilent(pair: string): Promise<void> {
    while (this.#disturbances.get(pair)?.isSilent === true) await pauseMs(20)
  }

  async #write(chunk: Buffer, source: Socket, target: Socket, pair: string): Promise<void> {
    const { bytesPerSecond, corrupt = 0, cut = 0 } = this.#disturbances.get(pair) ?? nothing
    if (cut > 0 && this.#random.chance(cut)) {
      this.disturbedCount += 1
      await written(target, chunk.subarray(0, Math.ceil(chunk.length / 2)))
      source.resetAndDestroy()
      target.resetAndDestroy()
      return
    }
    if (corrupt > 0 && this.#random.chance(corrupt)) {
      this.disturbedCount += 1
      const at = this.#random.integer(0, chunk.length - 1)
      chunk[at] = (chunk[at] ?? 0) ^ (1 << this.#random.integer(0, 7))
    }
    if (bytesPerSecond !== undefined) {
      this.disturbedCount += 1
      await pauseMs((chunk.length / bytesPerSecond) * 1_000)
    }
    await written(target, chunk)
  }
}

function pairOf(one: number, other: number): string {
  return one < other ? `${one}-${other}` : `${other}-${one}`
}

function pauseMs(ms: number): Promise<void> {
  return ms <= 0 ? Promise.resolve() : new Promise((resolve) => setTimeout(resolve, ms))
}

function written(target: Socket, chunk: Buffer): Promise<void> {
  return new Promise((resolve) => target.write(chunk, () => resolve()))
}
