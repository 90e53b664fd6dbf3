/**
 * `npm run suite -- sim:recipes`: runs a recipe under random faults in virtual time, and checks its invariant.
 *
 *   npm run suite -- sim:recipes --recipe once --seeds 1000 --first 1   1,000 seeds from 1 on
 *   npm run suite -- sim:recipes --recipe once --first 42 --seeds 1 --trace   one seed, with all that happened
 *   npm run suite -- sim:recipes                                           every recipe, 100 seeds for each kind of session
 *   npm run suite -- sim:recipes --session port                         only one kind: see wire-sessions.ts
 *
 * Each recipe has a file in `workloads/`. Exits with 1 if a run fails, and prints the command that repeats
 * it.
 */
import { parseArgs } from 'node:util'
import { answerHelp } from '../../support/usage.ts'
import { loadRecipe, recipeNames } from './all-recipes.ts'
import { runSeed, sessionKinds, type SessionKind } from './run-seed.ts'

answerHelp(new URL(import.meta.url))
const { values } = parseArgs({
  options: {
    recipe: { type: 'string' },
    session: { type: 'string' },
    seeds: { type: 'string', default: '100' },
    first: { type: 'string', default: '1' },
    trace: { type: 'boolean', default: false },
  },
})
/** The number of lines of the trace that a failure shows. */
const shownLines = 60
/** A recipe is left after this many failures. */
const maxFailures = 3

function numberOf(name: 'seeds' | 'first'): number {
  const number = Number(values[name])
  const least = name === 'first' ? 0 : 1
  if (Number.isSafeInteger(number) && number >= least) return number
  throw new Error(`--${name} must be a whole number from ${least} on, but is "${values[name]}"`)
}

const first = numberOf('first')
const seeds = numberOf('seeds')
let running = ''

// A recipe that leaves a rejection unhandled would end its user's process.
process.on('unhandledRejection', (reason) => {
  console.error(
    `${running} left a rejection unhandled; repeat with: npm run suite -- sim:recipes ${running}`,
  )
  console.error(reason)
  process.exit(1)
})

const kinds = sessionKinds.filter((kind) => (values.session ?? kind) === kind)
if (kinds.length === 0) {
  throw new Error(`--session must be one of ${sessionKinds.join(', ')}, but is "${values.session}"`)
}

for (const name of values.recipe === undefined ? recipeNames() : [values.recipe]) {
  for (const kind of kinds) await runSeeds(name, kind)
}

async function runSeeds(name: string, kind: SessionKind): Promise<void> {
  const recipe = await loadRecipe(name)
  const startMs = performance.now()
  let failureCount = 0
  let count = 0
  for (let seed = first; seed < first + seeds && failureCount < maxFailures; seed += 1) {
    running = `--recipe ${name} --session ${kind} --first ${seed} --seeds 1`
    const { failure, trace } = await runSeed(recipe, seed, kind)
    count += 1
    if (values.trace) console.log(trace.join('\n'))
    if (failure === undefined) continue
    failureCount += 1
    if (!values.trace) console.log(trace.slice(-shownLines).join('\n'))
    console.log(`${name}: seed ${seed} failed: ${failure}`)
    console.log(`repeat with: npm run suite -- sim:recipes ${running} --trace`)
  }
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
  console.log(`${name}, ${kind}: ${count} seeds in ${seconds} s, ${failureCount} failed`)
  if (failureCount > 0) process.exitCode = 1
}
