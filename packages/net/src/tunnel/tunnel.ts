/**
 * The *tunnel* carries connections through mailboxes in the shared database, between processes that cannot reach each other.
 * It only moves bytes: the handshake and TLS run inside, as over TCP. The core decides when a peer uses it.
 *
 * A replica without connections here is *dormant*: it reads its mailbox twice a second, and needs no further connection to
 * the database. docs/internals/tunnel.md has the protocol.
 */
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { mailboxAt, messageOf, type MemberAddress } from '@conclave/core/internal'
import { deduplicationKey, type Clock } from '@conclave/runtime'
import { systemEntropy, type RandomBytes } from '../entropy.ts'
import type { Purpose } from '../handshake/hello.ts'
import { Courier } from './courier.ts'
import { idBytes, mailboxBytes, type Packet, type Sender } from './letter.ts'
import { busyMs, keepalive, lingerMs, maxFailingMs, pollMs, repeatWarningMs } from './limits.ts'
import { MailboxDenied, type OpenMailbox } from './mailbox.ts'
import {
  admits,
  decodeSite,
  describeOtherSite,
  encodeSite,
  type Site,
  type Standing,
} from './site.ts'
import { describeFullTable, TableSize } from './table-size.ts'
import { TunnelError, TunnelSocket } from './tunnel-socket.ts'

/** What a prober needs from a tunnel. */
export interface TunnelDialler {
  /** Returns `undefined` for an address that is no mailbox. The socket emits `connect` once it is accepted; the caller limits that wait. */
  dial(address: MemberAddress, purpose: Purpose): Socket | undefined
}

/** What a transport needs. */
export type TransportTunnel = TunnelDialler & Pick<Tunnel, 'listen' | 'hurry' | 'close'>

export interface TunnelOptions {
  /** Names the mailbox of a replica. A client has none, and accepts no connections. */
  readonly directoryId?: string | undefined
  readonly site: Site
  readonly openMailbox: OpenMailbox
  readonly clock: Clock
  readonly random?: RandomBytes
  readonly warn: (code: string, message: string) => void
}

/** How a client dials. */
export interface Visit {
  readonly standing: Standing
  /** A replica has accepted it. `whyGuest` says why that one would not accept it as a member. */
  onAccepted(whyGuest: string | undefined): void
}

interface Channel {
  readonly socket: TunnelSocket
  readonly purpose: string
  readonly visit: Visit | undefined
  /** The run of the other side, once it has answered. A copy of its directory would read the same mailbox. */
  run: string | undefined
}

export class Tunnel implements TunnelDialler {
  readonly #options: TunnelOptions
  readonly #courier: Courier
  /** By the id of their connection. The transport's limits on handshakes and clients bound it. */
  readonly #channels = new Map<string, Channel>()
  #onConnection: ((socket: Socket) => void) | undefined
  #connectedCount = 0
  #disconnectedMs = -Infinity
  /** The time of the last packet that was no heartbeat, and of the last one on a data lane. */
  readonly #trafficMs = { any: -Infinity, data: -Infinity }
  readonly #tableSize: TableSize
  #keptAliveMs = -Infinity
  /** The last warning of each code. */
  readonly #warned = new Map<string, { readonly key: string; readonly atMs: number }>()
  #closing: Promise<void> | undefined

