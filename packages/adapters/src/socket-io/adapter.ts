/**
 * The Socket.IO adapter, which relays broadcasts and requests between servers over a topic or direct channels. Each namespace has one
 * adapter. The adapters of a server share a `ServerHub`, whose `Link` carries the messages.
 */
import type { EventEmitter } from 'node:events'
import { CoordinationError } from '@conclave/core'
import { show } from '@conclave/core/internal'
import type { App } from '@conclave/recipes'
import { badOption, checkOptions, flagOption, nextMicrotask } from '@conclave/runtime'
import { checkHostVersion } from 'conclave/internal-host'
import {
  Adapter,
  ClusterAdapter,
  MessageType,
  type BroadcastOptions,
  type ClusterMessage,
  type ClusterResponse,
  type Session,
} from 'socket.io-adapter'
import { Link, type Part } from './link.ts'
import { RecoveringSockets, type Socket } from './recovering-sockets.ts'
import { isRecoverable, markMs, type Packet } from './recovery.ts'
import { defaultRequestMs, Failure, noAnswer, ServerHub, type Receiver } from './server-hub.ts'

/** Options of `createAdapter`. */
export interface SocketIoOptions {
  /** The name of the topic. Servers with different names do not hear each other. Default: `socket.io`. */
  readonly name?: string | undefined
  /**
   * Uses direct channels in place of a topic: broadcasts are faster, need no quorum and are never stored, but there is no
   * `connectionStateRecovery`. All servers must have the same value. Default: false.
   */
  readonly direct?: boolean | undefined
  /**
   * How long a server can be cut off without missing a broadcast, in ms; at least 1,000. Default: 60,000, or as long as
   * `connectionStateRecovery` needs.
   */
  readonly maxAgeMs?: number | undefined
  /** How many bytes of broadcasts are kept for a server that is cut off. Default: that of `app.topic()`. */
  readonly maxBytes?: number | undefined
}

/** The size of a topic by default. */
const defaultLogBytes = 32 * 1024 * 1024

interface RecoveryOptions {
  readonly maxDisconnectionDuration?: unknown
}

/** The parts of a Socket.IO namespace that the adapter uses. Declared here, because socket.io is not a dependency. */
interface Namespace extends EventEmitter {
  readonly name: string
  readonly server: {
    /** `undefined` without an HTTP server. */
    readonly engine?: unknown
    readonly _opts?: {
      readonly connectionStateRecovery?: RecoveryOptions
      readonly pingInterval?: number
      readonly pingTimeout?: number
      readonly parser?: unknown
    }
  }
  readonly sockets: ReadonlyMap<string, Socket>
  use(middleware: (socket: Socket, next: () => void) => void): void
}

type Acknowledge = (error: unknown, answers: readonly unknown[]) => void

/**
 * Returns an adapter for Socket.IO: `new Server(http, { adapter: createAdapter(app) })`. The clients of every server
 * get each broadcast once, in the order of its sender. What cannot be sent goes to `onError` of `join`.
 *
 * Close the server before the app.
 */
