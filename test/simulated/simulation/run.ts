/**
 * The program of `npm run suite -- sim`: runs seeds, in two processes or a single one in this, and prints the
 * results.
 *
 *   npm run suite -- sim --seeds 20000 --first 1    20,000 seeds from 1 on, 20 virtual seconds of faults each
 *   npm run suite -- sim --seeds 500 --seconds 60   with this many seconds of faults
 *   npm run suite -- sim --seeds 200 --twice        each seed twice; the traces must be equal
 *   npm run suite -- sim --seed 42 --trace          one seed, with every line of its trace
 *   npm run suite -- sim --seed 42 --shrink         the smallest run that fails in the same way
 *   npm run suite -- sim --tape FILE --trace        a run that was saved
 *   npm run suite -- sim --scenario returning-sessions --seeds 50 --seconds 40
 *
 * A failed run saves its tape in sim-failures/. The first one of each invariant is also shrunk.
 *
 * Runs cannot use clocks, random numbers or timers (tripwire.ts). Exits with 1 if an invariant is
 * violated, if a run makes no progress after its faults, if its second trace differs, or if enough
 * seeds never reached an expected case.
 */
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { pageCodec } from '@conclave/storage'
import { startShares, workAsShare } from '../../support/processes/shares.ts'
import {
  drawNamedScenario,
  parseTape,
  realMachine,
  simulate,
  type Failure,
  type Outcome,
  type Scenario,
  type SimulationOptions,
} from '../simulator/src/index.ts'
import { replayTape, shrinkToFiles, writeTape } from './failure-files.ts'
import { Report } from './report.ts'
import { withoutNondeterminism } from './tripwire.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '100' },
    first: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '20' },
    seed: { type: 'string' },
    scenario: { type: 'string', default: 'swarm' },
    tape: { type: 'string' },
    shrink: { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    twice: { type: 'boolean', default: false },
    hashes: { type: 'boolean', default: false },
    workers: { type: 'string', default: '2' },
    /** Only for the processes that this one starts: each runs one seed in `step`. */
    step: { type: 'string' },
  },
})

function numberOf(name: 'seeds' | 'first' | 'seconds' | 'seed' | 'workers' | 'step'): number {
  const number = Number(values[name])
  const least = name === 'seed' || name === 'first' ? 0 : 1
  if (Number.isSafeInteger(number) && number >= least) return number
  const given = String(values[name])
  throw new Error(`--${name} must be a whole number from ${least} on, but is "${given}"`)
}

const seconds = numberOf('seconds')
const machine = realMachine(pageCodec)
/** The maximum number of failures that are shrunk. */
const mostShrunk = 3

function scenarioOf(seed: number): Scenario {
  return drawNamedScenario(values.scenario, seed, seconds)
}

function run(scenario: Scenario, options: Omit<SimulationOptions, 'machine'> = {}): Outcome {
  const outcome = withoutNondeterminism(() => simulate(scenario, { machine, ...options }))
  if (!values.twice || outcome.failure !== null) return outcome
  const { hash } = withoutNondeterminism(() => simulate(scenario, { machine }))
  return hash === outcome.hash ? outcome : { ...outcome, failure: otherCourse(outcome, hash) }
}

function otherCourse({ seed, hash, simulatedUs }: Outcome, second: string): Failure {
  return {
    invariant: 'DETERMINISM',
    detail: `the hash of the trace was ${hash}, but ${second} in the second run`,
    at: simulatedUs,
    lines: [],
    replay: `npm run suite -- sim --seed ${seed} --seconds ${seconds} --twice`,
    cause: null,
    chart: [],
    peers: [],
  }
}

/** Runs one scenario in this process. `path` is its tape, if it comes from one. */
function runOne(scenario: Scenario, path?: string): number {
  const lines: string[] = []
  const report = new Report(1, true, !values.trace)
  const outcome = run(scenario, {
    ...(values.trace && { print: (line: string) => lines.push(line) }),
    ...(path !== undefined && { replay: replayTape(path) }),
  })
  // Printed after the run, because `console.log` needs functions that throw during a run.
  if (values.trace) console.log(lines.join('\n'))
  report.add(outcome)
  if (outcome.failure !== null) {
    if (path === undefined) writeTape(scenario, outcome.failure)
    if (values.shrink) shrinkToFiles(scenario, outcome.failure, machine)
  }
  return report.finish()
}

/** Writes the tape of each failed run, and shrinks the first one of each invariant. */
function keepFailures(report: Report): void {
  const seen = new Set<string>()
  for (const { seed, failure } of report.failed) {
    const scenario = scenarioOf(seed)
    writeTape(scenario, failure)
    if (seen.size < mostShrunk && !seen.has(failure.invariant)) {
      seen.add(failure.invariant)
      shrinkToFiles(scenario, failure, machine)
    }
  }
}

/** Runs one seed in `step`: the share of one process. */
function* runShare(first: number, end: number, step: number): Generator<Outcome> {
  for (let seed = first; seed < end; seed += step) yield run(scenarioOf(seed))
}

/** Runs all seeds in several processes. */
async function runAll(first: number, count: number, workers: number): Promise<number> {
  // Only random runs must reach every case.
  const report = new Report(count, values.hashes, true, values.scenario === 'swarm')
  const shares = Array.from({ length: Math.min(workers, count) }, (_, index) => {
    const share = ['--first', String(first + index), '--seeds', String(count - index)]
    const kind = ['--seconds', String(seconds), '--scenario', values.scenario]
    const twice = values.twice ? ['--twice'] : []
    return [...share, ...kind, ...twice, '--step', String(workers)]
  })
  const { ended } = startShares(import.meta.url, shares, (told) => report.add(told as Outcome))
  const code = await ended
  if (code !== 0) console.error('a process of the simulation failed: see above')
  keepFailures(report)
  return code === 0 ? report.finish() : code
}

const first = numberOf('first')
const count = numberOf('seeds')
if (values.step !== undefined) {
  await workAsShare(runShare(first, first + count, numberOf('step')))
} else if (values.tape !== undefined) {
  const { story, scenario } = parseTape(readFileSync(values.tape, 'utf8'))
  console.log(story)
  process.exitCode = runOne(scenario, values.tape)
} else if (values.seed !== undefined) process.exitCode = runOne(scenarioOf(numberOf('seed')))
else process.exitCode = await runAll(first, count, numberOf('workers'))
