/** A bucket in virtual time. Each pod reaches it over its own connection, which can be slow, lossy or down. */
import type { Head } from '@conclave/core/internal'
import { Random } from '@conclave/sim'
import {
  MemoryObjectStore,
  StorageFullError,
  type ObjectStore,
  type StoredObject,
} from '@conclave/storage'
import {
  decodeHead,
  encodeHead,
  headKey,
} from '../../../../packages/storage/src/archive/head-file.ts'
import type { Pod } from '../recovery/service.ts'
import type { World } from '../world.ts'

/** `refuses` answers with an error, `hangs` not at all, and `read-only` refuses writes. */
export type Outage = 'refuses' | 'hangs' | 'read-only' | 'full'

/** The objects that a place has got from another one, or from its own past. */
const inherited = new WeakSet<object>()

/** Replaces all objects of `place`, which gives them new versions. */
function inherit(objects: MemoryObjectStore['objects'], place: MemoryObjectStore): void {
  place.objects.clear()
  for (const [key, { bytes }] of objects) void place.put(key, bytes)
  for (const stored of place.objects.values()) inherited.add(stored)
}

export class Bucket {
  readonly place = new MemoryObjectStore()
  /** Stands for the URL with which a pod starts. `copy` leads to the result of `makeCopy`, which no hook watches, and all others to `place`. */
  originOf: (pod: Pod) => string = () => 'bucket'
  /** Unlike the origin, this has the user of a database, and lacks the profile of a cloud. */
  routeOf = (pod: Pod): string => this.originOf(pod)
  /** Behind proxies, one URL can lead to either. */
  usesCopy = (pod: Pod): boolean => this.originOf(pod) === 'copy'
  /** The longest time that a request takes to arrive, and its answer to return. */
  maxDelayMs = 20
  /** How much longer an object of a chain takes to arrive. */
  uploadMs = 0
  /** The share of requests that lose their answer, or arrive after their sender has given up. */
  lossRate = 0
  outageOf: (pod: Pod, key?: string) => Outage | undefined = () => undefined
  /** How much longer this request takes. `key` is that of an object or a folder. */
  delayMsOf: (pod: Pod, key: string) => number = () => 0
  /** If true, reads take no such delay, as when only commits are slow. */
  delaysOnlyWrites = false
  requestCount = 0
  /** How soon a request of a paused replica continues after the pause. */
  pausePollMs = 100
  /** The requests that have met an outage or a loss. */
  faultCount = 0
  lastFaultMs = -Infinity
  /** The requests that will arrive after their sender has given up. */
  readonly lateRequests = new Set<{ readonly key: string; readonly kind: 'read' | 'write' }>()
  /** Is called when a write of the head takes effect, and when a pod receives a head. */
  onHead: (head: Head, before: Head | null, pod: Pod) => void = () => undefined
  onRead: (head: Head, pod: Pod) => void = () => undefined
  /** Is called when a run, or the last part of a snapshot, is stored in either place. */
  onStored: (last: number, pod: Pod) => void = () => undefined
  /** Set this before the first pod starts. */
  database: ObjectStore['database']
  /** What a database's synchronous standby has, while it is cut off. Writes are then visible, but never acknowledged. */
  standby: MemoryObjectStore['objects'] | undefined
  /** The standby is cut off after so many further writes. */
  replicatedWriteCount = Infinity
  readonly #copy = new MemoryObjectStore()
  readonly #world: World
  readonly #random: Random

  constructor(world: World) {
    this.#world = world
    this.#random = new Random(world.random.integer(0, 2 ** 30), 'faults')
  }

  get head(): Head | null {
    const found = this.place.objects.get(headKey)
    return found === undefined ? null : decodeHead(found.bytes, found.version)
  }

