/**
 * The rows of the table of failures in docs/production/deploying.md. Each causes its event in a healthy service, and throws if writes
 * stop for longer than the row says. They check B14, U4, U9, U10, U12 and U15.
 */
import type { Outage } from '../archive/bucket.ts'
import type { Pod } from '../recovery/service.ts'
import type { Deployment } from './deployment.ts'

/** The pods write once a second, and may need a new session. */
const brieflyMs = 5_000
/** The times that the page states, in seconds. manual.test.ts finds each of them there. */
export const stated = {
  killedOfTwo: 2,
  silentOfTwo: 3,
  takeover: 40,
  afterLoss: 25,
  relief: 10,
  keepsLocks: 60,
}
/** The page says "about" before these two. */
const takeoverMs = stated.takeover * 1_000 + 5_000
const afterLossMs = stated.afterLoss * 1_000 + 2_000

/** The rows that random runs draw from. */
const drawn = {
  'a rollout, blue/green, scaling, an eviction': rollOut,
  'all replicas shut down gracefully, as in scaling to zero': stopInOrder,
  'one of three or more replicas is killed': killOne,
  'one of two replicas is killed': killOneOfTwo,
  'one of two replicas freezes, or is cut off': silenceOneOfTwo,
  'two of three voters are lost at once': loseVoters,
  'all replicas, or the only one, are killed and lose their disks': loseAll,
  'only the leader loses the shared storage': denyLeader,
  'the shared storage is down': denyAll,
}

/** All rows. The last two need a certain size or ending, so promises.deferred.test.ts goes through their cases. */
export const promises = {
  ...drawn,
  'all voters are cut off from both the shared storage and an observer': isolateVoters,
  'the shared storage is down, and a replica is lost': denyAllAndLoseOne,
}

/** Tests a random row. */
export async function keepPromise(deployment: Deployment): Promise<void> {
  const { world } = deployment
  const [row, test] = world.pick(Object.entries(drawn))
  deployment.calmDown()
  await deployment.settle()
  await world.until(
    'a backup without a failure',
    () => {
      const { failure, ageMs = Infinity } = world.leader?.peer.status().backup ?? {}
      // A request from before may still hang.
      const isOver = world.nowMs - deployment.bucket.lastFaultMs > 6_000
      return isOver && failure === undefined && ageMs < 11_000
    },
    130_000,
  )
  await world.advance(world.random.integer(1_500, 6_000))
  world.note(`row: ${row}`)
  try {
    await test(deployment)
    deployment.calmDown()
    await deployment.settle()
  } catch (cause) {
    throw new Error(`"${row}": ${(cause as Error).message}`, { cause })
  }
}

async function expectWrites({ world, service }: Deployment, forMs: number): Promise<void> {
  for (const endMs = world.nowMs + forMs; world.nowMs < endMs;) await service.timeToWrite(brieflyMs)
}

/** A takeover also waits for the longest session. */
function sessionMsIn({ bucket }: Deployment): number {
  return Math.max(0, bucket.head!.sessionMs - 10_000)
}

async function scaleTo(deployment: Deployment, count: number): Promise<void> {
  if (deployment.pods.length >= count) return
  await deployment.service.addMany(count - deployment.pods.length)
  await deployment.settle(30_000, deployment.deadIds)
}

/** The old pods' key may be revoked. */
async function rollOut(
  deployment: Deployment,
  outage = deployment.world.pick([undefined, undefined, 'refuses', 'read-only'] as const),
): Promise<void> {
  const { bucket, service, deadIds, pods } = deployment
  const owner = bucket.head?.lineage.at(-1)
  if (outage !== undefined) deployment.denyBucket(pods, outage)
  // A new member waits behind the writes that cannot be saved, until the lease has ended.
  if (!(await deployment.rollOut({}, outage === undefined ? 15_000 : 35_000))) {
    if (outage === undefined || !needsProof(deployment, service.pods.at(-1)!, pods[0]!))
      throw new Error('U4: the rollout is stuck')
    // Without a write of the old pods, the bucket could be a copy. So the new one waits until they have stopped.
    await deployment.retire(pods)
    return expectTakeover(deployment)
  }
  await deployment.settle(20_000, deadIds)
  if (bucket.head?.lineage.at(-1) !== owner) throw new Error('U4: the ensemble was replaced')
}

