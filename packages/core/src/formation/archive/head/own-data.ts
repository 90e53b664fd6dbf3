/**
 * Compares a peer's data with the head of the archive: whether both belong to one service, and which is newer.
 *
 * Invariant B2: the newest data wins, by generation and then by zxid. The uploads of a successor beat its predecessors,
 * and data that an operator has put in place counts as the newest.
 */
import type { Configuration } from '../../../ensemble/configuration.ts'
import type { EnsembleId } from '../../../ids.ts'
import { decodeMarker, markerPath, type ArchiveMarker } from '../../../state/archive-marker.ts'
import type { Replica } from '../../../state/replica.ts'
import type { Head, OwnerProfile } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import { epochOf, type Zxid } from '../../../zxid.ts'
import { maxSuperseded } from '../../recovery/manual.ts'
import { epochsSkippedAfterCrash } from '../support/timing.ts'

export const firstGeneration = 1
/** In the marker of an older copy of the owner's data, such as a restored volume. Every chain is newer. */
export const outdatedGeneration = 0

export interface OwnData {
  readonly ensembleId: EnsembleId
  /** The ensembles that the own one descends from, and then the own one. Empty for a peer without data. */
  readonly lineage: readonly EnsembleId[]
  readonly marker: ArchiveMarker | null
  /** True if no session has ever left a trace. */
  readonly isPristine: boolean
  /** True if the store was quarantined. Only the id of its ensemble is known then. */
  readonly isCorrupt?: boolean
  readonly last: Zxid
  /** The longest timeout of its sessions. */
  readonly sessionMs?: number
}

/** Returns true if the replica has neither a session nor a znode of its own. */
export function isPristine({ tree, sessions }: Replica): boolean {
  return sessions.size === 0 && tree.size === systemZnodeCount
}

const systemZnodeCount = 4

/** Describes the data of an established leader, which has applied its history. */
export function appliedData(
  state: ZabState,
  replica: Replica,
  marker: ArchiveMarker | null,
): OwnData {
  const { ensembleId, configuration, history, currentEpoch } = state
  const lineage = currentEpoch === 0 ? [] : [...(configuration?.supersedes ?? []), ensembleId]
  const { last } = history.end
  const sessionMs = replica.sessions.longestTimeoutMs
  return { ensembleId, lineage, marker, isPristine: isPristine(replica), last, sessionMs }
}

/** Describes the data of a peer without a leader, including the pages of its log that it has not applied. */
export function loggedData(state: ZabState, replica: Replica): OwnData {
  let data = replica.tree.get(markerPath)?.data
  let hasWrites = false
  let sessionMs = replica.sessions.longestTimeoutMs
  for (const page of state.history.pagesAfter(replica.end.last) ?? []) {
    for (const txn of state.options.codec.decode(page)) {
      hasWrites ||= txn.type !== 'configure'
      if (txn.type === 'create-session') sessionMs = Math.max(sessionMs, txn.timeoutMs)
      if ('data' in txn && txn.path === markerPath) data = txn.data
    }
  }
  const applied = appliedData(state, replica, decodeMarker(data))
  const isCorrupt = state.damaged !== null && state.ensembleId !== 0
  return { ...applied, isPristine: applied.isPristine && !hasWrites, isCorrupt, sessionMs }
}

export function ownerOf({ lineage }: Head): EnsembleId {
  return lineage.at(-1) ?? 0
}

/** Returns true if the data is that of the head's owner, or descends from it. */
export function isOwners({ ensembleId, lineage }: OwnData, head: Head): boolean {
  return [ensembleId, ...lineage].includes(ownerOf(head))
}

/** Returns the last of the owner's writes that the head names, or 0. */
export function savedUpToIn(head: Head): Zxid {
  const { chain, uploader, generation } = head
  const isOwners = uploader === ownerOf(head) && chain?.generation === generation
  return isOwners ? chain.end.last : (0 as Zxid)
}

/** Returns what the owner says about itself, unless an older version has led since. */
export function profileOf({ profile, epoch }: Head): OwnerProfile | undefined {
  return profile?.epoch === epoch ? profile : undefined
}

/** Returns the grace of the owner's sessions, if the chain has all of them, so that a successor can keep them (U15). */
export function keptGraceOf(head: Head): number | undefined {
  const { holdMs, graceMs = 0 } = profileOf(head) ?? {}
  return holdMs === undefined || head.isClosed ? undefined : graceMs
}

/** Returns true if the head is that of another service. Without data, only the `name` can tell. */
export function isForeign(head: Head, data: OwnData, name: string | null): boolean {
  if (data.isCorrupt) return !head.lineage.includes(data.ensembleId)
  if (data.isPristine) return head.name !== name
  if (data.marker !== null) return data.marker.service !== head.service
  // The ensemble has just got the option, and may have created the head.
  return head.lineage.length > 0 && !head.lineage.some((id) => data.lineage.includes(id))
}

/** Returns true if the head names a chain, and the ensemble of a corrupt store has been one of its owners (B8). */
export function replacesCorrupt(head: Head | null, ensembleId: EnsembleId): boolean {
  return head !== null && head.chain !== null && head.lineage.includes(ensembleId)
}

/** Returns true if `conclave recover` or a restore from a file has begun the ensemble, and it has written no marker yet. */
export function isFromOperator({ marker, ensembleId }: OwnData): boolean {
  return marker !== null && marker.ensembleId !== ensembleId
}

