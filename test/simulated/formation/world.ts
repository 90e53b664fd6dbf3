/**
 * Replicas with discovery in virtual time: real peers on the network and disks of conclave/testing, and a DNS that a
 * scenario can make partial, stale, slow or failing. Each running replica writes; `oracle.ts` watches.
 */
import type { MemberAddress, Timing } from '@conclave/core/internal'
import { MemoryNetwork } from '@conclave/net'
import { Random } from '@conclave/sim'
import type { CoordinationError, EnsembleDiscovery, Session, Status } from 'conclave'
import { checkHistory } from '../../../packages/testing/src/check-history.ts'
import { memoryHost, replicaOptions } from '../../../packages/testing/src/ensemble-options.ts'
import { Recorder } from '../../../packages/testing/src/recorder.ts'
import { TestMember, type MemberDependencies } from '../../../packages/testing/src/test-member.ts'
import { VirtualTime } from '../../../packages/testing/src/virtual-time.ts'
import { Delays } from './delays.ts'
import { Oracle, viewOf } from './oracle.ts'
import { Stall } from './stalls.ts'

/** One disk, and the peers that run on it one after the other. */
export type Replica = TestMember

export interface Policy extends Partial<EnsembleDiscovery> {
  /** Replicas of different services share the network, and must never mix. Default: `shop`. */
  readonly service?: string
  readonly backup?: string | undefined
  /** Only the archive tells secrets apart: the network in memory has no handshake. */
  readonly secret?: readonly string[] | undefined
}

/** Fewer heartbeats than by default, which makes a run faster. */
const fastTiming = { heartbeatMs: 300, silentPeerMs: 1_000 }
export const replaceAfterMs = 3_000

export class World {
  readonly random: Random
  readonly delays: Delays
  readonly oracle = new Oracle(this)
  readonly trace: string[] = []
  /** The codes of the warnings of each replica. */
  readonly warnings = new Map<Replica, readonly string[]>()
  /** The messages of all warnings. */
  readonly warningTexts: string[] = []
  /** How long the service has needed to write again after its last fault, in a run that measures that. */
  healedMs = 0
  /** One entry for each time that something rare has happened, so that a summary can show what its runs have covered. */
  readonly covered: string[] = []
  /** How often each outcome has occurred, in a run that measures their shares. */
  readonly tallies = new Map<string, number>()
  /** The replicas whose disks exist. */
  replicas: readonly Replica[] = []
  /** The option `timing` of the replicas that are added from now on. */
  timing: Partial<Timing> = fastTiming
  /** False while the replicas make no calls. */
  isWriting = true
  /** The time between two calls of a replica. */
  writeMs = 400
  /** The time between two checks of the invariants. */
  lookMs = 50
  /** Returns the ports that discovery returns to a replica. */
  dns: (asker: Replica) => readonly number[] | Promise<readonly number[]> = () => this.ports
  readonly #seed: number
  readonly #maxId: number
  readonly #time = new VirtualTime(() => undefined)
  readonly #network: MemoryNetwork
  /** The history of each service. */
  readonly #recorders = new Map<string, Recorder>()
  readonly #services = new Map<Replica, string>()
  readonly #names = new Map<Replica, string>()
  readonly #stalls = new Map<Replica, Stall>()
  readonly #silenced: [number, number][] = []
  #callCount = 0

