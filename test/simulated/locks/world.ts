/** The machines of a run: real peers in virtual time, each with its own way to the bucket. One more machine is spare. */
import { CoordinationError } from '@conclave/core'
import type { Limits } from '@conclave/core/internal'
import { MemoryNetwork } from '@conclave/net'
import { Random } from '@conclave/sim'
import { MemoryObjectStore, type ObjectStore } from '@conclave/storage'
import type { Clock } from 'conclave/recipes'
import type { PeerOptions } from '../../../packages/conclave/src/options/options.ts'
import {
  memoryHost,
  resolveEnsembleOptions,
} from '../../../packages/testing/src/ensemble-options.ts'
import { Recorder } from '../../../packages/testing/src/recorder.ts'
import { TestMember, type Inside } from '../../../packages/testing/src/test-member.ts'
import { VirtualTime } from '../../../packages/testing/src/virtual-time.ts'

export interface Shape {
  readonly peerCount: number
  readonly hasBucket: boolean
  /** The longest delay of each step in the delivery of a message, and of a request to the bucket. */
  readonly latencyMs: number
  readonly limits?: Partial<Limits>
}

export class World {
  readonly seed: number
  readonly shape: Shape
  readonly time = new VirtualTime(() => undefined)
  readonly clock: Clock = {
    now: () => this.time.wallMs,
    sleep: (ms, signal) => this.time.sleep(ms, signal),
  }
  /** The machines that do not reach the bucket. */
  readonly cutFromBucket = new Set<number>()
  readonly #random: Random
  readonly #network: MemoryNetwork
  readonly #bucket = new MemoryObjectStore()
  readonly #options: readonly PeerOptions[]
  readonly #machines = new Map<number, TestMember>()
  #diskCount = 0
  /** Stands in for a machine that has not started, if none has. */
  #lastInside: Inside | undefined

  constructor(seed: number, shape: Shape) {
    const { peerCount: peers, hasBucket: bucket, limits } = shape
    this.seed = seed
    this.shape = shape
    this.#random = new Random(seed, 'delay-data')
    this.#network = new MemoryNetwork((task) => this.time.after(this.#delayMs(), task))
    this.#options = resolveEnsembleOptions({
      peers,
      bucket,
      limits,
    }).peers
    for (const id of this.ids) this.replaceDisk(id)
    // Time passes only while something is awaited, and sessions over the wire do not say so.
    void this.time.whileAwaited(null, new Promise(() => undefined))
  }

  /** The machines of the service, without the spare one. */
  get ids(): number[] {
    return this.#options.map((_, at) => at + 1)
  }

  get spare(): number {
    return this.#options.length + 1
  }

  /** This and `inside` are for `WireSessions`. */
  get peers(): { readonly id: number }[] {
    return [...this.ids, ...(this.shape.hasBucket ? [this.spare] : [])].map((id) => ({ id }))
  }

  inside(id: number): Inside {
    const member = this.#machines.get(id)
    if (member?.hasStarted === true) return member.inside
    const other = [...this.#machines.values()].find((one) => one.hasStarted)
    return { ...(other?.inside ?? this.#lastInside!), isRunning: false }
  }

  machine(id: number): TestMember {
    return this.#machines.get(id)!
  }

  get running(): TestMember[] {
    return [...this.#machines.values()].filter((one) => one.isRunning)
  }

  /** The machine that leads the latest epoch. */
  get leader(): number | undefined {
    const leaders = this.running.filter((one) => one.leadsIn !== undefined)
    return leaders.sort((a, b) => b.leadsIn! - a.leadsIn!)[0]?.place
  }

  /** Gives a machine that does not run an empty disk. */
  replaceDisk(id: number): void {
    const former = this.#machines.get(id)
    if (former?.hasStarted === true) this.#lastInside = former.inside
    const member = new TestMember(
      (this.#diskCount += 1),
      this.#options[id - 1] ?? this.#options[0]!,
      {
        seed: this.seed,
        time: this.time,
        network: this.#network,
        recorder: new Recorder(this.time),
        discover: async () => this.running.map(({ place }) => ({ host: memoryHost, port: place })),
        bucket: this.shape.hasBucket ? this.#bucketOf(id) : undefined,
      },
    )
    member.place = id
    this.#machines.set(id, member)
  }

  start(id: number): Promise<unknown> {
    return this.time.whileAwaited(null, this.machine(id).start())
  }

  /** Holds back, or lets through, the messages between a machine and each of the others. */
  setLinks(id: number, others: readonly number[], areUp: boolean): void {
    for (const other of others.filter((one) => one !== id)) {
      if (areUp) this.#network.heal(id, other)
      else this.#network.silence(id, other)
    }
  }

  async close(): Promise<void> {
    const over = new CoordinationError('PEER_CLOSED', 'the run is over')
    this.time.end(over)
    await Promise.all(this.running.map((member) => member.close(over)))
  }

  #delayMs(): number {
    return this.#random.integer(50, this.shape.latencyMs * 1_000) / 1_000
  }

  #bucketOf(id: number): ObjectStore {
    return new Proxy(this.#bucket, {
      get: (bucket, key) => {
        const method: unknown = Reflect.get(bucket, key)
        if (typeof method !== 'function' || key === 'close') return method
        return async (...given: unknown[]): Promise<unknown> => {
          await new Promise<void>((resolve) => this.time.after(this.#delayMs(), resolve))
          if (this.cutFromBucket.has(id)) throw new Error('the bucket is out of reach')
          return Reflect.apply(method, bucket, given)
        }
      },
    })
  }
}
