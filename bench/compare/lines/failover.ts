/** The time from `kill -9` of the leader until the other members accept a write. */
import { inRounds, type Contender } from './contenders.ts'
import type { Line } from './all-lines.ts'

export const failoverLine: Line = {
  name: 'failover',
  async measure(contenders, { rounds }) {
    const measured = await inRounds(contenders, rounds, killLeader)
    return [
      { title: 'write after kill -9 of the leader', unit: 'ms', kind: 'result', rounds: measured },
    ]
  },
}

/** Returns the time in ms. The killed member runs again afterwards. */
async function killLeader({ ensemble, load }: Contender): Promise<number> {
  const leader = await ensemble.leader()
  const others = ensemble.members.filter((member) => member !== leader)
  const begunMs = performance.now()
  const killed = leader.kill()
  await load.ask({ type: 'first-write', ports: others.map(({ clientPort }) => clientPort) })
  const tookMs = performance.now() - begunMs
  await killed
  await leader.start()
  return tookMs
}
