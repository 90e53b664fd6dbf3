/**
 * Conclave as a whole: three processes, each with an embedded peer, and callers in the leader's process. They
 * write 100 B to 1,000 znodes with fsync on, and read locally.
 *
 * One ensemble has its peers in threads of their own, another one has them inline. They are measured by turns,
 * because on a shared machine only results from the same moment can be compared.
 */
import type { Ensemble, Member } from '../test/support/processes/ensemble.ts'
import type { PeerRequest, SteadyResult } from './ensemble-peer.ts'
import { median, medianRun, type Bench, type Figures } from './harness.ts'
import { callerCounts, warmUpSeconds, writeFigures, type LoadResult } from './load.ts'
import { startPeers } from './processes.ts'

const threads = ['worker', 'inline'] as const
/** Number of turns of each ensemble per measurement. */
const turns = 6
const readerCounts = [1, 64] as const
const steadyPerSecond = 20_000

type Thread = (typeof threads)[number]

/** Three peers. The callers are in the process of their leader. */
interface Measured {
  readonly thread: Thread
  readonly peers: Ensemble<PeerRequest>
  readonly leader: Member<PeerRequest>
}

/** Returns the CPU time of the leader and of all three processes. */
async function cpuMicros({
  peers,
  leader,
}: Measured): Promise<readonly [leader: number, all: number]> {
  const each = await Promise.all(peers.members.map((peer) => peer.ask<number>({ type: 'cpu' })))
  return [each[leader.id - 1] ?? Number.NaN, each.reduce((sum, micros) => sum + micros, 0)]
}

/** Measures the ensembles by turns, and returns the median of each figure. */
async function byTurns(
  ensembles: readonly Measured[],
  seconds: number,
  measure: (ensemble: Measured, seconds: number) => Promise<Record<string, number>>,
): Promise<Record<string, number>> {
  const results = new Map<Thread, Record<string, number>[]>()
  for (const ensemble of ensembles) {
    await measure(ensemble, warmUpSeconds / 2)
    results.set(ensemble.thread, [])
  }
  for (let turn = 0; turn < turns; turn += 1) {
    for (const ensemble of ensembles) {
      results.get(ensemble.thread)?.push(await measure(ensemble, seconds / turns))
    }
  }
  const figures = [...results].flatMap(([thread, each]) =>
    Object.keys(each[0] ?? {}).map(
      (unit) => [`${unit} ${thread}`, median(each.map((one) => one[unit] ?? Number.NaN))] as const,
    ),
  )
  return Object.fromEntries(figures)
}

async function writes(
  ensemble: Measured,
  callers: number,
  seconds: number,
): Promise<Record<string, number>> {
  const [leaderBefore, allBefore] = await cpuMicros(ensemble)
  const result = await ensemble.leader.ask<LoadResult>({ type: 'writes', callers, seconds })
  const [leader, all] = await cpuMicros(ensemble)
  // The CPU time includes the warm-up, a tenth of the time. The count of operations does not.
  const operations = result.operations * 1.1
  return {
    ...writeFigures(result),
    'µs CPU, leader': (leader - leaderBefore) / operations,
    'µs CPU, all': (all - allBefore) / operations,
  }
}

async function measure(seconds: number): Promise<readonly Figures[]> {
  const ensembles: Measured[] = []
  const perSecond = (result: LoadResult): number => result.operations / result.seconds
  try {
    for (const thread of threads) {
      const peers = await startPeers<PeerRequest>('ensemble-peer.ts', { thread })
      const leader = await peers.leader()
      ensembles.push({ thread, peers, leader })
      await leader.ask({ type: 'prepare' })
    }
    const results: Figures[] = []
    const add = async (
      name: string,
      conditions: string,
      how: Parameters<typeof byTurns>[2],
    ): Promise<void> => {
      results.push({ name, conditions, figures: await byTurns(ensembles, seconds, how) })
    }
    for (const callers of callerCounts) {
      const name = `set, ${callers.toLocaleString('en')} outstanding`
      await add(name, '100 B, callers at the leader', (one, time) => writes(one, callers, time))
    }
    for (const callers of readerCounts) {
      await add(`get, local, ${String(callers)} callers`, '100 B', async (one, time) => {
        return {
          'read/s': perSecond(await one.leader.ask({ type: 'reads', callers, seconds: time })),
        }
      })
    }
    await add('peek', '100 B', async (one, time) => {
      return { 'peek/s': perSecond(await one.leader.ask({ type: 'peeks', seconds: time })) }
    })
    const steadily = `${steadyPerSecond.toLocaleString('en')} set/s, the leader's application`
    await add(steadily, 'longest turn of its event loop', async (one, time) => {
      const request = { type: 'steady-writes', perSecond: steadyPerSecond, seconds: time } as const
      const result = await one.leader.ask<SteadyResult>(request)
      return {
        'write/s': perSecond({ ...result, p50Ms: Number.NaN, p99Ms: Number.NaN }),
        'ms by the clock': result.longestMs,
        'ms of CPU time': result.longestOwnMs,
      }
    })
    return results
  } finally {
    await Promise.all(ensembles.map((one) => one.peers.end()))
  }
}

export const ensembleBench: Bench = {
  name: 'ensemble',
  about: 'three processes with a peer each, in a thread of its own and inline, by turns',
  async run({ seconds, runs }) {
    const results: (readonly Figures[])[] = []
    for (let index = 0; index < runs; index += 1) results.push(await measure(seconds))
    return medianRun(results)
  },
}
