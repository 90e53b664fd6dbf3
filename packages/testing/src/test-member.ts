/**
 * One member of a test ensemble: a disk, which survives crashes, and the peer that runs on it now. Peer, driver
 * and core are the real ones. Log, snapshot and links are the versions in memory.
 */
import {
  CoordinationError,
  type MemberAddress,
  type PeerId,
  type Reopening,
  type SessionId,
} from '@conclave/core/internal'
import type { MemoryNetwork } from '@conclave/net'
import { pageCodec, type ObjectStore } from '@conclave/storage'
import { hash, Random } from '@conclave/sim'
import {
  ApplicationPeer,
  Reopener,
  startPeer,
  type Dependencies,
  type PeerBackend,
  type PeerOptions,
  type ReplicaFactory,
  type StartedPeer,
} from 'conclave/internal-engine'
import { memoryHost } from './ensemble-options.ts'
import { archiveIn } from './memory-archive.ts'
import { MemoryDisk } from './memory-disk.ts'
import { PeerClock } from './peer-clock.ts'
import type { Recorder } from './recorder.ts'
import { TestPeer } from './test-peer.ts'
import type { VirtualTime } from './virtual-time.ts'

/** The distance between the random stream numbers of two consecutive starts, so that members share no stream. */
const streamsPerStart = 255
const passwordBytes = 16
/** The duration of a disk sync. */
const syncUs = { from: 100, upTo: 1_000 }

/** The parts that all members of an ensemble share. */
export interface MemberDependencies {
  readonly seed: number
  readonly time: VirtualTime
  readonly network: MemoryNetwork
  readonly recorder: Recorder
  /** With discovery: returns the addresses that this member finds. */
  readonly discover: (member: TestMember) => Promise<readonly MemberAddress[]>
  /** The bucket, if the peers have one. They then reopen by themselves, as those of `open()` do. */
  readonly bucket?: ObjectStore | undefined
  /** Default: no warnings, because a test causes bootstraps and stops on purpose. */
  readonly warn?: Dependencies['warn']
  /** Replaces parts of each start, for simulations with other disks or clocks. */
  readonly adapt?: ((dependencies: Dependencies) => Dependencies) | undefined
}

/** The internals of a member. Conclave's own tests use them to attach a client endpoint. */
export interface Inside {
  readonly started: StartedPeer
  readonly options: PeerOptions
  readonly time: VirtualTime
  readonly isRunning: boolean
}

/** One run of the member on one store. A reopening begins another run, with the same parts as listed here. */
interface Run extends StartedPeer {
  readonly clock: PeerClock
  /** Like `peer`, but it continues after a reopening. */
  readonly lastingPeer: ApplicationPeer
  readonly testPeer: TestPeer
}

export class TestMember {
  /** The address in the simulated network: the id, or with discovery a port, which may change between starts. */
  place: number
  /** Unique for each member; selects its random streams. */
  readonly #number: number
  readonly #options: PeerOptions
  readonly #dependencies: MemberDependencies
  readonly #disk: MemoryDisk
  /** The factory of the peer that opened the store last. */
  #replicas: ReplicaFactory | undefined
  #run: Run | undefined
  #starts = 0
  #isStarting = false
  #isRunning = false
  /** True from the stop for a new store until the peer runs on that store. */
  #isReopening = false