/** A worker behind a firewall may run on. */
async function stopInOrder(
  deployment: Deployment,
  hasWorker = deployment.world.pick([true, false]),
  pauseMs?: number,
): Promise<void> {
  const { world, service, pods } = deployment
  const workers = hasWorker ? [await deployment.addBehindFirewall()] : []
  await world.advance(workers[0] ? noticeMsOf(deployment, workers[0], pods[0]!) : 0)
  await deployment.retire(pods)
  await world.advance(pauseMs ?? world.pick([0, 0, workers.length * 35_000]))
  const { replica } = await service.add()
  await world.until(
    'the new replica',
    () => replica.isReady,
    10_000 + deployment.bucket.head!.sessionMs,
  )
  await deployment.retire(workers)
}

/**
 * Returns how long a worker may take to learn that it is cut off. With another route to a bucket, it joins only after a proof (U22),
 * so the leader cannot mark it before (U10). At the latest, it learns from the first renewal that it reads after 10 s (U5).
 */
function noticeMsOf(deployment: Deployment, worker: Pod, leader: Pod): number {
  return needsProof(deployment, worker, leader) ? 23_000 : 8_000
}

/** Returns true if the pod joins only after a write of the leader has shown that their routes lead to one bucket (U22). */
function needsProof({ bucket }: Deployment, pod: Pod, leader: Pod): boolean {
  return !bucket.database && bucket.routeOf(pod) !== bucket.routeOf(leader)
}

async function killOne(deployment: Deployment): Promise<void> {
  await scaleTo(deployment, 3)
  deployment.service.lose(deployment.world.pick(deployment.pods))
  await expectWrites(deployment, 5_000)
}

/** Throws unless a session of the pod, which it had before `fail`, writes within this time and stays alive. */
async function expectToContinue(
  deployment: Deployment,
  { replica }: Pod,
  withinMs: number,
  fail: () => void,
): Promise<void> {
  const { world } = deployment
  const session = await world.during(replica.inside.started.peer.session())
  let hasWritten = false
  fail()
  world.oracle.record(replica, session).then(
    () => (hasWritten = true),
    () => undefined,
  )
  await world.until('a write of the other replica', () => hasWritten, withinMs)
  if (await world.reaches(() => session.state !== 'connected', 4_000))
    throw new Error('U12: the other replica has not kept its session')
  await world.during(session.close())
}

/** The pair may come from a rollout, or be what a kill has left of three. */
async function killOneOfTwo(deployment: Deployment): Promise<void> {
  const { world, service } = deployment
  if (deployment.pods.length === 3) service.lose(world.pick(deployment.pods))
  await deployment.becomePair()
  if (world.pick([true, false]) && (await deployment.rollOut()))
    await world.until('a pair', () => deployment.isPair, 2 * brieflyMs + 3_000)
  const [victim, survivor] = world.shuffled(deployment.pods) as [Pod, Pod]
  await expectToContinue(deployment, survivor, stated.killedOfTwo * 1_000, () =>
    service.lose(victim),
  )
}

async function silenceOneOfTwo(deployment: Deployment): Promise<void> {
  const { world } = deployment
  await deployment.becomePair()
  const [victim, survivor] = world.shuffled(deployment.pods) as [Pod, Pod]
  const isFrozen = world.pick([true, false])
  await expectToContinue(deployment, survivor, stated.silentOfTwo * 1_000, () => {
    if (isFrozen) return victim.replica.pause()
    deployment.cutOff([victim])
    deployment.denyBucket([victim])
  })
  if (isFrozen) victim.replica.resume()
}

async function loseVoters(deployment: Deployment): Promise<void> {
  await scaleTo(deployment, 3)
  const { world, service, pods } = deployment
  const { voters } = world
  const victims = world.shuffled(pods.filter(({ replica }) => voters.includes(replica)))
  for (const pod of victims.slice(0, 2)) service.lose(pod)
  await expectTakeover(deployment)
}

