/**
 * `npm run suite -- sim:workflows`: runs random workflows under faults in virtual time, 25 for each seed.
 *
 *   npm run suite -- sim:workflows                         400 seeds from 1 on, which are 10,000 workflows
 *   npm run suite -- sim:workflows --first 42 --seeds 1    one seed
 *
 * Exits with 1 if an invariant is broken, and prints the smallest workflow and faults that still break it.
 */
import { parseArgs } from 'node:util'
import { workflowsPerRound } from '../../../packages/recipes/test/queue/random-workflows/generator.ts'
import { runSeed } from '../../../packages/recipes/test/queue/random-workflows/run-seed.ts'
import { answerHelp } from '../../support/usage.ts'

answerHelp(new URL(import.meta.url))
const { values } = parseArgs({
  options: { first: { type: 'string', default: '1' }, seeds: { type: 'string', default: '400' } },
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

let [jobCount, failureCount] = [0, 0]
for (; seed < first + seeds && failureCount < maxFailures; seed += 1) {
  const round = await runSeed(seed)
  jobCount += round.jobCount
  if (round.failure === undefined) continue
  failureCount += 1
  console.log(`${round.failure}\n`)
}
const counts = `${(seed - first) * workflowsPerRound} workflows, with their children ${jobCount} jobs`
console.log(`${counts}, in ${process.uptime().toFixed(1)} s: ${failureCount} seeds failed`)
if (failureCount > 0) process.exitCode = 1
