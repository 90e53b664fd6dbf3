/** Many contenders for one lock, over three peers: the time from a release to the next owner. */
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { open, type Session, type Watch } from 'conclave'
import { Lock } from 'conclave/recipes'
import { freePorts } from '../test/support/processes/free-ports.ts'
import { benchDirectory, medianRun, type Bench, type Figures } from './harness.ts'
import { Latencies } from './latencies.ts'

const contenderCount = 200

/** Returns the session with watches that count their changes. */
function counting(session: Session, onChange: () => void): Session {
  return new Proxy(session, {
    get(target, name) {
      const member: unknown = Reflect.get(target, name, target)
      if (typeof member !== 'function') return member
      return (...args: unknown[]): unknown => {
        const result: unknown = Reflect.apply(member, target, args)
        return name === 'watch' ? countChanges(result as Watch, onChange) : result
      }
    },
  })
}

function countChanges(watch: Watch, onChange: () => void): Watch {
  const counted: Watch = {
    async next() {
      const result = await watch.next()
      if (result.done !== true) onChange()
      return result
    },
    return: () => watch.return(),
    [Symbol.asyncIterator]: () => counted,
    [Symbol.asyncDispose]: () => watch[Symbol.asyncDispose](),
  }
  return counted
}

async function measure(seconds: number): Promise<readonly Figures[]> {
  const ports = await freePorts(3)
  const ensemble = ports.map((port, index) => ({ id: index + 1, host: '127.0.0.1', port }))
  const dir = mkdtempSync(join(benchDirectory(), 'locks-'))
  const peers = await Promise.all(
    ensemble.map(({ id }) => open({ id, dir: join(dir, String(id)), ensemble, secret: 'bench' })),
  )
  const sessions = await Promise.all(peers.map((peer) => peer.session()))
  const handOvers = new Latencies()
  const writes = new Latencies()
  const stopping = new AbortController()
  let eventCount = 0
  let releasedAtMs: number | undefined
  const contend = async (index: number): Promise<void> => {
    const session = counting(sessions[index % 3] as Session, () => (eventCount += 1))
    const lock = new Lock(session, '/bench')
    while (!stopping.signal.aborted) {
      const held = await lock.acquire()
      const nowMs = performance.now()
      if (releasedAtMs !== undefined) handOvers.add(nowMs - releasedAtMs)
      releasedAtMs = performance.now()
      await held.release()
    }
  }
  await sessions[0]?.create('/written')
  const untilMs = performance.now() + 1_000
  while (performance.now() < untilMs) {
    const beganMs = performance.now()
    await sessions[0]?.set('/written', '')
    writes.add(performance.now() - beganMs)
  }
  const contenders = Array.from({ length: contenderCount }, (_, index) => contend(index))
  await new Promise((resolve) => setTimeout(resolve, seconds * 1_000))
  stopping.abort()
  await Promise.all(contenders)
  await Promise.all(peers.map((peer) => peer.close()))
  const { p50Ms, p99Ms } = handOvers.percentiles()
  const write = writes.percentiles()
  return [
    {
      name: 'one write, for comparison',
      conditions: '3 peers, 1 caller',
      figures: { 'ms p50': write.p50Ms, 'ms p99': write.p99Ms },
    },
    {
      name: 'hand-over',
      conditions: `3 peers, ${contenderCount} contenders`,
      figures: {
        'ms p50': p50Ms,
        'ms p99': p99Ms,
        'watch events per hand-over': eventCount / handOvers.count,
      },
    },
  ]
}

export const locksBench: Bench = {
  name: 'locks',
  about: 'one lock with many contenders: from a release to the next owner',
  async run({ seconds, runs }) {
    const results: (readonly Figures[])[] = []
    for (let index = 0; index < runs; index += 1) results.push(await measure(seconds))
    return medianRun(results)
  },
}
