/**
 * Hands the sessions of disconnected clients from one Socket.IO server to another, through the topic.
 * recovering-sockets.ts saves and restores the sockets of a namespace. ADR 0056 has the reasons.
 *
 * When a client disconnects, its server publishes a `session` message. The server to which it reconnects publishes a
 * `claim`. If the old server has not noticed the disconnect yet, it is first sent a `release`.
 *
 * Invariants: a saved session goes to the first claim that follows it in the topic. A client's private id is never
 * published, and data for a single client is encrypted with that id.
 */
import { clearInterval, setInterval } from 'node:timers'
import { systemClock } from '@conclave/recipes'
import { MessageType } from 'socket.io-adapter'
import { withMaxWait, recoveryAddress, type Envelope, type Link } from './link.ts'
import { ReplayLog, type Numbered, type Retention } from './replay-log.ts'

/**
 * A topic that has been idle for one to two of these intervals gets a mark (an empty message). A client's cursor refers
 * to the last message, and recovery would fail if that message were too old to be retained.
 */
export const markMs = 15_000

/** A packet of Socket.IO. */
export interface Packet {
  readonly type: number
  readonly id?: number
  readonly data: readonly unknown[]
}

export interface Broadcast {
  readonly type: MessageType.BROADCAST
  readonly nsp: string
  readonly data: {
    readonly packet: Packet
    readonly requestId?: string
    readonly opts: {
      readonly rooms: readonly string[]
      readonly except: readonly string[]
      readonly flags?: { readonly volatile?: boolean }
    }
  }
}

/** A message in the replay log. `key` is the digest of a client's private id. */
export type Logged = Numbered &
  (
    | Broadcast
    | { readonly type: 'mark' }
    /** A packet of `socket.emit`, or the state of a socket that has disconnected. */
    | { readonly type: 'direct' | 'session'; readonly key: string; readonly sealed: Uint8Array }
    /** Asks a server to end a connection that its client has given up. That server answers with `released`. */
    | { readonly type: 'release'; readonly key: string; readonly server: string }
    | { readonly type: 'released' | 'claim'; readonly key: string }
  )

/** A socket of this server. */
export interface Connected {
  deliver(sealed: Uint8Array): void
  /** Disconnects the socket, which saves its session. */
  release(): void
}

export class Recovery {
  readonly log: ReplayLog<Logged>
  /** The sockets of this server, by the digest of their private id. */
  readonly connected = new Map<string, Connected>()
  readonly #link: Link
  /** The sessions in the log that nobody has claimed, by key. */
  readonly #sessions = new Map<string, Uint8Array>()
  /** The pending releases by key, each with the servers that have not answered. */
  readonly #releases = new Map<string, { readonly missing: Set<string>; end(): void }>()
  /** The claims of this server that it has not read back, by `seq`. */
  readonly #claims = new Map<number, (sealed?: Uint8Array) => void>()
  readonly #timer: NodeJS.Timeout

  constructor(link: Link, retention: Retention) {
    this.#link = link
    this.log = new ReplayLog<Logged>(link.id, retention, (message) => {
      if (message.type !== 'session' || this.#sessions.get(message.key) !== message.sealed) return
      this.#sessions.delete(message.key)
    })
    this.#timer = setInterval(() => {
      const isIdle = systemClock.now() - this.log.lastReceivedMs >= markMs
      if (link.state === 'closed') this.close()
      else if (isIdle && link.state === 'connected') void this.send({ type: 'mark' })
    }, markMs).unref()
  }

  close(): void {
    clearInterval(this.#timer)
  }

  async send(message: Logged): Promise<void> {
    const numbered = this.log.onSending(message)
    const to = message.type === MessageType.BROADCAST ? undefined : { server: recoveryAddress }
    if (!(await this.#link.send(numbered, to))) this.log.onFailed(numbered.seq)
  }

  /**
   * Takes the session of a client whose cursor names `server`. Returns `undefined` if there is none, or no quorum.
   */
  async claim(key: string, server: string): Promise<Uint8Array | undefined> {
    const link = this.#link
    await link.started
    const own = this.connected.get(key)
    own?.release()
    if (link.state !== 'connected') return undefined
    if (own === undefined) {
      await this.#release(key, link.others.has(server) ? [server] : [])
      // The cursor is that of the client's last event. The client may have recovered at another server since.
      await this.#release(
        key,
        [...link.others].filter((other) => other !== server && !link.emitters.has(other)),
      )
    }
    // The number that `send` is about to give the claim.
    const seq = this.log.cursor.seq + 1
    const answer = new Promise<Uint8Array | undefined>((resolve) => this.#claims.set(seq, resolve))
    void this.send({ type: 'claim', key })
    return withMaxWait(answer).finally(() => this.#claims.delete(seq))
  }

  /** Handles each message for all servers or for recovery, including this server's own and the topic's history. */
  onRead({ message: given, from, to, offset, size }: Envelope): void {
    if (to === null && !isReplayed(given)) return
    const message = given as Logged
    const isOwn = from === this.#link.id
    if (message.type === 'session') this.#sessions.set(message.key, message.sealed)
    this.log.append(message, from, offset, size)
    if (message.type === 'session' || message.type === 'released') {
      const release = this.#releases.get(message.key)
      release?.missing.delete(from)
      if (message.type === 'session' || release?.missing.size === 0) release?.end()
    } else if (message.type === 'direct' && !isOwn)
      this.connected.get(message.key)?.deliver(message.sealed)
    else if (message.type === 'release') {
      this.connected.get(message.key)?.release()
      if (message.server === this.#link.id) void this.send({ type: 'released', key: message.key })
    } else if (message.type === 'claim') {
      if (isOwn) this.#claims.get(message.seq ?? 0)?.(this.#sessions.get(message.key))
      this.#sessions.delete(message.key)
    }
  }

  /** Asks these servers to release a connection. Waits a limited time for its session, or for all their answers. */
  async #release(key: string, servers: readonly string[]): Promise<void> {
    if (this.#sessions.has(key) || servers.length === 0) return
    const missing = new Set(servers)
    const ended = new Promise<void>((end) => this.#releases.set(key, { missing, end }))
    for (const server of servers) void this.send({ type: 'release', key, server })
    await withMaxWait(ended)
    if (this.#releases.get(key)?.missing === missing) this.#releases.delete(key)
  }
}

/** Returns true for a broadcast that the log keeps. */
export function isReplayed(message: unknown): message is Broadcast {
  if ((message as Logged).type !== MessageType.BROADCAST) return false
  const { packet, requestId, opts } = (message as Broadcast).data
  return requestId === undefined && isRecoverable(packet, opts.flags)
}

/** Socket.IO recovers events, except volatile ones and those with an acknowledgement. */
export function isRecoverable(
  { type, id }: Packet,
  flags?: { readonly volatile?: boolean },
): boolean {
  const eventType = 2
  return type === eventType && id === undefined && flags?.volatile !== true
}
