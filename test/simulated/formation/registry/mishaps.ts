/**
 * Random runs of a service with a registry. No operator ever helps: once the faults end, all replicas must be one
 * ensemble. The warden and the auditor watch throughout.
 */
import type { Outage } from '../archive/bucket.ts'
import { factsOf } from '../recovery/referee.ts'
import type { Pod } from '../recovery/service.ts'
import type { World } from '../world.ts'
import { Deployment } from './deployment.ts'
import { pairMishaps } from './pair-mishaps.ts'
import { keepPromise } from './promises.ts'

const outages: readonly Outage[] = ['refuses', 'hangs', 'hangs', 'read-only']
const clockErrorsMs = [0, 0, 0, 45_000, -45_000, -200 * 86_400_000, 3_000 * 86_400_000]

export async function mishaps(world: World, isPair: boolean): Promise<'restored'> {
  const deployment = new Deployment(world, {
    replaceAfterMs: world.pick([3_000, 15_000]),
  })
  const { bucket, service } = deployment
  if (world.pick([true, false])) deployment.beginDurableWork()
  world.delays.maxLagMs = world.pick([0, 0, 100])
  // Beside its own port, a pod may publish one that leads nowhere, or to the first pod.
  const others = world.pick([[], [], [90], [1]])
  service.portsOf = ({ port }) => [...new Set([...others, port])]
  // Each pod may reach the bucket through a proxy of its own.
  if (world.pick([true, false, false])) bucket.originOf = ({ port }) => `proxy${port}`
  await firstStart(deployment, isPair ? 2 : world.pick([1, 3, 3, 3, 3, 5]))
  for (let count = world.pick([1, 1, 2]); count > 0; count -= 1) {
    Object.assign(bucket, {
      maxDelayMs: world.pick([20, 20, 400]),
      lossRate: world.pick([0, 0, 0, 0.1]),
    })
    await world.advance(world.random.integer(0, 6_000))
    const mishap = world.pick([
      partition,
      partition,
      partitionInSteps,
      loseMachines,
      freeze,
      stopAll,
      crashAll,
      keepPromise,
      keepPromise,
      keepPromise,
      keepPromise,
      ...(isPair ? [...pairMishaps, ...pairMishaps] : []),
    ])
    await mishap(deployment)
  }
  deployment.calmDown()
  await deployment.settle()
  if (deployment.pods.length === 2) await world.until('a pair', () => deployment.isPair, 130_000)
  return 'restored'
}

function add({ world, service }: Deployment, port?: number): Promise<Pod> {
  return service.add({}, world.pick(clockErrorsMs), port)
}

/** All start at once, beside stale entries. Some may not reach the others, or restart at the worst moment. */
async function firstStart(deployment: Deployment, podCount: number): Promise<void> {
  const { world, bucket } = deployment
  for (const port of world.pick([[], [1], [2, 91]])) await deployment.plantEntry(port)
  Object.assign(bucket, {
    maxDelayMs: world.pick([20, 200]),
    lossRate: world.pick([0, 0, 0, 0.05]),
  })
  for (let count = podCount; count > 0; count -= 1) await add(deployment)
  if (world.pick([true, false, false])) deployment.cutOff(deployment.some())
  await world.reaches(() => bucket.head !== null, 5_000)
  if (world.pick([true, false, false, false])) await deployment.restart(world.pick(deployment.pods))
  await world.advance(1_000)
  deployment.calmDown()
  await deployment.settle()
}

/** A claimant must wait for this session too. It is short enough for the claim to come before the partition ends. */
async function maybeUseLongerSession(deployment: Deployment): Promise<void> {
  const { world, pods } = deployment
  if (world.pick([true, false])) return
  deployment.useLongSession(world.pick(pods), 13_000)
  world.covered.push('a partition under a long session')
  await world.advance(1_000)
}

/** Either side, both or neither loses the bucket, before the cut or after it. Elections and long sessions interfere. */
async function partition(deployment: Deployment): Promise<void> {
  const { world, bucket, pods } = deployment
  if (pods.length === 0) return
  await maybeUseLongerSession(deployment)
  const some = deployment.some(1)
  const others = pods.filter((pod) => !some.includes(pod))
  const [larger, smaller] = some.length > others.length ? [some, others] : [others, some]
  const denied = world.pick([larger, larger, larger, smaller, pods, []])
  const interferences = [
    () => deployment.useLongSession(world.pick(pods)),
    () => deployment.restart(pods[0]!),
    () => Promise.all(denied.map((pod) => deployment.restart(pod))),
    async () => deployment.cutOff([await add(deployment)], world.pick([some, others])),
    () => (world.pick(pods).clockErrorMs += world.pick([60_000, -60_000])),
    () => deployment.restart(world.pick(pods)),
    () => Promise.all(deployment.some().map((pod) => deployment.restart(pod))),
    () => undefined,
  ]
  const steps = [
    () => deployment.cutOff(some),
    () => deployment.denyBucket(denied, world.pick(outages)),
    world.pick(interferences),
  ]
  for (const step of world.shuffled<() => unknown>(steps)) {
    await step()
    await world.advance(world.pick([0, 0, 2_000, 9_000]))
  }
  const isClaimed = (): boolean => bucket.head?.claimant !== 0
  if (await world.reaches(isClaimed, world.pick([20_000, 40_000, 40_000, 40_000])))
    await world.advance(world.pick([0, 4_000, 4_000, 30_000]))
  for (const mend of world.shuffled([() => world.heal(), () => deployment.denyBucket([])])) {
    mend()
    await world.advance(world.pick([0, 4_000]))
  }
}

