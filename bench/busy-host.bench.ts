/**
 * Peers on a machine that hashes passwords: 16 concurrent `pbkdf2` calls of about 100 ms keep libuv's thread
 * pool and every core busy. They run by turns in the leader's process and in a separate one, which uses the
 * same cores but not the leader's thread pool.
 */
import type { Bench, Figures } from './harness.ts'
import { startScript } from './processes.ts'
import type { ServiceRequest, WriteResult } from './service-peer.ts'
import { statusesOf, startServices, write } from './services.ts'

const calls = 16
/** Number of turns for each of the two. */
const turns = 3

async function measure(seconds: number): Promise<readonly Figures[]> {
  const services = await startServices({ thread: 'worker' })
  const beside = await startScript<ServiceRequest>('service-peer.ts')
  const results: Record<'inside' | 'beside', WriteResult[]> = { inside: [], beside: [] }
  try {
    const statuses = await statusesOf(services)
    const leader = statuses.findIndex(({ role }) => role === 'leader')
    await write(services, 2, leader, { type: 'none' })
    for (let turn = 0; turn < turns; turn += 1) {
      const time = seconds / turns
      const inside = await write(services, time, leader, { type: 'hash', calls })
      results.inside.push(...inside)
      const request: ServiceRequest = { type: 'hash', seconds: time, calls }
      const [others] = await Promise.all([
        write(services, time, leader, { type: 'none' }),
        beside.ask(request),
      ])
      results.beside.push(...others)
    }
    const after = await statusesOf(services)
    const elections = Math.max(...after.map(({ epoch }) => epoch)) - (statuses[0]?.epoch ?? 0)
    return [
      figuresOf("in the leader's process", results.inside, elections),
      figuresOf('in a process beside it', results.beside, elections),
    ]
  } finally {
    await beside.kill()
    await services.end()
  }
}

function figuresOf(name: string, results: readonly WriteResult[], elections: number): Figures {
  const worst = (of: (result: WriteResult) => number): number => Math.max(...results.map(of))
  return {
    name,
    conditions: `${String(calls)} pbkdf2 of 100 ms, 3 × 8 callers write`,
    figures: {
      elections,
      writes: results.reduce((sum, { writes }) => sum + writes, 0),
      'ms p50': worst(({ p50Ms }) => p50Ms),
      'ms p99': worst(({ p99Ms }) => p99Ms),
      'ms longest': worst(({ longestMs }) => longestMs),
      'lost writes': results.reduce((sum, { lost }) => sum + lost, 0),
    },
  }
}

export const busyHostBench: Bench = {
  name: 'busy-host',
  about: "an application keeps libuv's pool and all cores busy, for 30 s in each place",
  run: () => measure(30),
}
