/** What Node's servers need for a drain: their `close()` returns no promise, and leaves busy connections open. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server as HttpServer, ServerResponse } from 'node:http'
import type { Server, Socket } from 'node:net'
import { nextTick } from 'node:process'
import { setImmediate } from 'node:timers'
import { machineClock, type CancelTimer } from '@conclave/runtime'
import { Http2Sessions, isHttp2Server } from './http2-sessions.ts'

/** How long a closed server keeps a connection on which the client may already be sending its next request. */
const lingerMs = 250
/** The listeners with which the apps of this process wait for a server's `close`. */
const ownListeners = new WeakSet<object>()

interface Exchange {
  readonly server: HttpServer
  readonly socket: Socket
  readonly response: ServerResponse
}

/** The connections that the HTTP servers of this process accept, until `stop` is called. */
export class HttpConnections {
  readonly #servers = new Map<Socket, Server>()
  readonly #http2 = new Http2Sessions()

  constructor() {
    subscribe('net.server.socket', this.#onAccepted)
  }

  stop(): void {
    unsubscribe('net.server.socket', this.#onAccepted)
  }

  /**
   * Ends the idle connections of all HTTP servers that have stopped listening, until the returned function is called.
   * `close()` ends only those that are between two requests at that moment. A proxy would go on using the others, and
   * a browser opens some in advance.
   */
  endIdle(): () => void {
    let cancelSweep: CancelTimer
    const sweep = (unused: readonly Socket[]): void => {
      for (const socket of unused) if (socket.bytesRead === 0) socket.destroy()
      this.#http2.closeOfClosedServers()
      const next = this.#ofClosedServers().map(([socket]) => socket)
      cancelSweep = machineClock.after(lingerMs, () => sweep(next))
    }
    sweep([])
    const restoreKeepAlive = endKeepAlive()
    return () => {
      cancelSweep()
      restoreKeepAlive()
    }
  }

  /**
   * Awaits `fn`, and then the last connections of the HTTP servers that have stopped listening, and of the servers in its
   * result: one, as `server.close()` returns it, or a list. Not every `close()` waits for them, such as that of Socket.IO
   * 4.8.1.
   */
  async drain(fn: () => unknown): Promise<void> {
    const earlier = [...new Set(this.#servers.values())].flatMap((one) => one.listeners('close'))
    let hasWaited = false
    setImmediate(() => (hasWaited = true))
    const result = await fn()
    // If `fn` has itself waited for an HTTP/2 server, it has given up on the remaining streams, which may be endless.
    const isGivenUp = (server: Server): boolean =>
      hasWaited &&
      isHttp2Server(server) &&
      server.listeners('close').some((one) => !earlier.includes(one) && !ownListeners.has(one))
    const servers = this.#ofClosedServers().map(([, server]) => server)
    const all = new Set([result, servers.filter((one) => !isGivenUp(one))].flat())
    await Promise.all([...all].map((one) => (isServer(one) ? closed(one) : one)))
  }

  #ofClosedServers(): [Socket, Server][] {
    return [...this.#servers].filter(([, server]) => !server.listening)
  }

  readonly #onAccepted = (message: unknown): void => {
    const { socket } = message as { readonly socket: Socket & { readonly server?: Server } }
    const { server } = socket
    if (server === undefined) return
    if (isHttp2Server(server)) this.#http2.onAccepted(server, socket)
    // Servers of both node:http and node:https have this property.
    else if (!('keepAliveTimeout' in server)) return
    this.#servers.set(socket, server)
    socket.once('close', () => this.#servers.delete(socket))
  }
}

/** Makes closed servers end each connection after its response, until the returned function is called. */
function endKeepAlive(): () => void {
  const onRequest = (message: unknown): void => {
    const { server, response } = message as Exchange
    if (!server.listening) response.setHeader('connection', 'close')
  }
  // This response has promised to keep the connection. Node starts the idle timer right after this event.
  const onResponse = (message: unknown): void => {
    const { server, socket, response } = message as Exchange
    if (server.listening) return
    server.keepAliveTimeout = lingerMs
    // After the last response of a connection, Node itself calls `end()`.
    if (Reflect.get(response, '_last') === false) ignoreHalfClose(socket)
  }
  subscribe('http.server.request.start', onRequest)
  subscribe('http.server.response.finish', onResponse)
  return () => {
    unsubscribe('http.server.request.start', onRequest)
    unsubscribe('http.server.response.finish', onResponse)
  }
}

/**
 * Ignores a bare `end()` in this tick, and leaves the connection to its idle timer. Apollo Server and terminus make that
 * call right after a keep-alive response. The client's next request would then still run, but could not be answered.
 */
function ignoreHalfClose(socket: Socket): void {
  const end = socket.end.bind(socket)
  socket.end = (...args: unknown[]) => (args.length === 0 ? socket : end(...(args as [])))
  nextTick(() => (socket.end = end))
}

/** The HTTP server of Bun is no `net.Server`. */
function isServer(value: unknown): value is Server {
  const server = value as Partial<Server> | null | undefined
  return typeof server?.getConnections === 'function' && typeof server.once === 'function'
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => {
    ownListeners.add(resolve)
    server.once('close', resolve)
    // Without connections, the event may have passed.
    server.getConnections((_, count) => count === 0 && resolve())
  })
}
