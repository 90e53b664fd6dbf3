/** The data that the four-letter words report: the peer, connections, statistics and settings. */
import type { EndpointHost, HostStatus } from '../host/endpoint-host.ts'
import type { ConnectionStatistics, Statistics } from './statistics.ts'

/** Settings, as `conf` reports them. */
export interface EndpointSettings {
  readonly snapshotFolder: string
  readonly logFolder: string
  readonly tickTimeMs: number
  readonly maxClientCnxns: number
  /** Further settings of a member of an ensemble, by ZooKeeper's names; `null` for a standalone peer. */
  readonly member: Readonly<Record<string, string | number>> | null
}

/** A connection, and its session once the handshake is done. */
export interface ConnectionView {
  /** True if the connection uses TLS. */
  readonly isSecure: boolean
  readonly address: string
  readonly port: number
  readonly isReading: boolean
  readonly unwrittenBytes: number
  readonly openedWallMs: number
  readonly lastZxid: number
  readonly statistics: ConnectionStatistics
  readonly session: {
    readonly wireId: number
    readonly isReadOnly: boolean
    readonly timeoutMs: number
    readonly outstandingCount: number
  } | null
}

export interface EndpointView {
  readonly host: EndpointHost
  readonly mode: HostStatus['mode'] | 'read-only' | 'not-serving'
  /** `null` if the endpoint has no port without TLS. */
  readonly port: number | null
  /** `null` if the endpoint has no TLS port. */
  readonly securePort: number | null
  readonly startedMs: number
  readonly minSessionTimeoutMs: number
  readonly maxSessionTimeoutMs: number
  /** Time for the handshake of a connection. */
  readonly handshakeMs: number
  readonly settings: EndpointSettings
  readonly statistics: Statistics
  readonly connections: readonly ConnectionView[]
}

/** Formats a session id as Java prints a long in hexadecimal digits. */
export function sessionText(wireId: number | bigint): string {
  return `0x${BigInt.asUintN(64, BigInt(wireId)).toString(16)}`
}

/** Formats a mean as ZooKeeper does: up to four decimal places, and at least one. */
export function meanText(value: number): string {
  const rounded = Math.round(value * 10_000) / 10_000
  return Number.isInteger(rounded) ? `${String(rounded)}.0` : String(rounded)
}

export function linesOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('')
}
