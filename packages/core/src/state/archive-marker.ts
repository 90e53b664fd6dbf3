/**
 * The *marker*: a znode that ties the replicated data to the archive of the option `backup`. While it is closed, no
 * leader accepts a write. It is an ordinary znode, so versions without that option can replicate it.
 */
import { anyone, permissions } from '../access/acl.ts'
import { noSession, type EnsembleId } from '../ids.ts'
import { neverReaped } from '../tree/reapables.ts'
import type { TreeTxn } from '../tree/tree-txn.ts'
import type { Tree } from '../tree/tree.ts'
import { nextCreateCount, nextVersion } from '../tree/znode.ts'
import type { Zxid } from '../zxid.ts'

export const markerParent = '/zookeeper'
export const markerPath = `${markerParent}/backup`
/** The host of an inherited session. No peer has this id. */
export const noHost = 0
export const markerAcl = [{ permissions: permissions.read, ...anyone }]

export interface ArchiveMarker {
  /** As in the archive's head. */
  readonly service: number
  readonly generation: number
  /** The ensemble that has written the marker. Another id means that an operator has recovered or restored the data. */
  readonly ensembleId: EnsembleId
  /**
   * The last zxid that may be a write of a session, if the marker is closed. Otherwise `null`. For a restored `file`, it is
   * at least the end of the chain that the file replaces.
   */
  readonly closedAt: Zxid | null
  /**
   * Where an operator has taken the data from, until its ensemble owns the head. A `drill` is a backup `file` whose
   * ensemble has seen the owner alive (B11).
   */
  readonly origin?: 'survivor' | 'file' | 'drill' | undefined
  /**
   * Set if the ensemble has inherited the sessions of the former owner: how much longer than their timeout each leader keeps
   * them, because that owner may still confirm them (U15).
   */
  readonly graceMs?: number | undefined
  /** As in the head. No leader saves at storage that the service has left by an earlier move (U21). */
  readonly moves?: number | undefined
}

/** Returns the data of the znode: JSON, which has only ASCII. */
export function encodeMarker({
  service,
  generation,
  ensembleId,
  closedAt,
  origin,
  graceMs,
  moves,
}: ArchiveMarker): Uint8Array {
  const text = JSON.stringify({ service, generation, ensembleId, closedAt, origin, graceMs, moves })
  return Uint8Array.from(text, (letter) => letter.charCodeAt(0))
}

/** Returns `null` for any other data. */
export function decodeMarker(data: Uint8Array | null | undefined): ArchiveMarker | null {
  try {
    const marker = JSON.parse(String.fromCharCode(...(data ?? []))) as ArchiveMarker
    const numbers = [marker.service, marker.generation, marker.ensembleId, marker.closedAt ?? 0]
    return numbers.every(Number.isSafeInteger) && 'closedAt' in marker ? marker : null
  } catch {
    return null
  }
}

/** Returns how much longer than their timeout inherited sessions last. */
export function graceIn(tree: Tree): number {
  return decodeMarker(tree.get(markerPath)?.data)?.graceMs ?? 0
}

/** Returns the change that writes the marker, given the znode's next version, or its parent's next count of creates. */
export function markerTxn(
  data: Uint8Array,
  next: { readonly version: number } | { readonly parentCreateCount: number },
): TreeTxn {
  const path = markerPath
  if ('version' in next) return { type: 'set', path, data, ...next }
  return {
    type: 'create',
    path,
    data,
    ephemeralOwner: noSession,
    reap: neverReaped,
    acl: markerAcl,
    ...next,
  }
}

/** The same for a tree to which no leader has outstanding changes. */
export function markerTxnFor(tree: Tree, marker: ArchiveMarker): TreeTxn {
  const znode = tree.get(markerPath)
  const parentCreateCount = nextCreateCount(tree.get(markerParent)?.createCount ?? 0)
  return markerTxn(
    encodeMarker(marker),
    znode ? { version: nextVersion(znode.version) } : { parentCreateCount },
  )
}
