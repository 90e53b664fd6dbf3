/**
 * The entry of a test build: simulates one seed after the other, and prints a line of JSON for
 * each. The parent process ends it after enough results.
 */
import { pageCodec } from '@conclave/storage'
import { drawNamedScenario, realMachine, simulate } from '../simulator/src/index.ts'

/** The result of one seed. */
export interface SeedResult {
  readonly seed: number
  /** The broken invariant, or `null`. */
  readonly invariant: string | null
  /**
   * The source of the finding: an assertion of the core, a peer that stopped itself, or a check of the
   * simulator.
   */
  readonly by: 'assertion' | 'peer' | 'simulator'
  readonly detail: string
}

const [, , name = 'swarm', seconds = '20', first = '1', count = '1'] = process.argv
const machine = realMachine(pageCodec)

for (let seed = Number(first); seed < Number(first) + Number(count); seed += 1) {
  const scenario = drawNamedScenario(name, seed, Number(seconds))
  const { failure } = simulate(scenario, { machine, keptLines: 1 })
  const thrown = failure?.cause ?? null
  // The message of a peer that stops itself contains the name of the rule.
  const own = failure?.invariant === 'FAIL' ? /: ([A-Z]\d+): /.exec(failure.detail)?.[1] : undefined
  const result: SeedResult = {
    seed,
    invariant: own ?? failure?.invariant ?? null,
    by: failure?.invariant === 'FAIL' ? 'peer' : thrown === null ? 'simulator' : 'assertion',
    detail: failure?.detail.slice(0, 300) ?? '',
  }
  process.stdout.write(`${JSON.stringify(result)}\n`)
}