export function createAdapter(
  app: App,
  options: SocketIoOptions = {},
): (namespace: unknown) => Adapter {
  if (typeof (app as Partial<App> | undefined)?.topic !== 'function') {
    const message = `createAdapter() got ${show(app)}: expected the app that join() resolves with`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  checkOptions(options, ['name', 'direct', 'maxAgeMs', 'maxBytes'], 'createAdapter()')
  checkHostVersion('socket.io-adapter')
  const { name = 'socket.io', maxAgeMs, maxBytes } = options
  const isDirect = flagOption(options.direct ?? false, 'direct')
  const carrierOf = (neededMs?: number) => {
    if (!isDirect)
      return app.topic<Part>(name, { maxAgeMs: maxAgeMs ?? neededMs ?? 60_000, maxBytes })
    if ((neededMs ?? maxAgeMs ?? maxBytes) === undefined)
      return app.channels<Part>(`socket.io/${name}`, { direct: true })
    const advice =
      'direct channels keep no messages; leave out direct, or else connectionStateRecovery, maxAgeMs and maxBytes'
    throw badOption('direct', true, advice)
  }
  // Validate the options early.
  carrierOf()
  const hubs = new WeakMap<object, ServerHub>()
  const hubOf = (server: Namespace['server']): ServerHub => {
    let hub = hubs.get(server)
    if (hub === undefined || hub.isClosed) {
      const hasParser = server._opts?.parser !== undefined
      const ageMs = recoveryAgeMs(server)
      // The log keeps broadcasts for connection state recovery. A closed server needs none: it reopens its link only to
      // make a request.
      const hasLog = ageMs !== undefined && hub === undefined
      const retention = hasLog
        ? { maxAgeMs: ageMs, maxBytes: maxBytes ?? defaultLogBytes }
        : undefined
      hub = new ServerHub(
        (listener) => new Link(app, name, carrierOf(ageMs), hasParser, listener),
        retention,
      )
      hubs.set(server, hub)
    }
    return hub
  }
  // Socket.IO calls it with `new`.
  return function adapterOf(given) {
    const namespace = given as Namespace
    return new TopicAdapter(namespace, () => hubOf(namespace.server))
  }
}

/**
 * Applies every call to the local clients at once. The base class would wait for the commit, except for broadcasts with
 * acknowledgements. That would reorder a sender's calls, and stall local clients while there is no quorum.
 */
class TopicAdapter extends ClusterAdapter implements Receiver {
  readonly #namespace: Namespace
  readonly #openHub: () => ServerHub
  readonly #recovering: RecoveringSockets | undefined
  #hub: ServerHub
  #isShutDown = false

  constructor(namespace: Namespace, openHub: () => ServerHub) {
    super(namespace)
    this.#namespace = namespace
    this.#openHub = openHub
    this.#hub = openHub()
    const { receivers, link, recovery } = this.#hub
    const maxMs = maxDisconnectionMs(namespace.server._opts?.connectionStateRecovery)
    this.#recovering = recovery && new RecoveringSockets(namespace.name, recovery, link, maxMs)
    receivers.set(namespace.name, this)
    // Delay new connections until this server has subscribed, so that no connected client misses a broadcast.
    namespace.use((socket, next) => {
      // An error would end the client's attempts. After a closed connection it tries again, with its private id.
      if (this.#isShutDown) return socket.conn.close()
      this.#recovering?.wrapEmit(socket)
      void Promise.all([link.started, link.serve()]).then(() => next())
    })
    // Answer requests only once this server has an engine or a listener; until then it only emits. Defer the check,
    // because the `Server` constructor creates its adapter before its engine.
    nextMicrotask(() => {
      if (namespace.server.engine !== undefined || namespace.eventNames().length > 0)
        void link.serve()
      else onListening(namespace, () => void link.serve())
    })
  }

  override async close(): Promise<void> {
    const { receivers } = this.#hub
    if (receivers.get(this.#namespace.name) !== this) return
    receivers.delete(this.#namespace.name)
    await this.#hub.close()
  }

  override serverCount(): Promise<number> {
    return Promise.resolve(1 + this.#hub.link.others.size)
  }

  override addAll(id: string, rooms: Set<string>): void {
    // A socket joins its own room synchronously when it connects, so this call signals the connection.
    const socket = rooms.has(id) ? this.#namespace.sockets.get(id) : undefined
    if (socket !== undefined) {
      this.#recovering?.onConnected(socket)
      // It was in a middleware during the shutdown.
      if (this.#isShutDown) socket.conn.close()
    }
    void super.addAll(id, rooms)
  }

  override delAll(id: string): void {
    this.#recovering?.onRemoved(id)
    super.delAll(id)
  }

  override persistSession(session: Omit<Session, 'missedPackets'>): void {
    this.#recovering?.persist(session)
  }

  override async restoreSession(pid: string, offset: string): Promise<Session> {
    // A recovered socket can skip the middlewares.
    await this.#hub.link.serve()
    // The base class returns null too, despite its type.
    return ((await this.#recovering?.restore(pid, offset)) ?? null) as Session
  }

  override async broadcast(packet: Packet, opts: BroadcastOptions): Promise<void> {
    const isSent = this.#recovering?.maybeSendDirect(packet, opts) === true
    const isLocal = isSent || opts.flags?.local === true
    const sent = isLocal || this.#publish(MessageType.BROADCAST, { packet, opts: targetsOf(opts) })
    this.#deliver(packet, opts)
    await sent
  }

  /**
   * Broadcasts, and collects acknowledgements. Socket.IO expects one `onCount` call for each server in `serverCount()`.
   * That number is wrong for a local broadcast, and before this server knows the others. So wait for the servers that
   * were really asked, report their total, and pad with zeros.
   */
  override broadcastWithAck(
    packet: unknown,
    opts: BroadcastOptions,
    onCount: (clientCount: number) => void,
    acknowledge: (...answer: unknown[]) => void,
  ): void {
    const isLocal = opts.flags?.local === true
    const release = isLocal ? undefined : this.#hold()
    const otherCount = this.#hub.link.others.size
    const counts: number[] = []
    const collect = (clientCount: number): void => {
      // Expect this server's count and, unless the broadcast is local, one total for all other servers.
      if (counts.push(clientCount) < (isLocal ? 1 : 2)) return
      onCount(counts.reduce((a, b) => a + b))
      for (let count = 0; count < otherCount; count += 1) onCount(0)
    }
    try {
      super.broadcastWithAck(packet, opts, collect, acknowledge)
    } finally {
      release?.()
    }
  }

  override addSockets(opts: BroadcastOptions, rooms: string[]): Promise<void> {
    return this.#publishAndApply(MessageType.SOCKETS_JOIN, { rooms }, opts, (here) =>
      super.addSockets(here, rooms),
    )
  }

  override delSockets(opts: BroadcastOptions, rooms: string[]): Promise<void> {
    return this.#publishAndApply(MessageType.SOCKETS_LEAVE, { rooms }, opts, (here) =>
      super.delSockets(here, rooms),
    )
  }

  override disconnectSockets(opts: BroadcastOptions, close: boolean): Promise<void> {
    return this.#publishAndApply(MessageType.DISCONNECT_SOCKETS, { close }, opts, (here) =>
      super.disconnectSockets(here, close),
    )
  }

  override async fetchSockets(opts: BroadcastOptions): Promise<unknown[]> {
    if (opts.flags?.local === true) return super.fetchSockets(opts) as Promise<unknown[]>
    const sockets = await this.#ask(({ sessionTimeoutMs }) => {
      // Long enough to learn that a server has crashed.
      const timeout = opts.flags?.timeout ?? sessionTimeoutMs + defaultRequestMs
      return super.fetchSockets({ ...opts, flags: { ...opts.flags, timeout } }) as Promise<
        unknown[]
      >
    })
    const failure = sockets.find((one) => one instanceof Failure)
    if (failure !== undefined) throw failure.error
    return sockets
  }

  /** Returns the ids of the sockets in these rooms on all servers, for Socket.IO's `allSockets`. */
  override async sockets(rooms: Set<string>): Promise<Set<string>> {
    const sockets = (await this.fetchSockets({ rooms, except: new Set() })) as { id: string }[]
    return new Set(sockets.map(({ id }) => id))
  }

  override async serverSideEmit(packet: unknown[]): Promise<void> {
    const last = packet.at(-1)
    if (typeof last !== 'function') return super.serverSideEmit(packet) as Promise<void>
    const acknowledge: Acknowledge = (error, answers) =>
      (last as Acknowledge)(
        answers.find((answer) => answer instanceof Failure)?.error ?? error,
        answers.filter((answer) => answer !== noAnswer && !(answer instanceof Failure)),
      )
    await this.#ask(() => super.serverSideEmit([...packet.slice(0, -1), acknowledge]))
  }

  /** Returns false for a server-side event if this server has neither an engine nor a listener for the event. */
  handles(message: ClusterMessage): boolean {
    const namespace = this.#namespace
    if (message.type !== MessageType.SERVER_SIDE_EMIT) return true
    const [event] = message.data.packet as [string]
    return namespace.server.engine !== undefined || namespace.listenerCount(event) > 0
  }

  receive(message: ClusterMessage | ClusterResponse): void {
    if (message.type === MessageType.SERVER_SIDE_EMIT && message.data.requestId !== undefined)
      this.#requireListener(message.data.packet[0] as string)
    if (message.type !== MessageType.BROADCAST || message.data.requestId !== undefined) {
      this.onMessage(message as ClusterMessage)
      return
    }
    const { packet, opts } = message.data
    const { rooms, except, flags } = opts
    this.#deliver(packet as Packet, { rooms: new Set(rooms), except: new Set(except), flags })
  }

  /** Drops all connections after missed messages. Clients reconnect and reload their state, as after any disconnect. */
  onGap(): void {
    this.#recovering?.onGap()
    for (const socket of this.#namespace.sockets.values()) socket.conn.close()
  }

  shutDown(): Socket['conn'][] {
    this.#isShutDown = true
    return [...this.#namespace.sockets.values()].map((socket) => {
      try {
        socket._onclose('server shutting down')
      } catch (error) {
        // A listener of the application has thrown.
        this.#hub.link.report(error)
      }
      return socket.conn
    })
  }

  async doPublish(message: ClusterMessage): Promise<string> {
    await this.#hub.send(message, this)
    return ''
  }

  doPublishResponse(uid: string, response: ClusterResponse): Promise<void> {
    this.#hub.answer(uid, response)
    return Promise.resolve()
  }

  /** Without a listener, the server that asks would wait for its timeout. */
  #requireListener(event: string): void {
    if (this.#namespace.listenerCount(event) > 0) return
    const message = `a Socket.IO server has no listener for the server-side event ${show(event)}, which expects an acknowledgement; add one on every server`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }

  /** Sends to the clients of this server. Reports an error instead of throwing it. */
  #deliver(packet: Packet, opts: BroadcastOptions): void {
    const recovering = this.#recovering
    // The base class declares its loop over the targets private.
    const base = this as unknown as {
      apply(opts: BroadcastOptions, visit: (socket: Socket) => void): void
    }
    try {
      const stamped =
        recovering && isRecoverable(packet, opts.flags)
          ? recovering.stamp(packet, (visit) => base.apply(opts, visit))
          : packet
      Adapter.prototype.broadcast.call(this, stamped, opts)
    } catch (error) {
      this.#hub.link.report(error)
    }
  }

  /**
   * Keeps the link open until the returned function is called. Opens a temporary link if the hub is closed, because a
   * `disconnect` handler can still make a request then.
   */
  #hold(): () => void {
    if (!this.#hub.isClosed) return this.#hub.hold()
    this.#hub = this.#openHub()
    const release = this.#hub.hold()
    this.#report(this.#hub.close())
    return release
  }

  /** Makes a request once the other servers are known. */
  async #ask<T>(request: (link: Link) => Promise<T>): Promise<T> {
    const release = this.#hold()
    try {
      const { link } = this.#hub
      await link.started
      return await request(link)
    } finally {
      release()
    }
  }

  /**
   * Publishes an operation to the other servers, and applies it locally. Never rejects: Socket.IO does not await it.
   */
  async #publishAndApply(
    type: MessageType,
    data: object,
    opts: BroadcastOptions,
    act: (here: BroadcastOptions) => Promise<void>,
  ): Promise<void> {
    const { flags } = opts
    const sent = flags?.local === true || this.#publish(type, { ...data, opts: targetsOf(opts) })
    this.#report(act({ ...opts, flags: { ...flags, local: true } }))
    await sent
  }

  #publish(type: MessageType, data: object): Promise<unknown> {
    return this.publishAndReturnOffset({ type, data } as ClusterMessage)
  }

  #report(acting: Promise<void>): void {
    acting.catch((error: unknown) => this.#hub.link.report(error))
  }
}

