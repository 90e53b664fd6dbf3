/** Runs of formation under random faults. The seed decides the kind of run, and everything in it. */
import { losses } from './archive/losses.ts'
import { upheavals } from './archive/upheavals.ts'
import { ordinaryLife } from './life/life.ts'
import { operations, type Loss } from './operations.ts'
import { hasQuorum } from './oracle.ts'
import { databaseMishaps } from './registry/database-mishaps.ts'
import { mishaps } from './registry/mishaps.ts'
import { routeMishaps } from './routes/route-mishaps.ts'
import { smallDeploys } from './small-deploys.ts'
import { replaceAfterMs, World, type Replica } from './world.ts'

/**
 * How a run has ended: with one ensemble that has all writes; without a quorum of disks, and with that advice; or with two
 * ensembles of replicas that could not discover each other, which all report it.
 */
export type Ending = 'settled' | 'quorum lost' | 'two ensembles' | Loss | 'restored'

export interface Result {
  readonly ending: Ending | undefined
  readonly failure: string | undefined
  readonly world: World
}

const faultKinds = [bootstrapUnderFaults, churn, rollouts, returningReplicas]

/**
 * `faults`: disks, networks and discovery fail in any way. `operations`: what platforms do to a service with volumes.
 * `lags`: deploys of a small service, or one of the other runs, while single connections fall behind.
 * `disasters`: a service with a registry loses replicas and its bucket, disks hang or are corrupt, and operators interfere.
 * `registry`: partitions and frozen machines. Half of the seeds begin with two replicas.
 * `database`: the registry is a database, which goes back in time.
 * `life`: ordinary events of a service on a bucket (odd seeds) or a database, and kills at any moment.
 * `routes`: the direct links of a service on a database, and its tunnel, fail, return and flap.
 */
export const runKinds = [
  'faults',
  'operations',
  'lags',
  'disasters',
  'registry',
  'database',
  'life',
  'routes',
] as const
export type RunKind = (typeof runKinds)[number]

export async function runSeed(seed: number, kind: RunKind = 'faults'): Promise<Result> {
  // Few numbers, so that they are reused.
  const world = new World(seed, kind === 'faults' ? 9 : 20)
  const faults = faultKinds[seed % faultKinds.length] ?? churn
  const runs = {
    faults,
    operations,
    lags: underLags,
    disasters: seed % 4 === 0 ? upheavals : losses,
    registry: () => mishaps(world, seed % 4 < 2),
    database: () => databaseMishaps(world),
    life: () => ordinaryLife(world, seed % 2 === 0 ? 'database' : 'bucket'),
    routes: routeMishaps,
  }
  try {
    const ending = await runs[kind](world)
    world.checkHistories()
    return { ending, failure: undefined, world }
  } catch (error) {
    return { ending: undefined, failure: (error as Error).stack, world }
  } finally {
    world.end()
  }
}

function underLags(world: World): Promise<Ending> {
  world.delays.maxLagMs = world.pick([30, 100, 250])
  const others = [bootstrapUnderFaults, churn, returningReplicas, operations]
  return (world.pick([true, false]) ? smallDeploys : world.pick(others))(world)
}

/** Replicas start one by one, while they crash, lose their disks, and discovery errs. */
async function bootstrapUnderFaults(world: World): Promise<Ending> {
  const { random } = world
  spoilDiscovery(world)
  for (let count = random.integer(3, 6); count > 0; count -= 1) {
    await world.add({ zone: world.pick(['a', 'b', 'c']) })
    await world.advance(random.integer(0, 1_500))
  }
  for (let count = random.integer(0, 4); count > 0; count -= 1) {
    // Faults matter most in the moment after the first founder has entered.
    const hasEntered = (): boolean => world.statuses.some(({ ensembleId }) => ensembleId !== 0)
    await world.reaches(hasEntered, random.integer(0, 6_000))
    await world.advance(random.integer(0, 600))
    await fault(world)
  }
  return recoverFromFaults(world)
}

/** An ensemble has all kinds of faults. */
async function churn(world: World): Promise<Ending> {
  await world.addMany(world.random.integer(3, 5))
  await world.settle()
  spoilDiscovery(world)
  for (let count = world.random.integer(4, 12); count > 0; count -= 1) {
    await fault(world)
    await world.advance(world.random.integer(0, 2 * replaceAfterMs))
  }
  return recoverFromFaults(world)
}

/** Deploys that close their replicas, and delete their disks. They must never lose the quorum, or fail a call. */
async function rollouts(world: World): Promise<Ending> {
  const { random } = world
  await world.addMany(3)
  await world.settle()
  const retire = async (replica: Replica): Promise<void> => {
    await world.sleep(random.integer(0, 1) * random.integer(0, 300))
    await world.close(replica)
    world.lose(replica)
  }
  for (let count = random.integer(2, 4); count > 0; count -= 1) {
    const isStopFirst = random.integer(0, 2) === 0
    if (isStopFirst) await retire(world.pick(world.running))
    const added = await world.addMany(isStopFirst ? 1 : random.integer(1, 4))
    await world.until('newcomers are ready', () => added.every(({ peer }) => peer.status().ready))
    const spared = random.integer(0, 1) === 0 ? added.slice(-3) : []
    const others = world.shuffled(world.running.filter((one) => !spared.includes(one)))
    await Promise.all(others.slice(0, world.running.length - 3).map(retire))
  }
  await world.settle()
  for (const replica of world.running) {
    const { failures, longestWriteMs } = world.oracle
    if (failures.has(replica)) throw new Error(`a call of ${world.nameOf(replica)} has failed`)
    const longestMs = longestWriteMs.get(replica) ?? 0
    if (longestMs >= 1_000) throw new Error(`a write has taken ${longestMs.toFixed(0)} ms`)
  }
  return 'settled'
}

