/**
 * Implements Socket.IO's connection state recovery for one namespace. Stamps each packet with a cursor (its position in
 * the replay log), saves the session of a socket that disconnects, and replays missed packets on reconnect.
 *
 * The replay log holds the recent messages of all servers. `sid` is a socket's public id. `pid` is the private id that
 * only its client knows: data for one client is *sealed* (encrypted) with it, and looked up by its digest, the `key`.
 */
import { systemClock } from '@conclave/recipes'
import { MessageType, type BroadcastOptions, type Session } from 'socket.io-adapter'
import { decrypt, encrypt, tokenDigest } from '../support/token-cipher.ts'
import type { Link } from './link.ts'
import {
  isRecoverable,
  markMs,
  type Broadcast,
  type Logged,
  type Packet,
  type Recovery,
} from './recovery.ts'
import { formatCursor, parseCursor, type Cursor } from './replay-log.ts'
import { decode, encode } from './wire.ts'

/**
 * The parts of a socket that recovery uses. Socket.IO declares `pid`, `packet`, `notifyOutgoingListeners` and
 * `_onclose` private.
 */
export interface Socket {
  readonly id: string
  readonly pid: string
  readonly conn: { close(): void }
  emit(...values: unknown[]): unknown
  packet(packet: Packet, flags?: object): void
  notifyOutgoingListeners(packet: Packet): void
  _onclose(reason: string): void
}

/**
 * Records that nothing was sent to a client between the cursors `from` and `to`. An idle client's cursor can drop out
 * of the log; the replay then starts at `to` instead.
 */
type Shortcut = readonly [from: string, to: Cursor]

/** What a connected socket has been sent. */
interface Progress {
  readonly key: string
  cursor: string
  sentMs: number
  /** Skips the last long period in which the socket was sent nothing. */
  shortcut?: Shortcut
}

/** The session of a disconnected socket, as it is published to the other servers. */
interface Saved {
  readonly nsp: string
  readonly sid: string
  readonly rooms: string[]
  readonly data: unknown
  readonly disconnectedMs: number
  readonly shortcuts: readonly Shortcut[]
}

export class RecoveringSockets {
  readonly #nsp: string
  readonly #recovery: Recovery
  readonly #link: Link
  readonly #maxDisconnectionMs: number
  /** Both maps are keyed by socket id, and keep an entry until its socket is removed. */
  readonly #progress = new Map<string, Progress>()
  readonly #restored = new Map<string, { given: string; cursor: Cursor; rooms: string[] }>()
  readonly #wrapped = new WeakSet<Socket>()
  #emitting: Socket | undefined

  constructor(nsp: string, recovery: Recovery, link: Link, maxDisconnectionMs: number) {
    this.#nsp = nsp
    this.#recovery = recovery
    this.#link = link
    this.#maxDisconnectionMs = maxDisconnectionMs
  }

  /**
   * Wraps `socket.emit` to detect its calls. With recovery on, Socket.IO turns them into broadcasts to the socket's
   * room, which other sockets may have joined, so they must be distinguished from real broadcasts.
   */
  wrapEmit(socket: Socket): void {
    if (this.#wrapped.has(socket)) return
    this.#wrapped.add(socket)
    const emit = socket.emit.bind(socket)
    socket.emit = (...values) => {
      this.#emitting = socket
      try {
        return emit(...values)
      } finally {
        this.#emitting = undefined
      }
    }
  }

  /** Publishes a broadcast that comes from `socket.emit`, encrypted. Returns false for any other. */
  maybeSendDirect(packet: Packet, { rooms, flags }: BroadcastOptions): boolean {
    const socket = this.#emitting
    if (socket === undefined || !rooms.has(socket.id)) return false
    this.#emitting = undefined
    // With the type `BROADCAST`, the encoding preserves the values that a custom parser supports.
    if (isRecoverable(packet, flags))
      this.#sendSealed('direct', socket.pid, { type: MessageType.BROADCAST, packet })
    return true
  }

  /** Returns the packet with the current cursor as its last argument. `eachTarget` visits the sockets that get it. */
  stamp(packet: Packet, eachTarget: (visit: (socket: Socket) => void) => void): Packet {
    const { log } = this.#recovery
    const [cursor, nowMs] = [formatCursor(log.cursor), systemClock.now()]
    eachTarget(({ id }) => {
      const progress = this.#progress.get(id)
      if (progress === undefined) return
      if (nowMs - progress.sentMs > markMs && progress.cursor !== cursor) {
        progress.shortcut = [progress.cursor, log.previousCursor]
      }
      progress.cursor = cursor
      progress.sentMs = nowMs
    })
    return { ...packet, data: [...packet.data, cursor] }
  }

  /** Publishes the session of a socket that has disconnected, so that any server can restore it. */
  persist({ sid, pid, rooms, data }: Omit<Session, 'missedPackets'>): void {
    const progress = this.#progress.get(sid)
    // A client without a cursor does not ask for its session.
    if (progress === undefined || progress.cursor === '') return
    const { cursor, shortcut } = progress
    const shortcuts = [
      [cursor, this.#recovery.log.cursor] as const,
      ...(shortcut ? [shortcut] : []),
    ]
    const disconnectedMs = systemClock.now()
    this.#sendSealed('session', pid, {
      nsp: this.#nsp,
      sid,
      rooms,
      data,
      disconnectedMs,
      shortcuts,
    } satisfies Saved)
  }