  /** `maxId` is the highest number that leaders give out. */
  constructor(seed: number, maxId = 255) {
    this.#seed = seed
    this.#maxId = maxId
    this.random = new Random(seed, 'faults')
    this.delays = new Delays(seed)
    this.#network = new MemoryNetwork((task, route) =>
      this.#time.after(this.delays.draw(this.nowMs, route), task),
    )
  }

  get nowMs(): number {
    return this.#time.nowMs
  }

  get running(): readonly Replica[] {
    return this.replicas.filter((one) => one.isRunning)
  }

  get ports(): readonly number[] {
    return this.running.map(({ place }) => place)
  }

  get leader(): Replica | undefined {
    const leaders = this.running.filter((one) => one.leadsIn !== undefined)
    return leaders.sort((a, b) => (b.leadsIn ?? 0) - (a.leadsIn ?? 0))[0]
  }

  /** The running replicas that vote, as the leader knows it. */
  get voters(): readonly Replica[] {
    const members = this.leader?.peer.status().members ?? []
    const voting = members.filter(({ role }) => role === 'voter').map((one) => one.directoryId)
    return this.running.filter((one) => voting.includes(one.peer.status().directoryId))
  }

  get statuses(): readonly Status[] {
    return this.running.map(({ peer }) => peer.status())
  }

  serviceOf(replica: Replica): string {
    return this.#services.get(replica) ?? ''
  }

  runningOf(service: string): readonly Replica[] {
    return this.running.filter((one) => this.serviceOf(one) === service)
  }

  nameOf(replica: Replica): string {
    return `${this.#names.get(replica) ?? '?'} (port ${replica.place}, id ${replica.id})`
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.random.integer(0, choices.length - 1)] as T
  }

  shuffled<T>(all: readonly T[]): T[] {
    const keyed = all.map((one) => ({ one, key: this.random.integer(0, 1_000_000) }))
    return keyed.sort((a, b) => a.key - b.key).map(({ one }) => one)
  }

  note(text: string): void {
    this.trace.push(`${this.nowMs.toFixed(0).padStart(6)} ${text}`)
  }

  tally(outcome: string): void {
    this.tallies.set(outcome, (this.tallies.get(outcome) ?? 0) + 1)
  }

  /** Starts a replica with an empty disk, by default at a port that none has had. */
  async add(
    { service = 'shop', backup, secret, ...policy }: Policy = {},
    port = this.#names.size + 1,
    adapt?: MemberDependencies['adapt'],
  ): Promise<Replica> {
    const recorder = this.#recorders.get(service) ?? new Recorder(this.#time)
    this.#recorders.set(service, recorder)
    const options = replicaOptions(
      { replaceAfterMs, ...policy },
      { timing: this.timing, backup, secret },
    )
    const discovery = options.discovery && { ...options.discovery, maxId: this.#maxId }
    const parts = {
      seed: this.#seed,
      time: this.#time,
      network: this.#network,
      recorder,
    }
    const discover = async (asker: Replica): Promise<readonly MemberAddress[]> => {
      const ports = await this.dns(asker)
      this.oracle.onDiscovered(asker, ports)
      return ports.map((one) => ({ host: memoryHost, port: one }))
    }
    const stall = new Stall()
    const replica: Replica = new TestMember(
      this.#names.size + 1,
      { ...options, discovery },
      {
        ...parts,
        discover,
        adapt: (given) => stall.adapt(adapt?.(given) ?? given),
        warn: (code, message) => {
          this.warnings.set(replica, [...(this.warnings.get(replica) ?? []), code])
          this.warningTexts.push(message)
        },
      },
    )
    this.#names.set(replica, `r${this.#names.size + 1}`)
    this.#services.set(replica, service)
    this.#stalls.set(replica, stall)
    await this.start(replica, port)
    this.replicas = [...this.replicas, replica]
    return replica
  }

  async addMany(count: number, policy?: Policy): Promise<Replica[]> {
    const added: Replica[] = []
    while (added.length < count) added.push(await this.add(policy))
    return added
  }

  /** Starts a peer on the disk of a replica. */
  async start(replica: Replica, port = replica.place): Promise<void> {
    replica.place = port
    await this.#time.whileAwaited(null, replica.start())
    this.note(`${this.nameOf(replica)} starts`)
    void this.#write(replica)
  }

  crash(replica: Replica): void {
    this.note(`${this.nameOf(replica)} crashes`)
    replica.crash()
  }

  async close(replica: Replica, timeoutMs?: number): Promise<void> {
    this.note(`${this.nameOf(replica)} closes`)
    await replica.peer.close({ timeoutMs })
    await replica.peer.closed
    this.note(`${this.nameOf(replica)} is closed`)
  }

  /** Deletes the disk of a replica. One that runs crashes first. */
  lose(replica: Replica): void {
    if (replica.isRunning) this.crash(replica)
    this.note(`${this.nameOf(replica)} loses its disk`)
    this.replicas = this.replicas.filter((one) => one !== replica)
  }

  /** The same for a replica whose machine is gone: its address answers nothing, and refuses nothing. */
  vanish(replica: Replica): void {
    this.lose(replica)
    const later = Array.from({ length: 10 }, (_, index) => this.#names.size + index + 1)
    for (const port of [...this.ports, ...later]) this.#network.silence(replica.place, port)
  }

  /** Makes each sync of a replica's log take this long. `Infinity` is a disk that hangs, and 0 ends the fault. */
  stall(replica: Replica, syncMs: number): void {
    this.note(`${this.nameOf(replica)} needs ${syncMs} ms for a sync`)
    this.#stalls.get(replica)!.syncMs = syncMs
  }

  /** Returns true if `/readyz` of this replica passes. */
  async isInService(replica: Replica): Promise<boolean> {
    return (await replica.inside.started.backend.inspect({ about: 'health' })).isReady
  }

  /** Holds back all data between these replicas and the others. */
  cutOff(
    some: readonly Replica[],
    others = this.replicas.filter((one) => !some.includes(one)),
  ): void {
    this.note(`cut off: ${some.map((one) => this.nameOf(one)).join(', ')}`)
    for (const { place: a } of some) {
      for (const { place: b } of others.filter(({ place }) => place !== a)) {
        this.#network.silence(a, b)
        this.#silenced.push([a, b])
      }
    }
  }

  isCutOff(one: Replica, other: Replica): boolean {
    return this.#silenced.some((pair) => pair.includes(one.place) && pair.includes(other.place))
  }

  heal(): void {
    this.note('healed')
    for (const [a, b] of this.#silenced.splice(0)) this.#network.heal(a, b)
  }

  /** Lets time pass, without a look at the replicas. */
  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return this.#time.sleep(ms, signal)
  }

  /** Lets time pass until the promise settles. A bare `await` never returns if nothing else happens to sleep. */
  during<T>(promise: Promise<T>): Promise<T> {
    return this.#time.whileAwaited(null, promise)
  }

  /** Lets time pass, and checks the invariants meanwhile. Throws if one is broken. */
  async advance(ms: number): Promise<void> {
    await this.reaches(() => false, ms)
  }

  /** Does the same until the condition holds. Returns false if it does not within this time. */
  async reaches(condition: () => boolean, withinMs: number): Promise<boolean> {
    const endMs = this.nowMs + withinMs
    for (;;) {
      this.oracle.look()
      if (condition()) return true
      if (this.nowMs >= endMs) return false
      await this.sleep(Math.min(this.lookMs, endMs - this.nowMs + 0.001))
    }
  }

  async until(what: string, condition: () => boolean, withinMs = 40_000): Promise<void> {
    if (await this.reaches(condition, withinMs)) return
    const states = this.running.map((one) => {
      const { reason, failoverFailure = '' } = one.peer.status()
      return `${this.nameOf(one)}: ${reason} ${failoverFailure}`
    })
    throw new Error(`not within ${withinMs} ms: ${what}\n${states.join('\n')}`)
  }

  /** True if all running replicas are ready, are the only members besides voters without a successor, and tolerate what their voters can. */
  isSettled(voterCount = 3, ignoredIds: readonly number[] = []): boolean {
    return [...this.#recorders.keys()].every((service) => {
      const statuses = this.runningOf(service).map(({ peer }) => peer.status())
      const tolerated = Math.floor((Math.min(voterCount, statuses.length) - 1) / 2)
      return statuses.every(
        ({ id, ready, members, failuresTolerated, ensembleId, pair, failoverFailure }) =>
          ready &&
          members.some((one) => one.id === id && !one.hasLeft) &&
          members.filter((one) => !ignoredIds.includes(one.id)).length <=
            Math.max(statuses.length, voterCount) &&
          failuresTolerated ===
            (failoverFailure ? 0 : pair && statuses.length === 2 ? 1 : tolerated) &&
          ensembleId === statuses[0]?.ensembleId,
      )
    })
  }

  /** Waits until the replicas have settled. Checks the history, and that each of them has every acknowledged write. */
  async settle(voterCount = 3): Promise<void> {
    await this.until('one ensemble of all replicas', () => this.isSettled(voterCount))
    const count = this.oracle.writeCount
    await this.until('a write', () => this.oracle.writeCount > count)
    this.isWriting = false
    const isEqual = (service: string): boolean =>
      new Set(this.runningOf(service).map((one) => viewOf(one).lastApplied)).size <= 1
    await this.until('equal states', () => [...this.#recorders.keys()].every(isEqual))
    this.oracle.checkWrites()
    this.checkHistories()
    this.isWriting = true
  }

  /** Throws unless one tree explains all results of each service. That needs no quorum, but one ensemble for each. */
  checkHistories(): void {
    if (this.oracle.ensembles.size > this.#recorders.size || this.oracle.hasForked) return
    for (const { entries } of this.#recorders.values()) checkHistory(entries)
  }

  end(): void {
    for (const replica of this.running) replica.crash()
    this.#time.end(new Error('the run is over') as never)
  }

  /** Makes a new znode, or takes a turn at one that all replicas read and change. */
  async #call(replica: Replica, session: Session): Promise<void> {
    this.#callCount += 1
    if (this.#callCount % 3 !== 0) {
      await this.oracle.record(replica, session)
      return
    }
    const data = String(this.#callCount)
    try {
      const found = await session.exists('/shared', { read: 'linearizable' })
      if (found) await session.set('/shared', data, { version: found.version })
      else await session.create('/shared', data)
    } catch (error) {
      if (/^(BAD_VERSION|NODE_EXISTS)$/.test((error as CoordinationError).code)) return
      this.oracle.failures.set(replica, error)
      throw error
    }
  }

  /** Writes as long as this peer runs, with a new session after each failure. */
  async #write(replica: Replica): Promise<void> {
    const { peer } = replica.inside.started
    try {
      while (replica.isRunning && replica.inside.started.peer === peer) {
        try {
          const session = await peer.session({ sessionTimeoutMs: 3_000 })
          for (;;) {
            if (this.isWriting) await this.#call(replica, session)
            await this.sleep(this.writeMs)
          }
        } catch {
          await this.sleep(this.writeMs)
        }
      }
    } catch {
      // The run is over.
    }
  }
}