/** The network of a zone fails first towards the other pods, and much later towards the bucket. Or the other way round. */
async function partitionInSteps(deployment: Deployment): Promise<void> {
  const { world, bucket, pods } = deployment
  if (pods.length === 0) return
  await maybeUseLongerSession(deployment)
  const zone = pods.length > 1 && world.pick([true, true, false]) ? pods.slice(0, -1) : pods
  const cut = async (): Promise<void> => {
    if (zone === pods) await add(deployment)
    deployment.cutOff(zone)
  }
  const deny = (): void => deployment.denyBucket(zone, world.pick(outages))
  const [first, second] = zone === pods ? [deny, cut] : [cut, deny]
  await first()
  await world.advance(zone === pods ? 2_000 : world.pick([12_000, 22_000]))
  await second()
  await world.reaches(() => bucket.head?.claimant !== 0, 40_000)
  await world.advance(6_000)
  deployment.calmDown()
}

/** Their addresses fall silent, or go to new pods and to another service, which may even have an entry. */
async function loseMachines(deployment: Deployment): Promise<void> {
  const { world, service } = deployment
  const [victims, fate] = [deployment.some(), world.pick(['silent', 'reused', 'foreign'])]
  if (victims.length === 0) return
  for (const pod of victims) {
    if (fate === 'silent') world.vanish(pod.replica)
    service.lose(pod)
  }
  const stranger = fate === 'foreign' && (await deployment.addStranger(victims[0]!.port))
  if (stranger && world.pick([true, false]))
    await deployment.plantEntry(stranger.place, factsOf({ replica: stranger }).directoryId)
  for (const { port } of victims) {
    if (service.running.length === 0 || world.pick([true, true, false]))
      await add(deployment, fate === 'reused' ? port : undefined)
  }
  await world.advance(world.pick([3_000, 15_000]))
  if (stranger) world.lose(stranger)
}

/** Processes are frozen, or their machines sleep. After that, their network may need a while. */
async function freeze(deployment: Deployment): Promise<void> {
  const { world, service } = deployment
  const victims = world.pick([deployment.pods, deployment.some()])
  const sleeps = world.pick([true, false])
  world.note(`${sleeps ? 'asleep' : 'frozen'}: ports ${victims.map(({ port }) => port).join(', ')}`)
  const wakers = victims.map((pod) => {
    if (sleeps) return service.suspend(pod)
    pod.replica.pause()
    return () => pod.replica.resume()
  })
  deployment.cutOff(victims)
  deployment.denyBucket(
    world.pick([victims, victims, []]),
    world.pick(['refuses', 'hangs'] as const),
  )
  if (world.pick([true, true, false])) deployment.cutOff([await add(deployment)], victims)
  await world.advance(world.pick([10_000, 42_000, 42_000]))
  for (const wake of wakers) wake()
  await world.advance(world.pick([0, 7_000, 7_000]))
  deployment.calmDown()
}

/** Some restart on their directories, perhaps without the bucket, while a new pod or one of them claims the head. */
async function crashAll(deployment: Deployment): Promise<void> {
  const { world, service, pods } = deployment
  const kept = world.pick([[], deployment.some(), pods])
  const crash = async (pod: Pod): Promise<void> => {
    await world.sleep(world.pick([0, 20, 1_000]))
    service.crash(pod)
    if (!kept.includes(pod)) service.lose(pod)
  }
  await Promise.all(pods.map(crash))
  const added = kept.length === 0 || world.pick([true, false]) ? [await add(deployment)] : []
  await world.advance(world.pick([0, 8_000, 14_000]))
  deployment.denyBucket(kept.slice(0, world.pick([0, 1, 3])), world.pick(outages))
  for (const pod of kept) if (service.stopped.includes(pod)) await service.start(pod)
  await world.advance(3_000)
  deployment.cutOff(world.pick([added, kept.slice(-1)]))
  await world.advance(world.pick([0, 16_000]))
  deployment.calmDown()
}

/** Any number of pods follows, on new directories or on some of the old ones. */
async function stopAll(deployment: Deployment): Promise<void> {
  const { world, service, pods } = deployment
  const kept = world.pick([[], [], deployment.some()])
  const closing = Promise.all(kept.map((pod) => service.close(pod)))
  await Promise.all([closing, deployment.retire(pods.filter((pod) => !kept.includes(pod)))])
  for (let count = world.pick([1, 1, 3]) - kept.length; count > 0; count -= 1) await add(deployment)
  await world.advance(world.pick([0, 3_000]))
  for (const pod of kept) await service.start(pod)
}
