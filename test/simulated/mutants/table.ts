/** The results of the mutants, as printed text. */
import { gapsOf, medianOf, risen } from './medians.ts'
import type { Finding, Trial } from './trial.ts'

/** Returns a line about one mutant, and another one if unexpected invariants broke. */
export function lineOf(trial: Trial): string {
  const { mutant, search, fresh, ms } = trial
  const { id, bug } = mutant
  const kill = search.kills[0]
  const found =
    kill === undefined ? 'NOT FOUND' : namesOf([...search.kills, ...(fresh?.kills ?? [])])
  const seeds = kill?.seed === undefined || kill.seed === null ? '' : `, seed ${kill.seed}`
  const median = fresh === null ? '' : `, median ${medianOf(gapsOf(trial)) ?? 'unknown'} seeds`
  const strays = [...search.strays, ...(fresh?.strays ?? [])]
  const lines = [`${id.padEnd(8)} ${found}${seeds}${median}, ${(ms / 1_000).toFixed(1)} s: ${bug}`]
  if (strays.length > 0) lines.push(`         besides: ${namesOf(strays)}`)
  return lines.join('\n')
}

/** Returns the result of all mutants, and whether it is a pass. `recorded` has the earlier medians. */
export function summaryOf(
  trials: readonly Trial[],
  faults: readonly string[],
  recorded: ReadonlyMap<string, number> = new Map(),
): { readonly text: string; readonly passed: boolean } {
  const planted = trials.filter(({ mutant }) => mutant.edits.length > 0)
  const missed = planted.filter(({ search }) => search.kills.length === 0)
  const controls = trials.filter(({ mutant }) => mutant.edits.length === 0)
  const noisy = controls.filter(({ search }) => search.kills.length + search.strays.length > 0)
  const slower = risen(planted, recorded)
  const lines = [
    `${planted.length} mutants planted, ${planted.length - missed.length} found`,
    ...missed.map(({ mutant }) => `not found: ${mutant.id}: ${mutant.bug}`),
    ...noisy.map(
      ({ mutant, search }) => `without any mutant, ${mutant.bug}: ${namesOf(search.strays)}`,
    ),
    ...slower,
    ...faults,
  ]
  const wrong = missed.length + noisy.length + slower.length + faults.length
  return { text: lines.join('\n'), passed: wrong === 0 }
}

/** Lists the findings, the most frequent first: `Z9 by simulator ×3`. */
function namesOf(findings: readonly Finding[]): string {
  const counts = new Map<string, number>()
  for (const { name, by } of findings) {
    const key = `${name} by ${by}`
    counts.set(key, (counts.get(key) ?? 0) + 1)
  }
  return [...counts]
    .sort(([, a], [, b]) => b - a)
    .map(([key, count]) => (count === 1 ? key : `${key} ×${count}`))
    .join(', ')
}
