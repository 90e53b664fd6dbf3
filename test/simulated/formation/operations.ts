/**
 * Runs of a service with three to seven replicas and volumes: scaling, rollouts at any pace, evictions and crashes, with
 * reused addresses, partial DNS and a second environment. A run that loses its quorum fails, unless it has one of two
 * explanations.
 */
import { hasQuorum, viewOf } from './oracle.ts'
import { Platform, type Habits, type Pod } from './platform.ts'
import type { Policy, Replica, World } from './world.ts'

export type Loss = 'crashes took the quorum' | 'all left before a successor came'

const maxReplicas = 7
/** A leader has noticed a crash after this time, even if it had to be elected first. */
const noticedMs = 2_000
/** After this time, a dead voter has lost its vote to an observer that was ready. */
const movedMs = 4_000

export async function operations(world: World): Promise<'settled' | Loss> {
  const run = new Run(world)
  await run.deploy()
  for (let count = world.random.integer(2, 4); count > 0 && run.loss === null; count -= 1) {
    await run.event()
    await run.pause(world.pick([0, 500, 2_000, 4_000]))
  }
  return run.end()
}

class Run {
  /** How the quorum was lost. An error if there is no excuse. */
  loss: Loss | Error | null = null
  readonly #world: World
  readonly #habits: Habits
  readonly #platform: Platform
  readonly #hasStaging: boolean
  readonly #crashes: Pod[] = []
  /** Since when each replica has been ready. */
  readonly #readyMs = new Map<Replica, number>()

  constructor(world: World) {
    this.#world = world
    this.#habits = {
      staleMs: world.pick([0, 0, 2_000]),
      unlistsStopping: world.pick([false, false, true]),
      maxRecords: world.pick([Infinity, Infinity, 3]),
      lookupMs: world.pick([0, 0, 300]),
      reusesAddresses: world.pick([false, true]),
    }
    this.#hasStaging = this.#habits.reusesAddresses && world.pick([false, true])
    world.note(JSON.stringify(this.#habits))
    this.#platform = new Platform(world, this.#habits)
    this.#platform.onEnded = (pod, how) => this.#onEnded(pod, how)
  }

  async deploy(): Promise<void> {
    const count = this.#world.pick([3, 3, 3, 4, 5])
    for (let made = 0; made < count; made += 1) this.#create('shop', 0, true)
    if (this.#hasStaging) for (const ms of [0, 0, 0]) this.#create('staging', ms, true)
    await this.#platform.idle()
    await this.#world.settle()
  }

  event(): Promise<void> {
    const world = this.#world
    const events = [
      () => this.#scale(),
      () => this.#scale(),
      () => this.#rollOut(),
      () => this.#rollOut(),
      () => this.#evict(),
      () => this.#crash(),
    ]
    return (this.#hasStaging ? this.#scaleStaging() : Promise.resolve()).then(world.pick(events))
  }

  /** Lets time pass, until the condition holds or the quorum is lost. */
  async pause(ms: number, condition = (): boolean => false): Promise<boolean> {
    const world = this.#world
    return world.reaches(() => {
      for (const replica of world.running.filter((one) => !this.#readyMs.has(one))) {
        if (replica.isReady) this.#readyMs.set(replica, world.nowMs)
      }
      return this.loss !== null || condition()
    }, ms)
  }

  async end(): Promise<'settled' | Loss> {
    const hasEnded = (pod: Pod): boolean => pod.stoppedMs === Infinity || pod.endedMs < Infinity
    await this.pause(20_000, () => this.#platform.pods.every(hasEnded))
    if (this.loss instanceof Error) throw this.loss
    if (this.loss !== null) return this.loss
    await this.#platform.idle()
    await this.#world.settle()
    const rival = this.#world.statuses.find(({ otherEnsembles }) => otherEnsembles.length > 0)
    if (rival !== undefined) throw new Error(`F9: peer ${rival.id} counts a second ensemble`)
    return 'settled'
  }

  #create(service: string, startMs: number, bootstrap: Policy['bootstrap'] = false): Pod {
    // Nothing but a name tells two services apart while DNS lists an address for the wrong one.
    const { staleMs, lookupMs } = this.#habits
    const name = staleMs + lookupMs > 0 ? service : undefined
    // An application needs some time to start, so an address is never reused within a second.
    const minMs = this.#hasStaging && bootstrap === false ? 1_200 : 0
    return this.#platform.create(Math.max(startMs, minMs), { service, name, bootstrap })
  }

  #startMs(): number {
    return this.#world.pick([0, 300, 1_000, 3_000, 3_000, 4_500, 9_000])
  }

  #stop(pod: Pod): void {
    this.#platform.stop(pod, this.#world.pick([0, 0, 100, 700]))
  }

  async #scale(): Promise<void> {
    const world = this.#world
    const pods = this.#platform.wanted()
    const count = world.random.integer(3, maxReplicas)
    world.note(`scaling from ${pods.length} to ${count}`)
    for (let made = pods.length; made < count; made += 1) this.#create('shop', this.#startMs())
    const paceMs = world.pick([0, 0, 300, 1_500])
    // Kubernetes removes the pods that are not ready first.
    const inOrder = world.shuffled(pods).sort((a, b) => Number(isReady(b)) - Number(isReady(a)))
    for (const pod of inOrder.slice(count)) {
      this.#stop(pod)
      await this.pause(paceMs)
    }
  }

  /** Replaces all pods. Without a readiness probe, an old one stops as soon as a new one has an address. */
  async #rollOut(): Promise<void> {
    const world = this.#world
    const [startMs, paceMs] = [this.#startMs(), world.pick([0, 300, 1_000, 3_000])]
    const hasProbe = world.pick([false, false, true])
    world.note(`a rollout: every ${paceMs} ms, a start takes ${startMs} ms, probe ${hasProbe}`)
    for (const old of this.#platform.wanted()) {
      const fresh = this.#create('shop', startMs)
      if (hasProbe && !(await this.pause(30_000, () => isReady(fresh)))) {
        throw new Error(`the rollout stalls: ${fresh.replica?.peer.status().reason}`)
      }
      this.#stop(old)
      await this.pause(paceMs)
    }
  }

  async #evict(): Promise<void> {
    const world = this.#world
    for (const pod of world.shuffled(this.#platform.wanted()).slice(0, world.pick([1, 2]))) {
      world.note(`port ${pod.port} is evicted`)
      this.#stop(pod)
      this.#create('shop', this.#startMs())
    }
    await this.pause(0)
  }

  async #crash(): Promise<void> {
    const world = this.#world
    for (let count = world.pick([1, 1, 2]); count > 0; count -= 1) {
      this.#platform.crash(world.pick(this.#platform.wanted()))
      this.#create('shop', this.#startMs())
      await this.pause(world.pick([500, 4_500, 6_000]))
    }
  }

