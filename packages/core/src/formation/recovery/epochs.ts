/**
 * Chooses the first epoch when replicas with a registry bootstrap or recover an ensemble, so that fencing tokens keep
 * rising even if data was lost.
 *
 * A fencing token is a zxid, whose high bits are the epoch (the leader's term). A new ensemble that started at epoch 1
 * would hand out tokens that a database rejects as stale.
 *
 * Invariant F18: the first epoch exceeds every epoch that the replicas have heard of. After a bootstrap, it is also at
 * least the epoch derived from the wall clock.
 */
import { maxEpoch } from '../../zxid.ts'

/**
 * How many epochs a recovery skips. If a majority of the old ensemble still runs behind a partition, it needs this many
 * elections to reach the new ensemble's fencing tokens.
 */
export const epochsSkippedByRecovery = 20

/** 2026-01-01 UTC. One epoch for every ten minutes since then lasts for 40 years. */
const originMs = 1_767_225_600_000
const epochMs = 600_000
/**
 * The epoch of November 2055. Later clocks are treated as wrong, so they cannot use up the last quarter of the epochs.
 */
const maxClockEpoch = Math.floor(0.75 * maxEpoch)

/** Converts wall-clock time to an epoch. Returns 0 if the time is implausible. */
export function clockEpochOf(wallMs: number): number {
  const epoch = Math.floor((wallMs - originMs) / epochMs)
  return epoch > 0 && epoch <= maxClockEpoch ? epoch : 0
}

/** Returns the first epoch of a bootstrap. It takes the lower median of the clocks, so one of three may be wrong. */
export function bootstrapEpoch(clockEpochs: readonly number[], heardEpoch: number): number {
  const sorted = clockEpochs.filter((one) => one > 0).sort((a, b) => a - b)
  const median = sorted[(sorted.length - 1) >> 1] ?? 0
  return Math.max(median, heardEpoch === 0 ? 0 : heardEpoch + epochsSkippedByRecovery)
}

/** Returns an id for a recovered ensemble. Later recoveries get higher ids, and so take precedence (`lineage.ts`). */
export function recoveredIdOf(wallMs: number, random: number): number {
  const seconds = clockEpochOf(wallMs) === 0 ? 1 : Math.floor((wallMs - originMs) / 1_000)
  return seconds * 2 ** 21 + (random % 2 ** 21)
}