async function loseAll(deployment: Deployment): Promise<void> {
  const { world, service, pods } = deployment
  for (const pod of pods) service.lose(pod)
  await service.addMany(world.pick([1, 1, 3]))
  await expectTakeover(deployment, deployment.entryKeys.length > 0 ? takeoverMs : afterLossMs)
}

/** Watchdogs and a few slow requests may delay it, but not for good. */
async function expectTakeover(deployment: Deployment, usualMs = takeoverMs): Promise<void> {
  const { world, service } = deployment
  const hindrance = world.pick(['none', 'watchdog', 'slow requests'])
  // "A new replica then waits a minute longer."
  const keepsEntry = hindrance !== 'none' && deployment.entryKeys.length > 0
  const yieldMs = keepsEntry || deployment.hasLateEntry ? 60_000 : 0
  await world.advance(500)
  if (hindrance === 'watchdog')
    deployment.watchOver(service.running, world.random.integer(18_000, 28_000))
  if (hindrance === 'slow requests')
    deployment.slowDownOneRequest(world.random.integer(22_000, 28_000))
  const withinMs =
    hindrance === 'none'
      ? usualMs + yieldMs + sessionMsIn(deployment)
      : 2 * (takeoverMs + yieldMs + sessionMsIn(deployment))
  const count = world.oracle.writeCount
  await world.until(
    `a write; hindrance: ${hindrance}`,
    () => world.oracle.writeCount > count,
    withinMs,
  )
}

async function denyLeader(deployment: Deployment): Promise<void> {
  await scaleTo(deployment, 3)
  const { world, pods } = deployment
  await expectToContinue(deployment, pods[1]!, stated.relief * 1_000, () =>
    deployment.denyBucket([pods[0]!], world.pick(['refuses', 'hangs', 'read-only'] as const)),
  )
}

async function denyAll(deployment: Deployment): Promise<void> {
  const { world, service, pods } = deployment
  const hasGrace = pods.length > 1 && deployment.deadIds.length === 0
  const session = await world.during(world.pick(pods).replica.inside.started.peer.session())
  deployment.denyBucket(pods, world.pick(['refuses', 'hangs', 'read-only'] as const))
  await world.advance(1_000)
  const count = world.oracle.writeCount
  const outageMs = world.pick([25_000, stated.keepsLocks * 1_000 - 1_000])
  if (await world.reaches(() => hasGrace && session.state !== 'connected', outageMs))
    throw new Error('U15: a session has not outlasted the outage')
  if (world.oracle.writeCount > count) throw new Error('B12: writes continue during the outage')
  deployment.denyBucket([])
  await service.timeToWrite(2 * brieflyMs)
  session.close().catch(() => undefined)
}

/** The service must have an observer. The warden fails the run if the voters serve beside it. */
async function isolateVoters(deployment: Deployment, outage: Outage = 'hangs'): Promise<void> {
  const { world, bucket, pods } = deployment
  const voters = pods.filter(({ replica }) => world.voters.includes(replica))
  const owner = bucket.head?.lineage.at(-1)
  deployment.cutOff(voters)
  deployment.denyBucket(voters, outage)
  const hasTakenOver = (): boolean =>
    bucket.head?.lineage.at(-1) !== owner &&
    pods.some((pod) => !voters.includes(pod) && pod.replica.isReady)
  await world.until('the observer takes over', hasTakenOver, takeoverMs + sessionMsIn(deployment))
  await expectWrites(deployment, 5_000)
}

/** The service must have several voters. */
async function denyAllAndLoseOne(
  deployment: Deployment,
  victim: Pod = deployment.pods[0]!,
  returning: 'storage' | 'replica' = 'storage',
): Promise<void> {
  const { world, service, pods } = deployment
  deployment.denyBucket(pods)
  if (returning === 'storage') service.lose(victim)
  else service.crash(victim)
  await world.advance(1_000)
  const count = world.oracle.writeCount
  await world.advance(25_000)
  if (world.oracle.writeCount > count) throw new Error('B12: writes continue during the outage')
  if (returning === 'replica') await service.start(victim).then(() => world.advance(15_000))
  deployment.denyBucket([])
  await service.timeToWrite(2 * brieflyMs)
}
