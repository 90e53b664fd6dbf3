/** The lines about what applications call: locks, `once`, counters and values. */
import type { CompareOptions } from '../options.ts'
import { describeMachine } from '../report/machine.ts'
import type { Comparison, Row } from '../report/rows.ts'
import { headOf, textOf } from '../report/table.ts'
import { MissingProgram } from '../systems/system.ts'
import { recipeLines, type RecipeLine } from './recipe-lines.ts'
import { allRivals, type Rival, type Shape } from './rivals.ts'

/** Loads that are not reported, until the compilers of V8 and Java have finished; in multiples of `--seconds`. */
const warmUps: readonly (readonly [Shape, number])[] = [
  [{ operation: 'lock-new', callers: 32 }, 5],
  [{ operation: 'lock-new', callers: 1 }, 2],
]

/** Measures the lines. Calls `onLine` with all results so far, because a later line may fail. */
export async function compareRecipes(
  options: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const endings: (() => Promise<unknown>)[] = []
  try {
    const started = []
    for (const [name, start] of Object.entries(allRivals)) {
      try {
        if (!options.without.includes(name)) started.push(await start(endings))
      } catch (error) {
        if (!(error instanceof MissingProgram)) throw error
        console.log(`without ${name}: ${error.message}`)
      }
    }
    const environment = describeMachine(started)
    const rivals = started.flatMap((one) => one.rivals)
    const systems = rivals.map(({ name }) => name)
    console.log(`\n${headOf(systems)}`)
    for (const [shape, times] of warmUps) {
      for (const rival of rivals) await rival.run(shape, times * options.seconds)
    }
    const rows: Row[] = []
    for (const line of recipeLines.filter(({ name }) => options.names.includes(name))) {
      const measured = await measure(line, rivals, options)
      for (const row of measured) console.log(textOf(row, systems))
      rows.push(...measured)
      onLine({ environment, systems, rows })
    }
  } finally {
    for (const end of endings.toReversed()) await end()
  }
}

async function measure(
  line: RecipeLine,
  all: readonly Rival[],
  { rounds, seconds }: CompareOptions,
): Promise<readonly Row[]> {
  const rivals = all.filter(({ calls }) => calls?.includes(line.operation) ?? true)
  const results = new Map(rivals.map(({ name }) => [name, [] as number[][]]))
  // The first round is not reported.
  for (let round = 0; round <= rounds; round += 1) {
    for (const rival of rivals) {
      const turns = await rival.run(line, seconds)
      if (turns.some(({ errors }) => errors > 0)) throw new Error(`${rival.name}: calls failed`)
      if (round > 0) results.get(rival.name)?.push(line.figures.map(({ of }) => of(turns)))
    }
  }
  const shape = line.callers === 1 ? '1 caller' : `3 × ${line.callers}`
  return line.figures.map(({ suffix, unit }, index) => ({
    title: `${line.title}, ${shape}${suffix}`,
    unit,
    kind: 'result',
    rounds: Object.fromEntries(
      [...results].map(([name, ofRounds]) => [name, ofRounds.map((one) => one[index] ?? NaN)]),
    ),
  }))
}
