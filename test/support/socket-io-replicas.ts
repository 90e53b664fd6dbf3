/** Socket.IO servers and their clients, on one real peer in this process. */
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { open } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { createAdapter, type SocketIoOptions } from 'conclave/socket.io'
import { Server, type ServerOptions } from 'socket.io'
import { io as connect, type Socket } from 'socket.io-client'
import { expect, onTestFinished } from 'vitest'

export interface Replica {
  readonly io: Server
  readonly app: App
  client(options?: Parameters<typeof connect>[1], namespace?: string): Promise<Socket>
}

interface ReplicaOptions extends Partial<ServerOptions> {
  /** Without an HTTP server. */
  readonly isWorker?: boolean
  /** The functions of a release. */
  readonly version?: { readonly join: typeof join; readonly createAdapter: typeof createAdapter }
}

export interface Replicas {
  /** What `onError` of all apps was told. */
  readonly errors: unknown[]
  /** Returns a server that has just been constructed. */
  readonly start: (options?: ReplicaOptions) => Promise<Replica>
  /** Returns true if a file of the peer has this text. */
  readonly isOnDisk: (text: string) => boolean
}

/** Opens the peer. Everything ends with the test. */
export async function socketIoReplicas(adapterOptions?: SocketIoOptions): Promise<Replicas> {
  const dir = mkdtempSync(`${tmpdir()}/socket-io-`)
  const peer = await open({ id: 1, dir, ensemble: 'standalone', thread: 'inline' })
  const endings: (() => unknown)[] = [() => rmSync(dir, { recursive: true }), () => peer.close()]
  onTestFinished(async () => {
    for (const end of endings.toReversed()) await end()
  })
  const errors: unknown[] = []
  const start: Replicas['start'] = async (given = {}) => {
    const { isWorker = false, version = { join, createAdapter }, ...options } = given
    const onError = (error: unknown): number => errors.push(error)
    const app = await version.join(peer, '/chat', { onError, sessionTimeoutMs: 60_000 })
    endings.push(() => app.close())
    const http = isWorker ? undefined : createServer().listen(0, '127.0.0.1')
    if (http !== undefined) await once(http, 'listening')
    const io = new Server(http, { ...options, adapter: version.createAdapter(app, adapterOptions) })
    if (http !== undefined) endings.push(() => io.close())
    const client: Replica['client'] = async (own, namespace = '/') => {
      const url = `http://127.0.0.1:${(http?.address() as AddressInfo).port}${namespace}`
      const socket = connect(url, { transports: ['websocket'], forceNew: true, ...own })
      endings.push(() => socket.close())
      await new Promise<void>((resolve) => socket.once('connect', resolve))
      return socket
    }
    return { io, app, client }
  }
  const isOnDisk = (text: string): boolean =>
    readdirSync(dir, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .some(({ parentPath, name }) => readFileSync(`${parentPath}/${name}`).includes(text))
  return { errors, start, isOnDisk }
}

/** Resolves when each of these servers knows all of them. */
export async function untilMet(...all: readonly Replica[]): Promise<void> {
  for (const { io } of all) {
    const count = (): Promise<number> => io.of('/').adapter.serverCount()
    await expect.poll(count, { timeout: 50_000, interval: 5 }).toBe(all.length)
  }
}

/** Returns the arguments of the client's next event of this name. */
export function nextEvent(client: Socket, name: string): Promise<unknown[]> {
  return new Promise((resolve) => client.once(name, (...values: unknown[]) => resolve(values)))
}
