/**
 * `npm run suite -- reads [--short] [--repeat N] [names]`: replicas read and write a map with default options, with the fleet of
 * ../registry, and suffer one fault at a time. Their calls must be linearizable. `SEED` repeats the faults. Needs a build, root,
 * iproute2 and `minio`, or PostgreSQL with `CLOUD=postgres`. The short form takes a few of the faults, and no rollout.
 */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { checkBlackBox } from '@conclave/sim'
import { bundled } from '../../../support/processes/one-file.ts'
import { sleep, until } from '../../../support/processes/waiting.ts'
import { lastRelease } from '../../../support/releases.ts'
import { seed } from '../../../support/seed.ts'
import { Random } from '../../faults/random.ts'
import { readRecordings } from '../../faults/recorder.ts'
import { faultsOfAll, kills, silences } from '../registry/faults.ts'
import { pairingMs, releasedReplica, type Fleet } from '../registry/fleet.ts'
import { seconds } from '../registry/history.ts'
import { program, type StepsOf } from '../registry/program.ts'
import { isolate } from '../registry/subnet.ts'
import { Runner } from '../runner.ts'
import { emptyMap } from './map-history.ts'
import type { Request } from './map-replica.ts'

type Say = (line: string) => void

interface Extent {
  /** The most faults of each duration. */
  readonly maxFaultCount: number
  readonly hasRollouts: boolean
  /** So many calls must succeed on one or two replicas, and ten times as many on three. */
  readonly minCallCount: number
}

interface Planned {
  readonly name: keyof typeof faults
  readonly role: 'leader' | 'follower'
  readonly durationMs: number
}

const replica = 'test/system/acceptance/reads/map-replica.ts'
const faults = { ...kills, ...silences }
/** Around the end of a read lease. */
const shortMs = [350, 700] as const
/** Beyond an election, and beyond the replacement of a silent voter. */
const longMs = [2_500, 6_000] as const
/** Around the end of the lease on a database. */
const beyondLeaseMs = [8_000, 14_000] as const

/** Returns each of the faults for each of the roles, in random order. */
function plan(
  random: Random,
  kinds: Partial<typeof faults>,
  [fromMs, upToMs]: readonly [number, number],
  roles: readonly Planned['role'][] = ['leader', 'follower'],
): Planned[] {
  const all = (Object.keys(kinds) as Planned['name'][]).flatMap((name) =>
    roles.map((role) => ({ name, role, durationMs: random.integer(fromMs, upToMs) })),
  )
  return random.shuffled(all)
}

async function suffer(fleet: Fleet, { name, role, durationMs }: Planned, say: Say): Promise<void> {
  const ids = await fleet.settled()
  const [victim = 0, ...others] = role === 'leader' ? ids : ids.toReversed()
  const end = await faults[name](fleet, victim, others)
  await sleep(durationMs)
  await end()
  await fleet.settled(pairingMs)
  say(`the ${role} ${victim} ${name}: ${seconds(durationMs)}`)
}

/** Waits until every replica holds a lease. A replica that has lagged gets none for 10 s. */
async function leased(fleet: Fleet): Promise<void> {
  const request: Request = 'reads-from-memory'
  for (const id of fleet.ids)
    await until(`replica ${id} reads from memory`, () => fleet.ask<boolean>(id, request, 20_000))
}

async function judge(fleet: Fleet, minCallCount: number, say: Say): Promise<void> {
  const { folder, ids } = fleet
  // The check blocks this process, through which the replicas reach their storage.
  await fleet.stop(ids)
  const files = readdirSync(folder).filter((name) => name.endsWith('.calls'))
  const { entries } = readRecordings(files.map((name) => join(folder, name)))
  const calls = entries.filter((one) => one.type === 'call')
  const answered = calls.filter(({ outcome }) => outcome === 'ok')
  const reads = answered.filter(({ operation }) => operation.type === 'get')
  const quick = reads.filter(({ calledAt, returnedAt }) => returnedAt! - calledAt <= 200)
  say(
    `${reads.length} reads, ${quick.length} of them within 0.2 ms; ${answered.length - reads.length} writes; ` +
      `${calls.length - answered.length} calls without a result`,
  )
  const { verdict, problems, undecided } = checkBlackBox([...emptyMap, ...calls])
  assert.equal(
    verdict,
    'ok',
    [...problems, ...undecided.map((one) => `undecided: ${one}`)].join('\n'),
  )
  assert(answered.length >= minCallCount, `fewer than ${minCallCount} calls have succeeded`)
  say('the history is linearizable')
}

