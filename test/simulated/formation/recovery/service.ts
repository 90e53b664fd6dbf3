/**
 * A service with a bucket: its pods, and their directories and clocks. The bucket is its registry, or with `volumes` its
 * backup beside DNS. It is the host of each peer, and so reopens it when the core asks. `referee.ts` judges that.
 */
import {
  defaultCloseMs,
  defaultOvertimeMs,
  recoveryRefusal,
  type Reopening,
} from '@conclave/core/internal'
import type { Dependencies } from '../../../../packages/conclave/src/peer/start-peer.ts'
import { memoryHost } from '../../../../packages/testing/src/ensemble-options.ts'
import { archiveIn, memoryBackup } from '../../../../packages/testing/src/memory-archive.ts'
import { MemoryDisk } from '../../../../packages/testing/src/memory-disk.ts'
import type { Bucket } from '../archive/bucket.ts'
import type { Policy, Replica, World } from '../world.ts'
import { factsOf, isClosing, Referee } from './referee.ts'

export interface Pod {
  readonly port: number
  readonly disk: MemoryDisk
  replica: Replica
  /** What its clock shows more than it should. */
  clockErrorMs: number
  /** When the platform has given it up. DNS lists it until then. */
  unlistedMs: number
}

export interface Dns {
  /** These find only each other, and the others do not find them. */
  apart: readonly Pod[]
}

export class Service {
  readonly world: World
  readonly referee: Referee
  readonly bucket: Bucket
  /** All pods so far. */
  readonly pods: Pod[] = []
  readonly dns: Dns = { apart: [] }
  /** What the peers have asked of their hosts. */
  readonly reopenings: (Reopening & { readonly pod: Pod; readonly atMs: number })[] = []
  /** Is called when a peer has stopped for its new store. Returns false if its process ends there. */
  onReopening: (pod: Pod, reopening: Reopening) => boolean = () => true
  /** Is called when an operator recovers a pod. */
  onOperator: (ensembleId: number) => void = () => undefined
  /** Changes the parts of each start of a pod. */
  adapt: (pod: Pod, given: Dependencies) => Dependencies = (_, given) => given
  /** With a registry: the ports that a pod publishes. */
  portsOf: (pod: Pod) => readonly number[] = ({ port }) => [port]
  /** The time of day when the run began. */
  originMs = Date.UTC(2027, 0, 1)
  readonly #policy: Policy
  /** The last start of each pod on a replaced store. */
  readonly #reopened = new Map<Pod, Promise<void>>()
  readonly #sleptMs = new Map<Pod, () => number>()
  #portCount = 0

  constructor(world: World, policy: Policy, bucket: Bucket) {
    this.world = world
    this.bucket = bucket
    this.#policy = policy
    this.referee = new Referee(this)
    world.oracle.also = () => this.referee.look()
    world.dns = (asker) => {
      const { apart } = this.dns
      const isApart = apart.some(({ replica }) => replica === asker)
      const found = this.listed.filter((pod) => apart.includes(pod) === isApart)
      return world.shuffled(found.map(({ port }) => port))
    }
  }

  get listed(): readonly Pod[] {
    return this.pods.filter(({ unlistedMs }) => this.world.nowMs < unlistedMs)
  }

  get running(): readonly Pod[] {
    return this.pods.filter(({ replica }) => replica.isRunning)
  }

  /** The pods whose directories exist, and whose peers neither run nor start. */
  get stopped(): readonly Pod[] {
    const isStopped = (one: Replica): boolean => !one.isRunning && !one.isStarting
    return this.pods.filter(
      ({ replica }) => isStopped(replica) && this.world.replicas.includes(replica),
    )
  }

