/**
 * Finds the application's HTTP servers, and drains them. It learns of servers, connections and requests from Node's
 * diagnostics channels, and reads none of Node's private fields.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ServerResponse } from 'node:http'
import type { Http2Session, ServerHttp2Stream } from 'node:http2'
import { Server, type Socket } from 'node:net'
import type { Caller } from '@conclave/recipes'
import { isOwnHandle, machineClock, nextTick } from '@conclave/runtime'

/** How long a closed server keeps a connection on which the client may already be sending its next request. */
const lingerMs = 250
/** No event tells that a server has stopped listening. */
const pollMs = 10

interface Connection {
  readonly server: Server
  /** The response that has not been sent completely. */
  response: ServerResponse | undefined
  /** `bytesRead` at the end of the last response. More bytes belong to the next request, or to a WebSocket. */
  idleBytes: number
  /** When it was last used. Only noted during a shutdown. */
  usedMs: number
}

interface Exchange {
  readonly server: Server
  readonly socket: Socket
  readonly response: ServerResponse
}

/** The HTTP servers of this process that begin to listen, accept a connection or get a request, until `stop` is called. */
export class HttpServers {
  readonly #servers = new Set<Server>()
  readonly #connections = new Map<Socket, Connection>()
  readonly #sessions = new Map<Http2Session, Server>()
  /** The callbacks that have started servers. Such a callback may await the close of its server. */
  readonly #starters = new WeakMap<Server, Caller>()
  readonly #callerOf: () => Caller | undefined
  readonly #channels: readonly (readonly [string, (message: never) => void])[]
  #phase: 'serving' | 'draining' | 'stopped' = 'serving'

