/**
 * How short can the timeout of a session be? Three services write while eight threads compete for each core.
 * No session may be lost, and no leader.
 */
import { availableParallelism } from 'node:os'
import type { ServiceProcess } from '../test/support/processes/service-process.ts'
import type { Bench, Figures } from './harness.ts'
import { startScript } from './processes.ts'
import type { ServiceRequest } from './service-peer.ts'
import { statusesOf, startServices, write } from './services.ts'

const silentPeerTimes = [1_000, 500, 250, 100] as const
/** Threads per core that keep it busy. */
const spinnersPerCore = 8

async function measure(silentPeerMs: number, seconds: number): Promise<Figures> {
  const timing = { silentPeerMs, heartbeatMs: silentPeerMs / 10 }
  const services = await startServices({ thread: 'worker', timing })
  const spinners: ServiceProcess<ServiceRequest>[] = []
  try {
    const before = await statusesOf(services)
    for (let count = 0; count < spinnersPerCore * availableParallelism(); count += 1) {
      spinners.push(await startScript<ServiceRequest>('service-peer.ts'))
    }
    const spinning = Promise.all(
      spinners.map((one) => one.ask({ type: 'spin', seconds: seconds + 1 })),
    )
    const writing = write(services, seconds, -1, { type: 'none' }, 3 * silentPeerMs)
    const [results] = await Promise.all([writing, spinning])
    const after = await statusesOf(services)
    return {
      name: `sessions of ${(3 * silentPeerMs).toLocaleString('en')} ms`,
      conditions: `silentPeerMs ${String(silentPeerMs)}, 3 × 8 callers write`,
      figures: {
        elections: Math.max(...after.map(({ epoch }) => epoch)) - (before[0]?.epoch ?? 0),
        'sessions lost': results.filter(({ failed }) => failed > 0).length,
        'lost writes': results.reduce((sum, { lost }) => sum + lost, 0),
        'ms longest write': Math.max(...results.map(({ longestMs }) => longestMs)),
      },
    }
  } finally {
    await Promise.all(spinners.map((one) => one.kill()))
    await services.end()
  }
}

export const shortSessionsBench: Bench = {
  name: 'short-sessions',
  about: `sessions of several timeouts while ${String(spinnersPerCore)} threads want each core, for 60 s each`,
  async run() {
    const results: Figures[] = []
    for (const silentPeerMs of silentPeerTimes) results.push(await measure(silentPeerMs, 60))
    return results
  },
}
