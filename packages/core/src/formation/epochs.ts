/**
 * The first epoch of an ensemble that replicas without volumes begin or recover.
 *
 * Invariant F18: it is above every epoch that they have heard of, and a bootstrap's is at least that of the time of day.
 */
import { maxEpoch } from '../zxid.ts'

/** A majority that is cut off, and still runs, would need this many elections to reach a token of its successor. */
export const epochsSkippedByRestart = 20

/** 2026-01-01 UTC. One epoch for every ten minutes since then lasts for 40 years. */
const originMs = 1_767_225_600_000
const epochMs = 600_000
/** The epoch of November 2055. A later clock is taken for wrong, so that it cannot use up the last quarter of the epochs. */
const maxClockEpoch = Math.floor(0.75 * maxEpoch)

/** Returns the epoch of this time of day, or 0 if the clock must be wrong. */
export function clockEpochOf(wallMs: number): number {
  const epoch = Math.floor((wallMs - originMs) / epochMs)
  return epoch > 0 && epoch <= maxClockEpoch ? epoch : 0
}

/** Returns the first epoch of a bootstrap. It takes the lower median of the clocks, so one of three may be wrong. */
export function bootstrapEpoch(clockEpochs: readonly number[], heardEpoch: number): number {
  const sorted = clockEpochs.filter((one) => one > 0).sort((a, b) => a - b)
  const median = sorted[(sorted.length - 1) >> 1] ?? 0
  return Math.max(median, heardEpoch === 0 ? 0 : heardEpoch + epochsSkippedByRestart)
}

/** Returns the id of an ensemble that is recovered now. Later ones get higher ids, and so win (`lineage.ts`). */
export function recoveredIdOf(wallMs: number, random: number): number {
  const seconds = clockEpochOf(wallMs) === 0 ? 1 : Math.floor((wallMs - originMs) / 1_000)
  return seconds * 2 ** 21 + (random % 2 ** 21)
}
