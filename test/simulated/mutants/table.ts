/** The results of the mutants: as printed text, and as docs/internals/mutants.md. */
import { medianOf, risen } from './medians.ts'
import type { InTests, Mutant } from './mutant.ts'
import type { Finding, Sweep, Trial, TrialOptions } from './trial.ts'

/** Number of bugs marked M. M13+M14 is two of them. */
const rowCount = 50

/** Returns a line about one mutant, and another one if unexpected invariants broke. */
export function lineOf({ mutant, fixed, fresh, ms }: Trial): string {
  const { id, bug } = mutant
  const kill = fixed.kills[0]
  const found =
    kill === undefined ? 'NOT FOUND' : namesOf([...fixed.kills, ...(fresh?.kills ?? [])])
  const seeds = kill?.seed === undefined || kill.seed === null ? '' : `, seed ${kill.seed}`
  const median =
    fresh === null ? '' : `, median ${medianOf(gapsOf(fixed, fresh)) ?? 'unknown'} seeds`
  const strays = [...fixed.strays, ...(fresh?.strays ?? [])]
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
  const missed = planted.filter(({ fixed }) => fixed.kills.length === 0)
  const controls = trials.filter(({ mutant }) => mutant.edits.length === 0)
  const noisy = controls.filter(({ fixed }) => fixed.kills.length + fixed.strays.length > 0)
  const slower = risen(planted, recorded)
  const rows = rowsOf(planted.filter((trial) => !missed.includes(trial)))
  const lines = [
    `${planted.length} mutants planted, ${planted.length - missed.length} found; ` +
      `of the ${rowCount} rows marked M, ${rows.size} are found`,
    ...missed.map(({ mutant }) => `not found: ${mutant.id}: ${mutant.bug}`),
    ...noisy.map(
      ({ mutant, fixed }) => `without any mutant, ${mutant.bug}: ${namesOf(fixed.strays)}`,
    ),
    ...slower,
    ...faults,
  ]
  const wrong = missed.length + noisy.length + slower.length + faults.length
  return { text: lines.join('\n'), passed: wrong === 0 }
}

/** Returns the bugs marked M that these mutants cover. */
function rowsOf(trials: readonly Trial[]): Set<string> {
  return new Set(trials.flatMap(({ mutant }) => mutant.id.match(/\bM\d\d/g) ?? []))
}

/** Returns the text of docs/internals/mutants.md. */
export function documentOf(trials: readonly Trial[], { fresh }: TrialOptions): string {
  const planted = trials.filter(({ mutant }) => mutant.edits.length > 0)
  const { text } = summaryOf(trials, [])
  const sweeps = planted.map((trial) => trial.fresh).filter((one) => one !== null)
  const fixed = planted.reduce((sum, one) => sum + one.fixed.seeds, 0)
  const seeds = sweeps.reduce((sum, one) => sum + one.seeds, fixed)
  const measured =
    fresh === null
      ? 'No fresh seeds were tried.'
      : `"Seeds" is the median number of seeds until a kill, and "kills" is the number of kills: one with the ` +
        `fixed seeds, and up to ${fresh.kills} with fresh ones from ${fresh.first} on, which are tried for at most ` +
        `${Math.round(fresh.ms / 1_000)} s. ${seeds} seeds in all.`
  return `# Mutants

Written by \`npm run mutants -- --write\`. ${text.split('\n')[0] ?? ''}.
${measured}
[test-suites.md](test-suites.md#mutants) explains the mutants.

M: classic bugs of consensus and coordination. CM: bugs in the checks themselves. X: rules that only
Conclave has. Mutants of one row have letters. *Masked*: the mutant also removes this second defence, which
would hide the bug. *By*: \`simulator\` is one of its checks; \`assertion\` is one of the core; \`peer\` stopped itself
and named the rule; \`test\` is a named test.

| | planted bug | seen before | found as | by | seeds | kills |
|---|---|---|---|---|---|---|
${planted.map(rowOf).join('\n')}
`
}

function rowOf({ mutant, fixed, fresh }: Trial): string {
  const { id, origin, found } = mutant
  const kills = [...fixed.kills, ...(fresh?.kills ?? [])]
  const name =
    found.type === 'tests'
      ? [...mutant.expects, ''].join(', ').replace(/, $/, ': ') + fileOf(found)
      : kills.length === 0
        ? '**not found**'
        : [...new Set(kills.map((kill) => kill.name))].join(', ')
  const by = [...new Set(kills.map((kill) => kill.by))].join(', ')
  const how = found.type === 'tests' || found.scenario === 'swarm' ? '' : ` (${found.scenario})`
  const gaps = gapsOf(fixed, fresh)
  const seeds = gaps.length === 0 ? '' : `${medianOf(gaps) ?? ''}${how}`
  const count = gaps.length === 0 ? '' : String(gaps.length)
  return `| ${[id, bugOf(mutant), origin, name, by, seeds, count].join(' | ')} |`
}

function fileOf({ file }: InTests): string {
  return `\`${file.replace(/^packages\//, '')}\``
}

function bugOf({ bug, mask }: Mutant): string {
  return mask === undefined ? bug : `${bug}. *Masked*: ${mask}`
}

/** Returns how many seeds each kill took. */
function gapsOf(fixed: Sweep, fresh: Sweep | null): readonly number[] {
  return [...fixed.seedsToKill, ...(fresh?.seedsToKill ?? [])]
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
