/**
 * The ways in which a peer replaces its store, for the automatic recovery of a lost ensemble or a restore from its archive.
 * The core's caller stops the peer, switches the store atomically, and restarts the peer.
 */
import type { EnsembleId } from '../ids.ts'
import type { ArchiveMarker } from '../state/archive-marker.ts'

export type Reopening =
  /**
   * Seed a new ensemble from this peer's data, starting at `epoch`. This peer is its only voter, under a new directory
   * id. With an archive, it begins with this marker.
   */
  | {
      readonly type: 'recover'
      readonly ensembleId: EnsembleId
      readonly epoch: number
      readonly marker?: ArchiveMarker
    }
  /** Switch to the store that `prepare-restore` has built. The old files are kept if they have data. */
  | { readonly type: 'restore'; readonly hasData: boolean }
  /**
   * Move the store's files aside, and restart empty in order to join the ensemble `successorId`. The new directory is
   * marked `hasSeenData`. That is the peer's own ensemble if it has run twice (U14).
   */
  | { readonly type: 'set-aside'; readonly successorId: EnsembleId }
  /** Undo `set-aside`: discard the new directory, which is still empty, and restore the old files. */
  | { readonly type: 'take-back' }
