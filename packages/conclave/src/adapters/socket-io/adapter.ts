/** `createAdapter`: the adapter of one namespace of Socket.IO. link.ts carries its messages. */
import { CoordinationError } from '@conclave/core'
import { show } from '@conclave/core/internal'
import type { App } from '@conclave/recipes'
import { checkOptions } from '@conclave/runtime'
import {
  ClusterAdapter,
  MessageType,
  type Adapter,
  type BroadcastOptions,
  type ClusterMessage,
  type ClusterResponse,
} from 'socket.io-adapter'
import { warn } from '../../platform/warning.ts'
import { checkHostVersion } from '../host-versions.ts'
import { Link, type Part } from './link.ts'
import { defaultRequestMs, noAnswer, ServerHub, type Receiver } from './server-hub.ts'

/** Options of `createAdapter`. */
export interface SocketIoOptions {
  /** The name of the topic. Servers with different names do not hear each other. Default: `socket.io`. */
  readonly name?: string | undefined
  /** For how long a server can be cut off without missing a broadcast, in ms. From 1,000. Default: 60,000. */
  readonly maxAgeMs?: number | undefined
  /** How many bytes of broadcasts are kept for it. Default: that of `app.topic()`. */
  readonly maxBytes?: number | undefined
}

/** What is used of a namespace of Socket.IO, which is no dependency. */
interface Namespace {
  readonly name: string
  readonly server: { readonly _opts?: { readonly connectionStateRecovery?: unknown } }
  readonly sockets: ReadonlyMap<string, { readonly conn: { close(): void } }>
  use(middleware: (socket: unknown, next: () => void) => void): void
}

type Acknowledge = (error: unknown, answers: readonly unknown[]) => void

/**
 * Returns an adapter for Socket.IO: `new Server(http, { adapter: createAdapter(app) })`. The clients of every server get
 * each broadcast once, in the order of its sender. What cannot be sent goes to `onError` of `join`.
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
  checkOptions(options, ['name', 'maxAgeMs', 'maxBytes'], 'createAdapter()')
  checkHostVersion('socket.io-adapter')
  const { name = 'socket.io', maxAgeMs = 60_000, maxBytes } = options
  const topic = app.topic<Part>(name, { maxAgeMs, maxBytes })
  const hubs = new WeakMap<object, ServerHub>()
  // Socket.IO calls it with `new`.
  return function adapterOf(given) {
    const namespace = given as Namespace
    const { server } = namespace
    let hub = hubs.get(server)
    if (hub === undefined || hub.receivers.size === 0) {
      hub = new ServerHub((listener) => new Link(app, name, topic, listener))
      hubs.set(server, hub)
      if (server._opts?.connectionStateRecovery) warnOfRecovery()
    }
    return new TopicAdapter(namespace, hub)
  }
}

/**
 * The base class acts on this server only after the commit, but at once for a broadcast with acknowledgements. That would
 * change the order of a sender's calls, and stall local clients without a quorum. Here all calls act at once.
 */
class TopicAdapter extends ClusterAdapter implements Receiver {
  readonly #namespace: Namespace
  readonly #hub: ServerHub

  constructor(namespace: Namespace, hub: ServerHub) {
    super(namespace)
    this.#namespace = namespace
    this.#hub = hub
    hub.receivers.set(namespace.name, this)
    // A client that is connected must not miss a broadcast because its server does not listen yet.
    namespace.use((_, next) => void hub.link.started.then(() => next()))
  }

  override async close(): Promise<void> {
    const { receivers, link } = this.#hub
    if (receivers.get(this.#namespace.name) !== this) return
    receivers.delete(this.#namespace.name)
    if (receivers.size === 0) await link.close()
  }

  override serverCount(): Promise<number> {
    return Promise.resolve(1 + this.#hub.link.others.size)
  }

  override broadcast(packet: unknown, opts: BroadcastOptions): Promise<void> {
    return this.#everywhere(MessageType.BROADCAST, { packet }, opts, (here) =>
      super.broadcast(packet, here),
    )
  }

  override addSockets(opts: BroadcastOptions, rooms: string[]): Promise<void> {
    return this.#everywhere(MessageType.SOCKETS_JOIN, { rooms }, opts, (here) =>
      super.addSockets(here, rooms),
    )
  }

  override delSockets(opts: BroadcastOptions, rooms: string[]): Promise<void> {
    return this.#everywhere(MessageType.SOCKETS_LEAVE, { rooms }, opts, (here) =>
      super.delSockets(here, rooms),
    )
  }

  override disconnectSockets(opts: BroadcastOptions, close: boolean): Promise<void> {
    return this.#everywhere(MessageType.DISCONNECT_SOCKETS, { close }, opts, (here) =>
      super.disconnectSockets(here, close),
    )
  }

  override async fetchSockets(opts: BroadcastOptions): Promise<unknown[]> {
    const { link } = this.#hub
    if (opts.flags?.local !== true) await link.started
    // Long enough to learn that a server has crashed.
    const timeout = opts.flags?.timeout ?? link.sessionTimeoutMs + defaultRequestMs
    return super.fetchSockets({ ...opts, flags: { ...opts.flags, timeout } }) as Promise<unknown[]>
  }

  override async serverSideEmit(packet: unknown[]): Promise<void> {
    const last = packet.at(-1)
    if (typeof last !== 'function') return super.serverSideEmit(packet) as Promise<void>
    const acknowledge: Acknowledge = (error, answers) =>
      (last as Acknowledge)(
        error,
        answers.filter((answer) => answer !== noAnswer),
      )
    await this.#hub.link.started
    await super.serverSideEmit([...packet.slice(0, -1), acknowledge])
  }

  receive(message: ClusterMessage | ClusterResponse): void {
    if (message.type !== MessageType.BROADCAST || message.data.requestId !== undefined) {
      this.onMessage(message as ClusterMessage)
      return
    }
    // With connection state recovery, the base class would add an argument to the event.
    const { packet, opts } = message.data
    const targets = { rooms: new Set(opts.rooms), except: new Set(opts.except) }
    this.#report(super.broadcast(packet, { ...targets, flags: { ...opts.flags, local: true } }))
  }

  /** Clients reconnect by themselves, and load their state as after any lost connection. */
  onGap(): void {
    for (const socket of this.#namespace.sockets.values()) socket.conn.close()
  }

  async doPublish(message: ClusterMessage): Promise<string> {
    await this.#hub.send(message)
    return ''
  }

  async doPublishResponse(server: string, response: ClusterResponse): Promise<void> {
    await this.#hub.link.send(response, server)
  }

  /** Tells the other servers, and acts on this one. Never rejects, because Socket.IO does not wait for it. */
  async #everywhere(
    type: MessageType,
    data: object,
    opts: BroadcastOptions,
    act: (here: BroadcastOptions) => Promise<void>,
  ): Promise<void> {
    const { rooms, except = [], flags } = opts
    const message = {
      type,
      data: { ...data, opts: { rooms: [...rooms], except: [...except], flags } },
    }
    const sent = flags?.local === true || this.publishAndReturnOffset(message as ClusterMessage)
    this.#report(act({ ...opts, flags: { ...flags, local: true } }))
    await sent
  }

  #report(acting: Promise<void>): void {
    acting.catch((error: unknown) => this.#hub.link.report(error))
  }
}

function warnOfRecovery(): void {
  const message =
    "Conclave's adapter for Socket.IO does not support connectionStateRecovery, so socket.recovered is always false: load a client's state when it connects"
  warn('CONCLAVE_SOCKET_IO_RECOVERY', message)
}
