/**
 * Finds the *stores* (topics, maps and limiters) for the overview. A store can have millions of znodes, but keeps its
 * size in a few. This file reads only those, and lets the overview's scan skip the rest. It finds work queues on the way,
 * whose znodes the scan always skips.
 */
import type { Call, ScannedZnode, ZnodeSource } from '@conclave/core'
import { childPath, isAncestor, parseSize, sumOf } from '@conclave/core/internal'
import { codeOf } from '../support/error-codes.ts'
import { Layout } from '../table/layout.ts'
import { topicAt } from '../topic/inspection.ts'
import { byPath, isFolder, lastOf, parentOf, placeOf, type Place } from './places.ts'
import { isQueue } from './queues.ts'

/** A topic, a map or a limiter, with its size. */
export interface StoreState extends Place {
  /** The recipe. */
  readonly kind: 'topic' | 'map' | 'direct-map' | 'limiter'
  /** The number of keys, with those that have expired and are not swept yet; `undefined` for a topic. */
  readonly keyCount: number | undefined
  /** How many of those keys have an expiry time, which may have passed; `undefined` for a topic. */
  readonly expiringCount: number | undefined
  /** The size of its keys and values, or of its messages, as `maxBytes` counts it. For a direct map, that of its keys and ids. */
  readonly bytes: number
}

const kinds = new Map<string, StoreState['kind']>([
  ['topics', 'topic'],
  ['maps', 'map'],
  ['direct-maps', 'direct-map'],
  ['limiters', 'limiter'],
])
const folders = new Set([...kinds.keys(), 'queues'])
/**
 * Limits of `FoundStores.search`, which runs before the overview's scan: it skips znodes with more than `maxChildren`,
 * and stops after `maxZnodes`. The scan finds any remaining stores.
 */
const search = { maxChildren: 256, maxZnodes: 2_000 }
const maxStores = 5_000
const maxReadings = 16
const absences: readonly unknown[] = ['NO_NODE', 'NO_AUTH', 'LIMIT_EXCEEDED']

/** The stores that have been found so far. */
export class FoundStores {
  /** The total number of znodes in the measured stores. */
  znodeCount = 0
  /** The paths of the queues. */
  readonly queues = new Set<string>()
  readonly #source: ZnodeSource
  readonly #call: Call
  readonly #candidates = new Set<string>()
  readonly #unread: string[] = []
  readonly #stores = new Map<string, StoreState>()

  constructor(source: ZnodeSource, call: Call) {
    this.#source = source
    this.#call = call
  }

  get paths(): ReadonlySet<string> {
    return new Set(this.#stores.keys())
  }

  /** Adds the path as a candidate, and returns true, if its parent is a folder of stores, such as `maps`. */
  add(path: string): boolean {
    if (!folders.has(lastOf(parentOf(path)))) return false
    if (!this.#candidates.has(path) && this.#candidates.size < maxStores) {
      this.#candidates.add(path)
      this.#unread.push(path)
    }
    return true
  }

  /** Looks for stores at and below `root`, level by level. */
  async search(root: string): Promise<void> {
    const paths = this.add(root) ? [] : [root]
    let count = 0
    for (const path of paths) {
      if (count > search.maxZnodes) break
      for (const { path: child, stat } of (await this.#children(path)).slice(1)) {
        if (this.add(child)) continue
        count += 1
        const name = lastOf(child)
        // Descend into the folders of stores, but not into those of other recipes, such as `locks`.
        const maxChildren = folders.has(name) ? maxStores : isFolder(name) ? 0 : search.maxChildren
        if (stat.numChildren > 0 && stat.numChildren <= maxChildren) paths.push(child)
      }
    }
    await this.read()
  }

  /** Notes the stores of the processes that have joined at `group`. */
  async addGroup(group: string): Promise<void> {
    const folders = Array.from(kinds.keys(), (name) => this.#children(childPath(group, name)))
    for (const znodes of await Promise.all(folders)) {
      for (const { path } of znodes.slice(1)) this.add(path)
    }
  }

  /** Measures the new candidates, and returns all stores, sorted by path. */
  async read(): Promise<StoreState[]> {
    while (this.#unread.length > 0) {
      await Promise.all(this.#unread.splice(0, maxReadings).map((path) => this.#readOne(path)))
    }
    return [...this.#stores.values()].sort(byPath)
  }

  async #readOne(path: string): Promise<void> {
    const kind = kinds.get(lastOf(parentOf(path)))
    if (kind === undefined) {
      if (await isQueue(this.#source, path, this.#call).catch(ignoreAbsence)) this.queues.add(path)
    } else if (kind === 'topic') {
      const topic = await topicAt(this.#source, path, this.#call).catch(ignoreAbsence)
      if (topic === undefined) return
      this.znodeCount += topic.batchCount
      this.#stores.set(path, {
        ...placeOf(path),
        kind,
        keyCount: undefined,
        expiringCount: undefined,
        bytes: topic.bytes,
      })
    } else {
      // The size of a map or limiter is a sharded counter: the sum of `writers` and its children.
      const { writers, keys } = new Layout(path)
      const [receipts, buckets] = await Promise.all([
        this.#children(writers),
        this.#source.exists(keys, this.#call).catch(ignoreAbsence),
      ])
      if (receipts.length === 0 || buckets === undefined) return
      const size = sumOf(receipts.map(({ data }) => parseSize(data)))
      this.znodeCount += buckets.numChildren + size.keyCount
      this.#stores.set(path, { ...placeOf(path), kind, ...size })
    }
  }

  /** Returns a znode and then its children; nothing if they cannot be read. */
  async #children(path: string): Promise<ScannedZnode[]> {
    const znodes: ScannedZnode[] = []
    const scan = async (): Promise<ScannedZnode[]> => {
      for await (const one of this.#source.scan(path, this.#call)) znodes.push(one)
      return znodes
    }
    return (await scan().catch(ignoreAbsence)) ?? []
  }
}

/** Scans a subtree in parts, without what is below the paths of `skipped`. */
export async function* scanAround(
  source: ZnodeSource,
  root: string,
  skipped: ReadonlySet<string>,
  call: Call,
): AsyncGenerator<ScannedZnode> {
  if (!skipped.has(root) && ![...skipped].some((path) => isAncestor(root, path))) {
    yield* source.scan(root, { ...call, depth: 'subtree' })
    return
  }
  const level: ScannedZnode[] = []
  const depth = skipped.has(root) ? 'node' : 'children'
  for await (const znode of source.scan(root, { ...call, depth })) level.push(znode)
  for (const znode of level) {
    // Hide the children of a skipped znode, or the overview would report them as unreadable.
    const leaf = { ...znode, stat: { ...znode.stat, numChildren: 0 } }
    if (skipped.has(znode.path) || znode.stat.numChildren === 0) yield leaf
    else if (znode.path === root) yield znode
    else {
      try {
        yield* scanAround(source, znode.path, skipped, call)
      } catch (error) {
        if (codeOf(error) !== 'NO_NODE') throw error
        yield leaf
      }
    }
  }
}

function ignoreAbsence(error: unknown): undefined {
  if (!absences.includes(codeOf(error))) throw error
  return undefined
}
