/**
 * `npm run suite -- faults [--part N/M] [--soak 15m] [--seed n] [--unprivileged] [--share] [scenarios]`: runs three
 * peers as processes on real disks and sockets, causes faults, and checks every history.
 */
import { parseArgs } from 'node:util'
import { partOf } from '../../support/part.ts'
import { asOneFile } from '../../support/processes/one-file.ts'
import { endEnsembles } from './ensemble.ts'
import { lackingFor } from './privileges.ts'
import { Random } from './random.ts'
import { runRound } from './round.ts'
import { scenarios, type Scenario } from './scenarios.ts'
import { drawEnsemble, drawFaults } from './soak.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    part: { type: 'string', default: '1/1' },
    share: { type: 'boolean', default: false },
    soak: { type: 'string' },
    seed: { type: 'string' },
    unprivileged: { type: 'boolean', default: false },
  },
})
const seed = values.seed === undefined ? Date.now() % 1_000_000 : Number(values.seed)
const maxGapMs = 8_000
let passed = 0
const failed: string[] = []
const leftOut: string[] = []

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    void endEnsembles().finally(() => process.exit(1))
  })
}
const service = await asOneFile('test/system/faults/service.ts')
console.log(`faults: seed ${seed}`)
if (values.soak === undefined) await runScenarios()
else await runSoak(millisecondsOf(values.soak))
for (const one of leftOut) console.log(`left out: ${one}`)
if (failed.length > 0) console.log(`failed: ${failed.join(', ')}`)
console.log(`faults: ${passed} passed, ${failed.length} failed, ${leftOut.length} left out`)
// A scenario that was left out is a failure. `--unprivileged` excuses it, but not in CI.
const isExcused = values.unprivileged && process.env['CI'] === undefined
process.exitCode = failed.length > 0 || (leftOut.length > 0 && !isExcused) ? 1 : 0

async function runScenarios(): Promise<void> {
  const part = partOf(values.part)
  const isNamed = ({ name }: Scenario): boolean =>
    positionals.length === 0 || positionals.some((one) => name.includes(one))
  const chosen = scenarios.filter((scenario, at) => part.has(at) && isNamed(scenario))
  if (chosen.length === 0)
    throw new Error(`no scenario has ${positionals.join(' or ')} in its name`)
  for (const scenario of chosen) {
    const lacking = lackingFor(scenario)
    if (lacking.length > 0) leftOut.push(`${scenario.name}: needs ${lacking.join(', ')}`)
    else await runOne(scenario, seed)
  }
}

async function runSoak(durationMs: number): Promise<void> {
  const end = Date.now() + durationMs
  const needs = { network: 'namespaces', shim: true, diskMib: 1 } as const
  const lacking = lackingFor(needs)
  if (lacking.length > 0) leftOut.push(`namespaces and full disks: need ${lacking.join(', ')}`)
  for (let round = 0; Date.now() < end; round += 1) {
    const roundSeed = seed + round
    const options = drawEnsemble(new Random(roundSeed), lacking.length === 0)
    const name = `round ${round + 1}, seed ${roundSeed}, ${options.network}`
    await runOne({ name, ...options, disturb: drawFaults(options) }, roundSeed)
  }
}

async function runOne({ name, disturb, ...options }: Scenario, seed: number): Promise<void> {
  const begun = Date.now()
  console.log(`${name} …`)
  const random = new Random(seed)
  try {
    await runRound({
      ...options,
      shares: values.share || options.shares === true,
      seed,
      service,
      maxGapMs,
      say: (line) => console.log(`  ${line}`),
      disturb: (ensemble) => disturb(ensemble, random),
    })
    passed += 1
    console.log(`  passed in ${secondsSince(begun)} s`)
  } catch (error) {
    failed.push(name)
    console.log(
      `  FAILED in ${secondsSince(begun)} s: ${error instanceof Error ? (error.stack ?? '') : String(error)}`,
    )
  }
}

function secondsSince(begun: number): string {
  return ((Date.now() - begun) / 1_000).toFixed(1)
}

/** Parses a duration: `90s`, `15m`, `1h`. */
function millisecondsOf(text: string): number {
  const [, count, unit] = /^(\d+)([smh])$/.exec(text) ?? []
  if (count === undefined) throw new Error(`--soak ${text}: expected a duration like 90s, 15m, 1h`)
  return Number(count) * { s: 1_000, m: 60_000, h: 3_600_000 }[unit as 's' | 'm' | 'h']
}
