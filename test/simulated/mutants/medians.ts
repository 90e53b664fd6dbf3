/**
 * Compares the median number of seeds until a mutant is found with the one in medians.json. If
 * it has risen more than fivefold, the checks or the workload have become worse, even if every
 * mutant is still found.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import type { Trial } from './trial.ts'

const file = new URL('medians.json', import.meta.url)

/**
 * A median may rise up to this factor. Recorded medians below 2 count as 2, because they vary by
 * chance.
 */
const mostRise = 5
const leastRecorded = 2
/** With fewer kills, a median says too little. */
const provingKills = 3

/** Returns the middle value, the lower one of two, or `undefined` for an empty list. */
export function medianOf(counts: readonly number[]): number | undefined {
  return [...counts].sort((a, b) => a - b)[Math.floor((counts.length - 1) / 2)]
}

/** Returns how many seeds each kill took. */
export function gapsOf({ search, fresh }: Trial): readonly number[] {
  return [...search.seedsToKill, ...(fresh?.seedsToKill ?? [])]
}

/** Returns the medians of these trials by mutant, without those that have too few kills. */
export function mediansOf(trials: readonly Trial[]): ReadonlyMap<string, number> {
  const proven = trials.filter((trial) => gapsOf(trial).length >= provingKills)
  return new Map(proven.map((trial) => [trial.mutant.id, medianOf(gapsOf(trial)) ?? 0]))
}

export function readMedians(): ReadonlyMap<string, number> {
  return new Map(Object.entries(JSON.parse(readFileSync(file, 'utf8')) as Record<string, number>))
}

/** Records the medians of these trials. Those of other mutants stay. */
export function writeMedians(trials: readonly Trial[]): void {
  const all = Object.fromEntries([...readMedians(), ...mediansOf(trials)])
  writeFileSync(file, `${JSON.stringify(all, null, 2)}\n`)
}

/** Returns a message for each mutant whose median has risen too much. */
export function risen(
  trials: readonly Trial[],
  recorded: ReadonlyMap<string, number>,
): readonly string[] {
  return trials.flatMap((trial) => {
    const { mutant, fresh } = trial
    const before = recorded.get(mutant.id)
    if (fresh === null || before === undefined) return []
    const gaps = gapsOf(trial)
    // If there were too few kills, the number of all seeds is a lower limit.
    const now = (gaps.length < provingKills ? undefined : medianOf(gaps)) ?? fresh.seeds
    if (now <= mostRise * Math.max(before, leastRecorded)) return []
    return [`${mutant.id} takes ${now} seeds, but took ${before}: checks or workload are worse`]
  })
}
