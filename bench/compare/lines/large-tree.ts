/** A million znodes of 100 B: the memory of a member, and the time of its restart. */
import { inRounds, portsOf, type Contender } from './contenders.ts'
import { residentBytesOf } from './resources.ts'
import type { Line } from './all-lines.ts'

const znodes = 1_000_000

export const largeTreeLine: Line = {
  name: 'large-tree',
  async measure(contenders, { rounds }) {
    const memory: Record<string, readonly number[]> = {}
    for (const { name, ensemble, load } of contenders) {
      await load.ask({ type: 'connect', ports: await portsOf(ensemble), connections: 30 })
      await load.ask({ type: 'fill', znodes })
      memory[name] = ensemble.members.map((member) => residentBytesOf(member.process.pid) / 2 ** 20)
      await load.ask({ type: 'connect', ports: await portsOf(ensemble), connections: 0 })
    }
    const restarts = await inRounds(contenders, rounds, restartFollower)
    return [
      { title: 'memory with 1,000,000 znodes', unit: 'MiB', kind: 'result', rounds: memory },
      { title: 'restart with 1,000,000 znodes', unit: 's', kind: 'result', rounds: restarts },
    ]
  },
}

/** Kills a follower. Returns the seconds from its start until it accepts a write. */
async function restartFollower({ ensemble, load }: Contender): Promise<number> {
  const follower = ensemble.member(((await ensemble.leader()).id % 3) + 1)
  await follower.kill()
  const begunMs = performance.now()
  const started = follower.start()
  await load.ask({ type: 'first-write', ports: [follower.clientPort] })
  const tookMs = performance.now() - begunMs
  await started
  return tookMs / 1_000
}
