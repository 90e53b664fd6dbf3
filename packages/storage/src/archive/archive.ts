/**
 * An archive: the head and the chains in one object store. The core decides what to write and when; chain-reader.ts restores.
 * Every method rejects with the errors of the object store.
 */
import { gunzip, gunzipSync, gzip, gzipSync } from 'node:zlib'
import { promisify } from 'node:util'
import {
  sessionGraceMs,
  withhold,
  type Chain,
  type Head,
  type HeadReading,
  type Page,
  type Zxid,
} from '@conclave/core/internal'
import { freeBuffer } from '@conclave/runtime'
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
import { gzipLevel, gzipRun, maxGzipBytes } from './run-gzip.ts'
import { encodeRun, pagesInRun } from './runs.ts'
import { partsOf } from './snapshot-parts.ts'

/** gzip for snapshots and restores. Tests in virtual time pass one that does not wait for a thread. */
export interface Compression {
  /** Returns new bytes, and keeps neither them nor its input. */
  readonly pack: (bytes: Uint8Array) => Uint8Array | Promise<Uint8Array>
  readonly unpack: (bytes: Uint8Array) => Uint8Array | Promise<Uint8Array>
}

interface PackedRun {
  readonly key: string
  readonly bytes: Uint8Array
  readonly chain: Chain
}

/** Below these sizes, the trip to the thread pool costs more than the work. */
const pooledBytes = 32 * 1024
const pooledPackedBytes = 1024

const pooledGzip: Compression = {
  pack: (bytes) =>
    bytes.length < pooledBytes
      ? gzipSync(bytes, { level: gzipLevel })
      : promisify(gzip)(bytes, { level: gzipLevel, chunkSize: maxGzipBytes(bytes) }),
  unpack: (bytes) =>
    bytes.length < pooledPackedBytes
      ? gunzipSync(bytes)
      : promisify(gunzip)(bytes, { chunkSize: 256 * 1024 }),
}

/** The size of a run before compression. It bounds the memory of a transfer, and how long the compression blocks the peer's thread. */
const runBytes = 1024 * 1024

const maxParallelLists = 8
/** A routine check counts the runs of a longer chain, if the place can. */
const maxListedRunCount = 2_000

const probesFolder = 'probes/'

