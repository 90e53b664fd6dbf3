/** What platforms, disks and operators do to a service that recovers by itself. `../archive/losses.ts` runs them. */
import type { World } from '../world.ts'
import { factsOf, hasIntactData } from './referee.ts'
import type { Pod, Service } from './service.ts'

/** Each partition adds pods, and the leaders of a run have only this many numbers to give out. */
const maxPods = 20
const dayMs = 86_400_000
const clockErrorsMs = [-20_000 * dayMs, -200 * dayMs, 3_000 * dayMs, 30_000 * dayMs]

export class Run {
  readonly #world: World
  readonly #service: Service
  readonly #size: number
  #isCalm = false

  constructor(world: World, service: Service) {
    this.#world = world
    this.#service = service
    this.#size = world.pick([3, 3, 3, 4, 5])
    world.delays.maxLagMs = world.pick([0, 0, 100])
    service.onReopening = (pod, { type }) => this.#survivesReopening(pod, type === 'set-aside')
  }

  async deploy(): Promise<void> {
    await this.replace()
    await this.#world.settle()
  }

  async disaster(): Promise<void> {
    const disasters = [
      () => this.#loseMachines(),
      () => this.#loseMachines().then(() => this.#loseSurvivors()),
      () => this.#crashAndUnlist(),
      () => this.#crashAndUnlist().then(() => this.#returnLate()),
      () => this.#crashAndUnlist().then(() => this.#returnLate()),
      () => this.#partition(true),
      () => this.#partition(false),
      () => this.#partition(true),
      () => this.#pause(),
      () => this.#crashLoop(),
      () => this.#drain(),
      () => this.#interruption(),
      () => this.#interruption(),
      () => this.#setback(),
      () => this.#setback(),
    ]
    await this.#world.pick(disasters)()
  }

