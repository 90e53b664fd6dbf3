/**
 * Rules for recovering an ensemble that has lost its quorum. Decides whether a survivor (a stopped peer with data) may
 * become the seed (the only voter) of a new ensemble, given the announcements of the peers that answer.
 *
 * Invariant F8: no recovery while a quorum, a survivor with a newer log, or an already recovered ensemble answers.
 */
import {
  formatAddress,
  isBoundToOther,
  type Configuration,
  type MemberAddress,
} from '../../ensemble/configuration.ts'
import { quorumOf } from '../../ensemble/quorum.ts'
import type { DirectoryId, EnsembleId, PeerId } from '../../ids.ts'
import { formatZxid, zeroZxid, type Zxid } from '../../zxid.ts'
import { compareLogs, votersAwaitedBy, type Announcement } from '../../step/announcement.ts'

/** The maximum number of ancestors that the configuration of a recovered ensemble lists. */
export const maxSuperseded = 16

const manualSuffix = ', by an operator'
const closedSuffix = ', after an orderly stop'

/** Returns the cause of the first configuration of a recovered ensemble. */
export function recoveryCause(formerId: EnsembleId, last: Zxid, isManual: boolean): string {
  return `recovered from ensemble ${String(formerId)} at ${formatZxid(last)}${isManual ? manualSuffix : ''}`
}

/** The same for an ensemble that is restored from the archive. */
export function restoreCause(lastWriteTime: string, isClosed: boolean): string {
  return `restored from the backup, with its last write at ${lastWriteTime}${isClosed ? closedSuffix : ''}`
}

/** Returns true for the first configuration of a recovered ensemble. Its only member is the seed. */
export function isSeed(configuration: Configuration | null): boolean {
  if (configuration?.version !== 1 || configuration.members.length > 1) return false
  return (configuration.supersedes?.length ?? 0) > 0
}

/** What is in the directory of the survivor. */
export interface Survivor {
  readonly configuration: Configuration
  /** Its server id in that configuration, or 0. */
  readonly id: PeerId
  readonly epoch: number
  readonly last: Zxid
}

/** Returns a neutral announcement, with which a tool can probe peers without affecting them. */
export function silentAnnouncement(directoryId: DirectoryId): Announcement {
  const identity = { directoryId, boot: 0, id: 0, address: undefined, zone: undefined }
  const store = { ensembleId: 0, configuration: null, isDurable: false, hasData: false, epoch: 0 }
  const intent = { leader: 0, isStable: false, joins: 0, isLeaving: false, mayBind: false }
  const bootstrap = { hasSeenData: false, founderCount: 0, view: 0 }
  const findings = { name: undefined, sightings: [], reached: [], isNearDeadline: false }
  return { ...identity, ...store, last: zeroZxid, ...intent, ...bootstrap, ...findings }
}

/** Returns why the survivor must not be recovered, and what to do instead; `null` if it may. */
export function recoveryRefusal(
  survivor: Survivor,
  answers: readonly (readonly [MemberAddress, Announcement])[],
): string | null {
  const { ensembleId, members } = survivor.configuration
  const voting = [survivor.id]
  const present = [survivor.id, ...answers.map(([, other]) => other.id)]
  let newerLogRefusal: string | null = null
  for (const [address, other] of answers) {
    const at = formatAddress(address)
    if (other.configuration?.supersedes?.includes(ensembleId) === true) {
      return `${at} belongs to an ensemble that was already recovered from this one: empty this directory, and the replica joins it`
    }
    if (other.ensembleId !== ensembleId || other.isDamaged === true) continue
    if (other.leader !== 0) return `the ensemble has a leader, as ${at} says: just start this peer`
    // A peer has no vote if the configuration gives its server id to another data directory.
    const isImpostor = isBoundToOther(survivor.configuration, other.id, other.directoryId)
    // Nor does it vote for this survivor if its log has a later configuration, whose quorum is lost (F21).
    const order = compareLogs(other, survivor)
    const isBlocked = order >= 0 && votersAwaitedBy(other, present).length > 0
    const votes = !isImpostor && !isBlocked && other.epoch > 0
    if (votes && !voting.includes(other.id)) voting.push(other.id)
    if (order > 0) {
      newerLogRefusal = `${at} has a newer log, up to ${formatZxid(other.last)}: recover that replica instead`
    }
  }
  if (voting.length === 1 || !quorumOf(members).includes(voting)) return newerLogRefusal
  return `the voters ${voting.sort((a, b) => a - b).join(', ')} are a quorum: just start this peer`
}
