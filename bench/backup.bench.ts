/**
 * Backups of a million znodes during writes: how long one takes, and by how much it delays the writes. Each backup is
 * measured between two measurements without one, because the speed of a machine changes. Some go nowhere, like one that
 * is sent to another machine. The others go to the disk that the logs of all three peers share here.
 */
import type { Bench, Figures } from './harness.ts'
import { medianRun } from './harness.ts'
import { startTreePeers } from './large-tree.bench.ts'
import type { BackupFigures, LoadFigures } from './tree-peer.ts'

const znodes = 1_000_000
const writesPerSecond = 1_000
const minPauseMs = 5_000

async function measure(seconds: number): Promise<readonly Figures[]> {
  const tree = await startTreePeers()
  try {
    const leader = await tree.leader()
    await leader.ask({ type: 'grow', znodes })
    const underLoad = async <R>(work: () => Promise<R>): Promise<[LoadFigures, R]> => {
      await leader.ask({ type: 'load', perSecond: writesPerSecond, znodes })
      const result = await work()
      return [await leader.ask<LoadFigures>({ type: 'stop' }), result]
    }
    const idle = (): Promise<void> =>
      new Promise((resolve) => setTimeout(resolve, Math.max(seconds * 1_000, minPauseMs)))
    const results: Figures[] = []
    const follower = tree.member((leader.id % 3) + 1)
    for (const [role, member, isWritten] of [
      ['leader', leader, false],
      ['follower', follower, false],
      ['leader', leader, true],
      ['follower', follower, true],
    ] as const) {
      const [before] = await underLoad(idle)
      const [during, taken] = await underLoad(() =>
        member.ask<BackupFigures>({ type: 'backup', isWritten }),
      )
      const [after] = await underLoad(idle)
      const p99Ms = (before.p99Ms + after.p99Ms) / 2
      results.push({
        name: `backup of the ${role}, ${isWritten ? 'to the disk with all logs' : 'only read'}`,
        conditions: `1,000,000 znodes, ${String(writesPerSecond)} writes/s`,
        figures: {
          s: taken.seconds,
          MiB: taken.bytes / 2 ** 20,
          'ms p99 without': p99Ms,
          'ms p99 during': during.p99Ms,
          '× p99': during.p99Ms / p99Ms,
          'ms worst without': Math.max(before.worstMs, after.worstMs),
          'ms worst during': during.worstMs,
        },
      })
    }
    return results
  } finally {
    await tree.end()
  }
}

export const backupBench: Bench = {
  name: 'backup',
  about: 'a backup of a million znodes during writes',
  async run({ runs, seconds }) {
    const results: (readonly Figures[])[] = []
    for (let index = 0; index < runs; index += 1) results.push(await measure(seconds))
    return medianRun(results)
  },
}
