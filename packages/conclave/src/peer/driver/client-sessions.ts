/**
 * Tracks the sessions of ZooKeeper clients on this peer, and routes the core's deliveries (replies and watch events) to
 * their connections. Also holds the hooks that the client ports and socket files install when they open.
 */
import type { CallId, Delivery, SessionId, Zxid } from '@conclave/core/internal'
import type { EndpointView, HostedClient, SessionAsker } from '@conclave/zookeeper'
import type { ZooKeeperPorts } from '../../options/zookeeper-options.ts'
import type { SessionHost } from '../../session/local/session-host.ts'
import type { Credentials } from '../../options/tls-options.ts'
import { endingIn } from '../../session/local/ending.ts'

export class ClientSessions {
  readonly #host: SessionHost
  readonly #nextReadOnly: () => SessionId
  readonly #pending = new Map<CallId, SessionAsker>()
  readonly #sessions = new Map<SessionId, HostedClient>()
  /** The open ports for clients. */
  ports: ZooKeeperPorts | undefined
  /** Replaces the TLS certificates of these ports. */
  renew: ((credentials: Credentials) => void) | undefined
  /** Returns the connections and statistics of the client endpoint. `undefined` if the peer has no endpoint. */
  view: (() => EndpointView) | undefined
  /** Why processes on this machine cannot use the socket files; `undefined` if they can. */
  socketFailure: string | undefined
  /** Drains the clients that are connected through the socket file, before the peer closes. */
  dismissLocal: (() => Promise<void>) | undefined
  /** The same for the clients on the peers' port. */
  dismissPeerPort: ((withinMs: number) => Promise<void>) | undefined
  /** Returns true if there are standbys: other processes that use `share()`, and would take the peer over. */
  hasStandbys: () => boolean = () => false
  /** Called when a standby closes its shared peer or exits. */
  onStandbyGone: () => void = () => undefined
  readonly #onGone: (() => void)[] = []
  #isGone = false

  constructor(host: SessionHost, nextReadOnly: () => SessionId) {
    this.#host = host
    this.#nextReadOnly = nextReadOnly
  }

  /**
   * Calls `act` when the peer closes or fails, before it releases its directory, or at once if it has already stopped.
   */
  whenGone(act: () => void): void {
    if (this.#isGone) act()
    else this.#onGone.push(act)
  }

  has(session: SessionId): boolean {
    return this.#sessions.has(session)
  }

  ask(timeoutMs: number, password: Uint8Array, asker: SessionAsker): void {
    const call = this.#host.nextCall()
    this.#pending.set(call, asker)
    this.#host.submit({ type: 'session-requested', call, timeoutMs, password })
  }

  /** Opens a read-only session, which only this peer knows. */
  openReadOnly(open: (session: SessionId) => HostedClient): void {
    const session = this.#nextReadOnly()
    this.#host.submit({ type: 'read-only-session-opened', session })
    this.#sessions.set(session, open(session))
  }

  /** Requests that a session move to this peer. `replaces` is the zxid since which its current host has had it. */
  move(session: SessionId, replaces: Zxid, asker: SessionAsker): void {
    const call = this.#host.nextCall()
    this.#pending.set(call, asker)
    this.#host.submit({ type: 'session-move-requested', call, session, replaces })
  }

  /** Passes a granted session to the client that asked for it. Returns false if no client made this call. */
  onOpened(call: CallId, session: SessionId): boolean {
    const asker = this.#take(call)
    if (asker === undefined) return false
    this.#sessions.set(session, asker.onOpened(session))
    return true
  }

  /** Tells a client that it gets no session. Returns false if no client made this call. */
  onFailed(call: CallId): boolean {
    const asker = this.#take(call)
    asker?.onFailed()
    return asker !== undefined
  }

  /** Returns false if the session does not belong to a client. */
  deliver(to: SessionId, items: readonly Delivery[]): boolean {
    const session = this.#sessions.get(to)
    if (session === undefined) return false
    if (endingIn(items) !== undefined) this.#sessions.delete(to)
    session.onDeliveries(items)
    return true
  }

  endAll(): void {
    const sessions = [...this.#sessions.values()]
    this.#sessions.clear()
    for (const session of sessions) session.onHostGone()
    for (const call of [...this.#pending.keys()]) this.onFailed(call)
    this.#isGone = true
    for (const act of this.#onGone.splice(0)) act()
  }

  #take(call: CallId): SessionAsker | undefined {
    const asker = this.#pending.get(call)
    this.#pending.delete(call)
    return asker
  }
}
