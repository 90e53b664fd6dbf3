/** A service whose option `ensemble` is the URL of its bucket, and what its scenarios and random runs do to it. */
import type { Head } from '@conclave/core/internal'
import { entriesFolder, type MemoryObjectStore } from '@conclave/storage'
import { memoryHost } from '../../../../packages/testing/src/ensemble-options.ts'
import { memoryBackup } from '../../../../packages/testing/src/memory-archive.ts'
import { Auditor } from '../archive/auditor.ts'
import { Bucket, type Outage } from '../archive/bucket.ts'
import { DurableWork } from '../archive/durable-work.ts'
import { Service, type Pod } from '../recovery/service.ts'
import type { Policy, Replica, World } from '../world.ts'
import { PairWarden } from './pair-warden.ts'
import { Warden } from './warden.ts'

export class Deployment {
  readonly world: World
  readonly bucket: Bucket
  readonly service: Service
  readonly auditor: Auditor
  readonly #voterCount: number
  readonly #pairWarden: PairWarden
  #durableWork: DurableWork | undefined

  constructor(world: World, policy: Policy = {}) {
    Object.assign(world, { writeMs: 1_000, lookMs: 250 })
    this.world = world
    this.#voterCount = policy.voters ?? 3
    this.bucket = new Bucket(world)
    this.service = new Service(world, { discover: memoryBackup, ...policy }, this.bucket)
    this.auditor = new Auditor(this.service, this.bucket)
    new Warden(this.service, this.bucket)
    this.#pairWarden = new PairWarden(this.service, this.bucket)
  }

  /** The running pods, the leader first. */
  get pods(): Pod[] {
    const { leader } = this.world
    return this.service.running.toSorted(
      (a, b) => Number(b.replica === leader) - Number(a.replica === leader),
    )
  }

  get entryKeys(): string[] {
    return [...this.bucket.place.objects.keys()].filter((key) => key.startsWith(entriesFolder))
  }

  /** True if an entry can still appear, although its replica is gone. */
  get hasLateEntry(): boolean {
    return [...this.bucket.lateRequests].some(
      ({ key, kind }) => kind === 'write' && key.startsWith(entriesFolder),
    )
  }

  /** True if two pods run, and either may fail. */
  get isPair(): boolean {
    const { statuses } = this.world
    return statuses.length === 2 && statuses.every((one) => one.pair && one.failuresTolerated === 1)
  }

  /** Makes the place a database. Call this before the first pod starts. */
  onDatabase(): this {
    this.bucket.database = { isMoveTarget: false }
    return this
  }

  /** Restarts the database, by default with all that it has. */
  goBack(dump?: MemoryObjectStore['objects']): void {
    this.auditor.onGoneBack()
    this.bucket.goBack(dump)
  }

  beginDurableWork(): void {
    this.#durableWork = new DurableWork(this.service)
  }

  /** For an operator's action that voids its promise. */
  endDurableWork(): void {
    if (this.#durableWork !== undefined) this.#durableWork.isOver = true
  }

  /** Scales the service to two pods, and waits until either may fail. */
  async becomePair(): Promise<void> {
    this.calmDown()
    await this.settle()
    await this.retire(this.world.shuffled(this.pods).slice(2))
    if (this.pods.length < 2) await this.service.add()
    await this.settle()
    await this.world.until('a pair', () => this.isPair, 130_000)
  }

  /** Restores an earlier head, which may give a casting vote again. `settleAfterFork` must follow. */
  setHeadBack(earlier: Head): void {
    const { world } = this
    this.endDurableWork()
    this.auditor.forgive()
    this.bucket.setBack(earlier)
    this.#pairWarden.onSecondVote = () => {
      world.covered.push('a second casting vote')
      world.oracle.beginFork()
    }
  }

  /** Waits until all pods have one history again. */
  async settleAfterFork(withinMs = 130_000): Promise<void> {
    const { world, bucket, auditor } = this
    const isMerged = (): boolean =>
      this.isPair && new Set(world.statuses.map(({ digest }) => digest)).size === 1
    await world.until('one history', isMerged, withinMs)
    this.#pairWarden.onSecondVote = undefined
    if (world.oracle.isForked) {
      world.oracle.endFork()
      auditor.forgive(bucket.head?.lineage.at(-1))
    }
    await this.settle()
  }

  cutOff(pods: readonly Pod[], others?: readonly Pod[]): void {
    this.world.cutOff(
      pods.map(({ replica }) => replica),
      others?.map(({ replica }) => replica),
    )
  }

  denyBucket(pods: readonly Pod[], outage: Outage = 'hangs'): void {
    this.world.note(
      `the bucket ${outage} for: ${pods.map(({ port }) => port).join(', ') || 'nobody'}`,
    )
    this.bucket.outageOf = (pod) => (pods.includes(pod) ? outage : undefined)
  }

