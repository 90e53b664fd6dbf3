/** Apart from restored-store.ts, so that the check of the options does not load the store and the tree. */

/**
 * How far a restore advances the epoch, per attempt. The old ensemble, or an earlier restore attempt, would need this
 * many elections to reach the new ensemble's zxids.
 */
export const epochsSkipped = 10_000