  constructor(number: number, options: PeerOptions, dependencies: MemberDependencies) {
    this.place = number
    this.#number = number
    this.#options = options
    this.#dependencies = dependencies
    const { seed, time } = dependencies
    const random = new Random(seed, 'disk-sync', number)
    this.#disk = new MemoryDisk(
      (sync) => time.after(random.integer(syncUs.from, syncUs.upTo) / 1_000, sync),
      () => this.#replicaFactory().sinkFactory(),
    )
  }

  /** The id of the running peer, or of the last one that ran. */
  get id(): PeerId {
    return this.#run?.peer.id ?? this.#options.id
  }

  /** True until the peer is closed, crashes or fails. */
  get isRunning(): boolean {
    return this.#isRunning
  }

  get isStarting(): boolean {
    return this.#isStarting
  }

  get hasStarted(): boolean {
    return this.#run !== undefined
  }

  get isPaused(): boolean {
    return this.#isRunning && this.#run?.clock.isPaused === true
  }

  /** The running peer, or the last one that ran. */
  get peer(): TestPeer {
    return this.#lastRun().testPeer
  }

  get inside(): Inside {
    const { time } = this.#dependencies
    return { started: this.#lastRun(), options: this.#options, time, isRunning: this.#isRunning }
  }

  /** The epoch in which this peer leads with a quorum; `undefined` if it does not. */
  get leadsIn(): number | undefined {
    if (!this.#isRunning) return undefined
    const { role, phase, epoch } = this.#lastRun().peer.status()
    return role === 'leader' && phase === 'broadcast' ? epoch : undefined
  }

  /** Starts a peer with the data on the disk. */
  async start(): Promise<TestPeer> {
    this.#isStarting = true
    try {
      // A crash during a reopening is complete only after that reopening.
      if (this.#isReopening) await this.peer.closed
      return await this.#start()
    } finally {
      this.#isStarting = false
    }
  }

  /** Returns the peer when it is ready. */
  async ready(): Promise<TestPeer> {
    const { peer } = this
    await peer.ready()
    return peer
  }

  /** Stops the peer like a power failure. Data that was not synced is lost. */
  crash(): void {
    this.#isRunning = false
    // `#reopen` crashes the peer as soon as it has switched stores.
    if (this.#isReopening) return
    const { backend, driver, clock } = this.#lastRun()
    this.#dependencies.network.crash(this.place)
    this.#disk.crash()
    clock.stop()
    const error = new CoordinationError('PEER_FAILED', `the test has crashed peer ${this.id}`, {
      outcome: 'unknown',
    })
    driver.stop(error)
    backend.onFailed(error, [])
  }

  pause(): void {
    this.#lastRun().clock.pause()
  }

  resume(): void {
    this.#lastRun().clock.resume()
  }

  /** Closes the peer without handing over. Sessions end, and unanswered calls reject with `error`. */
  async close(error: CoordinationError): Promise<void> {
    const { lastingPeer, driver, clock } = this.#lastRun()
    for (const session of driver.sessions) session.close().catch(() => undefined)
    driver.stop(error)
    clock.stop()
    const closing = lastingPeer.close({ signal: AbortSignal.abort() })
    // A reopening needs virtual time, which may have ended.
    if (this.#isReopening) closing.catch(() => undefined)
    else await closing
  }

  /** True while the peer runs and is synced with a leader. */
  get isReady(): boolean {
    return this.#isRunning && this.#lastRun().peer.status().ready
  }

  /** Returns true if the session exists in the state that this peer has applied. */
  knows(session: SessionId): boolean {
    return this.#lastRun().core.replica.sessions.get(session) !== undefined
  }

  /** Stops the session heartbeats of a session on this peer, so that it expires. */
  abandon(session: SessionId): void {
    this.#lastRun().driver.submit({ type: 'session-abandoned', session })
  }

  #dependenciesOf(clock: PeerClock, stream: number): Dependencies {
    const { seed, network } = this.#dependencies
    const passwords = new Random(seed, 'password', stream)
    const nonces = new Random(seed, 'connect', stream)
    return {
      clock,
      codec: this.#dependencies.recorder.drafts.codec,
      entropy: {
        seed: () => hash(seed, 'core', stream, 0),
        password: () => drawBytes(passwords, passwordBytes),
      },
      openStore: (replicas, listener, newDirectoryId) => {
        this.#replicas = replicas
        return this.#disk.open(listener, newDirectoryId)
      },
      discover: () => this.#dependencies.discover(this),
      warn: this.#dependencies.warn,
      openTransport: async (identity, listener, announce) =>
        network.open(
          {
            identity,
            discovery: announce && { port: this.place, announce },
            peers: this.#options.network?.addresses ?? [],
            parsePage: (bytes) => pageCodec.parse(bytes),
            clock,
            random: (length) => drawBytes(nonces, length),
          },
          listener,
        ),
    }
  }

  /** Adds the bucket, and what a peer with a bucket needs from its host. */
  #withBucket(given: Dependencies): Dependencies {
    const { bucket } = this.#dependencies
    if (bucket === undefined) return given
    return {
      ...given,
      locate: () => ({ addresses: [{ host: memoryHost, port: this.place }] }),
      archive: {
        archive: archiveIn(bucket, given),
        prepareStore: (restore) => this.#disk.prepare(restore),
      },
      reopen: (reopening) => this.#stopFor(reopening),
    }
  }

  /** Stops the peer for a new store, like `StoreReplacement.perform`. The `Reopener` then opens it again. */
  #stopFor(reopening: Reopening): void {
    const { backend, driver, store } = this.#lastRun()
    const message = 'this peer has stopped to replace its data, and opens again by itself'
    const ending = new CoordinationError('PEER_CLOSED', message)
    if (backend.isClosing && reopening.type !== 'recover') return driver.stop(ending)
    this.#disk.order = reopening
    this.#isReopening = true
    void backend.endFor(ending, () => store.close())
  }

  async #start(): Promise<TestPeer> {
    const { time, recorder, seed, bucket } = this.#dependencies
    const stream = this.#nextStream()
    const clock = new PeerClock(time, new Random(seed, 'step', stream))
    const dependencies = this.#dependenciesOf(clock, stream)
    const started = await this.#startPeer(dependencies)
    const handsOverData = this.#options.discovery?.source.type === 'registry'
    const reopening = { open: () => this.#reopen(), handsOverData, clock }
    const lifecycle = bucket && new Reopener(started.backend, reopening)
    const lastingPeer = lifecycle
      ? new ApplicationPeer(lifecycle, this.#options, clock, dependencies.entropy)
      : started.peer
    const appClock = new PeerClock(time, new Random(seed, 'step', stream))
    const testPeer = new TestPeer(lastingPeer, time, recorder, appClock)
    this.#run = { ...started, clock, lastingPeer, testPeer }
    this.#isRunning = true
    void lastingPeer.closed.then(() => {
      if (this.#run?.testPeer !== testPeer) return
      this.#isRunning = false
      this.#isReopening = false
    })
    return testPeer
  }

  /** Starts the next run of the same peer, on its new store. */
  async #reopen(): Promise<PeerBackend> {
    const run = this.#lastRun()
    const next = await this.#startPeer(this.#dependenciesOf(run.clock, this.#nextStream()))
    this.#run = { ...run, ...next }
    this.#isReopening = false
    if (!this.#isRunning) this.crash()
    return next.backend
  }

  #startPeer(given: Dependencies): Promise<StartedPeer> {
    const dependencies = this.#withBucket(given)
    return startPeer(this.#options, this.#dependencies.adapt?.(dependencies) ?? dependencies)
  }

  /** Returns a new random stream for each start, which does not depend on how much the last run used. */
  #nextStream(): number {
    this.#starts += 1
    return this.#number + streamsPerStart * this.#starts + 2 ** 20 * Math.floor(this.#number / 256)
  }

  #lastRun(): Run {
    if (this.#run === undefined) throw new Error('the member was not started')
    return this.#run
  }

  #replicaFactory(): ReplicaFactory {
    if (this.#replicas === undefined) throw new Error('the member was not started')
    return this.#replicas
  }
}

function drawBytes(random: Random, length: number): Uint8Array {
  return Uint8Array.from({ length }, () => random.integer(0, 255))
}
