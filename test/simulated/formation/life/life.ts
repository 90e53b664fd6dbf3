/**
 * Random runs of a service's ordinary life on a bucket or a database. In each round one of events.ts
 * happens, and one replica is killed during or after it. judge.ts judges that kill.
 */
import type { Pod, Service } from '../recovery/service.ts'
import { Deployment } from '../registry/deployment.ts'
import type { World } from '../world.ts'
import { events, type Steps } from './events.ts'
import { Judge } from './judge.ts'
import { Logins } from './logins.ts'

/** A kill at a random moment comes within this time after an event has begun. */
const roundMs = 60_000
const roundCount = 2

/** A time after an event has taken so many steps, or has ended. */
interface Moment {
  readonly stepCount: number
  readonly delayMs: number
}

export class Life {
  readonly world: World
  readonly deployment: Deployment
  readonly service: Service
  readonly logins: Logins
  readonly judge: Judge
  /** How many replicas the platform keeps running. */
  replicaCount: number
  /** The pod that has stalled last in this round. */
  suspect: Pod | undefined
  readonly #leaving = new Set<Pod>()

  constructor(world: World, storage: 'bucket' | 'database', replicaCount: number) {
    const deployment = new Deployment(world, { replaceAfterMs: 15_000 })
    this.world = world
    this.deployment = storage === 'database' ? deployment.onDatabase() : deployment
    this.service = deployment.service
    this.logins = new Logins(world, deployment.bucket)
    this.judge = new Judge(this)
    this.replicaCount = replicaCount
  }

  isLeaving(pod: Pod): boolean {
    return this.#leaving.has(pod)
  }

  /** Sends SIGTERM, and does not wait. */
  retire(pod: Pod): void {
    this.#leaving.add(pod)
    this.service.close(pod).then(
      () => {
        this.judge.onClosed(pod)
        this.service.lose(pod)
      },
      () => undefined,
    )
  }

  /** Kills the process, or loses its machine. */
  crash(pod: Pod): void {
    if (this.world.pick([true, false, false])) this.world.vanish(pod.replica)
    this.service.lose(pod)
    this.judge.onCrashed()
  }

  /** Replaces the replicas that are gone, or have an old password, and waits until any one may fail. */
  async restore(): Promise<void> {
    const { world, service, logins, deployment } = this
    world.isWriting = true
    await world.until(
      'no replica leaves',
      () => !service.running.some((pod) => this.isLeaving(pod)),
    )
    while (service.running.length < this.replicaCount) await service.add()
    const isOutdated = (pod: Pod): boolean => !logins.hasPassword(pod)
    for (const old of service.running.filter(isOutdated)) {
      logins.givePassword(old)
      await deployment.restart(old)
    }
    await deployment.retire(service.running.slice(this.replicaCount))
    await deployment.settle()
    const isWhole = (): boolean => world.statuses.every((one) => one.failuresTolerated > 0)
    await world.until('a failover', isWhole, 130_000)
    await world.advance(world.random.integer(0, 10_000))
  }

  /** Lets the event happen until this moment, but for at most `roundMs`. */
  async live(steps: Steps, { stepCount, delayMs }: Moment): Promise<void> {
    const { world } = this
    this.suspect = undefined
    let endMs = world.nowMs + (stepCount === 0 ? delayMs : roundMs)
    for (let count = 1; world.nowMs < endMs; count += 1) {
      const next = await steps.next()
      const wait = next.done === true ? Infinity : next.value
      const isAim = wait === Infinity ? count <= stepCount : count === stepCount
      if (isAim) endMs = world.nowMs + delayMs
      if (typeof wait === 'function') await world.reaches(wait, endMs - world.nowMs)
      else await world.advance(Math.min(wait, endMs - world.nowMs))
    }
  }
}

/** Half of the kills come at a random moment, and count for the share of long pauses. The others aim at a step of the event. */
export async function ordinaryLife(
  world: World,
  storage: 'bucket' | 'database',
): Promise<'restored'> {
  const { random } = world
  const life = new Life(world, storage, world.pick([2, 2, 2, 3]))
  await life.restore()
  for (let count = 0; count < roundCount; count += 1) {
    const [name, event] = world.pick(Object.entries(events))
    const isAimed = world.pick([true, false])
    world.isWriting = world.pick([true, false])
    world.note(`${name}${world.isWriting ? '' : ', in an idle service'}`)
    const steps = event(life)
    await life.live(
      steps,
      isAimed
        ? {
            stepCount: random.integer(1, 6),
            delayMs: random.integer(0, world.pick([500, 2_500, 8_000])),
          }
        : { stepCount: 0, delayMs: random.integer(0, roundMs) },
    )
    const { running } = life.service
    const victim = world.pick(
      isAimed && life.suspect ? [life.suspect, life.suspect, ...running] : running,
    )
    const hasPaused = await life.judge.kill(victim, () => steps.return())
    if (!isAimed && hasPaused !== undefined)
      world.tally(
        `a random kill beside healthy replicas pauses them for ${hasPaused ? `over 3 s, after ${name}` : 'at most 3 s'}`,
      )
    await life.restore()
  }
  return 'restored'
}
