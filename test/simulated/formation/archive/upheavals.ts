/** Checks B9: while the bucket answers, a service outlasts the replacement of all its replicas, however platforms do that. */
import { Service } from '../recovery/service.ts'
import type { World } from '../world.ts'
import { Auditor } from './auditor.ts'
import { Bucket } from './bucket.ts'

/** All replicas end with their disks, and are replaced. */
export interface Upheaval {
  /** Three replicas are first scaled to this many. */
  readonly scaledTo: number
  readonly ending: 'close' | 'crash'
  /** From the signal until the replacements start, and between two of them. */
  readonly gapMs: number
  readonly replacedBy: number
  /** The pod of a dead machine has left its entry. */
  readonly hasDeadAddress?: boolean
  /** A liveness probe restarts each replacement after this time, until it has data. */
  readonly upMs?: number | undefined
}

/** Two holds, of which restarts waste a part. */
const healsWithinMs = 100_000

export async function upheavals(world: World): Promise<'restored'> {
  const scaledTo = world.pick([1, 2, 3])
  const plan: Upheaval = {
    scaledTo,
    ending: world.pick(['close', 'close', 'crash']),
    gapMs: world.pick([0, 100, 700, 3_000]),
    replacedBy: world.pick([scaledTo, scaledTo, 1, 3]),
    hasDeadAddress: world.pick([true, false, false]),
    upMs: world.pick([undefined, world.random.integer(10_000, 28_000)]),
  }
  world.note(JSON.stringify(plan))
  if (await heals(world, plan)) return 'restored'
  throw new Error(`B9: the service does not survive ${JSON.stringify(plan)}`)
}

/** Returns true if the replacements serve in the end. Throws if they lack a write that the bucket had. */
export async function heals(world: World, plan: Upheaval): Promise<boolean> {
  world.writeMs = 2_000
  const bucket = new Bucket(world)
  const service = new Service(world, {}, bucket)
  const auditor = new Auditor(service, bucket)
  await prepare(service, plan)
  const old = service.running
  for (const pod of old) {
    if (plan.ending === 'crash') service.lose(pod)
    else
      service.close(pod).then(
        () => service.lose(pod),
        () => undefined,
      )
  }
  for (let count = 0; count < plan.replacedBy; count += 1) {
    await world.advance(plan.gapMs)
    const [pod, { upMs }] = [await service.add(), plan]
    if (upMs !== undefined) service.probeLiveness(pod, { upMs, downMs: 300 }).catch(() => undefined)
  }
  await world.until('the old pods have ended', () => old.every(({ replica }) => !replica.isRunning))
  const count = world.oracle.writeCount
  const isServing = (): boolean =>
    world.oracle.writeCount > count && world.running.length === plan.replacedBy && world.isSettled()
  if (!(await world.reaches(isServing, healsWithinMs))) return false
  await world.settle()
  for (const pod of service.running) auditor.check(pod)
  return true
}

async function prepare(service: Service, plan: Upheaval): Promise<void> {
  const { world } = service
  const pods = await service.addMany(3)
  await world.settle()
  for (const pod of pods.slice(plan.scaledTo)) {
    await service.close(pod)
    service.lose(pod)
  }
  if (plan.hasDeadAddress === true) world.vanish((await service.add()).replica)
  await world.advance(12_000)
}