  async restart(pod: Pod): Promise<void> {
    if (!pod.replica.isRunning) return
    this.service.crash(pod)
    await this.world.sleep(200)
    await this.service.start(pod)
  }

  /** Sends SIGTERM, and deletes the directories. */
  async retire(pods: readonly Pod[]): Promise<void> {
    let count = 0
    for (const pod of pods) {
      this.service.close(pod).then(
        () => {
          this.service.lose(pod)
          count += 1
        },
        () => undefined,
      )
    }
    await this.world.until('the pods have stopped', () => count === pods.length)
  }

  /** Starts a pod that reaches the others, while nothing reaches it. */
  async addBehindFirewall(): Promise<Pod> {
    const { service } = this
    const { portsOf } = service
    const port = 100 + service.pods.length
    service.portsOf = (pod) => (pod.port === port ? [port + 100] : portsOf(pod))
    return service.add({}, 0, port)
  }

  /** Restarts the pods whenever they have not served for `afterMs`, until they do. */
  watchOver(pods: readonly Pod[], afterMs: number): void {
    const watch = async (pod: Pod): Promise<void> => {
      for (;;) {
        if (await this.world.sleep(afterMs).then(() => this.world.oracle.writeCount > count)) return
        await this.restart(pod)
      }
    }
    const count = this.world.oracle.writeCount
    for (const pod of pods) watch(pod).catch(() => undefined)
  }

  /** Lets one read of the head in every `everyMs` exceed its time limit. */
  slowDownOneRequest(everyMs: number): void {
    let nextMs = this.world.nowMs + everyMs
    this.bucket.delayMsOf = (_, key) => {
      if (key !== 'head' || this.world.nowMs < nextMs) return 0
      nextMs = this.world.nowMs + everyMs
      return 6_000
    }
  }

  /** Returns at least one pod, and spares `sparedCount` if there are more. */
  some(sparedCount = 0): Pod[] {
    const { world, pods } = this
    return world
      .shuffled(pods)
      .slice(0, world.random.integer(1, Math.max(1, pods.length - sparedCount)))
  }

  /** Ends the faults of the network and of the bucket. */
  calmDown(): void {
    Object.assign(this.bucket, { maxDelayMs: 20, lossRate: 0, delayMsOf: () => 0 })
    this.denyBucket([])
    this.world.heal()
  }

  /** Replaces each pod once its successor is ready. Returns false if one is not in time. */
  async rollOut(policy?: Policy, withinMs = 15_000): Promise<boolean> {
    for (const old of this.service.running) {
      const { replica } = await this.service.add(policy)
      if (!(await this.world.reaches(() => replica.isReady, withinMs))) return false
      await this.retire([old])
    }
    return true
  }

  /** Tries to write with a session that outlasts the usual hold. */
  useLongSession({ replica }: Pod, sessionTimeoutMs = 45_000): void {
    replica.inside.started.peer
      .session({ sessionTimeoutMs })
      .then((session) => this.world.oracle.record(replica, session))
      .catch(() => undefined)
  }

  /** Writes the entry of a replica that no longer renews it. */
  async plantEntry(port: number, directoryId = 'dead'.repeat(8)): Promise<void> {
    const entry = { directoryId, addresses: [{ host: memoryHost, port }] }
    await this.bucket.place.put(`${entriesFolder}${port}-1`, Buffer.from(JSON.stringify(entry)))
  }

  /** Starts another service with the same secret, and no name. */
  async addStranger(port: number): Promise<Replica> {
    const { world } = this
    world.dns = ({ place }) => [place]
    const stranger = await world.add({ service: 'other', bootstrap: 1, voters: 1 }, port)
    await world.until('the stranger serves', () => stranger.isReady)
    return stranger
  }

  /** The ids of the members that no longer run, and have not left. */
  get deadIds(): number[] {
    const { statuses, leader } = this.world
    return (leader?.peer.status().members ?? [])
      .filter(({ id, hasLeft }) => !hasLeft && !statuses.some((one) => one.id === id))
      .map(({ id }) => id)
  }

  /**
   * Waits until all pods serve as the owner of the head, with every acknowledged write. The members in
   * `deadIds` may be removed later than `withinMs`, because U2 keeps them for a while.
   */
  async settle(withinMs = 130_000, deadIds: readonly number[] = []): Promise<void> {
    const { world, service, bucket, auditor } = this
    const isOwner = ({ replica }: Pod): boolean =>
      replica.isReady && replica.peer.status().ensembleId === bucket.head?.lineage.at(-1)
    const isServing = (): boolean =>
      service.running.length > 0 &&
      service.running.every(isOwner) &&
      world.isSettled(this.#voterCount, deadIds)
    await world.until('one ensemble, which owns the head', isServing, withinMs)
    if (deadIds.length > 0)
      await world.until('no dead member', () => world.isSettled(this.#voterCount), 130_000)
    await world.settle(this.#voterCount)
    for (const pod of service.running) auditor.check(pod)
  }
}