  /**
   * Claims the session of a client that reconnects with the cursor `given`. Returns `undefined` if the session is
   * missing, too old or of another namespace, or if the log no longer reaches back to the cursor.
   *
   * `missedPackets` stays empty: `onConnected` sends them, with those that arrive while the middlewares run.
   */
  async restore(pid: string, given: string): Promise<Session | undefined> {
    const own = parseCursor(given)
    if (own.offset === '') return undefined
    const sealed = await this.#recovery.claim(tokenDigest(pid), own.server)
    if (sealed === undefined) return undefined
    const { nsp, sid, rooms, data, disconnectedMs, shortcuts } = this.#unseal(sealed, pid) as Saved
    if (nsp !== this.#nsp || systemClock.now() - disconnectedMs > this.#maxDisconnectionMs)
      return undefined
    const cursor = shortcuts.find(([from]) => from === given)?.[1] ?? own
    if (this.#recovery.log.after(cursor, () => false) === undefined) return undefined
    this.#restored.set(sid, { given, cursor, rooms })
    return { sid, pid, rooms, data, missedPackets: [] }
  }

  /**
   * Replays missed packets, and starts tracking the socket. Call it in the tick in which the socket starts to get
   * broadcasts.
   */
  onConnected(socket: Socket): void {
    const { id, pid } = socket
    if (this.#progress.has(id)) return
    this.wrapEmit(socket)
    const key = tokenDigest(pid)
    const cursor = this.#replay(socket, key)
    // The log has lost messages during the middlewares. The client reconnects, and finds no session.
    if (cursor === undefined) return socket.conn.close()
    this.#progress.set(id, { key, cursor, sentMs: systemClock.now() })
    this.#recovery.connected.set(key, {
      release: () => socket._onclose('transport close'),
      deliver: (sealed) => {
        const packet = this.stamp(this.#unsealPacket(sealed, pid), (visit) => visit(socket))
        socket.notifyOutgoingListeners(packet)
        socket.packet(packet)
      },
    })
  }

  onRemoved(sid: string): void {
    this.#recovery.connected.delete(this.#progress.get(sid)?.key ?? '')
    this.#progress.delete(sid)
    this.#restored.delete(sid)
  }

  /** The connected sockets have missed messages, so their sessions must not be saved. */
  onGap(): void {
    for (const sid of this.#progress.keys()) this.onRemoved(sid)
  }

  /**
   * Sends what a restored socket has missed, and returns its client's new cursor. Returns '' for a socket that was not
   * restored, and `undefined` if the log has lost messages.
   */
  #replay(socket: Socket, key: string): string | undefined {
    const restored = this.#restored.get(socket.id)
    if (restored === undefined) return ''
    const rooms = new Set(restored.rooms)
    const { log } = this.#recovery
    const missed = log.after(restored.cursor, (message) => this.#isFor(message, key, rooms))
    if (missed === undefined) return undefined
    let last = restored.given
    for (const [at, [message, cursor]] of missed.entries()) {
      // The last cursor must name this server, so that the next reconnect asks this server first.
      last = formatCursor(at === missed.length - 1 ? log.cursor : cursor)
      const { type, data } =
        'sealed' in message
          ? this.#unsealPacket(message.sealed, socket.pid)
          : (message as Broadcast).data.packet
      socket.packet({ type, data: [...data, last] })
    }
    return last
  }

  #isFor(message: Logged, key: string, rooms: ReadonlySet<string>): boolean {
    if (message.type === 'direct') return message.key === key
    if (message.type !== MessageType.BROADCAST || message.nsp !== this.#nsp) return false
    const { opts } = message.data
    const isJoined = (room: string): boolean => rooms.has(room)
    return (opts.rooms.length === 0 || opts.rooms.some(isJoined)) && !opts.except.some(isJoined)
  }

  #sendSealed(type: 'direct' | 'session', pid: string, value: object): void {
    try {
      const sealed = encrypt(encode(value, this.#link.hasParser), pid)
      void this.#recovery.send({ type, key: tokenDigest(pid), sealed })
    } catch (cause) {
      this.#link.reportUnencodable(cause)
    }
  }

  #unseal(sealed: Uint8Array, pid: string): unknown {
    return decode(decrypt(sealed, pid), this.#link.hasParser)
  }

  #unsealPacket(sealed: Uint8Array, pid: string): Packet {
    return (this.#unseal(sealed, pid) as { packet: Packet }).packet
  }
}
