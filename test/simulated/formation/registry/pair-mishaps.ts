/** What random runs do to two replicas: failures in quick succession, and a head that is copied, deleted or set back. */
import type { Pod } from '../recovery/service.ts'
import type { Deployment } from './deployment.ts'

/** Shorter than any hold, so that no ensemble is replaced meanwhile. */
const briefMs = [300, 1_500, 3_000, 7_000]

export const pairMishaps = [failInTurn, failInTurn, failInTurn, copyHead, deleteHead, setHeadBack]

/** Causes a failure that the pod's directory survives. Returns the function that ends it. */
function fail(deployment: Deployment, pod: Pod): () => unknown {
  const { world, service } = deployment
  const { replica } = pod
  if (!replica.isRunning || replica.isPaused) return () => undefined
  const crash = (): (() => unknown) => {
    service.crash(pod)
    return () => service.stopped.includes(pod) && service.start(pod)
  }
  const freeze = (): (() => unknown) => {
    world.note(`frozen: port ${pod.port}`)
    replica.pause()
    return () => replica.isPaused && replica.resume()
  }
  const cut = (): (() => unknown) => {
    deployment.cutOff([pod])
    deployment.denyBucket(world.pick([[], [], [pod]]))
    return () => deployment.calmDown()
  }
  const hang = (): (() => unknown) => {
    world.stall(replica, Infinity)
    return () => world.stall(replica, 0)
  }
  return world.pick([crash, crash, freeze, cut, cut, hang])()
}

/** The next failure may come while the pair forms again, or while a third replica joins or leaves. */
async function failInTurn(deployment: Deployment): Promise<void> {
  const { world, service } = deployment
  deployment.calmDown()
  await deployment.settle()
  for (let count = world.random.integer(1, 3); count > 0; count -= 1) {
    const versionOf = (): number | undefined => world.leader?.peer.status().configurationVersion
    if (world.pick([true, false, false])) await service.add()
    const version = versionOf()
    const { lookMs } = world
    // A configuration is uncommitted only for a moment.
    world.lookMs = 2
    await world.reaches(() => versionOf() !== version, world.pick([0, 400]))
    world.lookMs = lookMs
    const ends = deployment.some(world.pick([0, 1, 1])).map((pod) => fail(deployment, pod))
    await world.advance(world.pick(briefMs))
    for (const end of ends) {
      await end()
      await world.advance(world.pick([0, 0, 2_000]))
    }
  }
  deployment.calmDown()
  await deployment.settle()
}

/** One replica restarts with the URL of a copy, which may be old. Then either fails. */
async function copyHead(deployment: Deployment): Promise<void> {
  const { world, bucket } = deployment
  await deployment.becomePair()
  deployment.endDurableWork()
  const moved = world.pick(deployment.pods)
  const other = deployment.pods.find((pod) => pod !== moved)!
  const { originOf } = bucket
  bucket.makeCopy()
  world.covered.push('a copied head')
  await world.advance(world.pick([0, 2_000]))
  const early = world.pick([true, false]) ? fail(deployment, other) : undefined
  bucket.originOf = (pod) => (pod === moved ? 'copy' : originOf(pod))
  await deployment.restart(moved)
  await world.advance(world.pick([0, 4_000]))
  const end = early ?? fail(deployment, world.pick([moved, other]))
  await world.advance(world.pick(briefMs))
  await end()
  await world.advance(world.pick([0, 3_000]))
  bucket.originOf = originOf
  await deployment.restart(moved)
  await deployment.settle()
}

/** One replica fails, and the other may continue alone. Once the bucket is emptied, the first returns in place of the second. */
async function deleteHead(deployment: Deployment): Promise<void> {
  const { world, bucket } = deployment
  await deployment.becomePair()
  deployment.endDurableWork()
  world.covered.push('a deleted head')
  const [first, second] = world.shuffled(deployment.pods) as [Pod, Pod]
  const endFirst = fail(deployment, first)
  await world.advance(world.pick([300, 3_000, 4_000]))
  bucket.empty()
  await world.reaches(() => bucket.head !== null, world.pick([0, 12_000, 12_000]))
  const endSecond = fail(deployment, second)
  await endFirst()
  await world.advance(world.pick(briefMs))
  await endSecond()
  deployment.calmDown()
  await deployment.settle()
}

/** U14: a second vote makes two owners, which must become one without an operator. */
async function setHeadBack(deployment: Deployment): Promise<void> {
  const { world, bucket } = deployment
  await deployment.becomePair()
  const [earlier, loser] = [bucket.head!, world.pick(deployment.pods)]
  // An upload of the winner would prevent the second vote.
  bucket.uploadMs = world.pick([0, 8_000, 8_000])
  deployment.cutOff([loser])
  deployment.denyBucket([loser], 'refuses')
  await world.advance(world.pick([1_500, 3_000, 4_000]))
  deployment.setHeadBack(earlier)
  deployment.denyBucket([])
  if (world.pick([true, false])) await deployment.restart(loser)
  await world.advance(world.pick([...briefMs, 15_000]))
  bucket.uploadMs = 0
  deployment.calmDown()
  await deployment.settleAfterFork()
}
