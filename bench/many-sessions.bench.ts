/**
 * One peer has 10,000 sessions and 10,000 watches. Another peer with 5,000 sessions is killed, so all of these
 * expire at once. Measures whether the first peer loses sessions, and how long its writes take.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { medianRun, type Bench, type Figures } from './harness.ts'
import { startPeers } from './processes.ts'
import type { ExpiryFigures, SessionsRequest } from './sessions-peer.ts'

const healthy = 10_000
const watches = 10_000
const doomed = 5_000
const sessionTimeoutMs = 10_000

async function measure(): Promise<readonly Figures[]> {
  const peers = await startPeers<SessionsRequest>('sessions-peer.ts', { thread: 'inline' })
  try {
    const leader = await peers.leader()
    const [host, other] = peers.members.filter((member) => member !== leader)
    if (host === undefined || other === undefined) throw new Error('there are no two followers')
    const begun = performance.now()
    const opening = { type: 'sessions', sessionTimeoutMs } as const
    await host.ask({ ...opening, count: healthy, under: '/healthy' })
    const openedMs = performance.now() - begun
    await other.ask({ ...opening, count: doomed, under: '/doomed' })
    await host.ask({ type: 'watches', count: watches, under: '/doomed' })
    await host.ask({ type: 'load' })
    await sleep(2_000)
    await other.kill()
    await sleep(sessionTimeoutMs + 5_000)
    const { lost, suspended, reported, reportedWithinMs, writes, worstMs } =
      await host.ask<ExpiryFigures>({ type: 'stop' })
    return [
      {
        name: 'sessions opened, with an ephemeral',
        conditions: `${healthy.toLocaleString('en')} on one peer, 256 at a time`,
        figures: { 'session/s': healthy / (openedMs / 1_000) },
      },
      {
        name: `${doomed.toLocaleString('en')} sessions expire at once`,
        conditions: `${healthy.toLocaleString('en')} others, ${watches.toLocaleString('en')} watches, 1 writer`,
        figures: {
          'healthy sessions lost': lost,
          'ever suspended': suspended,
          'deletions reported': reported,
          'ms from first to last': reportedWithinMs,
          writes,
          'ms worst write': worstMs,
        },
      },
    ]
  } finally {
    await peers.end()
  }
}

export const manySessionsBench: Bench = {
  name: 'many-sessions',
  about: 'thousands of sessions and watches on one peer, and thousands that expire at once',
  async run({ runs }) {
    const results: (readonly Figures[])[] = []
    for (let index = 0; index < runs; index += 1) results.push(await measure())
    return medianRun(results)
  },
}
