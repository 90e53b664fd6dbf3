/**
 * `npm run suite -- sim:formation`: runs replicas with discovery under random faults in virtual time, and checks the invariants.
 *
 *   npm run suite -- sim:formation --seeds 2000 --first 1                     2,000 seeds from 1 on, each with every kind of run
 *   npm run suite -- sim:formation --seeds 1 --first 42 --kind lags --trace   one run, with all that happened
 *
 * The kinds are faults, operations, lags, healing, interruptions, setbacks, backup, registry, database, life and routes: see random-runs.ts. Exits with 1 if a run
 * fails, and prints the command that repeats it. From 500 seeds on, it also fails if a kind never reaches one of its rare cases.
 */
import { parseArgs } from 'node:util'
import { runKinds, runSeed, type RunKind } from './random-runs.ts'
import { missedCases } from './rare-cases.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '100' },
    first: { type: 'string', default: '1' },
    kind: { type: 'string' },
    trace: { type: 'boolean', default: false },
  },
})
const [first, seeds] = [Number(values.first), Number(values.seeds)]
if (!Number.isSafeInteger(first) || !Number.isSafeInteger(seeds) || seeds < 1)
  throw new Error('--first must be a whole number, and --seeds one above 0')
const kinds = runKinds.filter((kind) => (values.kind ?? kind) === kind)
if (kinds.length === 0) throw new Error(`--kind must be ${runKinds.join(' or ')}`)

function fail(why: string): void {
  console.log(why)
  process.exitCode = 1
}

async function runSeeds(kind: RunKind): Promise<void> {
  /** For each ending and rare case: how many runs have had it. */
  const runCounts = new Map<string, number>()
  const tallies = new Map<string, number>()
  let [writeCount, healedMs] = [0, 0]
  const startMs = performance.now()
  for (let seed = first; seed < first + seeds; seed += 1) {
    const { ending = 'failed', failure, world } = await runSeed(seed, kind)
    const reuse = world.oracle.reusedCount > 0 ? ['a reused number'] : []
    for (const what of new Set([ending, ...reuse, ...world.covered]))
      runCounts.set(what, (runCounts.get(what) ?? 0) + 1)
    for (const [what, count] of world.tallies) tallies.set(what, (tallies.get(what) ?? 0) + count)
    writeCount += world.oracle.writeCount
    healedMs = Math.max(healedMs, world.healedMs)
    if (values.trace) console.log(world.trace.join('\n'))
    const command = `npm run suite -- sim:formation --first ${seed} --seeds 1 --kind ${kind} --trace`
    if (failure !== undefined) fail(`seed ${seed} failed: ${failure}\nrepeat with: ${command}`)
  }
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
  console.log(`${kind}: ${seeds} seeds in ${seconds} s, ${writeCount} acknowledged writes`)
  for (const [what, count] of runCounts) console.log(`  ${what.padEnd(36)}${count} runs`)
  for (const [what, count] of tallies) console.log(`  ${what}: ${count} times`)
  if (healedMs > 0)
    console.log(`  the longest time until a write after the last fault: ${healedMs.toFixed(0)} ms`)
  const missed = missedCases(kind, seeds, [...runCounts.keys()])
  if (missed.length > 0) fail(`${kind} has never reached: ${missed.join(', ')}`)
}

for (const kind of kinds) await runSeeds(kind)
