/** Kills, pauses, partitions, outages of the database and takeovers, one after the other, while replicas and a client contend for locks. */
import { seeded, suffer, type FaultName } from '../harness/faults.ts'
import type { StepsOf } from '../harness/program.ts'

export interface Extent {
  readonly faultCount: number
}

const durationsMs = [500, 2_000, 5_000, 12_000]
const lasting: readonly FaultName[] = ['is frozen', 'is cut off', 'lose their storage']
const quick = ['is killed, and restarts', ...lasting, 'are killed, and restart'] as const
/** A takeover lasts longer than all others together, so it comes half as often. */
const cycle = [...quick, 'are cut off, and taken over', ...quick] as const

export function underFaults(replicaCount: number): StepsOf<Extent> {
  return async (fleet, say, { faultCount }) => {
    const random = seeded(say)
    fleet.workloads = ['locks']
    await fleet.start(replicaCount)
    await fleet.written([fleet.startClient().id])
    for (let at = 0; at < faultCount; at += 1) {
      const name = cycle[at % cycle.length]!
      const role = replicaCount === 1 || random.chance(0.7) ? 'leader' : 'follower'
      const durationMs = lasting.includes(name) ? random.pick(durationsMs) : 0
      await suffer(fleet, { name, role, durationMs }, say)
    }
  }
}
