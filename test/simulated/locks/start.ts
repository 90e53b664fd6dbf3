/**
 * `npm run suite -- sim:locks`: runs the lock table under random faults in virtual time, and checks the rules L1 to L10.
 *
 *   npm run suite -- sim:locks --seeds 1000 --first 1      1,000 seeds from 1 on
 *   npm run suite -- sim:locks --first 42 --seeds 1 --trace   one seed, with all that happened
 *
 * Exits with 1 if a run fails, and prints the command that repeats it.
 */
import { parseArgs } from 'node:util'
import { answerHelp } from '../../support/usage.ts'
import { runSeed } from './run-seed.ts'

answerHelp(new URL(import.meta.url))
const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '100' },
    first: { type: 'string', default: '1' },
    trace: { type: 'boolean', default: false },
  },
})
const [first, seedCount] = [Number(values.first), Number(values.seeds)]
if (!Number.isSafeInteger(first) || !Number.isSafeInteger(seedCount) || first < 0 || seedCount < 1)
  throw new Error(
    `--first and --seeds must be whole numbers, but are ${values.first} and ${values.seeds}`,
  )
const maxFailures = 5
let [seed, failureCount, ownerCount] = [first, 0, 0]
const command = (): string => `npm run suite -- sim:locks --first ${seed} --seeds 1 --trace`

process.on('unhandledRejection', (reason) => {
  console.error(`a rejection is unhandled; repeat with: ${command()}`, reason)
  process.exit(1)
})

process.on('beforeExit', () => {
  if (seed < first + seedCount && failureCount < maxFailures)
    console.error(`a run waits for nothing; repeat with: ${command()}`)
})

for (; seed < first + seedCount && failureCount < maxFailures; seed += 1) {
  const outcome = await runSeed(seed)
  ownerCount += outcome.ownerCount
  if (values.trace) console.log(outcome.trace.join('\n'))
  if (outcome.failure === undefined) continue
  failureCount += 1
  console.log(`seed ${seed} failed: ${outcome.failure}\nrepeat with: ${command()}`)
}
console.log(`${seed - first} seeds with ${ownerCount} owners, ${failureCount} failed`)
if (failureCount > 0) process.exitCode = 1