/** Returns the options of a broadcast as they travel between servers. */
function targetsOf({ rooms, except, flags }: BroadcastOptions): object {
  return { rooms: [...rooms], except: [...(except ?? [])], flags }
}

/** Calls `callback` when a listener is added. A namespace cannot emit `newListener`: its `emit` is a broadcast. */
function onListening(namespace: EventEmitter, callback: () => void): void {
  for (const method of ['on', 'addListener', 'prependListener'] as const) {
    const add = namespace[method].bind(namespace)
    namespace[method] = (event, listener) => {
      callback()
      return add(event, listener)
    }
  }
}

/**
 * Returns how long connection state recovery needs messages to be kept: the allowed disconnection, the time until a
 * ping detects a dead connection, and a margin for the age of the client's last message (see `markMs`).
 */
function recoveryAgeMs({ _opts = {} }: Namespace['server']): number | undefined {
  const { connectionStateRecovery, pingInterval = 25_000, pingTimeout = 20_000 } = _opts
  if (!connectionStateRecovery) return undefined
  const ageMs =
    maxDisconnectionMs(connectionStateRecovery) + pingInterval + pingTimeout + 3 * markMs
  return Math.min(Math.ceil(ageMs), Number.MAX_SAFE_INTEGER)
}

function maxDisconnectionMs(options: RecoveryOptions | undefined): number {
  return Number(options?.maxDisconnectionDuration ?? 120_000)
}