/** Returns where an operator has taken the data from, unless the ensemble has owned the head since. */
export function originOf(data: OwnData, head: Pick<Head, 'lineage'>): ArchiveMarker['origin'] {
  const { marker, lineage, ensembleId } = data
  if (marker === null || head.lineage.includes(ensembleId)) return undefined
  if (!isFromOperator(data)) return marker.origin
  // A file has the marker, but not the lineage of the ensemble that has written it.
  return lineage.includes(marker.ensembleId) ? (marker.origin ?? 'survivor') : 'file'
}

/** Returns true if `conclave recover` has begun the ensemble from the data of the head's owner. */
export function isHeir(head: Head, data: OwnData): boolean {
  const isRecovered = isFromOperator(data) || (data.marker === null && !data.isPristine)
  return isRecovered && data.lineage.slice(0, -1).includes(ownerOf(head))
}

/** Returns true if the head is from before the ensemble took it over, although the ensemble has served since (U16). */
export function hasForgotten(head: Head, { marker, ensembleId, lineage }: OwnData): boolean {
  const hasServed = marker?.ensembleId === ensembleId && marker.closedAt === null
  const isAncestors = head.lineage.length === 0 || lineage.slice(0, -1).includes(ownerOf(head))
  // An ancestor that still runs can also have claimed the head from this ensemble.
  const isBefore = isAncestors && !head.lineage.includes(ensembleId)
  return hasServed && isBefore && marker.generation >= head.generation
}

/** Returns true if the ensemble has written the marker itself, in the head's generation. */
export function hasOwnMarker(head: Head, { marker, ensembleId }: OwnData): boolean {
  return marker?.ensembleId === ensembleId && marker.generation === head.generation
}

/**
 * Returns the closed marker that states how new the data is. The zxids after a closed marker do not count: a recovery
 * or an election raises them without adding a write. A restored file is at least as new as the first chain that it meets,
 * whose zxids can be higher after an earlier restore.
 */
export function closedMarkerOf(
  data: OwnData,
  head: Pick<Head, 'service' | 'generation' | 'lineage' | 'chain'>,
): ArchiveMarker & { readonly closedAt: Zxid } {
  const { ensembleId, marker, last } = data
  const isOwner = head.lineage.at(-1) === ensembleId && marker?.generation !== outdatedGeneration
  const isCurrent = isOwner || isFromOperator(data) || data.isPristine
  const generation = isCurrent ? head.generation : (marker?.generation ?? firstGeneration)
  const origin = originOf(data, head)
  const replaced = origin === 'file' ? (head.chain?.end.last ?? 0) : 0
  const closedAt = isCurrent ? (Math.max(last, replaced) as Zxid) : (marker?.closedAt ?? last)
  return { service: head.service, generation, ensembleId, closedAt, origin }
}

/** Returns true if the head's chain must replace the data. */
export function isChainNewer(head: Head, data: OwnData): boolean {
  if (data.isCorrupt) return head.chain !== null
  if (head.chain === null || isFromOperator(data)) return false
  const { generation, closedAt } = closedMarkerOf(data, head)
  if (data.isPristine || isOvertaken(head, data)) return true
  return (head.generation - generation || head.chain.end.last - closedAt) > 0
}

/**
 * Returns true if a successor has uploaded writes that the data lacks. Zxids cannot tell: an ensemble that was replaced
 * while it ran may have reached any epoch.
 */
function isOvertaken({ lineage, uploader }: Head, data: OwnData): boolean {
  // All restores of one file have the same ancestor, but none is the successor of another.
  if (originOf(data, { lineage }) === 'file') return false
  const lastOwner = data.lineage.findLast((id) => lineage.includes(id))
  return lastOwner !== undefined && lineage.indexOf(uploader) > lineage.indexOf(lastOwner)
}

/** The same for a stopped peer, whose replica has applied its whole log. */
export function isOutdated(
  replica: Replica,
  { ensembleId, supersedes = [] }: Configuration,
  head: Head,
): boolean {
  const marker = decodeMarker(replica.tree.get(markerPath)?.data)
  const data = {
    ensembleId,
    lineage: [...supersedes, ensembleId],
    marker,
    isPristine: false,
    last: replica.end.last,
  }
  return !isForeign(head, data, null) && isChainNewer(head, data)
}

/** Returns how far the data reaches in the history of the head's chain, or 0 if an operator has discarded that history. */
export function comparableLastOf(data: OwnData, head: Head): number {
  const { generation, closedAt } = closedMarkerOf(data, head)
  const isRewound = head.chain?.generation !== head.generation
  const isSameHistory = !isRewound && [head.generation, outdatedGeneration].includes(generation)
  return isSameHistory && !data.isPristine && !data.isCorrupt ? closedAt : 0
}

/**
 * Returns true if an operator's data may lack writes of the chain. Its log starts where the operator has taken it. A start
 * in a much later epoch is from a snapshot of the new ensemble, and proves nothing.
 */
export function discardsWrites(head: Head, data: OwnData, logStart: Zxid): boolean {
  if (
    head.chain === null ||
    head.uploader === data.ensembleId ||
    originOf(data, head) === undefined
  )
    return false
  return logStart < head.chain.end.last || epochOf(logStart) >= head.epoch + epochsSkippedAfterCrash
}

/** Returns the lowest epoch whose fencing tokens are above all those of the head's owner (B4). */
export function firstEpochAfter(head: Head): number {
  if (head.lineage.length === 0) return 0
  return head.epoch + (head.isClosed ? 1 : epochsSkippedAfterCrash)
}

/** Joins two lineages, so that the last ensemble of `later` supersedes all others. */
export function joinLineages(
  earlier: readonly EnsembleId[],
  later: readonly EnsembleId[],
): EnsembleId[] {
  const own = later.at(-1)
  const others = [...new Set([...earlier, ...later])].filter((id) => id !== own)
  return [...others, ...later.slice(-1)].slice(-maxSuperseded)
}
