/**
 * `npm run bench -- lone [write] [lock] [job]`: what one call costs two replicas that get only 20 a second, beside the last release.
 * Needs Linux and PostgreSQL.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import type { ReplicaOptions } from 'conclave'
import type { Member } from '../test/support/processes/ensemble.ts'
import { sleep } from '../test/support/processes/waiting.ts'
import { lastRelease } from '../test/support/releases.ts'
import { releasedProgram } from '../test/system/acceptance/released-program.ts'
import { startPair } from './compare/systems/pair.ts'
import { chosenParts, median } from './harness.ts'
import type { LoneCall, Request } from './lone-process.ts'
import { benchLaunch, launchOf } from './processes.ts'

type Pair = readonly Member<Request>[]

interface Usage {
  readonly cpuMs: number
  /** How often a thread has got a core. */
  readonly switches: number
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '4' },
    rounds: { type: 'string', default: '3' },
    'warm-up': { type: 'string', default: '2000' },
  },
})
const calls = chosenParts<LoneCall>({ write: 'write', lock: 'lock', job: 'job' }, positionals)
const everyMs = 50
const count = (1_000 * Number(values.seconds)) / everyMs
const endings: (() => Promise<unknown>)[] = []
const joining = (options: ReplicaOptions): Request => ({ type: 'join', options })

/** Sums all threads of both replicas. */
function usageOf(pair: Pair): Usage {
  const threads = pair.flatMap(({ process: { pid } }) =>
    readdirSync(`/proc/${pid}/task`).map((thread) =>
      readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' '),
    ),
  )
  const sumOf = (field: number): number => threads.reduce((sum, one) => sum + Number(one[field]), 0)
  return { cpuMs: sumOf(0) / 1e6, switches: sumOf(2) }
}

async function usageDuring(pair: Pair, work: () => Promise<unknown>) {
  const [before, beganMs] = [usageOf(pair), performance.now()]
  await work()
  const { cpuMs, switches } = usageOf(pair)
  const ms = performance.now() - beganMs
  return { ms, cpuMs: cpuMs - before.cpuMs, switches: switches - before.switches }
}

/** Returns the cost of one call of each replica, less what the idle pair uses in the same time. */
async function measure(pair: Pair, call: LoneCall): Promise<Usage[]> {
  const idle = await usageDuring(pair, () => sleep(count * everyMs))
  const costs: Usage[] = []
  for (const caller of pair) {
    const busy = await usageDuring(pair, () => caller.ask({ type: 'call', call, count, everyMs }))
    const each = (key: keyof Usage): number => (busy[key] - (idle[key] * busy.ms) / idle.ms) / count
    costs.push({ cpuMs: each('cpuMs'), switches: each('switches') })
  }
  return costs
}

function cellOf(rounds: readonly Usage[][], caller: number): string {
  const middle = (key: keyof Usage): number =>
    median(rounds.map((one) => one[caller]?.[key] ?? NaN))
  return `${middle('cpuMs').toFixed(2)} ms, ${middle('switches').toFixed(1)} switches`
}

try {
  const released = launchOf(await releasedProgram('bench/lone-process.ts'))
  const pairs = [
    await startPair(await benchLaunch('lone-process.ts'), joining, endings),
    await startPair(released, joining, endings),
  ]
  console.log(`| call | now | ${lastRelease} |\n|---|--:|--:|`)
  for (const call of calls) {
    const warmUp = { type: 'call', call, count: Number(values['warm-up']), everyMs: 0 } as const
    for (const caller of pairs.flat()) await caller.ask(warmUp)
    const results = pairs.map((pair) => ({ pair, rounds: [] as Usage[][] }))
    for (let round = 0; round < Number(values.rounds); round += 1)
      for (const { pair, rounds } of results) rounds.push(await measure(pair, call))
    for (const [caller, role] of ['leader', 'follower'].entries()) {
      const cells = results.map(({ rounds }) => cellOf(rounds, caller))
      console.log(`| ${call} on the ${role} | ${cells.join(' | ')} |`)
    }
  }
} finally {
  for (const end of endings.toReversed()) await end()
}