export class Archive {
  readonly place: ObjectStore
  readonly compression: Compression
  /** Has the last word on each reading of the head. A process without data applies the rule of identity here (U22). */
  screen = (reading: HeadReading): HeadReading => reading
  /** Adds to each stored head what other objects say about it. */
  amend: ((head: Head) => Promise<Head>) | undefined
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
    const stored = decodeHead(bytes, version)
    const head = this.amend ? await this.amend(stored) : stored
    if (isInherited !== true) return this.screen({ head, version })
    // The record of the casting vote may be lost. So may locks, and members that have joined since.
    const sessions = head.isClosed ? {} : { holdMs: undefined, graceMs: sessionGraceMs }
    const profile = head.profile && { ...head.profile, ...sessions }
    const rest = {
      head: { ...head, profile, pairing: undefined },
      version,
      inherited: true,
    } as const
    const isMoveTarget = this.place.database?.isMoveTarget === true
    return this.screen(isMoveTarget ? rest : withhold(rest, 'inherited'))
  }

  /**
   * Returns the reading with the tail: the runs that the owner has appended since it wrote the head. The tail of a head with a claim
   * has every write that was confirmed. A missing or corrupt run does not shorten it, so a restore reports that.
   */
  async withTail(reading: HeadReading): Promise<HeadReading> {
    if (reading.head === null) return reading
    const { head } = reading
    const { chain, generation, isClosed, lineage } = head
    // An operator may have chosen an end before the last run.
    if (isClosed || chain?.generation !== generation) return reading
    const [name] = chainsAmong([chain.id])
    if (name === undefined) return reading
    const folder = folderOf(chain.id)
    const found = await (this.place.listFrom?.(folder, runsKeyAt(chain.id, chain.end.last)) ??
      this.place.list(folder))
    const tail = chainOf(name, found).runs.filter(({ after }) => after >= chain.end.last)
    const run = tail.at(-1)
    if (run === undefined) return reading
    const extended = {
      ...chain,
      end: { last: run.last, crc: await this.#lastCrcIn(run.key) },
      upToMs: run.atMs,
      runCount: chain.runCount + tail.length,
      logBytes: tail.reduce((sum, { bytes }) => sum + bytes, chain.logBytes),
    }
    const uploader = lineage.at(-1) ?? 0
    const withoutTail = { chain, uploader: head.uploader }
    return { ...reading, head: { ...head, chain: extended, uploader }, withoutTail }
  }

  /** Returns 0 for a run that is missing or corrupt, so that no log continues it. */
  async #lastCrcIn(key: string): Promise<number> {
    const packed = await this.place.get(key)
    try {
      return [...pagesInRun(await this.compression.unpack(packed as Uint8Array))].at(-1)?.crc ?? 0
    } catch {
      return 0
    }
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

  /** Rejects if a listing lags behind the write of `probe()`. A claimant would then miss the end of the tail (B12). */
  async checkProbeIsListed(): Promise<void> {
    if ((await this.place.list(probesFolder)).some(({ key }) => key === this.#probeKey)) return
    throw new Error(
      'its listing lacks an object that was just written, so a takeover could lose the last writes: use a service with strongly consistent listings, and no cache in front of it',
    )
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

  /** Begins a chain with the bytes of a backup file, whose data ends at `end`. Needs each chunk only until it asks for the next. */
  async uploadSnapshot(
    backup: AsyncIterable<Uint8Array>,
    start: Pick<Chain, 'end' | 'generation' | 'upToMs'>,
  ): Promise<Chain> {
    const id = chainIdOf(start.upToMs, start.generation, this.#random() % 2 ** 32)
    let number = 0
    // One part is sent while the next is read and compressed.
    let sending = Promise.resolve()
    try {
      for await (const { bytes, isLast } of partsOf(backup)) {
        const packed = await this.compression.pack(bytes)
        await sending
        sending = this.#put(partKey(id, start.end.last, (number += 1), isLast), packed)
        sending.catch(() => undefined)
      }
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
      const pages = (await log.read(chain.end.last, runBytes)).filter(({ last }) => last <= upTo)
      if (pages.length === 0) return chain
      const run = packRun(chain, pages, upToMs)
      await this.#put(run.key, run.bytes)
      chain = run.chain
    }
    return { ...chain, upToMs }
  }

  /**
   * Extends the head's chain with these pages. Returns `null` unless the head still had `version` once they were stored. A claimant
   * changes that version before it lists the tail, so it finds them (B12).
   */
  async append(
    given: Chain,
    pages: readonly Page[],
    upToMs: number,
    version: string,
  ): Promise<Chain | null> {
    const { place } = this
    let chain = { ...given, upToMs }
    for (const some of runsOf(pages)) {
      const run = packRun(chain, some, upToMs)
      if (!place.putFenced) await place.put(run.key, run.bytes)
      else if (!(await place.putFenced(run.key, run.bytes, version))) return null
      this.#onStored(run.bytes)
      chain = run.chain
    }
    return place.putFenced || (await place.getVersioned(headKey))?.version === version
      ? chain
      : null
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

  async #put(key: string, packed: Uint8Array): Promise<void> {
    await this.place.put(key, packed)
    this.#onStored(packed)
  }

  /**
   * Frees the output of a compression, which has waited long enough to need a full garbage collection. Only call this after a
   * success: a request that has timed out may still be sent.
   */
  #onStored({ buffer }: Uint8Array): void {
    if (this.place.copiesBytes === true && buffer.byteLength > Buffer.poolSize) freeBuffer(buffer)
  }
}

/** Returns the object for these pages, and the chain that ends with it. Commits wait for it, so it avoids the thread pool, which the application can fill. */
function packRun(chain: Chain, pages: readonly Page[], atMs: number): PackedRun {
  const { last, crc } = pages.at(-1) as Page
  const logBytes = pages.reduce((sum, { bytes }) => sum + bytes.length, chain.logBytes)
  return {
    key: runKey(chain.id, chain.end.last, last, atMs),
    bytes: gzipRun(encodeRun(pages)),
    chain: { ...chain, end: { last, crc }, runCount: chain.runCount + 1, logBytes },
  }
}

/** Divides pages into runs of about `runBytes`. */
function runsOf(pages: readonly Page[]): Page[][] {
  const runs: Page[][] = []
  let bytes = Infinity
  for (const page of pages) {
    if (bytes >= runBytes) {
      runs.push([])
      bytes = 0
    }
    runs.at(-1)?.push(page)
    bytes += page.bytes.length
  }
  return runs
}