function seeded(say: Say): Random {
  say(`SEED=${seed}`)
  return new Random(seed)
}

/** Too few replicas for a majority that outlasts a fault. So they are also hit all at once. */
function few(replicaCount: 1 | 2): StepsOf<Extent> {
  return async (fleet, say, { maxFaultCount, minCallCount }) => {
    const random = seeded(say)
    fleet.program = await bundled(replica)
    await fleet.start(replicaCount)
    const roles = replicaCount === 1 ? (['leader'] as const) : undefined
    const plans = [
      plan(random, faults, longMs, roles),
      plan(random, silences, beyondLeaseMs, roles),
    ]
    for (const fault of plans.flatMap((one) => one.slice(0, maxFaultCount))) {
      await leased(fleet)
      await suffer(fleet, fault, say)
    }
    for (const [name, fault] of random
      .shuffled(Object.entries(faultsOfAll))
      .slice(0, maxFaultCount)) {
      await leased(fleet)
      const end = await fault(fleet)
      await sleep(random.integer(...longMs))
      await end()
      await fleet.written()
      await fleet.settled(pairingMs)
      say(`all ${name}`)
    }
    await judge(fleet, minCallCount, say)
  }
}

/** Starts three replicas of the last release, and replaces them with the fleet's program. Two faults hit them meanwhile. */
async function upgrade(fleet: Fleet, random: Random, say: Say): Promise<void> {
  const current = fleet.program
  fleet.program = await releasedReplica(replica)
  await fleet.start(3)
  await fleet.settled()

  fleet.program = current
  const duringUpgrade = plan(random, silences, longMs).slice(0, 2)
  for (const id of fleet.ids) {
    await fleet.start()
    await fleet.stop([id])
    say(`replica ${id} of ${lastRelease} is replaced`)
    const fault = duringUpgrade.pop()
    if (fault !== undefined) await suffer(fleet, fault, say)
  }
}

/** They are upgraded from the last release before the faults, and rolled out again afterwards. */
const three: StepsOf<Extent> = async (fleet, say, { maxFaultCount, hasRollouts, minCallCount }) => {
  const random = seeded(say)
  fleet.program = await bundled(replica)
  await (hasRollouts ? upgrade(fleet, random, say) : fleet.start(3))

  // Only a lease's end keeps this follower from old reads, so the short form always has it.
  const outlastsLease: Planned = { name: 'is cut off', role: 'follower', durationMs: longMs[0] }
  const plans = [[outlastsLease], plan(random, silences, shortMs), plan(random, faults, longMs)]
  for (const fault of plans.flatMap((one) => one.slice(0, maxFaultCount))) {
    await leased(fleet)
    await suffer(fleet, fault, say)
  }

  await leased(fleet)
  if (hasRollouts) {
    await fleet.roll()
    await leased(fleet)
    say('all replicas are replaced again')
  }
  await judge(fleet, 10 * minCallCount, say)
}

isolate()
const programs = {
  one: program('ipv4', few(1)),
  two: program('ipv4', few(2)),
  three: program('ipv4', three),
}
const runner = new Runner<Extent>(
  programs,
  { maxFaultCount: Infinity, hasRollouts: true, minCallCount: 10_000 },
  { maxFaultCount: 1, hasRollouts: false, minCallCount: 200 },
)
await runner.run(runner.named.length > 0 ? runner.named : Object.keys(programs))
runner.finish()
