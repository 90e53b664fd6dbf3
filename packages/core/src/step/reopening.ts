/**
 * The ways in which a peer with `volumes=false` replaces its store during the automatic recovery of a lost ensemble.
 * The core's caller stops the peer, switches the store atomically, and restarts the peer.
 */
import type { EnsembleId } from '../ids.ts'

export type Reopening =
  /**
   * Seed a new ensemble from this peer's data, starting at `epoch`. This peer is its only voter, under a new directory
   * id.
   */
  | { readonly type: 'recover'; readonly ensembleId: EnsembleId; readonly epoch: number }
  /**
   * Move the store's files aside, and restart empty in order to join the ensemble `successorId`. The new directory is
   * marked `hasSeenData`.
   */
  | { readonly type: 'set-aside'; readonly successorId: EnsembleId }
  /** Undo `set-aside`: discard the new directory, which is still empty, and restore the old files. */
  | { readonly type: 'take-back' }
