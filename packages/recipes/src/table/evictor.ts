/**
 * Chooses the entries that a full table drops: of a sample, those that expire soonest, or else were written longest ago. It only
 * reads. A batch removes them in the write that needs their room, so the size holds at every commit.
 */
import type { Session } from '@conclave/core'
import type { Entropy } from '../support/entropy.ts'
import { Cursor, type Found } from './cursor.ts'
import type { Layout } from './layout.ts'
import { sizeOf, type Mutation, type Lack } from './write-set.ts'

const sampleSize = 256
/** The part of a sample that is dropped before the next one is read. Redis, too, looks at five keys to drop one. */
const droppedShare = 1 / 5
/** More would not fit into one write beside its changes. A large value can need several writes to get its room. */
export const maxVictims = 256

export interface Victim {
  readonly path: string
  readonly bytes: number
  /** Removes the entry, unless it was written again since the sample. */
  readonly change: Mutation<undefined>
}

export class Evictor {
  readonly #layout: Layout
  readonly #entropy: Entropy
  /** What is left of the last sample, by path, the first to drop first. */
  #candidates = new Map<string, Victim>()
  #cursor: Cursor | undefined

  constructor(layout: Layout, entropy: Entropy) {
    this.#layout = layout
    this.#entropy = entropy
  }

  /** Returns at most `maxCount` entries that free what is lacking. Returns fewer if all others are spared. */
  async choose(session: Session, lack: Lack, maxCount: number): Promise<Victim[]> {
    const spared = new Set(lack.spared)
    const chosen: Victim[] = []
    let bytes = 0
    do {
      for (const victim of this.#candidates.values()) {
        if (spared.has(victim.path)) continue
        spared.add(victim.path)
        chosen.push(victim)
        bytes += victim.bytes
        const isEnough = chosen.length >= lack.keyCount && bytes >= lack.bytes
        if (isEnough || chosen.length >= maxCount) return chosen
      }
      this.#candidates = candidatesOf(await this.#sample(session, spared), lack.keyCount)
    } while (this.#candidates.size > 0)
    return chosen
  }

  /** Notes that a batch is done with this path. */
  forget(path: string): void {
    this.#candidates.delete(path)
  }

  /** Reads on from where the last sample has ended, so each entry is looked at equally often. */
  async #sample(session: Session, spared: ReadonlySet<string>): Promise<Found[]> {
    const sample = new Map<string, Found>()
    for (let hasRestarted = false; sample.size < sampleSize;) {
      if (this.#cursor?.isDone !== false) {
        if (hasRestarted) break
        hasRestarted = true
        this.#cursor = new Cursor(this.#layout, this.#entropy.fraction(), this.#shuffle)
      }
      for (const found of await this.#cursor.next(session)) {
        if (!spared.has(found.path)) sample.set(found.path, found)
      }
    }
    return [...sample.values()]
  }

  /** A sample can be a small part of one bucket, where neighbours such as `order-71` and `order-79` have the same age. */
  readonly #shuffle = (paths: string[]): string[] =>
    paths
      .map((path) => ({ path, rank: this.#entropy.fraction() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ path }) => path)
}

/** A short sample is the whole table, so it gives all the keys that are lacking. */
function candidatesOf(sample: Found[], lackCount: number): Map<string, Victim> {
  const share = Math.ceil(sample.length * droppedShare)
  const first = sample
    // Two entries that never expire differ by NaN.
    .sort(
      (a, b) => a.entry.expiresMs - b.entry.expiresMs || a.znode.stat.mzxid - b.znode.stat.mzxid,
    )
    .slice(0, sample.length < sampleSize ? Math.max(share, lackCount) : share)
  return new Map(first.map((found) => [found.path, victimOf(found)]))
}

function victimOf({ path, znode, entry: { writtenMs } }: Found): Victim {
  const apply: Victim['change']['apply'] = (entry) => ({
    entry: entry?.writtenMs === writtenMs ? undefined : entry,
    result: undefined,
  })
  return { path, bytes: sizeOf(path, znode.data, 1).bytes, change: { isStrict: false, apply } }
}
