/**
 * Random runs of a service with a registry: the disasters of `../recovery`, the loss of all replicas, and faults
 * of the bucket. In the end, one ensemble must serve, with every acknowledged write.
 */
import { Run } from '../recovery/disasters.ts'
import { factsOf } from '../recovery/referee.ts'
import { Service, type Pod } from '../recovery/service.ts'
import type { World } from '../world.ts'
import { Auditor } from './auditor.ts'
import { Bucket, type Outage } from './bucket.ts'
import { DurableWork } from './durable-work.ts'

/** A recovery, the hold of a claim that was abandoned, and a restore by the winner. */
const servesWithinMs = 130_000
const outages: readonly Outage[] = ['refuses', 'hangs', 'read-only']

export async function losses(world: World): Promise<'restored'> {
  world.writeMs = 1_500
  const bucket = new Bucket(world)
  const service = new Service(world, {}, bucket)
  const auditor = new Auditor(service, bucket)
  const run = new Run(world, service)
  const durable = world.pick([true, false]) && new DurableWork(service)
  service.onOperator = (ensembleId) => {
    auditor.forgive(ensembleId)
    if (durable) durable.isOver = true
  }
  await run.deploy()
  await world.advance(world.pick([0, 0, 11_000]))
  const own = [
    stopAll,
    stopAll,
    crashAll,
    crashAll,
    crashAtStart,
    crashAtStart,
    splitFromBucket,
    corruptAll,
  ].map((one) => () => one(service, run))
  for (let count = world.random.integer(1, 3); count > 0; count -= 1) {
    spoil(service, bucket)
    await world.pick([...own, () => run.disaster(), () => run.disaster(), () => run.disaster()])()
    // Often until the moment in which the replicas claim the head.
    const isClaimed = (): boolean => world.pick([true, false]) && (bucket.head?.claimant ?? 0) !== 0
    await world.reaches(isClaimed, world.pick([0, 3_000, 12_000, 45_000]))
  }
  Object.assign(bucket, { maxDelayMs: 20, uploadMs: 0, lossRate: 0, outageOf: () => undefined })
  // B8: only a corrupt store that the bucket cannot replace needs an operator.
  const owners = bucket.head?.chain ? bucket.head.lineage : []
  await run.calmDown((pod) => owners.includes(factsOf(pod).ensembleId))
  const isServing = (): boolean =>
    world.isSettled() && world.statuses[0]?.ensembleId === bucket.head?.lineage.at(-1)
  await world.until('one ensemble, which owns the head', isServing, servesWithinMs)
  await world.settle()
  for (const pod of service.running) auditor.check(pod)
  await world.until(
    'the backup has caught up',
    () => (world.leader?.peer.status().backup?.ageMs ?? Infinity) < 12_000,
    70_000,
  )
  return 'restored'
}

function spoil({ world }: Service, bucket: Bucket): void {
  bucket.maxDelayMs = world.pick([20, 20, 300, 1_500])
  bucket.uploadMs = world.pick([0, 0, 1_000])
  bucket.lossRate = world.pick([0, 0, 0.05, 0.2])
  const [outage, share] = [world.pick(outages), world.pick([0, 0, 0, 1, 2])]
  const untilMs = world.nowMs + world.pick([3_000, 20_000, 50_000])
  bucket.outageOf = ({ port }) =>
    share > 0 && port % share === 0 && world.nowMs < untilMs ? outage : undefined
}

/** `Recreate`, or scaling to zero. Some directories may return. */
async function stopAll(service: Service, run: Run): Promise<void> {
  const { world } = service
  const [keepsDisks, gapMs] = [world.pick([false, false, true]), world.pick([0, 300, 4_000])]
  const stop = async (pod: Pod): Promise<void> => {
    await world.sleep(world.random.integer(0, gapMs))
    await service.close(pod)
    if (keepsDisks) service.unlist(pod)
    else service.lose(pod)
  }
  await run.watch(service.running.map(stop))
  if (keepsDisks && world.pick([true, false])) await run.bringBack()
  await run.replace()
}

async function crashAll(service: Service, run: Run): Promise<void> {
  const { world } = service
  await world.advance(world.random.integer(0, 10_000))
  for (const pod of service.running) service.lose(pod)
  await run.replace()
}

/** All pods crash. Some return with corrupt stores, and the others are lost. */
async function corruptAll(service: Service, run: Run): Promise<void> {
  const { world } = service
  const pods = world.shuffled(service.running)
  for (const pod of pods) service.crash(pod)
  for (const pod of pods.splice(world.pick([1, 2, 5]))) service.lose(pod)
  for (const pod of pods) {
    pod.disk.isCorrupt = true
    await service.start(pod)
  }
  world.covered.push('only corrupt stores')
  await run.replace()
}

/**
 * B7: all pods crash, and keep their directories, while a rollout adds new ones. One may be on a dead machine. Some
 * start again before a restore, during it, or after it.
 */
async function crashAtStart(service: Service, run: Run): Promise<void> {
  const { world, bucket, reopenings } = service
  await world.advance(world.random.integer(0, 10_000))
  const old = world.shuffled(service.running)
  for (const pod of old) service.crash(pod)
  const dead = old.slice(0, world.pick([0, 0, 0, 1]))
  for (const { replica } of dead) world.vanish(replica)
  const added = await service.addMany(world.pick([1, 1, 2, 3]))
  const { claimant } = bucket.head ?? {}
  const isClaimed = (): boolean => ![0, claimant].includes(bucket.head?.claimant)
  const isRestored = (): boolean =>
    reopenings.some(({ type, pod }) => type === 'restore' && added.includes(pod))
  await world.reaches(world.pick([isClaimed, isRestored]), world.pick([30_000, 50_000, 50_000]))
  await world.advance(world.pick([0, 0, 300, 5_000]))
  if (isRestored()) {
    world.covered.push('a restore beside crashing pods')
  }
  for (const pod of dead) service.lose(pod)
  for (const pod of old.filter((one) => service.stopped.includes(one))) {
    if (world.pick([true, true, false])) await service.start(pod)
    else service.lose(pod)
  }
  await run.replace()
}

/** The pods are cut off, perhaps from the bucket too, while they run on. The platform starts others. */
async function splitFromBucket(service: Service, run: Run): Promise<void> {
  const { world, running, bucket } = service
  const outage = world.pick([undefined, ...outages])
  bucket.outageOf = (pod) => (running.includes(pod) ? outage : undefined)
  const added = await service.addMany(3)
  world.cutOff(
    running.map(({ replica }) => replica),
    added.map(({ replica }) => replica),
  )
  await world.advance(world.pick([20_000, 45_000]))
  bucket.outageOf = () => undefined
  await world.advance(world.pick([0, 20_000]))
  world.heal()
  await run.replace()
}
