/**
 * `npm run suite -- sim:tail`: makes the same random calls on a queue that never spills, and under faults on one whose backlog
 * nearly always waits in a table. Both are in virtual time.
 *
 *   npm run suite -- sim:tail                         1,000 seeds from 1 on
 *   npm run suite -- sim:tail --first 42 --seeds 1    one seed
 *
 * Exits with 1 if an answer or an outcome differs, and prints the first such step.
 */
import { parseArgs } from 'node:util'
import { runSeed } from '../../../packages/recipes/test/queue/spilling/run-seed.ts'
import { answerHelp } from '../../support/usage.ts'

answerHelp(new URL(import.meta.url))
const { values } = parseArgs({
  options: { first: { type: 'string', default: '1' }, seeds: { type: 'string', default: '1000' } },
})
const [first, seeds] = [Number(values.first), Number(values.seeds)]
if (!Number.isSafeInteger(first) || !Number.isSafeInteger(seeds) || first < 0 || seeds < 1)
  throw new Error('--first must be a whole number from 0 on, and --seeds one from 1 on')
const maxFailures = 3

let seed = first
// It would end a user's process.
process.on('unhandledRejection', (reason) => {
  console.error(`seed ${seed} left a rejection unhandled:`, reason)
  process.exit(1)
})

let [stepCount, spilledCount, failureCount] = [0, 0, 0]
for (; seed < first + seeds && failureCount < maxFailures; seed += 1) {
  const comparison = await runSeed(seed)
  stepCount += comparison.stepCount
  spilledCount += comparison.spilledCount
  if (comparison.failure === undefined) continue
  failureCount += 1
  console.log(`${comparison.failure}\n`)
}
const counts = `${seed - first} seeds with ${stepCount} steps, ${spilledCount} of them with rows in the table`
console.log(`${counts}, in ${process.uptime().toFixed(1)} s: ${failureCount} seeds failed`)
if (failureCount > 0) process.exitCode = 1
