/** The lines about what applications call: locks, `once`, counters and values. */
import type { CompareOptions } from '../options.ts'
import { describeMachine } from '../report/machine.ts'
import type { Comparison, Row } from '../report/rows.ts'
import { headOf, textOf } from '../report/table.ts'
import { MissingProgram } from '../systems/system.ts'
import { coldLine, recipeGroups, type RecipeLine } from './recipe-lines.ts'
import { allRivals, type Rival } from './rivals.ts'

/** The columns that `--two` leaves out. */
const alwaysThree = ['open()', 'zk://', 'etcd', 'ZooKeeper']

/** Measures the lines. Calls `onLine` with all results so far, because a later line may fail. */
export async function compareRecipes(
  given: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const without = [...given.without, ...(given.replicas === 2 ? alwaysThree : [])]
  const options = { ...given, without }
  const endings: (() => Promise<unknown>)[] = []
  try {
    const started = []
    for (const [name, start] of Object.entries(allRivals)) {
      try {
        if (!options.without.includes(name)) started.push(await start(endings, options))
      } catch (error) {
        if (!(error instanceof MissingProgram)) throw error
        console.log(`without ${name}: ${error.message}`)
      }
    }
    const environment = describeMachine(started)
    const rivals = started
      .flatMap((one) => one.rivals)
      .filter(({ name }) => !options.without.includes(name))
    const systems = rivals.map(({ name }) => name)
    console.log(`\n${headOf(systems)}`)
    const rows: Row[] = []
    const report = (measured: readonly Row[]): void => {
      for (const row of measured) console.log(textOf(row, systems))
      rows.push(...measured)
      onLine({ environment, systems, rows })
    }
    const isChosen = ({ name }: RecipeLine): boolean => options.names.includes(name)
    const { seconds, rounds } = options
    if (isChosen(coldLine)) report(await measure(coldLine, rivals, seconds, 1))
    for (const group of recipeGroups.filter((lines) => lines.some(isChosen))) {
      // Until the compilers of V8 and Java have finished.
      await measure(group[0] as RecipeLine, rivals, options.warmUpSeconds, 1)
      for (const line of group.filter(isChosen)) {
        await measure(line, rivals, seconds / 4, 1)
        report(await measure(line, rivals, seconds, rounds))
      }
    }
  } finally {
    for (const end of endings.toReversed()) await end()
  }
}

/** Runs a line by turns. */
async function measure(
  line: RecipeLine,
  all: readonly Rival[],
  seconds: number,
  rounds: number,
): Promise<readonly Row[]> {
  const rivals = all.filter(({ calls }) => calls?.includes(line.operation) ?? true)
  const results = new Map(rivals.map(({ name }) => [name, [] as number[][]]))
  let processCount = 0
  for (let round = 0; round < rounds; round += 1) {
    for (const rival of rivals) {
      const turns = await rival.run(line, seconds)
      if (turns.some(({ errors }) => errors > 0)) throw new Error(`${rival.name}: calls failed`)
      processCount = Math.max(processCount, turns.length)
      results.get(rival.name)?.push(line.figures.map(({ of }) => of(turns)))
    }
  }
  const processes = line.processes === 1 ? 1 : processCount === 2 ? 2 : 3
  const shape = processes * line.callers === 1 ? '1 caller' : `${processes} × ${line.callers}`
  return line.figures.map(({ suffix, unit }, index) => ({
    title: `${line.title}, ${shape}${suffix}`,
    unit,
    kind: 'result',
    rounds: Object.fromEntries(
      [...results].map(([name, ofRounds]) => [name, ofRounds.map((one) => one[index] ?? NaN)]),
    ),
  }))
}
