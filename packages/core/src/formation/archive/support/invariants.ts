/**
 * Asserts the invariants of ownership, as far as one peer can see them. test/simulated/model/ownership.pml shows that they keep two
 * owners apart. Each states what must hold when the peer acts, apart from the code that decides when.
 *
 * Invariants: B3 a claim follows the hold; B12 a saved write is in the ensemble's own head; U1 a leader serves only under a
 * lease, which every claimant outwaits; U12 a version has one holder of the casting vote; U13 that vote is from the pair's own head.
 */
import { assert } from '../../../assert.ts'
import type { Configurations } from '../../../ensemble/configurations.ts'
import { countsIn, type CastingVote } from '../../../ensemble/pair.ts'
import type { EnsembleId } from '../../../ids.ts'
import type { ArchiveOptions, Head, HeadReading, WatchRecord } from '../../../step/archive.ts'
import { headHoldMs, leaseMs, paceOf, usualSessionMs } from './timing.ts'

/** For a claim of a head that has no claim of this peer yet. `own.sessionMs` is the longest timeout in the peer's log. */
export function assertMayClaim(
  reading: HeadReading,
  watched: WatchRecord,
  own: { readonly keepsSessions: boolean; readonly sessionMs?: number },
  options: ArchiveOptions,
): void {
  if (reading.head === null) return
  const { isClosed, claimant, sessionMs } = reading.head
  const unchangedMs = watched.version === reading.version ? watched.unchangedMs : 0
  if (own.keepsSessions)
    return assert(unchangedMs > paceOf(options).leaseMs, 'U1: a claimant outwaits the lease')
  const isFree = isClosed && claimant === 0
  assert(isFree || unchangedMs >= headHoldMs, 'B3: a head in use is claimed only after the hold')
  assert(unchangedMs >= sessionMs, "B3: a head is claimed only after its owner's sessions")
  const mayServeMs = leaseMs + Math.max(usualSessionMs, sessionMs, own.sessionMs ?? 0)
  assert(
    !options.replacesData || isClosed || unchangedMs > mayServeMs,
    'U1: a claimant that ends the sessions outwaits the lease and then the longest of them',
  )
}

/** For a leader that needs a lease, and is not paused. `sessionMs` is the longest timeout of its sessions. */
export function assertMayServe(
  lease: { readonly leftMs: number; readonly sessionMs: number },
  sessionMs: number,
): void {
  assert(lease.leftMs > 0, 'U1: a leader serves only under a lease')
  assert(sessionMs <= lease.sessionMs, 'U1: the lease covers every session')
}

/** For a swap that would replace the record in the head by `vote`. */
export function assertOneHolder({ pairing }: Head, vote: CastingVote): void {
  const { upTo = 0, directoryId } = pairing?.vote ?? {}
  const hasOneHolder = upTo < vote.from || (directoryId === vote.directoryId && upTo <= vote.upTo)
  assert(hasOneHolder, 'U12: a version has one holder of the casting vote')
}

/** For a vote that this peer asks for. */
export function assertNamesHead(vote: CastingVote, { before, inForce }: Configurations): void {
  assert(countsIn(vote, before) || countsIn(vote, inForce), 'U13: the pair names this head')
}

/** For a write that begins to count as saved, because the head names it. `reading` is the last one of the head. */
export function assertSaved(
  upTo: number,
  reading: HeadReading | undefined,
  ensembleId: EnsembleId,
): void {
  const head = reading?.head
  assert(head?.lineage.at(-1) === ensembleId, "B12: only the ensemble's own head saves a write")
  assert(upTo <= (head.chain?.end.last ?? 0), 'B12: the head names every saved write')
}