  async add(policy: Policy = {}, clockErrorMs = 0, port = (this.#portCount += 1)): Promise<Pod> {
    const { world } = this
    const disk = new MemoryDisk((sync) => void world.sleep(0.5).then(sync, () => undefined))
    const pod = { port, disk, clockErrorMs, unlistedMs: Infinity } as Pod
    const own = { ...this.#policy, ...policy }
    const place = own.volumes ? { backup: memoryBackup } : { discover: memoryBackup }
    pod.replica = await world.add({ ...place, ...own }, pod.port, (given) =>
      this.adapt(pod, this.#hostOf(pod, given)),
    )
    this.pods.push(pod)
    return pod
  }

  async addMany(count: number, policy?: Policy): Promise<Pod[]> {
    const added: Pod[] = []
    while (added.length < count) added.push(await this.add(policy))
    return added
  }

  /** Ends the process by an exception. */
  async exit(pod: Pod): Promise<void> {
    pod.replica.inside.started.driver.announceExit()
    await this.world.sleep(50)
    this.crash(pod)
  }

  /** Ends the process. The pod keeps its directory, and stays listed. */
  crash({ replica, disk }: Pod): void {
    if (replica.isRunning) this.world.crash(replica)
    disk.crash()
  }

  /** Suspends the pod's machine, and with it the monotonic clock. Returns the function that wakes it. */
  suspend(pod: Pod): () => void {
    const { world } = this
    const [sinceMs, earlierMs] = [world.nowMs, this.#sleptMs.get(pod)?.() ?? 0]
    let untilMs = Infinity
    this.#sleptMs.set(pod, () => earlierMs + Math.min(world.nowMs, untilMs) - sinceMs)
    pod.replica.pause()
    return () => {
      untilMs = world.nowMs
      pod.replica.resume()
    }
  }

  unlist(pod: Pod): void {
    this.world.note(`port ${pod.port} is unlisted`)
    pod.unlistedMs = Math.min(pod.unlistedMs, this.world.nowMs)
  }

  /** Deletes the pod with its directory. */
  lose(pod: Pod): void {
    this.crash(pod)
    this.world.lose(pod.replica)
    this.unlist(pod)
  }

  /** Starts a peer on the directory of a pod, and lists it. */
  async start(pod: Pod): Promise<void> {
    pod.unlistedMs = Infinity
    await this.world.start(pod.replica)
  }

  /** Sends SIGTERM. A peer that reopens meanwhile is closed again, with the time that is left. */
  async close(pod: Pod): Promise<void> {
    const { world } = this
    const endMs = world.nowMs + defaultCloseMs + defaultOvertimeMs
    for (let leftMs: number | undefined; pod.replica.isRunning;) {
      const { peer } = pod.replica.inside.started
      const before = this.#reopened.get(pod)
      // The crash that stands for a reopening can leave this call pending.
      world.close(pod.replica, leftMs).catch(() => undefined)
      const runs = (): boolean => pod.replica.isRunning && pod.replica.inside.started.peer === peer
      while (runs()) await world.sleep(10)
      if (this.#reopened.get(pod) === before) return
      await this.#reopened.get(pod)
      leftMs = Math.max(1, Math.round(endMs - world.nowMs))
    }
  }

  /** A liveness probe that needs a quorum: restarts the pod after each `upMs` until it has data, or `isOver`. */
  async probeLiveness(
    pod: Pod,
    { upMs, downMs }: { readonly upMs: number; readonly downMs: number },
    isOver = (): boolean => false,
  ): Promise<void> {
    for (;;) {
      await this.world.sleep(upMs)
      if (isOver() || !pod.replica.isRunning || factsOf(pod).hasData) return
      this.world.covered.push('restart by a probe')
      await this.close(pod)
      await this.world.sleep(downMs)
      if (this.stopped.includes(pod)) await this.start(pod)
    }
  }

  /** Runs `conclave recover` in a running pod. Returns false if the command refuses. */
  async recover(pod: Pod): Promise<boolean> {
    const { configuration, ...own } = factsOf(pod)
    if (configuration === null || own.epoch === 0 || own.leader !== 0) return false
    const answers = this.running.map(
      (one) => [{ host: 'memory', port: one.port }, factsOf(one)] as const,
    )
    if (recoveryRefusal({ ...own, configuration }, answers) !== null) return false
    this.world.note(`an operator recovers ${this.world.nameOf(pod.replica)}`)
    this.world.covered.push('manual recovery')
    this.crash(pod)
    const ensembleId = this.world.random.integer(1, 2 ** 30) * 2 ** 22
    this.world.oracle.onRecovery(ensembleId)
    this.onOperator(ensembleId)
    pod.disk.order = { type: 'recover', ensembleId, epoch: own.epoch + 10_000, isManual: true }
    await this.world.start(pod.replica)
    return true
  }

  /** Returns how long it takes until a write succeeds. Throws if that is longer than `withinMs`. */
  async timeToWrite(withinMs: number): Promise<number> {
    const { world } = this
    const [fromMs, count] = [world.nowMs, world.oracle.writeCount]
    await world.until('a write', () => world.oracle.writeCount > count, withinMs)
    return world.nowMs - fromMs
  }

  #hostOf(pod: Pod, given: Dependencies): Dependencies {
    const { clock } = given
    return {
      ...given,
      clock: {
        nowMs: () => clock.nowMs() - (this.#sleptMs.get(pod)?.() ?? 0),
        wallMs: () => this.originMs + Math.floor(this.world.nowMs) + pod.clockErrorMs,
        after: (ms, callback) => clock.after(ms, callback),
        soon: (callback) => clock.soon(callback),
      },
      openStore: (_, listener, newId) => pod.disk.open(listener, newId),
      locate: () => ({
        addresses: this.portsOf(pod).map((port) => ({ host: memoryHost, port })),
        hostname: `pod-${pod.port}`,
      }),
      archive: {
        archive: archiveIn(this.bucket.connect(pod), given),
        origin: this.bucket.originOf(pod),
        route: this.bucket.routeOf(pod),
        greet: async (_, members) =>
          this.running
            .filter(({ replica }) => !this.world.isCutOff(replica, pod.replica))
            .map(factsOf)
            .filter((one) => members.some(({ directoryId }) => directoryId === one.directoryId)),
        prepareStore: (restore) => pod.disk.prepare(restore),
      },
      // After the step that has asked for it.
      reopen: (reopening) => queueMicrotask(() => this.#reopen(pod, reopening)),
    }
  }

  #reopen(pod: Pod, reopening: Reopening): void {
    const { world } = this
    world.note(`${world.nameOf(pod.replica)} reopens: ${JSON.stringify(reopening)}`)
    this.reopenings.push({ ...reopening, pod, atMs: world.nowMs })
    world.covered.push(reopening.type + (isClosing(pod) ? ' while closing' : ''))
    this.referee.onReopening(pod, reopening)
    this.crash(pod)
    pod.disk.order = reopening
    if (!this.onReopening(pod, reopening)) return
    const fail = (error: unknown): void => this.referee.fail(String(error))
    this.#reopened.set(pod, world.start(pod.replica).catch(fail))
  }
}
