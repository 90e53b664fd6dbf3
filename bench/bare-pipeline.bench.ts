/**
 * The upper limit for the `ensemble` bench: Conclave's log and links move the same pages between three
 * processes, with nothing else on top.
 */
import { mkdirSync } from 'node:fs'
import { Ensemble } from '../test/support/processes/ensemble.ts'
import type { BareRequest } from './bare-peer.ts'
import { benchDirectory, medianRun, type Bench, type Figures } from './harness.ts'
import { callerCounts, warmUpSeconds, writeFigures, type LoadResult } from './load.ts'
import { benchLaunch } from './processes.ts'

async function measure(seconds: number): Promise<readonly Figures[]> {
  const peers = await Ensemble.start<BareRequest>({
    parent: benchDirectory(),
    launch: () => benchLaunch('bare-peer.ts'),
    started(member) {
      const { id, dir, ensemble } = member.options
      mkdirSync(dir)
      return member.ask({ type: 'open', id, dir, peers: ensemble })
    },
  })
  try {
    const leader = peers.member(3)
    const results: Figures[] = []
    for (const callers of callerCounts) {
      await leader.ask({ type: 'writes', callers, seconds: warmUpSeconds })
      const result = await leader.ask<LoadResult & { syncs: number }>({
        type: 'writes',
        callers,
        seconds,
      })
      results.push({
        name: `bare, ${callers.toLocaleString('en')} outstanding`,
        conditions: '100 B, 3 processes, log and links only',
        figures: writeFigures(result),
      })
    }
    return results
  } finally {
    await peers.end()
  }
}

export const bareBench: Bench = {
  name: 'bare-pipeline',
  about: 'the log and the links alone: the limit for the ensemble',
  async run({ seconds, runs }) {
    const results: (readonly Figures[])[] = []
    for (let index = 0; index < runs; index += 1) results.push(await measure(seconds))
    return medianRun(results)
  },
}
