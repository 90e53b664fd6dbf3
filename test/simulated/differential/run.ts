/**
 * `npm run suite -- differential`: runs random programs on the core and on a model of it.
 *
 *   npm run suite -- differential --programs 100000 --jobs 2   this many, in two processes
 *   npm run suite -- differential --seed 42                    other programs
 *   npm run suite -- differential --seed 42 --replay 17:3:0    one that differed, as small as possible
 *
 * Exits with 1 if core and model differ, or if enough programs never reached an expected case
 * (reached.ts). See docs/internals/test-suites.md.
 */
import { parseArgs } from 'node:util'
import { startShares, workAsShare } from '../../support/processes/shares.ts'
import { answerHelp } from '../../support/usage.ts'
import { checkPrograms, describeFailure, type Failure } from './check-programs.ts'
import { expected, Reached } from './reached.ts'

answerHelp(new URL(import.meta.url))
const { values } = parseArgs({
  options: {
    programs: { type: 'string', default: '4000' },
    seed: { type: 'string', default: '1' },
    jobs: { type: 'string', default: '1' },
    replay: { type: 'string' },
    /** Only for the processes that this one starts: the number of their share. */
    share: { type: 'string' },
  },
})

function numberOf(name: 'programs' | 'seed' | 'jobs'): number {
  const number = Number(values[name])
  if (Number.isSafeInteger(number) && number >= 1) return number
  throw new Error(`--${name} must be a whole number from 1 on, but is "${values[name]}"`)
}

/** The number of programs with one seed. The next portion has the next seed. */
const portion = 500
/** From this many programs on, every expected case must occur. */
const enough = 4_000

/** The number of programs between two reports of progress. */
const wordEvery = 10_000

/** The result of a portion. */
interface Portion {
  readonly programs: number
  readonly reached: readonly (readonly [string, number])[]
  readonly failure: Failure | null
}

const programs = numberOf('programs')
const seed = numberOf('seed')
const jobs = numberOf('jobs')

/** Runs every portion of one process: each has one in `jobs`. */
async function* runShare(share: number): AsyncGenerator<Portion> {
  for (let index = share; index * portion < programs; index += jobs) {
    const count = Math.min(portion, programs - index * portion)
    const reached = new Reached()
    const failure = await checkPrograms(seed + index, count, reached)
    yield { programs: count, reached: [...reached.counts], failure }
    if (failure !== null) return
  }
}

class Report {
  readonly reached = new Reached()
  readonly failures: Failure[] = []
  readonly #begun = Date.now()
  #programs = 0

  add({ programs: count, reached, failure }: Portion): void {
    const before = this.#programs
    this.#programs += count
    if (Math.floor(before / wordEvery) < Math.floor(this.#programs / wordEvery)) {
      console.log(`${this.#programs} programs, ${this.#seconds.toFixed(0)} s`)
    }
    this.reached.merge(reached)
    if (failure !== null) this.failures.push(failure)
  }

  get #seconds(): number {
    return (Date.now() - this.#begun) / 1_000
  }

  /** Prints the results and returns the exit code. */
  finish(): number {
    const seconds = this.#seconds
    console.log(this.reached.lines.join('\n'))
    for (const failure of this.failures) console.log(`\n${describeFailure(failure)}\n`)
    const missing = this.#programs < enough ? [] : this.reached.missing
    for (const name of missing) console.log(`never reached: ${name}`)
    const rate = Math.round(this.#programs / seconds)
    const failed = this.failures.length > 0 || missing.length > 0
    console.log(
      `differential: ${this.#programs} programs from seed ${seed} in ${seconds.toFixed(1)} s, ` +
        `${rate}/s; ${this.failures.length} differ; ` +
        `${expected.length - this.reached.missing.length} of ${expected.length} cases reached: ` +
        (failed ? 'FAILED' : 'passed'),
    )
    return failed ? 1 : 0
  }
}

/** Runs everything in several processes. The first difference ends all of them. */
async function runAll(): Promise<number> {
  const report = new Report()
  const own = process.argv.slice(2)
  const shares = Array.from({ length: jobs }, (_, share) => [...own, '--share', String(share)])
  const { ended, stop } = startShares(import.meta.url, shares, (told) => {
    report.add(told as Portion)
    if (report.failures.length > 0) stop()
  })
  const code = await ended
  return Math.max(report.finish(), code)
}

async function replay(path: string): Promise<number> {
  const failure = await checkPrograms(seed, 1, new Reached(), path)
  console.log(failure === null ? 'core and model agree now' : describeFailure(failure))
  return failure === null ? 0 : 1
}

if (values.replay !== undefined) process.exitCode = await replay(values.replay)
else if (values.share !== undefined) {
  await workAsShare(runShare(Number(values.share)))
} else if (jobs > 1) {
  process.exitCode = await runAll()
} else {
  const report = new Report()
  for await (const told of runShare(0)) report.add(told)
  process.exitCode = report.finish()
}