  makeCopy(): void {
    this.#world.note('the bucket is copied')
    inherit(this.dump(), this.#copy)
  }

  empty(): void {
    this.#world.note('the bucket is emptied')
    this.place.objects.clear()
  }

  /** Returns what a database needs to go back to now. */
  dump(): MemoryObjectStore['objects'] {
    return new Map(this.place.objects)
  }

  /** A database restarts with these objects, which are then inherited. Requests in flight fail their conditions. */
  goBack(objects = this.dump()): void {
    this.#world.note(`the database starts again with ${objects.size} objects`)
    inherit(objects, this.place)
    this.standby = undefined
    this.replicatedWriteCount = Infinity
  }

  /** Returns a dump of another service with the same data. */
  foreignDump(): MemoryObjectStore['objects'] {
    const head = this.head!
    const foreign = { ...head, service: head.service + 1, lineage: [7], uploader: 7 }
    return this.dump().set(headKey, { bytes: encodeHead(foreign), version: '' })
  }

  /** Returns a dump of the same service with another secret, and this lineage. */
  strangersDump(lineage: readonly number[]): MemoryObjectStore['objects'] {
    const head = this.head!
    const profile = { ...head.profile!, fingerprints: ['another'] }
    const bytes = encodeHead({ ...head, lineage, uploader: lineage.at(-1)!, profile })
    return this.dump().set(headKey, { bytes, version: '' })
  }

  /** Restores an earlier version of the head. */
  setBack(head: Head): void {
    this.#world.note(`the head is set back to ${head.counter}`)
    void this.place.put(headKey, encodeHead(head))
  }

  /** Returns the connection of one run of the pod's peer. */
  connect(pod: Pod): ObjectStore {
    const isWatched = !this.usesCopy(pod)
    const place = isWatched ? this.place : this.#copy
    const { database } = this
    const mark = <T extends object>(found: T, key: string): T =>
      database && inherited.has(place.objects.get(key)!) ? { ...found, isInherited: true } : found
    const list = async (folder: string): Promise<StoredObject[]> =>
      (await place.list(folder)).map((one) => mark(one, one.key))
    const getVersioned = async (key: string): ReturnType<ObjectStore['getVersioned']> => {
      const found = place.objects.get(key)
      return found === undefined ? null : mark(found, key)
    }
    const swap = async (
      key: string,
      bytes: Uint8Array,
      version: string | null,
      before = this.head,
    ): Promise<string | null> => {
      const next = await place.swap(key, bytes, version)
      if (key === headKey && isWatched && next !== null) this.onHead(this.head!, before, pod)
      return next
    }
    const supplant: ObjectStore['swap'] = async (key, bytes, version) => {
      if (place.objects.get(key)?.version !== version) return null
      for (const [other, stored] of place.objects)
        if (other !== key && inherited.has(stored)) place.objects.delete(other)
      this.#world.covered.push('a supplanted dump')
      return swap(key, bytes, version, null)
    }
    const put = async (key: string, bytes: Uint8Array): Promise<void> => {
      const [, last] = /log-\w+-(\w+)-/.exec(key) ?? /snapshot-(\w+)-\d+-last/.exec(key) ?? []
      if (last !== undefined) this.onStored(Number.parseInt(last, 16), pod)
      await place.put(key, bytes)
    }
    const putFenced: ObjectStore['putFenced'] = async (key, bytes, version) => {
      await this.#world.sleep(this.uploadMs)
      return this.#request(pod, key, 'write', async () => {
        if (place.objects.get(headKey)?.version !== version) return false
        await put(key, bytes)
        return true
      })
    }
    const checkRights = () => this.#request(pod, 'probes/', 'write', () => Promise.resolve())
    return {
      database,
      get: (key) => this.#request(pod, key, 'read', () => place.get(key)),
      list: (folder) => this.#request(pod, folder, 'read', () => list(folder)),
      folders: (folder) => this.#request(pod, folder, 'read', () => place.folders(folder)),
      put: async (key, bytes) => {
        if (key.startsWith('chains/')) await this.#world.sleep(this.uploadMs)
        await this.#request(pod, key, 'write', () => put(key, bytes))
      },
      delete: async (key) => {
        // A crash in this world still runs the peer's cleanup.
        if (pod.replica.isRunning) await this.#request(pod, key, 'write', () => place.delete(key))
      },
      getVersioned: async (key, signal) => {
        const found = await this.#request(pod, key, 'read', () => getVersioned(key))
        if (found && isWatched && !signal?.aborted)
          this.onRead(decodeHead(found.bytes, found.version), pod)
        return found
      },
      swap: (key, bytes, version) =>
        this.#request(pod, key, 'write', () => swap(key, bytes, version)),
      supplant: (key, bytes, version) =>
        this.#request(pod, key, 'write', () => supplant(key, bytes, version)),
      ...(database && { putFenced, checkRights }),
      close: () => undefined,
    }
  }

  async #request<T>(
    pod: Pod,
    key: string,
    kind: 'read' | 'write',
    perform: () => Promise<T>,
  ): Promise<T> {
    const [world, random] = [this.#world, this.#random]
    const travel = (): Promise<void> => world.sleep(random.integer(1, this.maxDelayMs))
    const never = new Promise<never>(() => undefined)
    const whilePaused = async (): Promise<void> => {
      while (pod.replica.isPaused) await world.sleep(this.pausePollMs)
    }
    this.requestCount += 1
    const outage = this.outageOf(pod, key)
    const isLost = random.integer(0, 999) < 1_000 * this.lossRate
    const fate = isLost ? random.integer(1, 3) : 0
    if (isLost || outage !== undefined) {
      this.faultCount += 1
      this.lastFaultMs = world.nowMs
    }
    await travel()
    await whilePaused()
    if (outage === 'hangs') return never
    if (outage === 'refuses' || (outage === 'read-only' && kind === 'write')) throw new Error('503')
    if (outage === 'full' && kind === 'write' && !key.startsWith('probes/'))
      throw new StorageFullError('the disk is full')
    const delayMs = kind === 'read' && this.delaysOnlyWrites ? 0 : this.delayMsOf(pod, key)
    if (delayMs > 0) await world.sleep(delayMs)
    if (fate === 1) {
      const late = { key, kind }
      this.lateRequests.add(late)
      await world.sleep(random.integer(5_000, 50_000))
      this.lateRequests.delete(late)
    }
    if (kind === 'write' && (this.replicatedWriteCount -= 1) < 0) this.standby ??= this.dump()
    const isUnreplicated = kind === 'write' && this.standby !== undefined
    const result = await perform()
    await travel()
    if (fate === 2 || isUnreplicated) return never
    if (fate === 3) throw new Error('ECONNRESET')
    await whilePaused()
    return result
  }
}
