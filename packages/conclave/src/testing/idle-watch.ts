/** Tells the virtual time for how long the peers of a test ensemble have nothing to do, so that it can jump. */
import { dueAt } from '@conclave/core/internal'
import type { TestMember } from './test-member.ts'
import { quietMs, type VirtualTime } from './virtual-time.ts'

export class IdleWatch {
  /** The members as they were at the last poll. */
  #shape = ''
  /** The time of the peers until which sessions may expire and votes may move. */
  #busyUntilMs = quietMs

  /** Notes a fault, or its end. */
  disturb({ peerMs }: VirtualTime): void {
    this.#busyUntilMs = Math.max(this.#busyUntilMs, peerMs + quietMs)
  }

  /** Lets the time never jump: other parts with timers live in it. */
  disable(): void {
    this.#busyUntilMs = Infinity
  }

  /** Returns 0 unless the peers only wait for a TTL, or for nothing. */
  idleMs(members: readonly TestMember[], time: VirtualTime): number {
    const running = members.filter((member) => member.isRunning && !member.isPaused)
    const peers = running.map((member) => member.inside.started)
    const shape = peers
      .map(({ peer, core }) => `${peer.id} ${peer.role} ${core.replica.configuration?.version}`)
      .join()
    if (shape !== this.#shape) this.disturb(time)
    this.#shape = shape
    const leader = peers.find(({ peer }) => peer.role === 'leader')
    if (time.peerMs < this.#busyUntilMs || leader === undefined) return 0
    const { lastLogged } = leader.peer.status()
    const { hasEmptied, nextExpiring } = leader.core.replica.tree.reapables
    const isBehind = peers.some(
      ({ peer }) => peer.role !== 'looking' && peer.lastApplied !== lastLogged,
    )
    if (hasEmptied || isBehind) return 0
    return nextExpiring === undefined ? Infinity : Math.max(0, dueAt(nextExpiring) - time.wallMs)
  }
}