  constructor(options: TunnelOptions) {
    this.#options = options
    this.#tableSize = new TableSize(options.clock)
    const mailbox = options.directoryId ?? this.#randomHex(mailboxBytes)
    const sender = { mailbox, run: this.#randomHex(idBytes) }
    this.#courier = new Courier(sender, options.openMailbox, options.clock, {
      isDormant: () => this.#isDormant,
      pauseMsAfter: (takenMs) => this.#pauseMsAfter(takenMs),
      onPacket: (from, packet) => this.#onPacket(from, packet),
      onTaken: (tableBytes) => {
        this.#onTableBytes(tableBytes)
        this.#maybeKeepAlive()
      },
      onFailure: (error, forMs) => this.#onFailure(error, forMs),
    })
  }

  listen(onConnection: (socket: Socket) => void): void {
    this.#onConnection = onConnection
  }

  dial(address: MemberAddress, purpose: Purpose, visit?: Visit): Socket | undefined {
    const mailbox = mailboxAt(address)
    if (mailbox === undefined) return undefined
    const socket = this.#add(this.#randomHex(idBytes), mailbox, { purpose, visit, run: undefined })
    const request = `${purpose} ${visit?.standing ?? 'member'} ${encodeSite(this.#options.site)}`
    if (this.#closing !== undefined) socket.fail('this process is closing')
    else if (this.#tableSize.hasRoomFor(purpose)) socket.send('open', Buffer.from(request))
    else socket.fail(describeFullTable(purpose))
    return asSocket(socket)
  }

  /** Polls as after traffic on a data lane. A link calls this for messages on its other lane that somebody waits for. */
  hurry(): void {
    this.#noteTraffic('data')
  }

  /** Ends all connections, and tells the other sides if that is quick. */
  close(): Promise<void> {
    for (const { socket } of this.#channels.values()) socket.destroy()
    return (this.#closing ??= this.#courier.close())
  }

  get #isDormant(): boolean {
    const { directoryId, clock } = this.#options
    if (directoryId === undefined || this.#connectedCount > 0) return false
    return clock.nowMs() - this.#disconnectedMs > lingerMs
  }

  #pauseMsAfter(takenMs: number): number {
    if (this.#isDormant) return pollMs.dormant
    const { any, data } = this.#trafficMs
    const ofReplica = takenMs - data < busyMs ? pollMs.busyReplica : pollMs.idleReplica
    const maxMs = this.#options.directoryId === undefined ? pollMs.client : ofReplica
    return Math.min((takenMs - any) / 4, maxMs)
  }

  #add(connection: string, mailbox: string, facts: Omit<Channel, 'socket'>): TunnelSocket {
    const socket = new TunnelSocket(connection, (packet) => {
      if (packet.type !== 'keepalive') this.#noteTraffic(facts.purpose)
      this.#courier.post(mailbox, packet)
    })
    this.#channels.set(connection, { ...facts, socket })
    socket.once('connect', () => (this.#connectedCount += 1))
    return socket.once('close', () => {
      this.#channels.delete(connection)
      if (!socket.isConnected) return
      this.#connectedCount -= 1
      this.#disconnectedMs = this.#options.clock.nowMs()
    })
  }

  #noteTraffic(purpose: string): void {
    if (purpose === 'liveness') return
    this.#trafficMs.any = this.#options.clock.nowMs()
    if (purpose === 'data') this.#trafficMs.data = this.#trafficMs.any
  }

  #onPacket(from: Sender, packet: Packet): void {
    const { type, body } = packet
    const channel = this.#channels.get(packet.connection)
    if (channel === undefined) {
      if (type === 'open') this.#onOpen(from, packet)
      else if (['accept', 'data', 'keepalive'].includes(type)) this.#reset(from, packet, 'unknown')
      return
    }
    if (channel.run !== undefined && channel.run !== from.run) return
    if (type !== 'keepalive') this.#noteTraffic(channel.purpose)
    if (type === 'reset') return channel.socket.fail(this.#describeReset(String(body), channel))
    if (type === 'accept' && channel.run === undefined) {
      channel.run = from.run
      channel.visit?.onAccepted(this.#whyNoMember(decodeSite(String(body))))
    }
    channel.socket.receive(packet)
  }

  #onOpen(from: Sender, packet: Packet): void {
    const { site } = this.#options
    const [, purpose = '', standing, theirs = ''] =
      /^(\S+) (\S+) (.*)/.exec(String(packet.body)) ?? []
    if (this.#onConnection === undefined) return
    if (!admits(site, decodeSite(theirs), standing === 'guest' ? standing : 'member'))
      return this.#reset(from, packet, `site ${encodeSite(site)}`)
    if (!this.#tableSize.hasRoomFor(purpose)) return this.#reset(from, packet, 'full')
    const facts = { purpose, visit: undefined, run: from.run }
    const socket = this.#add(packet.connection, from.mailbox, facts)
    socket.receive(packet)
    if (socket.destroyed) return
    socket.send('accept', Buffer.from(encodeSite(site)))
    this.#onConnection(asSocket(socket))
  }

  #reset({ mailbox }: Sender, { connection }: Packet, reason: string): void {
    this.#courier.post(mailbox, {
      type: 'reset',
      connection,
      sequence: 0,
      body: Buffer.from(reason),
    })
  }

  #describeReset(reason: string, { purpose }: Channel): string {
    if (reason === 'full') return describeFullTable(purpose)
    if (!reason.startsWith('site ')) return 'the other side has lost the connection'
    return describeOtherSite(this.#options.site, decodeSite(reason.slice('site '.length)))
  }

  #whyNoMember(theirs: Site): string | undefined {
    const { site } = this.#options
    return admits(theirs, site, 'member') ? undefined : describeOtherSite(site, theirs)
  }

  #maybeKeepAlive(): void {
    const nowMs = this.#options.clock.nowMs()
    if (nowMs - this.#keptAliveMs < keepalive.everyMs) return
    this.#keptAliveMs = nowMs
    for (const { socket } of this.#channels.values()) socket.keepAlive()
  }

  #onTableBytes(bytes: number): void {
    const growth = this.#tableSize.onMeasured(bytes)
    if (growth !== undefined) this.#warn('CONCLAVE_TUNNEL_BLOATED', growth)
    if (this.#tableSize.hasRoomFor('relay')) return
    for (const { socket, purpose } of this.#channels.values()) {
      if (this.#tableSize.hasRoomFor(purpose)) continue
      this.#warnOfFailure(describeFullTable(purpose))
      socket.destroy(new TunnelError(describeFullTable(purpose)))
    }
  }

  /** A dialler learns the reason at once, because it waits for less time than the connections do. */
  #onFailure(error: unknown, forMs: number): boolean {
    const reason = messageOf(error)
    const isOver = forMs >= maxFailingMs
    // A client has the reason among those of its wait. Nothing else tells a replica that nobody can reach it here.
    const isDeaf = error instanceof MailboxDenied && this.#options.directoryId !== undefined
    if (isDeaf || (isOver && this.#connectedCount > 0)) this.#warnOfFailure(reason)
    for (const { socket } of this.#channels.values())
      if (isOver || !socket.isConnected) socket.fail(reason)
    return !isOver && !this.#isDormant
  }

  #warnOfFailure(reason: string): void {
    this.#warn('CONCLAVE_TUNNEL_FAILED', `connections through the database fail: ${reason}`)
  }

  #warn(code: string, message: string): void {
    const { clock, warn } = this.#options
    const [key, atMs, last] = [deduplicationKey(message), clock.nowMs(), this.#warned.get(code)]
    if (key === last?.key && atMs - last.atMs < repeatWarningMs) return
    this.#warned.set(code, { key, atMs })
    warn(code, message)
  }

  #randomHex(length: number): string {
    return (this.#options.random ?? systemEntropy)(length).toHex()
  }
}

/** Node's TLS takes any stream, and tunnel-socket.ts has the rest of what the users of a socket call. */
function asSocket(stream: Duplex): Socket {
  // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment
  return stream as Socket
}
