/**
 * Limits client connections: in total, per address, and per second. A connection counts from accept, before its
 * handshake. A rejected client only sees a closed socket, so the reason is reported to the peer for the operator.
 */
import type { Socket } from 'node:net'
import { Throttle } from '@conclave/core/internal'
import type { EndpointHost } from './host/endpoint-host.ts'
import { clientAddress, localAddress } from './client-connection.ts'
import type { EndpointLimits } from './endpoint-limits.ts'

/** Minimum interval between identical reports, because rejected clients retry immediately. */
const reportIntervalMs = 60_000
/** Maximum number of reports in that time. */
const maxReports = 1_000

export class Admission {
  readonly #limits: EndpointLimits
  readonly #host: Pick<EndpointHost, 'clock' | 'onClientRefused'>
  readonly #sockets = new Set<Socket>()
  readonly #countByAddress = new Map<string, number>()
  /** How many connections may be accepted now; refilled at `maxConnectionsPerSecond`. */
  #tokens: number
  #filledMs: number
  readonly #reports = new Throttle<string>(reportIntervalMs)

  constructor(limits: EndpointLimits, host: Pick<EndpointHost, 'clock' | 'onClientRefused'>) {
    this.#limits = limits
    this.#host = host
    this.#tokens = limits.maxConnectionsPerSecond
    this.#filledMs = host.clock.nowMs()
  }

  /** Counts a connection until it is closed. Returns false if a limit is reached. */
  admit(socket: Socket): boolean {
    const address = clientAddress(socket)
    const count = this.#countByAddress.get(address) ?? 0
    const { maxAddressConnections: most } = this.#limits
    if (most > 0 && count >= most && address !== localAddress) {
      const limit = `${address} has reached the limit of connections from one address, ${String(most)} (maxClientCnxns)`
      this.#report(address, address, `${limit}; close some, or raise it`)
      return false
    }
    const exceeded = this.#exceededLimit()
    if (exceeded !== null) {
      this.#report(exceeded, address, exceeded)
      return false
    }
    this.#sockets.add(socket)
    this.#countByAddress.set(address, count + 1)
    socket.once('close', () => {
      this.#sockets.delete(socket)
      const left = (this.#countByAddress.get(address) ?? 1) - 1
      if (left === 0) this.#countByAddress.delete(address)
      else this.#countByAddress.set(address, left)
    })
    return true
  }

  /** Reports a client that has failed to authenticate, or is too old. */
  reportRefused(address: string, reason: string): void {
    this.#report(`${address} ${reason}`, address, `${reason} (from ${address})`)
  }

  destroyAll(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  /** Returns a message if the total limit or the rate limit is reached; otherwise takes a token and returns `null`. */
  #exceededLimit(): string | null {
    const { maxConnections, maxConnectionsPerSecond } = this.#limits
    if (this.#sockets.size >= maxConnections) {
      return `this peer has reached its limit of connections, ${String(maxConnections)}; let clients use other peers, too`
    }
    if (this.#takeToken()) return null
    return `more than ${String(maxConnectionsPerSecond)} new connections per second (maxConnectionsPerSecond); raise it, or let clients connect more slowly`
  }

  #report(key: string, address: string, reason: string): void {
    const nowMs = this.#host.clock.nowMs()
    if (this.#reports.recentCount(nowMs) < maxReports && this.#reports.admits(nowMs, key))
      this.#host.onClientRefused(address, `refused a client: ${reason}`)
  }

  #takeToken(): boolean {
    const { maxConnectionsPerSecond: most } = this.#limits
    if (most === 0) return true
    const nowMs = this.#host.clock.nowMs()
    this.#tokens = Math.min(most, this.#tokens + ((nowMs - this.#filledMs) * most) / 1_000)
    this.#filledMs = nowMs
    if (this.#tokens < 1) return false
    this.#tokens -= 1
    return true
  }
}
