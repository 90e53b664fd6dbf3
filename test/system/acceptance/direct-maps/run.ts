/**
 * `npm run suite -- cache [--short] [--repeat N]`: two replicas on PostgreSQL read and write a direct map, and are killed, frozen
 * and rolled out. Their writes and hits must be linearizable, so no hit has a value that a finished write had replaced. Needs a
 * build, root, iproute2 and PostgreSQL. The short form has one rollout, and two faults that `SEED` chooses.
 */
import assert from 'node:assert/strict'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { roles, seeded, suffer } from '../harness/faults.ts'
import { pairingMs, type Fleet } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'
import { program, type StepsOf } from '../harness/program.ts'
import { runSuite, type Say } from '../harness/runner.ts'
import { isolate } from '../harness/subnet.ts'

interface Extent {
  readonly minHitCount: number
  /** Without a limit, each fault hits the leader once, and the follower once. */
  readonly maxFaultCount: number
  /** Whether the replicas are also rolled out before the faults. */
  readonly rollsOutFirst: boolean
}

/** A new replica makes so many reads of the catalogue's 1,000 keys before the old one stops, however busy the machine is. */
const overlapReadCount = 3_000

/** The freezes outlast a read lease, and an election. */
const faults = [
  { name: 'is killed, and restarts', durationMs: 2_000 },
  { name: 'is frozen', durationMs: 700 },
  { name: 'is frozen', durationMs: 5_000 },
] as const

/** Waits for the reads of the newest replica, and describes them. */
async function browse(fleet: Fleet): Promise<string> {
  for (const fromMs = nowMs(); ;) {
    await sleep(100)
    const { readCount, hitCount } = await fleet.call(fleet.ids.at(-1)!, 'browsed')
    if (readCount < overlapReadCount) continue
    return `a new replica has ${hitCount} hits in its first ${readCount} reads of the catalogue, within ${seconds(nowMs() - fromMs)}`
  }
}

/** Writes the catalogue, replaces both replicas, and reports how much of it the new ones have. */
async function rollOut(fleet: Fleet, say: Say): Promise<void> {
  const old = await fleet.settled(pairingMs)
  await fleet.call(old[0]!, 'fillCatalogue')
  for (const id of old) {
    await fleet.start()
    say(await browse(fleet))
    await fleet.stop([id])
  }
  const [leader = 0] = await fleet.settled(pairingMs)
  const share = await fleet.call(leader, 'shareOfCatalogue')
  say(`after a rollout of both replicas, ${(100 * share).toFixed(1)} % of the catalogue are hits`)
  assert(share > 0.5, 'the rollout has lost most of the values')
}

async function hitsOf(fleet: Fleet): Promise<number> {
  const counts = await Promise.all(fleet.ids.map((id) => fleet.call(id, 'hits')))
  return counts.reduce((sum, count) => sum + count, 0)
}

const two: StepsOf<Extent> = async (fleet, say, { minHitCount, maxFaultCount, rollsOutFirst }) => {
  fleet.workloads = ['numbers', 'cache']
  fleet.minAnswerCount = minHitCount
  await fleet.start(2)
  if (rollsOutFirst) await rollOut(fleet, say)
  const all = faults.flatMap((fault) => roles.map((role) => ({ ...fault, role })))
  for (const fault of seeded(say).shuffled(all).slice(0, maxFaultCount))
    await suffer(fleet, fault, say)

  const missingCount = minHitCount - (await hitsOf(fleet))
  await rollOut(fleet, say)
  const isEnough = async (): Promise<boolean> => {
    await sleep(1_000)
    return (await hitsOf(fleet)) >= missingCount
  }
  await until(`there are ${missingCount} more hits`, isEnough, pairingMs)
}

isolate()
await runSuite(
  { two: program(two, { storage: 'postgres' }) },
  {
    full: { minHitCount: 100_000, maxFaultCount: Infinity, rollsOutFirst: true },
    short: { minHitCount: 5_000, maxFaultCount: 2, rollsOutFirst: false },
  },
)
