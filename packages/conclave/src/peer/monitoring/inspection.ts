/**
 * Queries with which tools inspect a running peer: health probes, metrics and admin commands. The peer's thread answers
 * with plain objects. Unlike `Peer.status()`, a query does not block the application's event loop.
 */
import { CoordinationError, statOf } from '@conclave/core/internal'
import { answerCommand } from '@conclave/zookeeper'
import type { Driver } from '../driver/driver.ts'
import { publicSessionId, publicStat } from '../../session/local/session-results.ts'
import type { Peer, Status } from '../api/peer.ts'
import type { SharedPeer } from '../api/shared-peer.ts'
import { countLockWaits, readLockTimeouts, readLockWaits } from './lock-waits.ts'
import { whyNotReady } from './ready-waits.ts'
import { lockTimeouts, lockWaits, readMetrics, type Metrics } from './metrics.ts'

/** What the probes of an orchestrator need. */
export interface Health {
  /**
   * True from the peer's first readiness on, even during later elections. False once it closes or finds a second
   * ensemble, and while its disk hangs and a quorum commits without it.
   */
  readonly isReady: boolean
  /** True if the peer has stopped itself. Only opening it again helps. */
  readonly hasFailed: boolean
  /** True if discovery has found a second ensemble with a leader. */
  readonly hasRival?: boolean
  /** True if the peer's disk hangs, and a quorum commits without it. */
  readonly isLeftBehind?: boolean
  /** A human-readable reason why the peer is not ready. */
  readonly reason: string
}

/** A request to a peer. */
export type Query =
  | { readonly about: 'health' | 'status' | 'metrics' | 'sessions' }
  /** A command of ZooKeeper's AdminServer. */
  | { readonly about: 'command'; readonly name: string }
  /** A read of the applied tree that needs no session, and so works without a quorum. It ignores ACLs, like a backup. */
  | { readonly about: 'znode'; readonly path: string }

/** The result type of each kind of query. */
export interface QueryResults {
  readonly health: Health
  readonly status: Status
  readonly metrics: Metrics
  readonly sessions: readonly SessionInfo[]
  readonly command: Readonly<Record<string, unknown>>
  readonly znode: ZnodeInfo
}

/** A znode as a peer has applied it. `znode` is absent if there is none. */
export interface ZnodeInfo {
  readonly lastApplied: number
  readonly znode?: {
    readonly base64: string
    readonly stat: { readonly mtime: number; readonly mzxid: number }
  }
}

/** A session of the ensemble. */
export interface SessionInfo {
  readonly id: string
  readonly timeoutMs: number
  /** The peer that the session uses. */
  readonly host: number
  readonly ephemerals: readonly string[]
}

/** A peer that answers queries. Every peer of this package does, but the method is not public. */
export interface InspectedPeer {
  inspect<Q extends Query>(query: Q): Promise<QueryResults[Q['about']]>
}

/** A peer of `open()` or of `share()`, with its method for queries. */
export type MonitoredPeer = (Peer | SharedPeer) & InspectedPeer

/** Returns the peer with its method for queries. Throws `BAD_ARGUMENT` unless `open()` or `share()` has returned it. */
export function inspected(peer: Peer | SharedPeer | undefined): MonitoredPeer {
  if (peer === undefined) {
    const message =
      'the peer is undefined: a process that is no replica has no app.peer. Pass the app itself to appHandler(), register() and instrument(), and mount the dashboard on a replica'
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  const { inspect } = peer as Partial<InspectedPeer>
  // Lock metrics are collected only once something monitors a peer.
  countLockWaits()
  if (typeof inspect === 'function') return peer as MonitoredPeer
  const message =
    'the peer has no method for queries: pass the peer that open() or share() returned'
  throw new CoordinationError('BAD_ARGUMENT', message)
}

/** Reads a peer's metrics from the application's thread. A closed or failed peer reports only `conclave.peer.ready` = 0. */
export async function readingsOf(peer: MonitoredPeer): Promise<Metrics> {
  try {
    const { id, values } = await peer.inspect({ about: 'metrics' })
    const all = new Map(values).set(lockWaits.name, readLockWaits())
    return { id, values: all.set(lockTimeouts.name, readLockTimeouts()) }
  } catch {
    return { id: peer.id, values: new Map([['conclave.peer.ready', 0]]) }
  }
}

/** Returns true if a running peer must get no traffic, even if it was ready before. */
export function isOutOfService({ hasRival, isLeftBehind }: Health): boolean {
  return hasRival === true || isLeftBehind === true
}

/** Returns the health of a peer that is closing or closed, or that has failed. */
export function healthOfEnded(error: CoordinationError): Health {
  return { isReady: false, hasFailed: error.code !== 'PEER_CLOSED', reason: error.message }
}

/** Answers a query, in the peer's thread. `refusal` is the error of a peer that is closing, closed or failed. */
export async function answerQuery(
  query: Query,
  peer: Pick<Peer, 'status'> & { readonly isLeftBehind: boolean },
  driver: Driver,
  refusal: CoordinationError | undefined,
): Promise<QueryResults[keyof QueryResults]> {
  const status = peer.status()
  if (query.about === 'status') return status
  if (query.about === 'health') {
    if (refusal !== undefined) return healthOfEnded(refusal)
    const rival = status.otherEnsembles.find(({ hasLeader }) => hasLeader)
    if (rival !== undefined) {
      const reason = `a second ensemble works at ${rival.address ?? 'a discovered address'}, so locks and jobs exist twice: stop the replicas of one of the two, and empty their directories`
      return { isReady: false, hasFailed: false, hasRival: true, reason }
    }
    if (peer.isLeftBehind) {
      const reason = `a quorum commits without this peer, because ${status.diskFailure ?? 'its disk hangs'}`
      return { isReady: false, hasFailed: false, isLeftBehind: true, reason }
    }
    const isReady = driver.measured.electionCount > 0
    return { isReady, hasFailed: false, reason: whyNotReady(status) }
  }
  if (refusal !== undefined) throw refusal
  switch (query.about) {
    case 'metrics':
      return readMetrics(status, driver)
    case 'sessions':
      return sessionsOf(driver)
    case 'znode':
      return znodeOf(driver, query.path)
    case 'command':
      return answerCommand(query.name, driver.clients.view?.(), status)
  }
}

function znodeOf({ replica: { tree, lastApplied } }: Driver, path: string): ZnodeInfo {
  const znode = tree.get(path)
  if (znode === undefined) return { lastApplied }
  const { mtime, mzxid } = publicStat(statOf(znode))
  const base64 = Buffer.from(znode.data ?? []).toString('base64')
  return { lastApplied, znode: { base64, stat: { mtime, mzxid } } }
}

function sessionsOf({ replica }: Driver): readonly SessionInfo[] {
  const { sessions } = replica
  return Array.from(sessions.sessions(), ({ id, timeoutMs, host }) => ({
    id: publicSessionId(id),
    timeoutMs,
    host,
    ephemerals: [...sessions.ephemeralsOf(id)],
  }))
}
