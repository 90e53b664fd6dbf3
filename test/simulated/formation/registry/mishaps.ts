/**
 * Random runs of a service with a registry. No operator ever helps: once the faults end, all replicas must be one
 * ensemble. The warden and the auditor watch throughout.
 */
import type { Outage } from '../backup/bucket.ts'
import { factsOf } from '../healing/referee.ts'
import type { Pod } from '../healing/service.ts'
import type { World } from '../world.ts'
import { Deployment } from './deployment.ts'

const outages: readonly Outage[] = ['refuses', 'hangs', 'hangs', 'read-only']
const clockErrorsMs = [0, 0, 0, 45_000, -45_000, -200 * 86_400_000, 3_000 * 86_400_000]

export async function mishaps(world: World): Promise<'restored'> {
  const deployment = new Deployment(world, { replaceAfterMs: world.pick([3_000, 15_000]) })
  const { bucket, service } = deployment
  world.delays.maxLagMs = world.pick([0, 0, 100])
  // Beside its own port, a pod may publish one that leads nowhere, or to the first pod.
  const others = world.pick([[], [], [90], [1]])
  service.portsOf = ({ port }) => [...new Set([...others, port])]
  await firstStart(deployment)
  for (let count = world.pick([1, 1, 2]); count > 0; count -= 1) {
    Object.assign(bucket, {
      maxDelayMs: world.pick([20, 20, 400]),
      lossRate: world.pick([0, 0, 0, 0.1]),
    })
    await world.advance(world.random.integer(0, 6_000))
    const mishap = world.pick([
      partition,
      partition,
      partition,
      partition,
      loseMachines,
      freeze,
      deploy,
      stopAll,
    ])
    await mishap(deployment)
  }
  calmDown(deployment)
  await deployment.settle()
  return 'restored'
}

function calmDown(deployment: Deployment): void {
  Object.assign(deployment.bucket, { maxDelayMs: 20, lossRate: 0 })
  deployment.denyBucket([])
  deployment.world.heal()
}

function add({ world, service }: Deployment, port?: number): Promise<Pod> {
  return service.add({}, world.pick(clockErrorsMs), port)
}

/** Returns at least one pod, and spares `sparedCount` if there are more. */
function someOf({ world, pods }: Deployment, sparedCount = 0): Pod[] {
  return world
    .shuffled(pods)
    .slice(0, world.random.integer(1, Math.max(1, pods.length - sparedCount)))
}

/** All start at once, beside stale entries. Some may not reach the others, or restart at the worst moment. */
async function firstStart(deployment: Deployment): Promise<void> {
  const { world, bucket } = deployment
  for (const port of world.pick([[], [1], [2, 91]])) await deployment.plantEntry(port)
  Object.assign(bucket, {
    maxDelayMs: world.pick([20, 200]),
    lossRate: world.pick([0, 0, 0, 0.05]),
  })
  for (let count = world.pick([1, 2, 2, 3, 3, 3, 3, 5]); count > 0; count -= 1)
    await add(deployment)
  if (world.pick([true, false, false])) deployment.cutOff(someOf(deployment))
  await world.reaches(() => bucket.head !== null, 5_000)
  if (world.pick([true, false, false, false])) await deployment.restart(world.pick(deployment.pods))
  await world.advance(1_000)
  calmDown(deployment)
  await deployment.settle()
}

/** Either side, both or neither loses the bucket, before the cut or after it. Elections and long sessions interfere. */
async function partition(deployment: Deployment): Promise<void> {
  const { world, bucket, pods } = deployment
  if (pods.length === 0) return
  const some = someOf(deployment, 1)
  const others = pods.filter((pod) => !some.includes(pod))
  const [larger, smaller] = some.length > others.length ? [some, others] : [others, some]
  const denied = world.pick([larger, larger, larger, smaller, pods, []])
  const interferences = [
    () => deployment.useLongSession(world.pick(pods)),
    () => deployment.restart(pods[0]!),
    () => Promise.all(denied.map((pod) => deployment.restart(pod))),
    async () => deployment.cutOff([await add(deployment)], world.pick([some, others])),
    () => (world.pick(pods).clockErrorMs += world.pick([60_000, -60_000])),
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
    await world.advance(world.pick([0, 4_000, 4_000]))
  for (const mend of world.shuffled([() => world.heal(), () => deployment.denyBucket([])])) {
    mend()
    await world.advance(world.pick([0, 4_000]))
  }
}

/** Their addresses fall silent, or go to new pods and to another service, which may even have an entry. */
async function loseMachines(deployment: Deployment): Promise<void> {
  const { world, service } = deployment
  const [victims, fate] = [someOf(deployment), world.pick(['silent', 'reused', 'foreign'])]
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

async function freeze(deployment: Deployment): Promise<void> {
  const { world } = deployment
  const victims = someOf(deployment)
  world.note(`paused: ports ${victims.map(({ port }) => port).join(', ')}`)
  for (const { replica } of victims) replica.pause()
  deployment.cutOff(victims)
  deployment.denyBucket(world.pick([victims, []]))
  if (world.pick([true, false])) deployment.cutOff([await add(deployment)], victims)
  await world.advance(world.pick([10_000, 42_000, 42_000]))
  for (const { replica } of victims) replica.resume()
  await world.advance(world.pick([0, 7_000]))
  calmDown(deployment)
}

/** A rollout of a healthy service keeps its ensemble, even if the old pods' key is revoked. */
async function deploy(deployment: Deployment): Promise<void> {
  const { world, bucket } = deployment
  calmDown(deployment)
  await deployment.settle()
  await world.advance(1_500)
  const owner = bucket.head?.lineage.at(-1)
  deployment.denyBucket(world.pick([[], deployment.pods]), 'refuses')
  if (!(await deployment.rollOut())) throw new Error('U4: a rollout is stuck')
  await deployment.settle(20_000)
  if (bucket.head?.lineage.at(-1) !== owner) throw new Error('U4: a rollout has lost its ensemble')
}

/** Any number of pods follows, on new directories or on some of the old ones. */
async function stopAll(deployment: Deployment): Promise<void> {
  const { world, service, pods } = deployment
  const kept = world.pick([[], [], someOf(deployment)])
  const closing = Promise.all(kept.map((pod) => service.close(pod)))
  await Promise.all([closing, deployment.retire(pods.filter((pod) => !kept.includes(pod)))])
  for (let count = world.pick([1, 1, 3]) - kept.length; count > 0; count -= 1) await add(deployment)
  await world.advance(world.pick([0, 3_000]))
  for (const pod of kept) await service.start(pod)
}
