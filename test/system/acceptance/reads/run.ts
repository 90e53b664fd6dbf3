/**
 * `npm run suite -- reads [--short] [--repeat N] [names]`: replicas read and write a map with default options, and suffer one fault
 * at a time. Their calls must be linearizable. `SEED` repeats the faults. Needs a build, root, iproute2 and `minio`, or PostgreSQL
 * with `CLOUD=postgres`. The short form takes a few of the faults, and no rollout.
 */
import { until } from '../../../support/processes/waiting.ts'
import { lastRelease } from '../../../support/releases.ts'
import type { Random } from '../../faults/random.ts'
import {
  faultsOfAll,
  faultsOfOne,
  plan,
  seeded,
  silences,
  suffer,
  type Planned,
} from '../harness/faults.ts'
import { pairingMs, type Fleet } from '../harness/fleet.ts'
import { program, type StepsOf } from '../harness/program.ts'
import { runSuite, type Say } from '../harness/runner.ts'
import { isolate } from '../harness/subnet.ts'

interface Extent {
  /** The most faults of each duration. */
  readonly maxFaultCount: number
  readonly hasRollouts: boolean
  /** So many calls must succeed on one or two replicas, and ten times as many on three. */
  readonly minCallCount: number
}

/** Around the end of a read lease. */
const shortMs = [350, 700] as const
/** Beyond an election, and beyond the replacement of a silent voter. */
const longMs = [2_500, 6_000] as const
/** Around the end of the lease on a database. */
const beyondLeaseMs = [8_000, 14_000] as const

/** Waits until every replica holds a lease. A replica that has lagged gets none for 10 s. */
async function leased(fleet: Fleet): Promise<void> {
  for (const id of fleet.ids)
    await until(`replica ${id} reads from memory`, () => fleet.call(id, 'readsFromMemory'))
}

async function sufferWithLeases(fleet: Fleet, faults: readonly Planned[], say: Say): Promise<void> {
  for (const fault of faults) {
    await leased(fleet)
    await suffer(fleet, fault, say)
    await fleet.settled(pairingMs)
  }
}

/** Too few replicas for a majority that outlasts a fault. So they are also hit all at once. */
function few(replicaCount: 1 | 2): StepsOf<Extent> {
  return async (fleet, say, { maxFaultCount, minCallCount }) => {
    const random = seeded(say)
    fleet.workloads = ['owners', 'map']
    fleet.minAnswerCount = minCallCount
    await fleet.start(replicaCount)
    const roles = replicaCount === 1 ? (['leader'] as const) : undefined
    const plans = [
      plan(random, faultsOfOne, [longMs], roles),
      plan(random, silences, [beyondLeaseMs], roles),
      plan(random, faultsOfAll, [longMs], ['leader']),
    ]
    for (const faults of plans) await sufferWithLeases(fleet, faults.slice(0, maxFaultCount), say)
  }
}

/** Starts three replicas of the last release, and replaces them with this version. Two faults hit them meanwhile. */
async function upgrade(fleet: Fleet, random: Random, say: Say): Promise<void> {
  await fleet.use(lastRelease)
  await fleet.start(3)
  await fleet.settled()

  await fleet.use('current')
  const faults = plan(random, silences, [longMs]).slice(0, 2)
  for (const id of fleet.ids) {
    await fleet.start()
    await fleet.stop([id])
    say(`replica ${id} of ${lastRelease} is replaced`)
    const fault = faults.pop()
    if (fault !== undefined) await suffer(fleet, fault, say)
    await fleet.settled(pairingMs)
  }
}

/** They are upgraded from the last release before the faults, and rolled out again afterwards. */
const three: StepsOf<Extent> = async (fleet, say, { maxFaultCount, hasRollouts, minCallCount }) => {
  const random = seeded(say)
  fleet.workloads = ['owners', 'map']
  fleet.minAnswerCount = 10 * minCallCount
  await (hasRollouts ? upgrade(fleet, random, say) : fleet.start(3))

  // Only a lease's end keeps this follower from old reads, so the short form always has it.
  const outlastsLease: Planned = { name: 'is cut off', role: 'follower', durationMs: longMs[0] }
  const plans = [
    [outlastsLease],
    plan(random, silences, [shortMs]),
    plan(random, faultsOfOne, [longMs]),
  ]
  for (const faults of plans) await sufferWithLeases(fleet, faults.slice(0, maxFaultCount), say)

  await leased(fleet)
  if (hasRollouts) {
    await fleet.roll()
    await leased(fleet)
    say('all replicas are replaced again')
  }
}

isolate()
await runSuite(
  { one: program(few(1)), two: program(few(2)), three: program(three) },
  {
    full: { maxFaultCount: Infinity, hasRollouts: true, minCallCount: 10_000 },
    short: { maxFaultCount: 1, hasRollouts: false, minCallCount: 200 },
  },
)
