/**
 * `npm run bench -- bursts [--counts 3000,30000] [--seconds 60] [calls]`: makes each call of an app many times at once, on one
 * name and on many. Each burst has a new process. Needs a build.
 */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { programOf } from '../test/system/acceptance/stores/flows/trial.ts'
import { burstCalls } from './burst-calls.ts'
import type { Burst } from './bursts-process.ts'
import { benchDirectory, environment } from './harness.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    counts: { type: 'string', default: '3000,30000' },
    seconds: { type: 'string', default: '60' },
  },
})
const program = await programOf('bench/bursts-process.ts', 'current')

const secondsOf = (ms: number): string => `${(ms / 1_000).toFixed(2)} s`

function cellOf(name: string, count: string, spread: string): string {
  const dir = mkdtempSync(join(benchDirectory(), 'burst-'))
  const timeout = 1_000 * Number(values.seconds)
  const { stdout, stderr, error } = spawnSync(
    process.execPath,
    ['--no-warnings', program, dir, name, count, spread],
    { encoding: 'utf8', timeout, killSignal: 'SIGKILL' },
  )
  rmSync(dir, { recursive: true, force: true })
  if (error !== undefined) return `over ${values.seconds} s`
  if (stdout === '') return /.*Error.*|FATAL.*/.exec(stderr)?.[0] ?? 'it has crashed'
  const { ms, cpuMs, mebibytes, refusals } = JSON.parse(stdout) as Burst
  const refused = Object.entries(refusals).map(([code, number]) => `, ${number} ${code}`)
  return `${secondsOf(ms)}, CPU ${secondsOf(cpuMs)}, ${mebibytes.toFixed(0)} MiB${refused.join('')}`
}

const columns = ['one', 'many'].flatMap((spread) =>
  values.counts.split(',').map((count) => ({ count, spread })),
)
console.log(Object.values(environment()).join('; '))
console.log(`| call | ${columns.map(({ count, spread }) => `${count} on ${spread}`).join(' | ')} |`)
for (const name of positionals.length > 0 ? positionals : Object.keys(burstCalls)) {
  const cells = columns.map(({ count, spread }) => cellOf(name, count, spread))
  console.log(`| ${name} | ${cells.join(' | ')} |`)
}
rmSync(benchDirectory(), { recursive: true, force: true })