  async #interruption(): Promise<void> {
    const interruptions = [
      () => this.#loseMachines().then(() => this.#probeLiveness()),
      () => this.#crashAndUnlist().then(() => this.#probeLiveness()),
      () => this.#loseMachines().then(() => this.#stopSurvivors()),
      () => this.#crashAndUnlist().then(() => this.#stopSurvivors()),
      () => this.#recoverByHand(),
      () => this.#restartBesideFormerMember(),
    ]
    await this.#world.pick(interruptions)()
  }

  async #setback(): Promise<void> {
    const setbacks = [
      () => this.#stallDisks(),
      () => this.#stallDisks(),
      () => this.#stopInTurn(),
      () => this.#corruptStore().then(() => this.#stopSurvivors()),
      () =>
        this.#loseMachines()
          .then(() => this.#loseSurvivors())
          .then(() => this.#probeLiveness()),
    ]
    await this.#world.pick(setbacks)()
  }

  /** Ends all faults. */
  async calmDown(isBackedUp: (pod: Pod) => boolean): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    this.#isCalm = true
    if (world.pick([true, false])) await this.bringBack()
    // Corrupt stores wait for an operator unless the bucket or an intact store has their ensemble. The operator replaces their pods.
    const intactIds = service.running.filter(hasIntactData).map((one) => factsOf(one).ensembleId)
    for (const pod of service.running.filter((one) => !isBackedUp(one))) {
      const { ensembleId, hasData, isDamaged } = factsOf(pod)
      const isCorrupt = hasData || isDamaged === true || pod.disk.hasSetCorruptAside
      if (isCorrupt && !intactIds.includes(ensembleId)) service.lose(pod)
    }
    for (const pod of [...service.stopped, ...service.running.slice(maxPods)]) service.lose(pod)
    await this.replace()
  }

  /** Returns some of the running pods, mostly enough to end the quorum. */
  #victims(): Pod[] {
    const { running } = this.#service
    const count = this.#world.pick([
      1,
      2,
      ...[1, 1, 1, 1, 0].map((spared) => running.length - spared),
    ])
    return this.#world.shuffled(running).slice(0, Math.max(0, count))
  }

  /** Starts new pods until enough run. One at a time may have a wrong clock. */
  async replace(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const existing = (): Pod[] => service.pods.filter((pod) => world.replicas.includes(pod.replica))
    while (existing().filter((pod) => pod.unlistedMs === Infinity).length < this.#size) {
      const mayErr = existing().every((pod) => pod.clockErrorMs === 0)
      const errs = mayErr && world.random.integer(0, 2) === 0
      await service.add({}, errs ? world.pick(clockErrorsMs) : 0)
      await world.advance(world.pick([0, 0, 700]))
    }
  }

  /** Pods end with their disks, one after the other, so that the logs differ. A dead node answers nothing. */
  async #loseMachines(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const [victims, areNodesDead] = [this.#victims(), world.pick([false, false, true])]
    for (const pod of victims) {
      if (pod.replica.isStarting) continue
      if (areNodesDead) world.vanish(pod.replica)
      service.lose(pod)
      await world.advance(world.pick([0, 0, 500]))
    }
    await this.replace()
  }

  /** The platform gives pods up whose disks still exist. */
  async #crashAndUnlist(): Promise<void> {
    for (const pod of this.#victims()) {
      this.#service.crash(pod)
      this.#service.unlist(pod)
    }
    await this.replace()
  }

  /** The last replicas with data are replaced too, after the new ones have met them. */
  async #loseSurvivors(): Promise<void> {
    await this.#world.advance(this.#world.pick([2_000, 20_000]))
    for (const pod of this.#service.running) {
      if (pod.replica.inside.started.core.announce().hasData) this.#service.lose(pod)
    }
    await this.replace()
  }

  /** The old directories return just before a recovery, during it, or after it. */
  async #returnLate(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const count = service.reopenings.length
    const withinMs = world.pick([world.random.integer(12_000, 35_000), 40_000])
    await world.reaches(() => service.reopenings.length > count, withinMs)
    await world.advance(world.pick([0, 300, 3_000]))
    await (world.pick([true, true, false]) ? this.bringBack() : this.#partition(false))
  }

  async bringBack(): Promise<void> {
    for (const pod of this.#service.stopped) {
      if (this.#service.stopped.includes(pod)) await this.#service.start(pod)
    }
  }

  /** With `replaces`, the platform starts new pods for those that are cut off. */
  async #partition(replaces: boolean): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const some = this.#victims()
    const others = service.running.filter((pod) => !some.includes(pod))
    if (others.length === 0) return
    if (replaces) {
      world.cutOff(some.map(({ replica }) => replica))
      for (let count = some.length; count > 0; count -= 1) {
        const { replica } = await service.add()
        world.cutOff(
          some.map((pod) => pod.replica),
          [replica],
        )
      }
    } else {
      world.cutOff(some.map(({ replica }) => replica))
      if (world.pick([true, false])) await this.#bringBackBehind(some)
    }
    await world.advance(world.pick([replaces ? 55_000 : 5_000, 33_000, 45_000]))
    world.heal()
  }

  /** Old directories return where they cannot reach the others. */
  async #bringBackBehind(cut: readonly Pod[]): Promise<void> {
    const { stopped, running } = this.#service
    const replicasOf = (pods: readonly Pod[]): Pod['replica'][] =>
      pods.map(({ replica }) => replica)
    this.#world.cutOff(replicasOf(stopped), replicasOf([...running, ...cut]))
    await this.bringBack()
  }

  async #pause(): Promise<void> {
    const victims = this.#victims()
    this.#world.note(`paused: ports ${victims.map(({ port }) => port).join(', ')}`)
    for (const { replica } of victims) replica.pause()
    await this.#world.advance(this.#world.pick([2_000, 10_000, 40_000]))
    for (const { replica } of victims) replica.resume()
  }

  async #crashLoop(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const victims = this.#victims()
    for (let count = world.random.integer(1, 3); count > 0; count -= 1) {
      for (const pod of victims) service.crash(pod)
      await world.advance(world.pick([1_000, 10_000, 20_000]))
      for (const pod of victims) if (service.stopped.includes(pod)) await service.start(pod)
      await world.advance(world.pick([100, 1_000]))
    }
  }

  /** Pods close, and their successors start only later. */
  async #drain(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const victims = this.#victims()
    for (const pod of victims) {
      service.close(pod).then(
        () => service.lose(pod),
        () => undefined,
      )
    }
    await world.advance(world.pick([2_000, 12_000]))
    await service.addMany(victims.length)
    await world.reaches(() => victims.every(({ replica }) => !replica.isRunning), 30_000)
  }

  /** A liveness probe restarts the empty pods again and again, each at its own pace. Old directories may return meanwhile. */
  async #probeLiveness(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const endMs = world.nowMs + 40_000
    const probes = service.running.map((pod) => {
      const pace = { upMs: world.random.integer(5_000, 25_000), downMs: world.pick([300, 10_000]) }
      return service.probeLiveness(pod, pace, () => world.nowMs > endMs)
    })
    const returning = world.pick([true, false, false]) ? [this.#returnLate()] : []
    await this.watch([...probes, ...returning])
  }

  /** The replicas with data get SIGTERM while they wait for a recovery. */
  async #stopSurvivors(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    await world.advance(world.random.integer(0, 33_000))
    const survivors = service.running.filter(hasIntactData)
    const keepsDisks = world.pick([true, false, false])
    const end = (pod: Pod): void => (keepsDisks ? service.unlist(pod) : service.lose(pod))
    await this.watch(survivors.map((pod) => service.close(pod).then(() => end(pod))))
    await this.replace()
  }

  /** Nodes die. An operator deletes the stopped pods, and recovers a survivor, which must then serve. */
  async #recoverByHand(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const dead = this.#victims()
    for (const pod of dead) world.vanish(pod.replica)
    await this.replace()
    await world.advance(world.pick([4_000, 10_000]))
    for (const pod of service.stopped) service.lose(pod)
    const lines = new Set(service.running.map((pod) => factsOf(pod).ensembleId).filter(Boolean))
    for (const pod of lines.size === 1 ? service.running : []) {
      if (!(await service.recover(pod))) continue
      const count = world.oracle.writeCount
      // The survivor may be lost too, while another pod joins it.
      const isLost = (): boolean => !world.replicas.includes(pod.replica)
      // It first tests the bucket, and writes the head. Each lost request costs a timeout of 5 s.
      const { bucket } = service
      const isDone = (): boolean => world.oracle.writeCount > count || isLost()
      // No write is committed during an outage of the bucket.
      const isReached = (): boolean => service.running.every((one) => !bucket.outageOf(one))
      await world.reaches(() => isDone() || isReached(), 50_000)
      const faultCount = bucket.faultCount
      await world.reaches(isDone, 15_000 + 20 * bucket.maxDelayMs)
      const lostCount = (): number => (bucket.lossRate ? bucket.faultCount - faultCount : 0)
      for (let waitCount = 0; waitCount < Math.min(lostCount(), 10); waitCount += 1)
        await world.reaches(isDone, 5_000)
      await world.until('a write', isDone, 0)
      break
    }
    for (const pod of dead) service.lose(pod)
    await this.replace()
  }

  /** A member is cut off and removed. The others stop unlisted, at times for long enough that it recovers, and return. */
  async #restartBesideFormerMember(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const [former] = world.shuffled(service.running)
    if (former === undefined) return
    await service.add()
    world.cutOff([former.replica])
    await world.advance(7_000)
    world.covered.push('restart beside a former member')
    for (const pod of service.running.filter((one) => one !== former)) {
      service.crash(pod)
      service.unlist(pod)
    }
    await service.addMany(2)
    const isClosing = world.pick([true, false])
    await world.advance(1_000)
    const closing = isClosing ? [service.close(former).then(() => service.lose(former))] : []
    await world.advance(world.random.integer(0, 40_000))
    await this.#bringBackBehind([])
    await this.watch([...closing, world.sleep(8_000)])
    world.heal()
  }

  /** Disks hang or are slow, and a pod may be replaced meanwhile. Only a disk that hangs may cost a pod its traffic. */
  async #stallDisks(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const serving: Pod[] = []
    for (const pod of service.running)
      if (pod.replica.isRunning && (await world.isInService(pod.replica))) serving.push(pod)
    const stalled = new Map(
      this.#victims().map((pod) => [pod, world.pick([Infinity, Infinity, 1_000, 6_000])]),
    )
    for (const [{ replica }, syncMs] of stalled) {
      world.stall(replica, syncMs)
      await world.advance(world.pick([0, 0, 4_000]))
    }
    for (let count = world.random.integer(8, 25); count > 0; count -= 1) {
      await world.advance(1_000)
      for (const pod of serving.filter(({ replica }) => replica.isRunning)) {
        if (await world.isInService(pod.replica)) continue
        if (stalled.get(pod) !== Infinity)
          throw new Error(`F20: port ${pod.port} is out of service`)
        if (!world.covered.includes('a hung disk')) world.covered.push('a hung disk')
      }
    }
    const leaving = world.shuffled(service.running).slice(0, world.random.integer(0, 1))
    await this.watch(leaving.map((pod) => service.close(pod).then(() => service.lose(pod))))
    for (const { replica } of stalled.keys()) world.stall(replica, 0)
  }

  /** The pods are stopped one after the other, and keep their directories. Up to two of the earlier ones return first. */
  async #stopInTurn(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const pods = world.shuffled(service.running)
    for (const pod of pods) {
      await this.watch([service.close(pod)])
      service.unlist(pod)
      await world.advance(world.pick([0, 2_000]))
    }
    const early = world.shuffled(pods.slice(0, -1)).slice(0, world.random.integer(1, 2))
    for (const pod of early) await service.start(pod)
    await world.advance(35_000)
    await this.bringBack()
  }

  /** One pod returns from a crash with a corrupt store, and most others are lost. */
  async #corruptStore(): Promise<void> {
    const [world, service] = [this.#world, this.#service]
    const [corrupt, , ...others] = world.shuffled(service.running) as [Pod, ...Pod[]]
    service.crash(corrupt)
    corrupt.disk.isCorrupt = true
    for (const pod of others.slice(world.random.integer(0, 1) * Number(others.length > 1)))
      service.lose(pod)
    await service.start(corrupt)
    await this.replace()
    world.covered.push('a corrupt store')
  }

  /** Checks the invariants until the tasks have ended. */
  async watch(tasks: readonly Promise<void>[]): Promise<void> {
    let isOver = false
    const all = Promise.all(tasks).finally(() => (isOver = true))
    all.catch(() => undefined)
    await this.#world.until('the end of a disaster', () => isOver, 150_000)
    await all
  }

  /** A process may end before or after the switch of its stores. A winner may be lost while a loser joins it. */
  #survivesReopening(pod: Pod, joins: boolean): boolean {
    const [world, service] = [this.#world, this.#service]
    const fate = this.#isCalm ? 'lives' : world.pick(['lives', 'lives', 'before', 'after'])
    if (fate === 'lives') return true
    if (joins && fate === 'after') {
      world.note('the winner is lost')
      for (const other of service.running.filter(({ replica }) => replica.isReady)) {
        service.lose(other)
      }
      return true
    }
    if (fate === 'before') pod.disk.order = null
    if (world.pick([true, false])) return true
    service.unlist(pod)
    return false
  }
}
