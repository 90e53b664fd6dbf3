/** Composes the head that an owner writes. tenure.ts decides when to write it. */
import type { Random } from '../../../random.ts'
import { graceIn, noHost } from '../../../state/archive-marker.ts'
import type { Replica } from '../../../state/replica.ts'
import type { ArchiveOptions, Head, HeadPairing } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import { whereaboutsAfter } from '../../identity/strangers.ts'
import type { HeadAccess } from '../head/head-access.ts'
import { keptGraceOf, type OwnData } from '../head/own-data.ts'
import { paceOf, sessionGraceMs } from '../support/timing.ts'
import type { Lease } from './lease.ts'
import type { Roster } from './roster.ts'

export interface RenewalParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly random: Random
  readonly replica: () => Replica
  readonly wallMs: () => number
  readonly access: HeadAccess
  readonly roster: Roster
  /** Only if a chain may replace the data. */
  readonly lease: Lease | null
}

interface Renewal {
  readonly epoch: number
  readonly isClosed: boolean
  /** The archive has all writes from before this time. */
  readonly savedUpToMs: number
  /** The leader's data from before it was established. */
  readonly logged: OwnData | undefined
}

/** Returns the head with this leader's epoch, sessions and profile, and without a claim. */
export function renewedHead(
  parts: RenewalParts,
  head: Head,
  data: OwnData,
  { epoch, isClosed, savedUpToMs, logged }: Renewal,
): Head {
  const { state, roster, options, lease, wallMs } = parts
  const { sessionMs = 0 } = data
  const hasLease = lease !== null
  const replicaCount = state.members.filter(({ hasLeft }) => hasLeft === undefined).length
  const hasGrace = hasLease && replicaCount > 1 && !isClosed
  const graceMs = hasGrace ? sessionGraceMs : inheritedGraceMs(parts, logged)
  const profile = {
    epoch,
    replicaCount,
    ...(hasLease && hasEveryLock(parts, head, data) && { holdMs: paceOf(options).holdMs }),
    ...(graceMs > 0 && { graceMs }),
    fingerprints: options.publishesFingerprints ? options.fingerprintsFor(head.service) : [],
    applicationSchema: options.applicationSchema,
    route: options.route,
    ...(options.isRegistry && { leader: state.options.formation?.directoryId }),
    ...(options.isDatabase && { origin: options.origin }),
    ...whereaboutsAfter(head, options),
    members: state.options.formation && roster.members,
    renewedAtMs: Math.floor(wallMs()),
    savedUpToMs: Math.floor(savedUpToMs),
  }
  const own = { name: options.name, epoch, claimant: 0, sessionMs, profile }
  return {
    ...head,
    ...own,
    isClosed,
    ...(options.isRegistry && { pairing: pairingFor(parts, head) }),
  }
}

/** Returns true if the chain and its tail lack no committed write. They may after an upgrade, or if a database has gone back (U15). */
function hasEveryLock(
  { state, access: { reading } }: RenewalParts,
  { chain, uploader }: Head,
  { ensembleId, isPristine }: OwnData,
): boolean {
  const before = reading?.head && reading.inherited === undefined ? reading.head : undefined
  if (isPristine || (before && (before.isClosed || keptGraceOf(before) !== undefined))) return true
  return uploader === ensembleId && (chain?.end.last ?? 0) >= state.lastCommitted
}

/** Returns the grace that this ensemble owes to the sessions of a former owner, and passes on to its successor (U15). */
function inheritedGraceMs({ zab, replica }: RenewalParts, logged: OwnData | undefined): number {
  if (zab.status.phase !== 'broadcast') return logged?.marker?.graceMs ?? 0
  const { tree, sessions } = replica()
  const graceMs = graceIn(tree)
  const isOwed = graceMs > 0 && [...sessions.sessions()].some(({ host }) => host === noHost)
  return isOwed ? graceMs : 0
}

/** Passes the record of the casting vote on (U12). A head without it gets a new nonce, which no pair names (U13). */
function pairingFor({ state, random }: RenewalParts, { pairing }: Head): HeadPairing {
  const { ensembleId } = state
  return pairing?.ensembleId === ensembleId ? pairing : { ensembleId, nonce: random.identifier() }
}
