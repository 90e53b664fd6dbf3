/**
 * Kills one replica, and judges the pause of the others. U17 of docs/internals/PROTOCOL.md: if all have said that they tolerate a
 * failure, it is short. U18: it is also short if the others are healthy, whatever they have said.
 */
import type { Session } from 'conclave'
import type { Pod } from '../recovery/service.ts'
import type { Life } from './life.ts'

const promisedMs = 3_000
/** If the victim has stalled before, or the leader is leaving. */
const afterStallMs = 6_000
/** How long nothing else fails after a kill. */
const aftermathMs = 30_000

/** How long the status may take to show a failure, as docs/production/deploying.md states it. */
const lagMs = {
  replica: 2_000,
  database: { pair: 7_000, larger: 16_000 },
  bucket: { leader: 16_000, pair: 66_000, larger: 606_000 },
}

/** How long the failover may take to return after a failure has ended. */
const repairMs = {
  crash: 4_000,
  /** The longest backoff of a process that has lost its vote. */
  stall: 130_000,
  database: 3_000,
  /** A request that hangs must first reach its time limit. */
  hang: 12_000,
  /** The successor of a leader without the storage must first read and write the head. */
  handover: 1_000,
}

export class Judge {
  readonly #life: Life
  /** For each process: a session that stands for its locks, or `null` while that opens. */
  readonly #sessions = new WeakMap<object, Session | null>()
  readonly #stalledUntilMs = new Map<Pod, number>()
  #unseenUntilMs = -Infinity
  #repairedMs = -Infinity

  constructor(life: Life) {
    this.#life = life
    const { oracle } = life.world
    const { also } = oracle
    oracle.also = () => {
      this.#openSessions()
      also()
    }
  }

  onCrashed(): void {
    this.#noteFailure(lagMs.replica, repairMs.crash)
  }

  onClosed(pod: Pod): void {
    if (!this.#life.logins.hasPassword(pod)) this.#noteFailure(0, repairMs.handover)
  }

  onStalled(pod: Pod, forMs: number): void {
    this.#stalledUntilMs.set(pod, this.#life.world.nowMs + forMs)
  }

  onStorageFailed(whom: 'for all' | 'for a follower'): void {
    const { deployment } = this.#life
    const size = deployment.isPair ? 'pair' : 'larger'
    const ofBucket = lagMs.bucket[whom === 'for all' ? 'leader' : size]
    this.#noteFailure(deployment.bucket.database ? lagMs.database[size] : ofBucket, 0)
  }

  onStorageBack(outage = 'hangs'): void {
    const isQuick = this.#life.deployment.bucket.database && outage === 'refuses'
    this.#noteFailure(0, isQuick ? repairMs.database : repairMs.hang)
  }

  /**
   * Kills the pod, calls `endFaults` once the pause should be over, and throws if it is too long. Returns whether a service of
   * healthy replicas has paused for longer than promised, or `undefined` if it was not healthy.
   */
  async kill(victim: Pod, endFaults: () => Promise<unknown>): Promise<boolean | undefined> {
    const { world, service, logins } = this.#life
    const { nowMs } = world
    const others = service.running.filter((pod) => pod !== victim)
    const holders = others.filter((pod) => !this.#life.isLeaving(pod) && this.#holdsLocks(pod))
    const stalledWithin = (ms: number, pod: Pod): boolean =>
      nowMs < (this.#stalledUntilMs.get(pod) ?? -Infinity) + ms
    const isPromised =
      nowMs >= this.#unseenUntilMs &&
      !others.some((pod) => stalledWithin(0, pod)) &&
      world.statuses.every(({ failuresTolerated }) => failuresTolerated > 0)
    const isHealthy =
      holders.length > 0 && others.every((pod) => logins.isUpFor(pod) && !stalledWithin(0, pod))
    const isDue =
      isHealthy &&
      nowMs >= this.#repairedMs &&
      logins.isUpFor(victim) &&
      !others.some((pod) => stalledWithin(repairMs.stall, pod))
    const isLeaderLeaving = others.some(
      (pod) => pod.replica === world.leader && this.#life.isLeaving(pod),
    )
    const dueMs = isLeaderLeaving || stalledWithin(afterStallMs, victim) ? afterStallMs : promisedMs
    const said = world.statuses.map(({ failuresTolerated }) => failuresTolerated).join(', ')
    world.note(`the kill of port ${victim.port}, while failuresTolerated is ${said}`)
    if (isPromised) world.covered.push('a promised failover')
    else if (isDue) world.covered.push('a failover that was not promised')
    service.lose(victim)
    const pauseMs = await this.#longestPauseMs(holders, isPromised || isHealthy)
    await endFaults()
    const what = `${pauseMs === Infinity ? 'a lock is lost, or writes stop' : `writes pause for ${pauseMs.toFixed(0)} ms`} after the kill of port ${victim.port}`
    if (isPromised && pauseMs > promisedMs)
      throw new Error(`U17: ${what}, although failuresTolerated was ${said}`)
    if (isDue && pauseMs > dueMs) throw new Error(`U18: ${what}, although the others were healthy`)
    return isHealthy ? pauseMs > promisedMs : undefined
  }

  #noteFailure(unseenMs: number, repairedInMs: number): void {
    const { nowMs } = this.#life.world
    this.#unseenUntilMs = Math.max(this.#unseenUntilMs, nowMs + unseenMs)
    this.#repairedMs = Math.max(this.#repairedMs, nowMs + repairedInMs)
  }

  #sessionOf({ replica }: Pod): Session | null | undefined {
    return replica.isRunning ? this.#sessions.get(replica.inside.started) : undefined
  }

  #holdsLocks(pod: Pod): boolean {
    return ['connected', 'suspended'].includes(this.#sessionOf(pod)?.state ?? '')
  }

  #openSessions(): void {
    for (const pod of this.#life.service.running) {
      if (!pod.replica.isReady || this.#sessionOf(pod) === null || this.#holdsLocks(pod)) continue
      const { started } = pod.replica.inside
      this.#sessions.set(started, null)
      started.peer.session().then(
        (session) => this.#sessions.set(started, session),
        () => this.#sessions.delete(started),
      )
    }
  }

  /** Returns the longest write of these pods in the aftermath, or `Infinity` if one fails, or loses its session. */
  async #longestPauseMs(holders: readonly Pod[], matters: boolean): Promise<number> {
    const { world } = this.#life
    const endMs = world.nowMs + (matters ? aftermathMs : promisedMs)
    let longestMs = 0
    const keepWriting = async (pod: Pod): Promise<void> => {
      const session = this.#sessionOf(pod)!
      while (world.nowMs < endMs) {
        const sentMs = world.nowMs
        await world.oracle.record(pod.replica, session)
        longestMs = Math.max(longestMs, world.nowMs - sentMs)
        await world.sleep(1_000)
      }
    }
    let busyCount = holders.length
    for (const pod of holders)
      keepWriting(pod).then(
        () => (busyCount -= 1),
        () => (longestMs = Infinity),
      )
    const isOver = (): boolean => busyCount === 0 || longestMs === Infinity
    return (await world.reaches(isOver, endMs + afterStallMs - world.nowMs)) ? longestMs : Infinity
  }
}
