/**
 * `npm run bench -- idle-stores [--seconds 120] [--expiring] [counts]`: the CPU time of three idle replicas with sessions of 1 KiB, and
 * the memory that `length()` adds. With `--expiring`, the sessions end evenly over a day, so the sweeper always has work.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Ensemble } from '../test/support/processes/ensemble.ts'
import { bundled } from '../test/support/processes/one-file.ts'
import type { Counted, IdleRequest } from './idle-stores-process.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '120' },
    expiring: { type: 'boolean', default: false },
  },
})
const idleMs = Number(values.seconds) * 1_000
/** Snapshots and compactions of the writes end in this time. */
const settleMs = 30_000
const hourMs = 3_600_000
const program = await bundled('bench/idle-stores-process.ts')
const ensemble = await Ensemble.start<IdleRequest>({
  launch: ({ options }) => ({ command: [process.execPath, program, JSON.stringify(options)] }),
  started: (member) => member.process.nextNotice(),
  leads: async (member) => member.ask({ type: 'leads' }),
})
const cpuMs = async (): Promise<number> => {
  const all = await Promise.all(ensemble.members.map((one) => one.ask<number>({ type: 'cpu' })))
  return all.reduce((a, b) => a + b)
}

try {
  const leader = await ensemble.leader()
  for (const count of positionals.length > 0 ? positionals.map(Number) : [0, 50_000, 500_000]) {
    await leader.ask({ type: 'fill', count, isExpiring: values.expiring }, hourMs)
    await sleep(settleMs)
    const [beforeMs, beganMs] = [await cpuMs(), performance.now()]
    await sleep(idleMs)
    const percent = (100 * ((await cpuMs()) - beforeMs)) / (performance.now() - beganMs)
    const counted = await leader.ask<Counted>({ type: 'length' }, hourMs)
    console.log(
      `${count} sessions: idle ${percent.toFixed(1)} % of a core in all; length() is ${counted.length}, takes ${counted.cpuMs.toFixed(0)} ms of CPU time, and adds ${counted.addedMib.toFixed(0)} MiB of RSS`,
    )
  }
} finally {
  await ensemble.end()
}