  constructor(callerOf: () => Caller | undefined) {
    this.#callerOf = callerOf
    this.#channels = [
      ['tracing:net.server.listen:asyncEnd', this.#onListening],
      ['net.server.socket', this.#onAccepted],
      ['http.server.request.start', this.#onRequest],
      ['http.server.response.finish', this.#onResponse],
    ]
    for (const [name, listener] of this.#channels) subscribe(name, listener as () => void)
  }

  /** The number of connections on which closed servers have a request, or may get one. WebSockets have none. */
  get busyCount(): number {
    const sinceMs = machineClock.nowMs() - lingerMs
    const servers = [...this.#connections.values()]
      .filter(({ response, usedMs }) => response !== undefined || usedMs > sinceMs)
      .map(({ server }) => server)
    return [...servers, ...this.#sessions.values()].filter((one) => this.#isClosed(one)).length
  }

  stop(): void {
    this.#phase = 'stopped'
    for (const [name, listener] of this.#channels) unsubscribe(name, listener as () => void)
  }

  /**
   * Ends each connection after its response from now on, and the idle connections of servers that stop listening. Also
   * makes running jobs count as requests: the event `close` of each server waits for `retired`.
   */
  beginDrain(retired: Promise<void>): void {
    if (this.#phase !== 'serving') return
    this.#phase = 'draining'
    for (const connection of this.#connections.values()) this.#onUsed(connection)
    this.#sweep()
    const mustWait = (server: Server): boolean =>
      isApplications(server) && this.#starters.get(server)?.isRunning() !== true
    // The prototype covers a server that has listened since before `join`, and has had no connection.
    for (const target of [Server.prototype, ...this.#servers]) delayClose(target, mustWait, retired)
  }

  /** Accepts no more connections. The `close()` of node:http would also cut a response that is still being sent. */
  stopListening(): void {
    for (const server of this.#servers)
      if (server.listening && !this.#isOfJob(server)) Server.prototype.close.call(server)
  }

  /** Resolves when the closed servers have answered their requests, or after `timeoutMs`. Returns true in the first case. */
  async requestsEnded(timeoutMs: number): Promise<boolean> {
    const untilMs = machineClock.nowMs() + timeoutMs
    // Wait first: a framework closes its server some ticks after its listener has begun.
    do await new Promise<void>((resolve) => machineClock.after(pollMs, resolve))
    while (this.busyCount > 0 && this.#phase !== 'stopped' && machineClock.nowMs() < untilMs)
    return this.busyCount === 0
  }

  /** Node's `close()` ends only the connections that are idle at that moment, and `stopListening` ends none. */
  #sweep(): void {
    if (this.#phase === 'stopped') return
    const sinceMs = machineClock.nowMs() - lingerMs
    for (const [socket, { server, response, idleBytes, usedMs }] of this.#connections) {
      const isIdle = response === undefined && usedMs <= sinceMs && socket.bytesRead === idleBytes
      if (isIdle && this.#isClosed(server)) socket.destroy()
    }
    // GOAWAY lets requests finish that have begun, and tells the client to repeat later ones elsewhere.
    for (const [session, server] of this.#sessions) if (this.#isClosed(server)) session.close()
    machineClock.after(5 * pollMs, () => this.#sweep())
  }

  #isClosed(server: Server): boolean {
    return !server.listening && !this.#isOfJob(server)
  }

  #isOfJob(server: Server): boolean {
    const starter = this.#starters.get(server)
    return starter?.isJob === true && starter.isRunning()
  }

  /** Follows the server, and returns true, if it is one of the application's HTTP servers. */
  #follow(server: Server): boolean {
    if (this.#servers.has(server)) return true
    // A server that never listens is handed its connections, and cannot be closed.
    if (!server.listening || !isApplications(server)) return false
    const add = (session: Http2Session | undefined): void => {
      if (session === undefined || this.#sessions.has(session)) return
      this.#sessions.set(session, server)
      session.once('close', () => this.#sessions.delete(session))
    }
    // The first session of a server that is found by its connection shows only by its streams.
    const onStream = ({ session }: ServerHttp2Stream): void => add(session)
    this.#servers.add(server.on('session', add).on('stream', onStream))
    server.once('close', () =>
      this.#servers.delete(server.off('session', add).off('stream', onStream)),
    )
    return true
  }

  #connectionOf(socket: Socket, server: Server): Connection | undefined {
    const known = this.#connections.get(socket)
    if (known !== undefined || socket.destroyed || !this.#follow(server)) return known
    const connection = { server, response: undefined, idleBytes: 0, usedMs: -Infinity }
    this.#connections.set(socket, connection)
    socket.once('close', () => this.#connections.delete(socket))
    return connection
  }

  /** A response that promises keep-alive would invite a request that Apollo Server and terminus no longer answer. */
  #onUsed(connection: Connection | undefined): void {
    if (connection === undefined || this.#phase !== 'draining') return
    connection.usedMs = machineClock.nowMs()
    if (connection.response?.headersSent === false)
      connection.response.setHeader('connection', 'close')
  }

  readonly #onListening = ({ server }: { readonly server: Server }): void => {
    // A request or a listener may start a server during the shutdown, and await its close as well.
    const isLate = this.#phase !== 'serving'
    const starter =
      this.#callerOf() ?? (isLate ? { isJob: false, isRunning: () => true } : undefined)
    if (starter !== undefined) this.#starters.set(server, starter)
    this.#follow(server)
  }

  readonly #onAccepted = ({ socket }: { readonly socket: Socket }): void => {
    if (socket.server) this.#onUsed(this.#connectionOf(socket, socket.server))
  }

  /** Also finds TLS sockets, and the connections that were accepted before `join`. */
  readonly #onRequest = ({ server, socket, response }: Exchange): void => {
    const connection = this.#connectionOf(socket, server)
    if (connection !== undefined) connection.response = response
    this.#onUsed(connection)
  }

  readonly #onResponse = ({ socket, response }: Exchange): void => {
    const connection = this.#connections.get(socket)
    if (connection?.response !== response) return
    connection.response = undefined
    connection.idleBytes = socket.bytesRead
    this.#onUsed(connection)
  }
}

/** Node exports no class that all HTTP servers share. */
function isApplications(server: Server): boolean {
  return ('keepAliveTimeout' in server || 'updateSettings' in server) && !isOwnHandle(server)
}

/** Holds back the event `close` of the servers for which `mustWait` returns true, until `until` resolves. */
function delayClose(
  target: Server,
  mustWait: (server: Server) => boolean,
  until: Promise<void>,
): void {
  const isInherited = !Object.hasOwn(target, 'emit')
  const original = Reflect.get(target, 'emit') as (...args: unknown[]) => boolean
  let isOver = false
  function emit(this: Server, ...args: unknown[]): boolean {
    if (args[0] !== 'close' || isOver || !mustWait(this)) return original.apply(this, args)
    // A listener that throws must cause an uncaught exception, not a rejection.
    void until.then(() => nextTick(() => original.apply(this, args)))
    return true
  }
  target.emit = emit
  void until.then(() => {
    isOver = true
    if (isInherited && target.emit === emit) Reflect.deleteProperty(target, 'emit')
  })
}

/** Resolves when the servers in the result of a `drain` function have closed: one, or a list. Bun and Deno show no others. */
export async function serversClosed(result: unknown): Promise<void> {
  const closed = (server: Server): Promise<void> =>
    new Promise((resolve) => {
      server.once('close', resolve)
      // Without connections, the event may have passed.
      server.getConnections((_, count) => count === 0 && resolve())
    })
  await Promise.all([result].flat().map((one) => (isServer(one) ? closed(one) : one)))
}

/** The HTTP server of Bun is no `net.Server`. */
function isServer(value: unknown): value is Server {
  const server = value as Partial<Server> | null | undefined
  return typeof server?.getConnections === 'function' && typeof server.once === 'function'
}
