/**
 * Finds the application's HTTP servers, and drains them. Node's `close()` returns no promise, and leaves busy connections
 * open.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server as HttpServer, ServerResponse } from 'node:http'
import { Socket, type Server } from 'node:net'
import { nextTick } from 'node:process'
import { isOwnHandle, machineClock, type CancelTimer } from '@conclave/runtime'
import { Http2Sessions, isHttp2Server } from './http2-sessions.ts'

/** How long a closed server keeps a connection on which the client may already be sending its next request. */
const lingerMs = 250
/** No event tells when the last request has ended beside an open WebSocket. */
const pollMs = 10
/** The connections that ignore `end()` in this tick. */
const halfOpen = new WeakSet<Socket>()

interface Exchange {
  readonly server: HttpServer
  readonly socket: Socket
  readonly response: ServerResponse
}

/** The HTTP servers of this process that begin to listen, accept a connection or get a request, until `stop` is called. */
export class HttpServers {
  readonly #servers = new Set<Server>()
  readonly #connections = new Map<Socket, Server>()
  /** The TLS sockets, by the sockets that carry them. */
  readonly #secured = new WeakMap<object, Socket>()
  readonly #http2 = new Http2Sessions()
  #isClosingAll = false
  #isStopped = false
  /** Set while idle connections are being ended. */
  #keepIdle: (() => void) | undefined

  constructor() {
    subscribe('tracing:net.server.listen:asyncEnd', this.#onListening)
    subscribe('net.server.socket', this.#onAccepted)
    subscribe('http.server.request.start', this.#onRequest)
  }

  /** The number of connections on which closed servers may still have a request. WebSockets have none. */
  get busyCount(): number {
    const isBusy = (socket: Socket): boolean =>
      !socket.destroyed && !isUpgraded(this.#secured.get(socket) ?? socket)
    return this.#ofClosedServers().filter(([socket]) => isBusy(socket)).length
  }

  stop(): void {
    this.#isStopped = true
    unsubscribe('tracing:net.server.listen:asyncEnd', this.#onListening)
    unsubscribe('net.server.socket', this.#onAccepted)
    unsubscribe('http.server.request.start', this.#onRequest)
    for (const server of this.#servers) this.#forget(server)
    this.#keepIdle?.()
  }

  /**
   * Ends the idle connections of all servers that stop listening, from now on. `close()` ends only those that are between
   * two requests at that moment. A proxy would go on using the others, and a browser opens some in advance.
   *
   * Calls `onClosed` regularly once one of the servers that listen now has stopped. Only the first call counts.
   */
  endIdle(onClosed?: () => void): void {
    if (this.#keepIdle !== undefined || this.#isStopped) return
    const listening = [...this.#servers].filter((server) => server.listening)
    let cancelSweep: CancelTimer
    const sweep = (unused: readonly Socket[]): void => {
      for (const socket of unused) if (socket.bytesRead === 0) socket.destroy()
      this.#http2.closeOfClosedServers()
      const next = this.#ofClosedServers().map(([socket]) => socket)
      cancelSweep = machineClock.after(lingerMs, () => sweep(next))
      if (listening.some((server) => !server.listening)) onClosed?.()
    }
    sweep([])
    const restoreKeepAlive = endKeepAlive()
    this.#keepIdle = () => {
      cancelSweep()
      restoreKeepAlive()
    }
  }

  /** Closes all servers, and those that appear later. */
  closeAll(): void {
    this.#isClosingAll = true
    for (const server of this.#servers) if (server.listening) server.close()
    this.#http2.closeOfClosedServers()
  }

  /** Resolves when the closed servers have answered their requests. */
  async requestsEnded(): Promise<void> {
    while (this.busyCount > 0 && !this.#isStopped)
      await new Promise<void>((resolve) => machineClock.after(pollMs, resolve))
  }

  /**
   * Awaits `fn`, and then the last connections of the HTTP servers that have stopped listening, and of the servers in its
   * result: one, as `server.close()` returns it, or a list. Not every `close()` waits for them, such as that of Socket.IO
   * 4.8.1.
   */
  async drain(fn: () => unknown): Promise<void> {
    const result = await fn()
    const all = new Set([result, this.#ofClosedServers().map(([, server]) => server)].flat())
    await Promise.all([...all].map((one) => (isServer(one) ? closed(one) : one)))
  }

  #ofClosedServers(): [Socket, Server][] {
    return [...this.#connections].filter(([, server]) => !server.listening)
  }

  /** Follows the server, and returns true, if it is one of the application's HTTP servers. */
  #follow(server: Server): boolean {
    if (this.#servers.has(server)) return true
    // Servers of both node:http and node:https have `keepAliveTimeout`.
    if (isOwnHandle(server) || !(isHttp2Server(server) || 'keepAliveTimeout' in server))
      return false
    this.#servers.add(server)
    server.on('secureConnection', this.#onSecured).on('close', this.#forgetClosed)
    if (this.#isClosingAll) nextTick(() => this.closeAll())
    return true
  }

  #forget(server: Server): void {
    this.#servers.delete(server)
    server.off('secureConnection', this.#onSecured).off('close', this.#forgetClosed)
  }

  readonly #forgetClosed = (): void => {
    for (const server of this.#servers) if (!server.listening) this.#forget(server)
  }

  readonly #onSecured = (socket: Socket): void => {
    const carrier = carrierOf(socket)
    if (carrier !== undefined) this.#secured.set(carrier, socket)
  }

  readonly #onListening = (message: unknown): void => {
    this.#follow((message as { readonly server: Server }).server)
  }

  readonly #onAccepted = (message: unknown): void => {
    const { socket } = message as { readonly socket: Socket & { readonly server?: Server } }
    const { server } = socket
    if (server === undefined || !this.#follow(server)) return
    if (isHttp2Server(server)) this.#http2.onAccepted(server, socket)
    this.#add(socket, server)
  }

  /** Finds the connections that were accepted before `join`. A proxy keeps using them for a long time. */
  readonly #onRequest = (message: unknown): void => {
    const { server, socket } = message as Exchange
    if (this.#connections.has(socket) || this.#connections.has(carrierOf(socket) ?? socket)) return
    // A server that never listens is handed its connections, and cannot be closed.
    if (server.listening && this.#follow(server)) this.#add(socket, server)
  }

  #add(socket: Socket, server: Server): void {
    this.#connections.set(socket, server)
    socket.once('close', () => this.#connections.delete(socket))
  }
}

/** Returns the socket that carries a TLS socket. */
function carrierOf(socket: Socket): Socket | undefined {
  const carrier: unknown = Reflect.get(socket, '_parent')
  return carrier instanceof Socket ? carrier : undefined
}

/** Node takes its parser off a connection that has switched to another protocol. */
function isUpgraded(socket: Socket): boolean {
  return Reflect.get(socket, 'parser') === null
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
  // Each app of the process gets here.
  if (halfOpen.has(socket)) return
  halfOpen.add(socket)
  const end = socket.end.bind(socket)
  socket.end = (...args: unknown[]) => (args.length === 0 ? socket : end(...(args as [])))
  nextTick(() => {
    socket.end = end
    halfOpen.delete(socket)
  })
}

/** The HTTP server of Bun is no `net.Server`. */
function isServer(value: unknown): value is Server {
  const server = value as Partial<Server> | null | undefined
  return typeof server?.getConnections === 'function' && typeof server.once === 'function'
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.once('close', resolve)
    // Without connections, the event may have passed.
    server.getConnections((_, count) => count === 0 && resolve())
  })
}
