/**
 * `npm run sim:formation`: runs replicas with discovery under random faults in virtual time, and checks the invariants.
 *
 *   npm run sim:formation -- --seeds 2000 --first 1                     2,000 seeds from 1 on, each with every kind of run
 *   npm run sim:formation -- --seeds 1 --first 42 --kind lags --trace   one run, with all that happened
 *
 * The kinds are faults, operations, lags, healing, interruptions, setbacks, backup and registry: see random-runs.ts. Exits with 1 if a run
 * fails, and prints the command that repeats it.
 */
import { parseArgs } from 'node:util'
import { runKinds, runSeed } from './random-runs.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '100' },
    first: { type: 'string', default: '1' },
    kind: { type: 'string' },
    trace: { type: 'boolean', default: false },
  },
})
const [first, seeds] = [Number(values.first), Number(values.seeds)]
if (!Number.isSafeInteger(first + seeds))
  throw new Error('--first and --seeds must be whole numbers')
const kinds = runKinds.filter((kind) => (values.kind ?? kind) === kind)
if (kinds.length === 0) throw new Error(`--kind must be ${runKinds.join(' or ')}`)

const counts = new Map<string, number>()
const count = (what: string, more: number): unknown =>
  counts.set(what, (counts.get(what) ?? 0) + more)
let healedMs = 0
const startMs = performance.now()
for (let seed = first; seed < first + seeds; seed += 1) {
  for (const kind of kinds) {
    const { ending = 'failed', failure, world } = await runSeed(seed, kind)
    count(ending, 1)
    count('acknowledged writes', world.oracle.writeCount)
    count('reused numbers', world.oracle.reusedCount)
    for (const what of world.covered) count(`times ${what}`, 1)
    healedMs = Math.max(healedMs, world.healedMs)
    if (values.trace) console.log(world.trace.join('\n'))
    if (failure === undefined) continue
    console.log(`seed ${seed} failed: ${failure}`)
    console.log(
      `repeat with: npm run sim:formation -- --first ${seed} --seeds 1 --kind ${kind} --trace`,
    )
    process.exitCode = 1
  }
}
const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
console.log(
  `${seeds} seeds in ${seconds} s: ${[...counts].map(([what, n]) => `${n} ${what}`).join(', ')}`,
)
if (healedMs > 0)
  console.log(`the longest time until a write after the last fault: ${healedMs.toFixed(0)} ms`)
