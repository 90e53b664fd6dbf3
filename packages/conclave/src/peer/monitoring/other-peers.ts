/**
 * Exchanges status reports with the other peers once a second, and tracks which of them are connected. This is for
 * monitoring and for the memory budget; the protocol does not depend on it.
 */
import type { Message, PeerCore, Route } from '@conclave/core/internal'
import type { Transport } from '@conclave/net'
import { afterAbout, type Clock } from '@conclave/runtime'
import { publicSessionId } from '../../session/local/session-results.ts'
import type { LostSession, PeerMember, PeerReport, Restart } from '../api/peer.ts'

type ReportMessage = Message & { readonly type: 'report' }

/** What a peer reports of itself. */
export type OwnReport = PeerReport & {
  readonly capacityBytes?: number | undefined
  readonly lastRestart?: Restart | undefined
}

/** How long a recovery is reported and shown: long enough to outlast a weekend. */
export const restartShownMs = 3 * 24 * 60 * 60 * 1_000
const reportMs = 1_000
/** Older reports are stale, and ignored. */
const maxAgeMs = 5 * reportMs

export class OtherPeers {
  /** The latest recovery in any report. Each peer passes it on, so it outlasts the replica that has made it. */
  reportedRestart: Restart | undefined
  readonly #clock: Clock
  /** The peers with a link, and the last report that arrived on it. */
  readonly #links = new Map<
    number,
    { readonly report: ReportMessage; readonly atMs: number } | undefined
  >()
  /** The route of each link. */
  readonly #routes = new Map<number, Route>()
  /** The last host name of each server id. It outlasts the link, so that an operator can find a silent peer. */
  readonly #hostnames = new Map<number, string>()
  #cancel: (() => void) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Starts sending periodic reports. */
  start(transport: Transport, own: () => OwnReport): void {
    this.#cancel = afterAbout(this.#clock, reportMs, () => {
      this.tell(transport, own())
      this.start(transport, own)
    })
  }

  tell(transport: Transport, own: OwnReport): void {
    const { role = 'looking', behind = null, loopDelayMs = 0, capacityBytes = Infinity } = own
    const capacity = capacityBytes === Infinity ? {} : { capacityBytes }
    const { hostname } = own
    const latest = laterOf(own.lastRestart, this.reportedRestart)
    const isRecent = latest !== undefined && this.#clock.wallMs() - latest.atMs < restartShownMs
    const restart = isRecent
      ? { atMs: Math.floor(latest.atMs), message: latest.message }
      : undefined
    const report = {
      type: 'report',
      role,
      behind,
      loopDelayMs,
      ...capacity,
      hostname,
      restart,
    } as const
    for (const peer of this.#links.keys()) transport.send(peer, [report])
  }

  /** Stops sending reports. */
  end(): void {
    this.#cancel?.()
  }

  onLink(peer: number, route: Route | null): void {
    this.#routes.delete(peer)
    if (route === null) return void this.#links.delete(peer)
    this.#routes.set(peer, route)
    this.#links.set(peer, undefined)
    // The peer may have moved, or be another one with the same id.
    this.#hostnames.delete(peer)
  }

  onReport(peer: number, report: ReportMessage): void {
    if (!this.#links.has(peer)) return
    this.#links.set(peer, { report, atMs: this.#clock.nowMs() })
    if (report.hostname !== undefined) this.#hostnames.set(peer, report.hostname)
    this.reportedRestart = laterOf(this.reportedRestart, report.restart)
  }

  isLinked(peer: number): boolean {
    return this.#links.has(peer)
  }

  /** Returns true if there is a link to the peer, and no sign that it is frozen or has no leader. */
  seemsSynced(peer: number): boolean {
    if (this.#links.get(peer) === undefined) return this.isLinked(peer)
    return (this.#reportOf(peer).role ?? 'looking') !== 'looking'
  }

  /** Returns true if a linked peer has recently reported that it leads. */
  includeLeader(): boolean {
    return [...this.#links.keys()].some((peer) => this.#reportOf(peer).role === 'leader')
  }

  /** Returns the latest report of each member, including this peer's own, sorted by id. */
  reports(members: readonly PeerMember[], own: PeerReport): readonly PeerReport[] {
    const others = members.filter(({ id }) => id !== own.id)
    return [own, ...others.map(({ id }) => this.#reportOf(id))].sort((a, b) => a.id - b.id)
  }

  /** Returns the largest tree that this peer may let grow as the leader. An undersized voter limits nothing: it loses its vote instead. */
  treeCapacity(
    voters: readonly number[],
    ownId: number,
    ownBytes: number,
    undersized?: number,
  ): number {
    const counted = voters.filter((id) => id !== undersized)
    return Math.min(ownBytes, this.capacityOfMajority(counted, ownId, ownBytes))
  }

  /**
   * Returns the largest tree that a majority of the voters has memory for. A new leader that has just started measures
   * more room than its followers have. A voter that has not reported, or has no leader, limits nothing.
   */
  capacityOfMajority(voters: readonly number[], ownId: number, ownBytes: number): number {
    const capacities = voters.map((id) => {
      if (id === ownId) return ownBytes
      const { role = 'looking', capacityBytes = Infinity } = this.#recentReport(id) ?? {}
      return role === 'looking' ? Infinity : capacityBytes
    })
    // Two infinite capacities differ by NaN, which counts as equal.
    return capacities.sort((a, b) => b - a)[Math.floor(voters.length / 2)] ?? ownBytes
  }

  #recentReport(id: number): ReportMessage | undefined {
    const last = this.#links.get(id)
    return last !== undefined && this.#clock.nowMs() - last.atMs <= maxAgeMs
      ? last.report
      : undefined
  }

  #reportOf(id: number): PeerReport {
    const { role, behind, loopDelayMs } = this.#recentReport(id) ?? unknown
    const hostname = this.#hostnames.get(id)
    const route = this.#routes.get(id)
    const report = {
      id,
      linked: this.#links.has(id),
      ...(route && { route }),
      role,
      behind: behind ?? undefined,
      loopDelayMs,
    }
    return hostname === undefined ? report : { ...report, hostname }
  }
}

/** Returns the later of two recoveries, or the first if they are the same. */
export function laterOf(one: Restart | undefined, other: Restart | undefined): Restart | undefined {
  return (other?.atMs ?? -Infinity) > (one?.atMs ?? -Infinity) ? other : one
}

/** Returns the lost sessions with the ids that applications know. */
export function lostSessionsIn(core: PeerCore | undefined): readonly LostSession[] {
  return (core?.lostSessions ?? []).map((lost) => ({ ...lost, id: publicSessionId(lost.id) }))
}

const unknown = { role: undefined, behind: undefined, loopDelayMs: undefined }