  /** Staging frees an address that it still has in its configuration, or takes one. */
  async #scaleStaging(): Promise<void> {
    const pods = this.#platform.wanted('staging')
    if (pods.length < 3) this.#create('staging', 0)
    else if (pods.every(isReady)) this.#platform.stop(this.#world.pick(pods))
    await this.pause(300)
  }

  #onEnded(pod: Pod, how: 'close' | 'crash'): void {
    const world = this.#world
    if (how === 'crash') this.#crashes.push(pod)
    if (this.loss !== null || hasQuorum(world.runningOf(pod.service))) return
    const hasCrashHit = this.#crashes.some(({ endedMs }) => endedMs > pod.stoppedMs - noticedMs)
    const reproach = hasCrashHit ? this.#missedMove(pod) : this.#missedHandOver(pod)
    const excuse = hasCrashHit ? 'crashes took the quorum' : 'all left before a successor came'
    this.loss = reproach === null ? excuse : new Error(`the quorum is lost, ${reproach}`)
    world.note(String(this.loss))
  }

  /** F12: returns why an earlier crash should not have counted any more, or `null`. */
  #missedMove(last: Pod): string | null {
    const world = this.#world
    const beforeMs = world.nowMs - movedMs
    const members = viewOf(last.replica!).configuration?.members ?? []
    const roleOf = (replica: Replica | undefined): string | undefined =>
      members.find((one) => one.directoryId === replica?.peer.status().directoryId)?.role
    const dead = this.#crashes.find(
      (one) => one.endedMs < beforeMs && roleOf(one.replica) === 'voter',
    )
    const spare = this.#platform
      .wanted()
      .find(({ replica, startsMs }) => startsMs < beforeMs && roleOf(replica) === 'observer')
    if (dead === undefined || spare === undefined) return null
    return `F12: port ${dead.port} was dead and voted, although port ${spare.port} was at hand`
  }

  /** F10: returns who could have kept the quorum after this pod has closed, or `null`. */
  #missedHandOver(last: Pod): string | null {
    const { nowMs } = this.#world
    const staying = this.#platform
      .wanted(last.service)
      .filter(({ replica }) => (this.#readyMs.get(replica!) ?? nowMs) < last.stoppedMs - 500)
    if (staying.length < 2) return null
    return `F10: although the ports ${staying.map(({ port }) => port).join(', ')} stay`
  }
}

function isReady({ replica }: Pod): boolean {
  return replica?.isReady === true
}
