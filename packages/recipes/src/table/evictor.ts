/**
 * Chooses the entries to evict from a full map. From a sample, it picks those that expire soonest, then the least
 * recently written. It only reads: the write batch deletes the victims in the transaction that needs their space, so
 * the size limit holds at every commit.
 */
import type { Session } from '@conclave/core'
import { sizeOf, type Entry, type Mutation, type Shortfall } from '@conclave/core/internal'
import type { Entropy } from '../support/entropy.ts'
import { Cursor, type Found } from './cursor.ts'
import type { Layout } from './layout.ts'
import { isReservation } from './reservation.ts'

/** A table with up to this many keys is evicted in exact order. */
export const fullSampleSize = 256
/**
 * The fraction of a sample that is evicted before the next sample is read. Redis also samples five keys per eviction.
 */
const droppedShare = 1 / 5
/** The most evictions that fit into one transaction. Making room for a large value can take several. */
export const maxVictims = 256

/** The most samples that one search for preferred entries reads. */
const maxSampleCount = 8

export interface Victim {
  readonly path: string
  readonly bytes: number
  /** Removes the entry, unless it was written again since the sample. */
  readonly change: Mutation<undefined>
}

/** A sampled entry, without its value. */
interface Sampled extends Victim {
  readonly expiresMs: number
  readonly mzxid: number
  readonly rank: number
}

/** How many entries are ranked together, and how many of them are read at once. */
interface Sampling {
  readonly sampleSize: number
  readonly chunkSize: number
  /** Entries with a rank above 0 go before all others, the highest rank first. If it is binding, no others are evicted. */
  readonly preference?: { rankOf(entry: Entry): number; readonly isBinding: boolean } | undefined
}

export class Evictor {
  readonly #layout: Layout
  readonly #entropy: Entropy
  /** The unused candidates of the last sample, by path, in eviction order. */
  #candidates = new Map<string, Victim>()
  #cursor: Cursor | undefined
  /** False after a search that has found no preferred entry. The next one then reads only one sample. */
  #hadPreferred = true

  constructor(layout: Layout, entropy: Entropy) {
    this.#layout = layout
    this.#entropy = entropy
  }

  /**
   * Returns up to `maxCount` entries whose eviction covers the shortfall. Returns too few if all remaining entries are
   * `spared`, which means that the batch itself needs them.
   */
  async choose(
    session: Session,
    shortfall: Shortfall,
    maxCount: number,
    sampling: Sampling,
  ): Promise<Victim[]> {
    const spared = new Set(shortfall.spared)
    const chosen: Victim[] = []
    let bytes = 0
    // The last search found no preferred entry, but there may be one by now.
    if (sampling.preference !== undefined && !this.#hadPreferred) this.#candidates.clear()
    do {
      for (const victim of this.#candidates.values()) {
        if (spared.has(victim.path)) continue
        spared.add(victim.path)
        chosen.push(victim)
        bytes += victim.bytes + (shortfall.keyBytes ?? 0)
        const isEnough = chosen.length >= shortfall.keyCount && bytes >= shortfall.bytes
        if (isEnough || chosen.length >= maxCount) return chosen
      }
      this.#candidates = await this.#search(session, spared, shortfall.keyCount, sampling)
    } while (this.#candidates.size > 0)
    return chosen
  }

  /** Notes that a batch is done with this path. */
  forget(path: string): void {
    this.#candidates.delete(path)
  }

  async #search(
    session: Session,
    spared: ReadonlySet<string>,
    neededCount: number,
    sampling: Sampling,
  ): Promise<Map<string, Victim>> {
    const { sampleSize, preference } = sampling
    for (let count = 1; ; count += 1) {
      const sample = await this.#sample(session, spared, sampling)
      if (preference === undefined) return candidatesOf(sample, neededCount, sampleSize)
      const topRank = sample.reduce((top, { rank }) => Math.max(top, rank), 0)
      const preferred = topRank > 0 ? sample.filter(({ rank }) => rank === topRank) : []
      const mayContinue =
        this.#hadPreferred && count < maxSampleCount && sample.length >= sampleSize
      if (preferred.length === 0 && mayContinue) continue
      this.#hadPreferred = preferred.length > 0
      const eligible = this.#hadPreferred || preference.isBinding ? preferred : sample
      return candidatesOf(eligible, neededCount, sampleSize)
    }
  }

  /** Reads the next sample. Resumes where the last one ended, so that all entries are sampled equally often. */
  async #sample(
    session: Session,
    spared: ReadonlySet<string>,
    { sampleSize, chunkSize, preference }: Sampling,
  ): Promise<Sampled[]> {
    const sample = new Map<string, Sampled>()
    for (let hasRestarted = false; sample.size < sampleSize;) {
      if (this.#cursor?.isDone !== false) {
        if (hasRestarted) break
        hasRestarted = true
        this.#cursor = new Cursor(this.#layout, {
          start: this.#entropy.fraction(),
          order: this.#shuffle,
        })
      }
      for (const found of await this.#cursor.next(session, chunkSize)) {
        if (spared.has(found.path)) continue
        sample.set(found.path, sampledOf(found, preference?.rankOf(found.entry) ?? 0))
      }
    }
    return [...sample.values()]
  }

  /**
   * Shuffles a bucket: a sample may cover only part of it, and adjacent keys such as `order-71` and `order-79` tend to
   * have the same age.
   */
  readonly #shuffle = (paths: string[]): string[] =>
    paths
      .map((path) => ({ path, rank: this.#entropy.fraction() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ path }) => path)
}

/**
 * Ranks a sample, and keeps the best victims. A short sample is the whole table, so it must supply `neededCount` keys.
 */
function candidatesOf(
  sample: Sampled[],
  neededCount: number,
  sampleSize: number,
): Map<string, Victim> {
  const share = Math.ceil(sample.length * droppedShare)
  const first = sample
    // Two entries without expiry give `Infinity - Infinity`, which is NaN, and falls through to the zxids.
    .sort((a, b) => a.expiresMs - b.expiresMs || a.mzxid - b.mzxid)
    .slice(0, sample.length < sampleSize ? Math.max(share, neededCount) : share)
  return new Map(first.map((victim) => [victim.path, victim]))
}

function sampledOf({ path, znode, entry: sampled }: Found, rank: number): Sampled {
  const { writtenMs } = sampled
  // A key that is being loaded is the newest of all.
  const expiresMs = isReservation(sampled) ? Infinity : sampled.expiresMs
  const apply: Victim['change']['apply'] = (entry) => ({
    entry: entry?.writtenMs === writtenMs ? undefined : entry,
    result: undefined,
  })
  const { bytes } = sizeOf(path, znode.data, 1)
  const { mzxid } = znode.stat
  return { path, bytes, expiresMs, mzxid, rank, change: { isStrict: false, apply } }
}