/** Voters are cut off or stopped until others have their numbers. Then they return together, to each other first. */
async function returningReplicas(world: World): Promise<Ending> {
  const { random } = world
  await world.addMany(4)
  await world.settle()
  const away: Replica[] = []
  for (let count = random.integer(2, 4); count > 0; count -= 1) {
    await world.until('a leader', () => world.voters.length > 0)
    const replica = world.pick(world.voters)
    away.push(replica)
    world.crash(replica)
    for (let more = random.integer(1, 3); more > 0; more -= 1) {
      const passing = await world.add()
      await world.until('a newcomer is ready', () => passing.peer.status().ready)
      if (more > 1) await world.close(passing).then(() => world.lose(passing))
    }
    await world.until('a voter is replaced', () => world.isSettled())
  }
  const stale = [...away, ...world.shuffled(world.running).slice(0, random.integer(0, 1))]
  world.cutOff(stale)
  for (const replica of away) await world.start(replica)
  await world.advance(random.integer(500, 2 * replaceAfterMs))
  return recoverFromFaults(world)
}

/** Causes one random fault. */
async function fault(world: World): Promise<void> {
  const { random, running } = world
  const stopped = world.replicas.filter((one) => !one.isRunning)
  const freePorts = [1, 2, 3, 4, 5, 6, 7, 8].filter((port) => !world.ports.includes(port))
  const victim =
    running.length === 0
      ? undefined
      : world.pick(random.integer(0, 1) === 0 && world.voters.length > 0 ? world.voters : running)
  const faults: (() => unknown)[] = [() => world.heal()]
  if (victim !== undefined) {
    faults.push(
      () => world.crash(victim),
      () => world.lose(victim),
      () => world.close(victim),
      () => world.cutOff(world.shuffled(running).slice(0, random.integer(1, 2))),
      () => world.cutOff([victim], [world.pick(running)]),
      async () => {
        victim.pause()
        await world.advance(random.integer(100, 2 * replaceAfterMs))
        victim.resume()
      },
    )
  }
  // Addresses are reused: by new disks, and by old ones that had another.
  if (freePorts.length > 0 && world.replicas.length < 7) {
    const add = (): unknown => world.add({}, world.pick(freePorts))
    faults.push(add, add)
  }
  if (freePorts.length > 0 && stopped.length > 0) {
    const start = (): unknown => world.start(world.pick(stopped), world.pick(freePorts))
    faults.push(start, start)
  }
  await world.pick(faults)()
}

/** From now on, a replica's answers may be partial, stale, slow or failing, each for some seconds. */
function spoilDiscovery(world: World): void {
  const { random } = world
  const answers = new Map<Replica, { untilMs: number; answer: () => Promise<readonly number[]> }>()
  const choose = (): (() => Promise<readonly number[]>) => {
    const then = world.ports
    const hidden = then.filter(() => random.integer(0, 1) === 0)
    return world.pick([
      async () => world.ports,
      async () => world.ports,
      async () => world.ports,
      async () => then,
      async () => world.ports.filter((port) => !hidden.includes(port)),
      async () => [],
      () => world.sleep(random.integer(0, 4_000)).then(() => then),
      () => Promise.reject(new Error('SERVFAIL')),
    ])
  }
  let shared = { untilMs: 0, answer: choose() }
  world.dns = (asker) => {
    const fresh = (): typeof shared => ({
      untilMs: world.nowMs + random.integer(500, 8_000),
      answer: choose(),
    })
    if (shared.untilMs < world.nowMs) shared = fresh()
    // Most replicas ask the same server.
    const isOver = (answers.get(asker)?.untilMs ?? -1) < world.nowMs
    if (isOver) answers.set(asker, random.integer(0, 2) === 0 ? fresh() : shared)
    return (answers.get(asker) ?? shared).answer()
  }
}

/** Ends all faults, starts every disk that is left, and checks what becomes of the replicas. */
async function recoverFromFaults(world: World): Promise<Ending> {
  world.heal()
  world.dns = () => world.ports
  for (const replica of world.replicas.filter((one) => !one.isRunning)) {
    await world.start(replica, Math.max(20, ...world.ports) + 1)
  }
  while (world.replicas.length < 3) await world.add({}, Math.max(20, ...world.ports) + 1)
  const isSplit = (): boolean => world.oracle.ensembles.size > 1
  const namesRecover = (): boolean =>
    world.statuses.every(({ waitsFor }) => waitsFor?.includes('conclave recover') === true)
  const isLost = (): boolean => !hasQuorum(world.replicas) && namesRecover()
  const isOver = (): boolean => world.isSettled() || isSplit() || isLost()
  await world.until('an end', isOver)
  // A probe that began before the healing can still time out, and change the advice for a moment.
  if (isLost()) await world.advance(2_500).then(() => world.until('an end', isOver))
  // The advice must last: nobody bootstraps later.
  if (isLost() && !(await world.reaches(() => !isLost(), 8_000))) return 'quorum lost'
  if (!isSplit()) await world.until('an end', () => world.isSettled() || isSplit())
  if (!isSplit()) return world.settle().then(() => 'settled')
  const led = (): Set<number> =>
    new Set(world.statuses.filter((one) => one.ready).map((one) => one.ensembleId))
  const isReported = (): boolean =>
    led().size < 2 || world.statuses.every((one) => !one.ready || one.otherEnsembles.length > 0)
  await world.advance(8_000)
  await world.until('the second ensemble is reported', isReported)
  return 'two ensembles'
}
