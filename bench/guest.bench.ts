/** What a peer costs the service that embeds it: while idle, under a million locks, and with many waiters. */
import { releasedProgram } from '../test/system/acceptance/released-program.ts'
import { Ensemble } from '../test/support/processes/ensemble.ts'
import { nodeCommand } from '../test/support/processes/service-process.ts'
import { sleep } from '../test/support/processes/waiting.ts'
import { lastRelease } from '../test/support/releases.ts'
import type { GuestRequest, Usage } from './guest-peer.ts'
import { benchDirectory, medianRun, type Bench, type Figures } from './harness.ts'
import { startPeers } from './processes.ts'

type Guests = Ensemble<GuestRequest>

/** Until V8 has compiled the code of a heartbeat, and has collected the garbage of the start. */
const idleWarmUpMs = 30_000
const lockCount = 1_000_000

const startGuests = (): Promise<Guests> => startPeers<GuestRequest>('guest-peer.ts', {})

async function startReleased(): Promise<Guests> {
  const command = nodeCommand(await releasedProgram('bench/guest-peer.ts'))
  return Ensemble.start<GuestRequest>({
    parent: benchDirectory(),
    launch: () => ({ command }),
    started: (member) => member.ask({ type: 'open', options: member.options }),
  })
}

function usagesOf({ members }: Guests): Promise<Usage[]> {
  return Promise.all(members.map((member) => member.ask<Usage>({ type: 'usage' })))
}

function sumOf(usages: readonly Usage[], key: keyof Usage): number {
  return usages.reduce((sum, usage) => sum + usage[key], 0)
}

async function whileIdle(guests: Guests, conditions: string, seconds: number): Promise<Figures> {
  const before = await usagesOf(guests)
  await sleep(seconds * 1_000)
  const after = await usagesOf(guests)
  const perSecond = (key: keyof Usage): number =>
    (sumOf(after, key) - sumOf(before, key)) / after.length / seconds
  const figures = {
    '% of a core': perSecond('cpuMs') / 10,
    'wake-ups/s': perSecond('wakeUps'),
    MiB: sumOf(after, 'mib') / after.length,
  }
  return { name: 'idle, mean of three processes', conditions, figures }
}

export const idleBench: Bench = {
  name: 'idle',
  about: `three services that do nothing, beside three of ${lastRelease}`,
  async run({ seconds, runs }) {
    const [present, released] = [await startGuests(), await startReleased()]
    try {
      await sleep(idleWarmUpMs)
      const results: Figures[][] = []
      while (results.length < runs) {
        const both = [whileIdle(present, 'now', seconds), whileIdle(released, lastRelease, seconds)]
        results.push(await Promise.all(both))
      }
      return medianRun(results)
    } finally {
      await Promise.all([present.end(), released.end()])
    }
  },
}

export const manyLocksBench: Bench = {
  name: 'many-locks',
  about: 'a million locks with distinct names, from three services with 32 callers each; one run',
  async run() {
    const guests = await startGuests()
    try {
      const znodes = (): Promise<number> => guests.member(1).ask({ type: 'znodes' })
      const before = await znodes()
      const begunMs = performance.now()
      const request = { type: 'locks', count: Math.ceil(lockCount / 3) } as const
      await Promise.all(guests.members.map((member) => member.ask(request)))
      const figures = {
        'lock/s': lockCount / ((performance.now() - begunMs) / 1_000),
        'znodes left': (await znodes()) - before,
        'MiB at most': Math.max(...(await usagesOf(guests)).map(({ peakMib }) => peakMib)),
      }
      return [{ name: 'locks with new names', conditions: '3 × 32 callers', figures }]
    } finally {
      await guests.end()
    }
  },
}

async function waiters(guests: Guests, at: 'lock' | 'semaphore', count: number): Promise<Figures> {
  const before = sumOf(await usagesOf(guests), 'cpuMs')
  await guests.member(1).ask({ type: 'waiters', at, count })
  const figures = { 'ms CPU': sumOf(await usagesOf(guests), 'cpuMs') - before }
  return { name: `waiters at a ${at}`, conditions: count.toLocaleString('en'), figures }
}

export const waitersBench: Bench = {
  name: 'waiters',
  about: 'the CPU time of three services while many callers of one pass a lock or a semaphore',
  async run({ runs }) {
    const guests = await startGuests()
    try {
      await waiters(guests, 'lock', 3_000)
      await waiters(guests, 'semaphore', 3_000)
      const results: Figures[][] = []
      while (results.length < runs) {
        const run: Figures[] = []
        for (const at of ['lock', 'semaphore'] as const) {
          for (const count of [1_000, 10_000]) run.push(await waiters(guests, at, count))
        }
        results.push(run)
      }
      return medianRun(results)
    } finally {
      await guests.end()
    }
  },
}
