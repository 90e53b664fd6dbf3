/**
 * Random runs of a service whose place is a database that goes back in time (U16). The replicas always reach each other,
 * so nothing excuses a second owner. In the end all are killed, and the database must have every write that it has not lost itself.
 * In some runs they are lost with the primary, and its synchronous standby must have every confirmed write (B12).
 */
import { has } from '../recovery/steps.ts'
import type { World } from '../world.ts'
import { Deployment } from './deployment.ts'
import { waitOf } from './steps.ts'

export async function databaseMishaps(world: World): Promise<'restored'> {
  const deployment = new Deployment(world).onDatabase()
  const { bucket, service } = deployment
  const dumps = [bucket.dump()]
  const { onHead } = bucket
  bucket.onHead = (...change) => {
    onHead(...change)
    // The heads of a start or a stop are few, and matter most.
    if (change[0].isClosed || change[0].claimant !== 0 || world.random.integer(0, 9) === 0)
      dumps.push(bucket.dump())
  }
  await service.addMany(world.pick([1, 2, 2, 3]))
  await deployment.settle()
  for (let count = world.pick([1, 2]); count > 0; count -= 1) {
    await world.pick([deploy, stopAndStart, killAndStart, cutOffBriefly, returnLate])(deployment)
    await world.advance(world.random.integer(0, 4_000))
    const dump = world.pick([
      bucket.dump(),
      dumps[0]!,
      dumps.at(-1)!,
      world.pick(dumps),
      world.pick(dumps),
    ])
    await goBack(deployment, dump)
    await deployment.settle()
    // A database has one past.
    dumps.splice(dumps.includes(dump) ? dumps.indexOf(dump) + 1 : dumps.length)
    await world.until('a backup', () => world.leader?.peer.status().backup?.ageMs === 0, 15_000)
  }
  if (world.random.integer(0, 3) === 0) await restoreForeignDump(deployment)
  if (world.random.integer(0, 2) === 0) {
    await losePrimary(deployment, world.random.integer(0, 8))
    return 'restored'
  }
  for (const pod of deployment.pods) service.lose(pod)
  await service.add()
  await deployment.settle()
  return 'restored'
}

/** The restore locks the table for a while. Meanwhile an empty replica may start, which waits longer than the leader. */
async function restoreForeignDump(deployment: Deployment): Promise<void> {
  const { world, service, bucket, pods } = deployment
  const dump = bucket.foreignDump()
  deployment.denyBucket(pods, 'hangs')
  // A longer restore ends the lease, and the service stays stopped.
  await world.advance(world.pick([0, 1_500]))
  deployment.goBack(dump)
  deployment.denyBucket([])
  if (world.random.integer(0, 1) === 0) await service.add()
  await deployment.settle()
  await world.until('a backup', () => world.leader?.peer.status().backup?.ageMs === 0, 15_000)
}

/** The standby is cut off during durable work, after so many writes. It takes over later, with a new replica. */
export async function losePrimary(deployment: Deployment, writeCount: number): Promise<void> {
  const { world, service, bucket, pods } = deployment
  const session = await world.pick(pods).replica.peer.session()
  const confirmed: string[] = []
  const work = async (): Promise<void> => {
    for (;;) {
      const { path } = await session.create('/invoice-', '', { sequential: true })
      await session.saved()
      confirmed.push(path)
    }
  }
  bucket.replicatedWriteCount = writeCount
  work().catch(() => undefined)
  await world.advance(9_000)
  if (bucket.standby?.get('head') !== bucket.place.objects.get('head'))
    world.covered.push('a head that the standby lacks')
  for (const pod of pods) service.lose(pod)
  deployment.goBack(bucket.standby)
  const successor = await service.add()
  await deployment.settle()
  const lost = confirmed.find((path) => !has(successor, path))
  if (lost !== undefined) throw new Error(`B12: the standby lacks the confirmed ${lost}`)
}

async function deploy(deployment: Deployment): Promise<void> {
  if (!(await deployment.rollOut())) throw new Error('U4: the rollout is stuck')
  await deployment.settle()
}

async function stopAndStart(deployment: Deployment): Promise<void> {
  const { pods } = deployment
  await deployment.retire(pods)
  await deployment.service.addMany(pods.length)
  await deployment.settle()
}

async function killAndStart(deployment: Deployment): Promise<void> {
  const { pods } = deployment
  for (const pod of pods) deployment.service.lose(pod)
  await deployment.service.addMany(pods.length)
  await deployment.settle()
}

/** One of a pair takes the casting vote, which the database may then forget. */
async function cutOffBriefly(deployment: Deployment): Promise<void> {
  deployment.cutOff(deployment.some(1).slice(0, 1))
  await deployment.world.advance(deployment.world.pick([400, 3_000]))
  deployment.calmDown()
}

/** Most or all replicas are killed, and return with their disks after another has taken over. */
async function returnLate(deployment: Deployment): Promise<void> {
  const { world, service, pods } = deployment
  const victims = world.shuffled(pods).slice(0, 2)
  for (const pod of victims) service.crash(pod)
  if (victims.length === pods.length) await service.add()
  await world.advance(1_000)
  await deployment.settle()
  for (const pod of victims) await service.start(pod)
  await deployment.settle()
}

/** Meanwhile a replica may start, restart or be killed. */
async function goBack(
  deployment: Deployment,
  dump: Parameters<Deployment['goBack']>[0],
): Promise<void> {
  const { world, service, pods } = deployment
  world.covered.push(dump?.size === 0 ? 'an emptied database' : 'a database that goes back')
  const victim = world.pick(pods)
  const interference = world.pick([
    () => service.add(),
    () => service.add(),
    () => deployment.restart(victim),
    () => pods.length > 1 && service.lose(victim),
    () => undefined,
  ])
  deployment.denyBucket(pods, world.pick(['refuses', 'hangs'] as const))
  await world.advance(world.pick([0, 0, 3_000, 12_000]))
  deployment.goBack(dump)
  deployment.denyBucket([])
  await world.advance(world.pick([0, 0, 2_000]))
  await interference()
  await world.advance(13_000)
  if (dump?.size === 0 && !victim.replica.isRunning) emptyAgainIfAsked(deployment)
}

/** The last upload of a lost leader keeps the survivor out of an emptied table, until an operator follows its message. */
function emptyAgainIfAsked(deployment: Deployment): void {
  const { world, bucket, pods } = deployment
  if (bucket.head !== null || world.leader !== undefined) return
  if (!pods.some((pod) => waitOf(pod)?.includes('empty the table'))) return
  world.covered.push('a table that is emptied again')
  deployment.goBack(new Map())
}
