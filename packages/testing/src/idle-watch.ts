/** Detects when the peers of a test ensemble are idle, so that virtual time can jump ahead. */
import { dueAt, renewMs } from '@conclave/core/internal'
import type { StartedPeer } from 'conclave/internal-engine'
import type { TestMember } from './test-member.ts'
import { quietMs, type VirtualTime } from './virtual-time.ts'

export class IdleWatch {
  /** A fingerprint of the members' ids, roles and configuration versions at the last poll. */
  #fingerprint = ''
  /** No jumps before this time on the peers' clock: after a fault, sessions may still expire and voters may change. */
  #busyUntilMs = quietMs
  #upload: 'none' | 'scheduled' | 'requested' = 'none'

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
    if (hasEmptied || isBehind) return 0
    const ageMs = backup?.ageMs ?? 0
    if (ageMs > 0 && this.#upload !== 'scheduled') {
      if (this.#upload === 'none') this.#scheduleUpload(leader, ageMs, time)
      return 0
    }
    return nextExpiring === undefined ? Infinity : Math.max(0, dueAt(nextExpiring) - time.wallMs)
  }

  /**
   * The leader uploads by its own clock, which does not jump. So the test's clock triggers the upload, early enough
   * for the bucket to have a write after `renewMs`, as without jumps.
   */
  #scheduleUpload({ core, driver }: StartedPeer, ageMs: number, time: VirtualTime): void {
    this.#upload = 'scheduled'
    time.afterTestTime(Math.max(0, renewMs / 2 - ageMs), () => {
      // After a fault, the peers have time for their own uploads.
      const isDisturbed = time.peerMs < this.#busyUntilMs
      this.#upload = isDisturbed ? 'none' : 'requested'
      if (isDisturbed) return
      void driver
        .save({ upTo: core.replica.lastApplied, waits: true })
        .then(() => (this.#upload = 'none'))
    })
  }
}
