/**
 * An archive: the head and the chains in one object store. The core decides what to write and when; chain-reader.ts restores.
 * Every method rejects with the errors of the object store.
 */
import { gunzip, gunzipSync, gzip, gzipSync } from 'node:zlib'
import { promisify } from 'node:util'
import type { Chain, Head, HeadReading, PageEnd, Zxid } from '@conclave/core/internal'
import type { Log } from '../wal/log.ts'
import { isAbandoned, startedBy } from './chain-history.ts'
import {
  chainIdOf,
  chainOf,
  chainsAmong,
  chainsFolder,
  folderOf,
  keyStartsOf,
  partKey,
  runKey,
  runsKeyAt,
  runsUpTo,
  type ChainName,
  type StoredChain,
} from './chain-objects.ts'
import { decodeHead, encodeHead, headKey } from './head-file.ts'
import type { ObjectStore, StoredObject } from './object-store.ts'

/** gzip. Tests in virtual time pass one that does not wait for a thread. */
export interface Compression {
  readonly pack: (bytes: Uint8Array) => Uint8Array | Promise<Uint8Array>
  readonly unpack: (bytes: Uint8Array) => Uint8Array | Promise<Uint8Array>
}

/** Below this size, the trip to the thread pool costs more than the work. */
const pooledBytes = 1024

/** The fastest level, because the service shares its CPU with the uploads. */
const pooledGzip: Compression = {
  pack: (bytes) =>
    bytes.length < pooledBytes
      ? gzipSync(bytes, { level: 1 })
      : promisify(gzip)(bytes, { level: 1, chunkSize: 256 * 1024 }),
  unpack: (bytes) =>
    bytes.length < pooledBytes
      ? gunzipSync(bytes)
      : promisify(gunzip)(bytes, { chunkSize: 256 * 1024 }),
}

/** The size of an object before compression. It bounds the memory of a transfer. */
const objectBytes = 2 * 1024 * 1024

const maxParallelLists = 8
/** A routine check counts the runs of a longer chain, if the place can. */
const maxListedRunCount = 2_000

const probesFolder = 'probes/'

export class Archive {
  readonly place: ObjectStore
  readonly compression: Compression
  /** Is called with each head that is read. */
  onHead: ((head: Head) => void) | undefined
  /** Returns a random integer. */
  readonly #random: () => number
  /** Each replica has its own, because some services limit the rate of writes to a key. `prune` deletes them. */
  readonly #probeKey: string
  #hasConditionalWrites = false

  constructor(place: ObjectStore, random: () => number, compression = pooledGzip) {
    this.place = place
    this.compression = compression
    this.#random = random
    this.#probeKey = probesFolder + random().toString(16)
  }

  /** Also rejects for a head that is corrupt, or has a newer format. */
  async readHead(): Promise<HeadReading> {
    const found = await this.place.getVersioned(headKey)
    if (found === null) return { head: null, hasChains: await this.hasChains() }
    const { bytes, version, isInherited } = found
    const head = decodeHead(bytes, version)
    this.onHead?.(head)
    if (isInherited !== true) return { head, version }
    // The record of the casting vote may be lost, and the owner may have returned after its exit.
    const rest = { ...head, pairing: undefined, finalAt: undefined }
    const members = head.profile?.members ?? []
    if (members.length === 0 || this.place.database?.isMoveTarget === true)
      return { head: rest, version, inherited: { members: [] } }
    const profile = head.profile && { ...head.profile, members: [] }
    return { head: { ...rest, profile }, version, inherited: { members } }
  }

  async hasChains(): Promise<boolean> {
    return (await this.place.list(chainsFolder, 1)).length > 0
  }

  /** Returns the new version, or `null` if the head has another version than `version`. `keptAs` is as in `supplant`. */
  async writeHead(head: Head, version: string | null, keptAs?: string): Promise<string | null> {
    await this.checkConditionalWrites()
    if (keptAs !== undefined && version !== null && this.place.supplant)
      return this.place.supplant(headKey, encodeHead(head), version, keptAs)
    return this.place.swap(headKey, encodeHead(head), version)
  }

  /** Proves that the object store accepts writes. */
  async probe(): Promise<void> {
    await this.checkConditionalWrites()
    await this.place.put(
      this.#probeKey,
      Buffer.from('Conclave writes this to test its permissions.\n'),
    )
  }

