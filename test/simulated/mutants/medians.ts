/**
 * Compares the median number of seeds until a mutant is found with the one in docs/internals/mutants.md. If
 * it has risen more than fivefold, the checks or the workload have become worse, even if every
 * mutant is still found.
 */
import type { Trial } from './trial.ts'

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

/** Returns the recorded medians by mutant, without those that have too few kills. */
export function mediansIn(document: string): ReadonlyMap<string, number> {
  const rows = document.split('\n').map((line) => line.split(' | '))
  return new Map(
    rows.flatMap(([id = '', ...cells]) => {
      const seeds = /^\d+/.exec(cells.at(-2) ?? '')?.[0]
      const kills = Number.parseInt(cells.at(-1) ?? '')
      if (seeds === undefined || !(kills >= provingKills)) return []
      return [[id.replace('| ', ''), Number(seeds)] as const]
    }),
  )
}

/** Returns a message for each mutant whose median has risen too much. */
export function risen(
  trials: readonly Trial[],
  recorded: ReadonlyMap<string, number>,
): readonly string[] {
  return trials.flatMap(({ mutant, fixed, fresh }) => {
    const before = recorded.get(mutant.id)
    if (fresh === null || before === undefined) return []
    const gaps = [...fixed.seedsToKill, ...fresh.seedsToKill]
    // If there were too few kills, the number of all seeds is a lower limit.
    const now = (gaps.length < provingKills ? undefined : medianOf(gaps)) ?? fresh.seeds
    if (now <= mostRise * Math.max(before, leastRecorded)) return []
    return [`${mutant.id} takes ${now} seeds, but took ${before}: checks or workload are worse`]
  })
}
