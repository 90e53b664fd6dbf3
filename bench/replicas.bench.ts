/** What each further replica costs the leader: one ensemble with discovery, which grows by observers. */
import { Ensemble, type Member } from '../test/support/processes/ensemble.ts'
import { sleep } from '../test/support/processes/waiting.ts'
import type { PeerRequest } from './ensemble-peer.ts'
import { benchDirectory, medianRun, type Bench, type Figures } from './harness.ts'
import { writeFigures, type LoadResult } from './load.ts'
import { benchLaunch } from './processes.ts'

const sizes = [3, 10, 30]
const callerCounts = [1, 64]
/** Many processes that start at once would take the cores from the leader. */
const maxStartCount = 4
const warmUpSeconds = 3

type Replica = Member<PeerRequest>

interface Roles {
  readonly leader: Replica
  readonly caller: Replica
  readonly others: readonly Replica[]
}

/** Returns the CPU time in µs, or the memory: of the leader, and the mean of the others. */
async function usedBy(
  { leader, others }: Roles,
  type: 'cpu' | 'resident-bytes',
): Promise<readonly [leader: number, others: number]> {
  const asked = [leader, ...others].map((replica) => replica.ask<number>({ type }))
  const [first = Number.NaN, ...rest] = await Promise.all(asked)
  return [first, rest.reduce((sum, one) => sum + one, 0) / rest.length]
}

async function idle(roles: Roles, seconds: number): Promise<Record<string, number>> {
  const [leaderBefore, othersBefore] = await usedBy(roles, 'cpu')
  const begunMs = performance.now()
  await sleep(seconds * 1_000)
  const [leader, others] = await usedBy(roles, 'cpu')
  const microsPerPercent = (performance.now() - begunMs) * 10
  const [leaderBytes, othersBytes] = await usedBy(roles, 'resident-bytes')
  return {
    '% of a core, leader': (leader - leaderBefore) / microsPerPercent,
    '% of a core, others': (others - othersBefore) / microsPerPercent,
    'MiB, leader': leaderBytes / 2 ** 20,
    'MiB, others': othersBytes / 2 ** 20,
  }
}

async function writes(
  roles: Roles,
  callers: number,
  seconds: number,
): Promise<Record<string, number>> {
  const [leaderBefore, othersBefore] = await usedBy(roles, 'cpu')
  const result = await roles.caller.ask<LoadResult>({ type: 'writes', callers, seconds })
  const [leader, others] = await usedBy(roles, 'cpu')
  // The CPU time includes the warm-up, a tenth of the time. The count of operations does not.
  const operations = result.operations * 1.1
  return {
    ...writeFigures(result),
    'µs CPU, leader': (leader - leaderBefore) / operations,
    'µs CPU, others': (others - othersBefore) / operations,
  }
}

async function prepared(caller: Replica): Promise<Replica> {
  await caller.ask({ type: 'prepare' })
  return caller
}

async function measure(seconds: number): Promise<readonly Figures[]> {
  const replicas: Ensemble<PeerRequest> = new Ensemble({
    parent: benchDirectory(),
    // With NODE_EXTRA_CA_CERTS, for example, each start would take a quarter longer.
    launch: async () => ({ ...(await benchLaunch('ensemble-peer.ts')), env: {} }),
    started(replica) {
      // Later replicas are not listed, or the first three could not bootstrap. They ask the leader themselves.
      const ensemble = replicas.members.map(({ address }) => `${address.host}:${address.port}`)
      const { host, port } = replica.address
      const options = { dir: replica.dir, ensemble, listen: { host, port }, secret: 'bench' }
      return replica.ask({ type: 'open', options })
    },
    leads: async (replica) => (await replica.ask({ type: 'role' })) === 'leader',
  })
  const results: Figures[] = []
  let caller: Replica | undefined
  try {
    for (const size of sizes) {
      while (replicas.up.length < size) {
        const added = await replicas.add(Math.min(maxStartCount, size - replicas.up.length))
        await Promise.all(added.map((replica) => replica.start()))
      }
      const leader = await replicas.leader()
      caller ??= await prepared(replicas.member(leader.id === 1 ? 2 : 1))
      const others = replicas.up.filter((one) => one !== leader && one !== caller)
      const roles = { leader, caller, others }
      const conditions = `${size} replicas`
      await writes(roles, 8, warmUpSeconds)
      for (const callers of callerCounts) {
        const figures = await writes(roles, callers, seconds)
        results.push({ name: `set, ${callers} outstanding`, conditions, figures })
      }
      // Observers can be behind, and V8 still compiles.
      await sleep(1_000)
      results.push({ name: 'idle', conditions, figures: await idle(roles, seconds) })
      if (leader === caller || leader !== (await replicas.leader())) {
        console.log(`  the leader has changed: ignore the figures for ${conditions}`)
      }
    }
    return results
  } finally {
    await replicas.end()
  }
}

export const replicasBench: Bench = {
  name: 'replicas',
  about: "the leader's cost with 3, 10 and 30 replicas, of which three vote",
  async run({ seconds, runs }) {
    const results: (readonly Figures[])[] = []
    for (let index = 0; index < runs; index += 1) results.push(await measure(seconds))
    return medianRun(results)
  },
}
