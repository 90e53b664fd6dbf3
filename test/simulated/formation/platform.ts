/**
 * An orchestrator that deletes each volume with its pod, and its DNS. A pod is listed from when it has an address, which is before its peer
 * listens. Its disk ends with it, and its address is given to a later pod of any service.
 */
import type { Policy, Replica, World } from './world.ts'

export interface Pod {
  readonly service: string
  readonly port: number
  readonly createdMs: number
  /** When its application opens the peer. */
  readonly startsMs: number
  replica: Replica | undefined
  /** When it was told to stop, and when it was gone. */
  stoppedMs: number
  endedMs: number
}

export interface Habits {
  /** How long a pod that is gone stays in DNS. */
  readonly staleMs: number
  /** Whether a pod is unlisted as soon as it is told to stop. */
  readonly unlistsStopping: boolean
  /** The most records in one answer, which are then a random sample. */
  readonly maxRecords: number
  readonly lookupMs: number
  /** Whether a new pod gets the lowest free address, as with Docker, or one that no pod has had. */
  readonly reusesAddresses: boolean
}

export const plainHabits: Habits = {
  staleMs: 0,
  unlistsStopping: false,
  maxRecords: Infinity,
  lookupMs: 0,
  reusesAddresses: false,
}

export class Platform {
  /** All pods so far. */
  readonly pods: Pod[] = []
  /** Is called when a pod is gone, with its disk. */
  onEnded: (pod: Pod, how: 'close' | 'crash') => void = () => undefined
  readonly #world: World
  readonly #habits: Habits
  readonly #tasks: Promise<unknown>[] = []

  constructor(world: World, habits: Habits = plainHabits) {
    this.#world = world
    this.#habits = habits
    world.dns = async (asker) => {
      if (habits.lookupMs > 0) await world.sleep(habits.lookupMs)
      const listed = this.#listed(world.serviceOf(asker))
      return world.shuffled([...new Set(listed)]).slice(0, habits.maxRecords)
    }
  }

  /** Returns the pods of a service that nobody has told to stop, the oldest first. */
  wanted(service = 'shop'): Pod[] {
    return this.pods.filter((one) => one.service === service && one.stoppedMs === Infinity)
  }

  /** Makes a pod, whose application opens its peer after `startMs`. */
  create(startMs: number, policy: Policy = {}): Pod {
    const world = this.#world
    const { nowMs } = world
    const { reusesAddresses } = this.#habits
    const taken = this.pods.filter((one) => !reusesAddresses || one.endedMs === Infinity)
    let port = 1
    while (taken.some((one) => one.port === port)) port += 1
    const times = {
      createdMs: nowMs,
      startsMs: nowMs + startMs,
      stoppedMs: Infinity,
      endedMs: Infinity,
    }
    const pod: Pod = { service: policy.service ?? 'shop', port, replica: undefined, ...times }
    this.pods.push(pod)
    world.note(`a pod of ${pod.service} gets port ${port}`)
    this.#run(async () => {
      await world.sleep(startMs)
      if (pod.stoppedMs === Infinity) pod.replica = await world.add(policy, port)
    })
    return pod
  }

  /** Sends SIGTERM. The application needs `workMs` before it closes its peer. */
  stop(pod: Pod, workMs = 0): void {
    pod.stoppedMs = this.#world.nowMs
    this.#run(async () => {
      await this.#world.sleep(workMs)
      if (pod.replica !== undefined) await this.#world.close(pod.replica)
      this.#end(pod, 'close')
    })
  }

  crash(pod: Pod): void {
    pod.stoppedMs = this.#world.nowMs
    this.#end(pod, 'crash')
  }

  /** Waits until all pods have started or ended. */
  async idle(): Promise<void> {
    let isIdle = false
    const all = Promise.all(this.#tasks.splice(0)).finally(() => (isIdle = true))
    all.catch(() => undefined)
    await this.#world.until('all pods have started or ended', () => isIdle)
    await all
  }

  #end(pod: Pod, how: 'close' | 'crash'): void {
    pod.endedMs = this.#world.nowMs
    if (pod.replica === undefined) return
    this.#world.lose(pod.replica)
    this.onEnded(pod, how)
  }

  #listed(service: string): number[] {
    const { staleMs, unlistsStopping } = this.#habits
    const isListed = (pod: Pod): boolean =>
      this.#world.nowMs < (unlistsStopping ? pod.stoppedMs : pod.endedMs) + staleMs
    return this.pods
      .filter((one) => one.service === service && isListed(one))
      .map(({ port }) => port)
  }

  #run(task: () => Promise<void>): void {
    const running = task()
    // `idle` reports a failure, unless the run is over by then.
    running.catch(() => undefined)
    this.#tasks.push(running)
  }
}
