/**
 * One member of a test ensemble: a disk, which survives crashes, and the peer that runs on it now. Peer, driver
 * and core are the real ones. Log, snapshot and links are the versions in memory.
 */
import {
  CoordinationError,
  type MemberAddress,
  type PeerId,
  type Replica,
  type SessionId,
} from '@conclave/core/internal'
import type { MemoryNetwork } from '@conclave/net'
import { fillStore, MemoryStore, pageCodec, type Place } from '@conclave/storage'
import { hash, Random } from '@conclave/sim'
import type { PeerOptions } from '../options/options.ts'
import {
  startPeer,
  type ReplicaFactory,
  type StartedPeer,
  type Dependencies,
} from '../peer/start-peer.ts'
import { archiveIn } from './memory-archive.ts'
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
  /** The bucket of the option `backup`. */
  readonly bucket?: Place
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

/** One run of the member, from a start until it stops. */
interface Run extends StartedPeer {
  readonly clock: PeerClock
  readonly testPeer: TestPeer
}

export class TestMember {
  /** The address in the simulated network: the id, or with discovery a port, which may change between starts. */
  place: number
  /** Unique for each member; selects its random streams. */
  readonly #number: number
  readonly #options: PeerOptions
  readonly #dependencies: MemberDependencies
  readonly #newStore: () => MemoryStore<Replica>
  #store: MemoryStore<Replica>
  /** The start that follows a restore from the bucket. */
  #restarting: Promise<unknown> | undefined
  /** The factory of the peer that opened the store last. */
  #replicas: ReplicaFactory | undefined
  #run: Run | undefined
  #starts = 0
  #isStarting = false
  #isRunning = false

  constructor(number: number, options: PeerOptions, dependencies: MemberDependencies) {
    this.place = number
    this.#number = number
    this.#options = options
    this.#dependencies = dependencies
    const { seed, time } = dependencies
    const random = new Random(seed, 'disk-sync', number)
    this.#newStore = () =>
      new MemoryStore({
        sinkFactory: () => this.#replicaFactory().sinkFactory(),
        emptyReplica: () => this.#replicaFactory().emptyReplica(),
        endOf: (replica) => this.#replicaFactory().endOf(replica),
        scheduleSync: (sync) => time.after(random.integer(syncUs.from, syncUs.upTo) / 1_000, sync),
      })
    this.#store = this.#newStore()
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
      return await this.#start()
    } finally {
      this.#isStarting = false
    }
  }

  /** Returns the peer when it is ready. That is another one if the member restores the backup meanwhile. */
  async ready(): Promise<TestPeer> {
    const [{ peer }, before] = [this, this.#restarting]
    try {
      await peer.ready()
      return peer
    } catch (error) {
      if (this.#restarting === before) throw error
      await this.#dependencies.time.whileAwaited('a restore', this.#restarting ?? Promise.resolve())
      return this.ready()
    }
  }

  /** Stops the peer like a power failure. Data that was not synced is lost. */
  crash(): void {
    const { backend, driver, clock } = this.#lastRun()
    this.#dependencies.network.crash(this.place)
    this.#store.crash()
    clock.stop()
    this.#isRunning = false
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
    const { peer, driver, clock } = this.#lastRun()
    for (const session of driver.sessions) session.close().catch(() => undefined)
    driver.stop(error)
    clock.stop()
    await peer.close({ signal: AbortSignal.abort() })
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
      entropy: {
        seed: () => hash(seed, 'core', stream, 0),
        password: () => drawBytes(passwords, passwordBytes),
      },
      openStore: (replicas, listener, newDirectoryId) => {
        this.#replicas = replicas
        return this.#store.open(listener, newDirectoryId)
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

  /** Adds the bucket. A restore switches to the new store by a restart. */
  #withBucket(given: Dependencies): Dependencies {
    const { bucket } = this.#dependencies
    if (bucket === undefined || this.#options.archive === null) return given
    let restored = this.#store
    const restart = async (): Promise<void> => {
      this.crash()
      this.#store = restored
      await this.start()
    }
    return {
      ...given,
      archive: {
        archive: archiveIn(bucket, given),
        prepareStore: async ({ backup, seed }) => {
          const store = this.#newStore()
          await fillStore(backup, seed, (listener, newId) => store.open(listener, newId))
          restored = store
        },
      },
      // After the step that has asked for it.
      reopen: () => void (this.#restarting = Promise.resolve().then(restart)),
    }
  }

  async #start(): Promise<TestPeer> {
    const { time, recorder, seed, adapt } = this.#dependencies
    this.#starts += 1
    // A new random stream for each start, which does not depend on how much the last run used.
    const stream =
      this.#number + streamsPerStart * this.#starts + 2 ** 20 * Math.floor(this.#number / 256)
    const clock = new PeerClock(time, new Random(seed, 'step', stream))
    const dependencies = this.#withBucket(this.#dependenciesOf(clock, stream))
    const started = await startPeer(this.#options, adapt?.(dependencies) ?? dependencies)
    const testPeer = new TestPeer(started.peer, time, recorder)
    const run: Run = { ...started, clock, testPeer }
    this.#run = run
    this.#isRunning = true
    void started.peer.closed.then(() => {
      if (this.#run === run) this.#isRunning = false
    })
    return testPeer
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
