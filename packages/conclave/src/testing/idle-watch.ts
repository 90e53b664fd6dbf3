/** Detects when the peers of a test ensemble are idle, so that virtual time can jump ahead. */
import { dueAt } from '@conclave/core/internal'
import type { TestMember } from './test-member.ts'
import { quietMs, type VirtualTime } from './virtual-time.ts'

export class IdleWatch {
  /** A fingerprint of the members' ids, roles and configuration versions at the last poll. */
  #fingerprint = ''
  /** No jumps before this time on the peers' clock: after a fault, sessions may still expire and voters may change. */
  #busyUntilMs = quietMs

  /** Postpones jumps, because a fault was injected or healed. */
  disturb({ peerMs }: VirtualTime): void {
    this.#busyUntilMs = Math.max(this.#busyUntilMs, peerMs + quietMs)
  }

  /** Disables jumps, for tests that attach other components with their own timers. */
  disable(): void {
    this.#busyUntilMs = Infinity
  }

  /** Returns how far time may jump: 0 if the peers are busy, otherwise until the next TTL expires, or `Infinity`. */
  idleMs(members: readonly TestMember[], time: VirtualTime): number {
    const running = members.filter((member) => member.isRunning && !member.isPaused)
    const peers = running.map((member) => member.inside.started)
    const fingerprint = peers
      .map(({ peer, core }) => `${peer.id} ${peer.role} ${core.replica.configuration?.version}`)
      .join()
    if (fingerprint !== this.#fingerprint) this.disturb(time)
    this.#fingerprint = fingerprint
    const leader = peers.find(({ peer }) => peer.role === 'leader')
    if (time.peerMs < this.#busyUntilMs || leader === undefined) return 0
    const { lastLogged, backup } = leader.peer.status()
    const { hasEmptied, nextExpiring } = leader.core.replica.tree.reapables
    const isBehind = peers.some(
      ({ peer }) => peer.role !== 'looking' && peer.lastApplied !== lastLogged,
    )
    // `hasEmptied`: the leader has yet to delete a container znode that has lost its last child.
    if (hasEmptied || isBehind || (backup?.ageMs ?? 0) > 0) return 0
    return nextExpiring === undefined ? Infinity : Math.max(0, dueAt(nextExpiring) - time.wallMs)
  }
}