  /** Proves that this replica may write, if possible without a write. */
  checkRights(): Promise<void> {
    return this.place.checkRights?.() ?? this.probe()
  }

  removeProbe(): Promise<void> {
    return this.place.delete(this.#probeKey)
  }

  /** Rejects if the object store ignores the conditions of writes, as some imitations of S3 do. Checks only once. */
  async checkConditionalWrites(): Promise<void> {
    if (this.#hasConditionalWrites) return
    // A read precedes the first write: SeaweedFS creates a missing bucket for a write, so a misspelt name would start empty.
    await this.hasChains()
    const key = `probe-${this.#random().toString(16)}`
    const swap = (text: string, version: string | null): Promise<string | null> =>
      this.place.swap(key, Buffer.from(text), version)
    try {
      const first = await swap('first', null)
      const second = first && (await swap('second', first))
      if (second === null)
        throw new Error('it has refused a conditional write whose condition holds')
      const ignored =
        (await swap('third', first)) !== null
          ? 'If-Match'
          : (await swap('fourth', null)) !== null
            ? 'If-None-Match'
            : null
      if (ignored !== null)
        throw new Error(
          `it ignores ${ignored}, so it cannot keep a second ensemble out: use a service with conditional writes, and a current @aws-sdk/client-s3`,
        )
      this.#hasConditionalWrites = true
    } finally {
      // Retention reports a missing permission to delete.
      await this.place.delete(key).catch(() => undefined)
    }
  }

  /** Begins a chain with the bytes of a backup file, whose data ends at `end`. */
  async uploadSnapshot(
    backup: AsyncIterable<Uint8Array>,
    start: Pick<Chain, 'end' | 'generation' | 'upToMs'>,
  ): Promise<Chain> {
    const id = chainIdOf(start.upToMs, start.generation, this.#random() % 2 ** 32)
    let [chunks, bytes, number] = [[] as Uint8Array[], 0, 0]
    // One part is compressed and sent while the next is read.
    let sending = Promise.resolve()
    const send = async (isLast: boolean): Promise<void> => {
      await sending
      sending = this.#put(partKey(id, start.end.last, (number += 1), isLast), chunks)
      sending.catch(() => undefined)
      ;[chunks, bytes] = [[], 0]
    }
    try {
      for await (const chunk of backup) {
        if (bytes >= objectBytes) await send(false)
        chunks.push(chunk)
        bytes += chunk.length
      }
      await send(true)
      await sending
    } catch (error) {
      // Each attempt has another id, so its parts would pile up. Retention deletes those that stay.
      this.chain(id)
        .then((chain) => chain && this.#delete(chain))
        .catch(() => undefined)
      throw error
    }
    return { id, ...start, runCount: 0, logBytes: 0 }
  }

  /** Extends the chain with the log's pages up to `upTo`, as far as the log still has them. */
  async uploadLog(
    log: Pick<Log, 'read'>,
    given: Chain,
    upTo: Zxid,
    upToMs: number,
  ): Promise<Chain> {
    let chain = given
    while (chain.end.last < upTo) {
      const pages = (await log.read(chain.end.last, objectBytes)).filter(({ last }) => last <= upTo)
      const last = pages.at(-1)
      if (last === undefined) return chain
      const end: PageEnd = { last: last.last, crc: last.crc }
      await this.#put(
        runKey(chain.id, chain.end.last, end.last, upToMs),
        pages.flatMap(({ bytes }) => [lengthOf(bytes), bytes]),
      )
      const logBytes = pages.reduce((sum, { bytes }) => sum + bytes.length, chain.logBytes)
      chain = { ...chain, end, runCount: chain.runCount + 1, logBytes }
    }
    return { ...chain, upToMs }
  }

  /** Lists the objects of one chain. Returns `undefined` if it has none. */
  async chain(id: string): Promise<StoredChain | undefined> {
    const [name] = chainsAmong([id])
    const chain = name && chainOf(name, await this.place.list(folderOf(id)))
    return chain?.objects.length === 0 ? undefined : chain
  }

  /** Yields the wanted chains, the newest first. Each is listed by itself, because a month has 260,000 objects. */
  async *chains(
    isWanted: (name: ChainName) => boolean = () => true,
  ): AsyncGenerator<StoredChain, void> {
    for await (const chain of this.#folders((await this.#names()).filter(isWanted)))
      if (chain.objects.length > 0) yield chain
  }

  /** Yields the complete chains that had been the service's data by `atMs`, the newest first. */
  async *history(head: Head | null, atMs = Infinity): AsyncGenerator<StoredChain, void> {
    for await (const chain of this.#folders(startedBy(await this.#names(), head, atMs)))
      if (chain.snapshot !== null && !isAbandoned(chain, head)) yield chain
  }

  async #names(): Promise<ChainName[]> {
    return chainsAmong(await this.place.folders(chainsFolder))
  }

  /** Lists each of the folders, even those that have no objects. */
  async *#folders(
    wanted: readonly ChainName[],
    list = (id: string) => this.place.list(folderOf(id)),
  ): AsyncGenerator<StoredChain, void> {
    const names = [...wanted]
    // Most callers need only the first.
    for (let count = 1; names.length > 0; count = maxParallelLists) {
      yield* await Promise.all(
        names.splice(0, count).map(async (name) => chainOf(name, await list(name.id))),
      )
    }
  }

  /** Returns true if the chain has its snapshot, and the runs up to its end, and none is offline. Does not read them. */
  async isComplete({ id, end }: Chain): Promise<boolean> {
    const stored = await this.chain(id)
    if (!stored?.snapshot) return false
    const runs = runsUpTo(stored, end.last)
    if ([...stored.snapshot.parts, ...runs].some(({ isOffline }) => isOffline)) return false
    return (runs.at(-1) ?? stored.snapshot).last >= end.last
  }

  /**
   * The same for the leader's routine check. A chain in a database can have 100,000s of runs, whose list would stall the peer.
   * So these are only counted, and the run of a deposed leader can hide a lost one.
   */
  async seemsComplete(chain: Chain): Promise<boolean> {
    const { id, end, runCount } = chain
    const [name] = chainsAmong([id])
    if (!this.place.count || !name || runCount <= maxListedRunCount) return this.isComplete(chain)
    if (chainOf(name, await this.#outline(id)).snapshot === null) return false
    return (await this.place.count(keyStartsOf(id).runs, runsKeyAt(id, end.last))) >= runCount
  }

  /** Lists the parts of a chain's snapshot, and only one of its runs. */
  async #outline(id: string): Promise<StoredObject[]> {
    const { parts, runs } = keyStartsOf(id)
    return [...(await this.place.list(parts)), ...(await this.place.list(runs, 1))]
  }

  /** Deletes all probes, and the chains before the last one of the history that had begun by `sinceMs`. */
  async prune(sinceMs: number): Promise<void> {
    let isExpired = false
    const names = (await this.#names()).filter(({ fromMs }) => fromMs <= sinceMs)
    // A single chain stays in any case.
    const known = names.length > 1 ? (await this.readHead()).head : null
    const list = this.place.count && this.place.deleteBelow && ((id: string) => this.#outline(id))
    for await (const chain of this.#folders(startedBy(names, known, sinceMs), list)) {
      if (isExpired) {
        // An operator may have chosen this chain from the past.
        const { head } = await this.readHead()
        if (head !== null && head.chain?.id !== chain.id) await this.#delete(chain)
      }
      isExpired ||= chain.snapshot !== null && !isAbandoned(chain, known)
    }
    for (const { key } of await this.place.list(probesFolder)) await this.place.delete(key)
  }

  async #delete({ id, objects }: StoredChain): Promise<void> {
    if (this.place.deleteBelow) return this.place.deleteBelow(folderOf(id))
    // The snapshot goes first, so that a chain that is partly deleted does not look usable.
    for (const { key } of objects.toReversed()) await this.place.delete(key)
    // A folder that stays, for example with somebody else's file, only costs a request.
    await this.place.deleteFolder?.(folderOf(id)).catch(() => undefined)
  }

  async #put(key: string, chunks: readonly Uint8Array[]): Promise<void> {
    await this.place.put(key, await this.compression.pack(Buffer.concat(chunks)))
  }
}

function lengthOf({ length }: Uint8Array): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(length)
  return bytes
}
