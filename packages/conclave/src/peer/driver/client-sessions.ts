/**
 * The sessions of ZooKeeper clients on this peer. Requests them, opens them, hands over their deliveries,
 * and forgets them when they end. The endpoint (`HostedClient`) translates the deliveries for the client.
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
  readonly #asked = new Map<CallId, SessionAsker>()
  readonly #sessions = new Map<SessionId, HostedClient>()
  /** The open ports for clients. */
  ports: ZooKeeperPorts | undefined
  /** Replaces the certificates that these ports show. */
  renew: ((credentials: Credentials) => void) | undefined
  /** Returns what the endpoint for these clients reports. `undefined` if the peer has none. */
  view: (() => EndpointView) | undefined
  /** Why processes on this machine cannot use the socket files; `undefined` if they can. */
  socketFailure: string | undefined
  /** Lets the clients of socket files go without a lost write, before the peer closes. */
  dismissLocal: (() => Promise<void>) | undefined
  /** Returns true if other processes that share the peer wait to open it after this one. */
  hasStandbys: () => boolean = () => false
  /** Is called when such a process has closed the peer, or has ended. */
  onStandbyGone: () => void = () => undefined
  readonly #onGone: (() => void)[] = []
  #isGone = false

  constructor(host: SessionHost, nextReadOnly: () => SessionId) {
    this.#host = host
    this.#nextReadOnly = nextReadOnly
  }

  /** Calls `act` when the peer closes or fails, before it frees its directory; at once if it already has. */
  whenGone(act: () => void): void {
    if (this.#isGone) act()
    else this.#onGone.push(act)
  }

  has(session: SessionId): boolean {
    return this.#sessions.has(session)
  }

  ask(timeoutMs: number, password: Uint8Array, asker: SessionAsker): void {
    const call = this.#host.nextCall()
    this.#asked.set(call, asker)
    this.#host.submit({ type: 'session-requested', call, timeoutMs, password })
  }

  /** Opens a read-only session, which only this peer knows. */
  openReadOnly(open: (session: SessionId) => HostedClient): void {
    const session = this.#nextReadOnly()
    this.#host.submit({ type: 'read-only-session-opened', session })
    this.#sessions.set(session, open(session))
  }

  /** Asks to move a session here. `replaces` identifies its current host. */
  move(session: SessionId, replaces: Zxid, asker: SessionAsker): void {
    const call = this.#host.nextCall()
    this.#asked.set(call, asker)
    this.#host.submit({ type: 'session-move-requested', call, session, replaces })
  }

  /** Returns false if no client made this call. */
  onOpened(call: CallId, session: SessionId): boolean {
    const asker = this.#take(call)
    if (asker === undefined) return false
    this.#sessions.set(session, asker.onOpened(session))
    return true
  }

  /** Returns false if no client made this call. */
  onFailed(call: CallId): boolean {
    const asker = this.#take(call)
    asker?.onFailed()
    return asker !== undefined
  }

  /** Returns false if the session is not one of a client. */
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
    for (const call of [...this.#asked.keys()]) this.onFailed(call)
    this.#isGone = true
    for (const act of this.#onGone.splice(0)) act()
  }

  #take(call: CallId): SessionAsker | undefined {
    const asker = this.#asked.get(call)
    this.#asked.delete(call)
    return asker
  }
}
