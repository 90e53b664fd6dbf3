/**
 * Decides what a peer whose disk hangs tells its operator and its load balancer. The core detects the hang.
 *
 * Invariant F20: such a peer is out of service only while a quorum commits without it. Otherwise no other replica could
 * serve its traffic any better, and a fault of shared storage would take them all out together.
 */
import {
  diskHangMsOf,
  quorumOf,
  type Configuration,
  type CoreView,
  type Timing,
} from '@conclave/core/internal'
import type { OtherPeers } from './other-peers.ts'

/** Returns the text of `status().diskFailure`. */
export function describeHungDisk(timing: Timing): string {
  return `the disk has not confirmed a write for more than ${String(diskHangMsOf(timing))} ms: check the volume of this peer's directory, or replace the replica`
}

/** Returns true if this peer's disk hangs, and a quorum of the others commits without it. */
export function isLeftBehind(view: CoreView, others: OtherPeers): boolean {
  const { isDiskHung, status, lastCommitted, lastDurable, formation } = view
  if (!isDiskHung) return false
  // A peer that was removed has no links, and so gets no reports.
  if (status.id === 0) return formation?.seesLeader === true
  if (status.ready && lastCommitted <= lastDurable) return false
  const hasQuorum = (configuration: Configuration | null): boolean => {
    if (configuration === null) return true
    const working = configuration.members.map(({ id }) => id).filter((id) => others.seemsSynced(id))
    return quorumOf(configuration.members).includes(working)
  }
  return (
    others.includeLeader() && hasQuorum(view.configuration) && hasQuorum(view.configurationBefore)
  )
}
