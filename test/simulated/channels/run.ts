/**
 * `npm run suite -- sim:channels`: runs direct channels under random faults in virtual time. It looks for duplicates, a wrong order,
 * losses without a gap, and gaps without a failure.
 *
 *   npm run suite -- sim:channels --seeds 500 --first 1         500 seeds from 1 on
 *   npm run suite -- sim:channels --first 42 --seeds 1 --trace  one seed, with all that happened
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

function numberOf(name: 'seeds' | 'first'): number {
  if (/^\d{1,15}$/.test(values[name])) return Number(values[name])
  throw new Error(`--${name} must be a whole number, but is "${values[name]}"`)
}

const [first, seeds] = [numberOf('first'), numberOf('seeds')]
const total = { deliveries: 0, gaps: 0, failures: 0 }
for (let seed = first; seed < first + seeds; seed += 1) {
  const repeat = `repeat with: npm run suite -- sim:channels --first ${seed} --seeds 1 --trace`
  const { findings, trace, counts } = await runSeed(seed).catch((cause: unknown) => {
    throw new Error(`seed ${seed} has thrown; ${repeat}`, { cause })
  })
  total.deliveries += counts.deliveries
  total.gaps += counts.gaps
  if (values.trace) console.log(trace.join('\n'))
  if (findings.length === 0) continue
  total.failures += 1
  process.exitCode = 1
  console.log(`seed ${seed} failed: ${findings[0]?.text} (${findings.length} findings); ${repeat}`)
}
const seconds = (performance.now() / 1_000).toFixed(0)
console.log(
  `${seeds} seeds in ${seconds} s: ${total.deliveries} deliveries, ${total.gaps} gaps, ${total.failures} failed`,
)
