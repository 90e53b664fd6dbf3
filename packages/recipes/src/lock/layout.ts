/**
 * Builds and parses the znode names of *contenders*, the entries in a lock's queue. With the naming scheme of Curator
 * or kazoo, Java and Python processes can compete for the same lock.
 *
 * A name has a random id, followed by the sequence number. The id lets a client find its znode if the reply to the
 * create is lost.
 */
import { wordOption } from '@conclave/runtime'

/**
 * The naming scheme of a recipe's znodes. `curator`: `InterProcessMutex` for locks, `LeaderLatch` for elections.
 * `kazoo`: `Lock` and `Election`.
 */
export type Layout = 'native' | 'curator' | 'kazoo'

const layouts: readonly Layout[] = ['native', 'curator', 'kazoo']

/** Returns the layout of the options. Throws `BAD_OPTION` for an unknown one. */
export function layoutOption(given: Layout | undefined): Layout {
  return given === undefined ? 'native' : wordOption(given, 'layout', layouts)
}

/** What a contender wants. A queue can hold several kinds. */
export type ContenderKind = 'lock' | 'read' | 'permit' | 'leader'

/** Returns the name of a new contender, without its digits. `id` has 32 hexadecimal digits. */
export function contenderName(layout: Layout, kind: ContenderKind, id: string): string {
  switch (layout) {
    case 'native':
      return `${kind}-${id}-`
    case 'curator':
      return `_c_${dashed(id)}-${curatorWord(kind)}-`
    case 'kazoo':
      return `${id}__lock__`
  }
}

/**
 * Begins the id of a *handle*, a lock that its owner must release, as opposed to one that ends with a callback. The
 * marker is part of the id, because every process must recognize the form of a contender's name.
 */
const handleMarker = 'ffffffff'

/** Turns the random id of a contender into that of a handle. */
export function handleId(id: string): string {
  return handleMarker + id.slice(handleMarker.length)
}

/** Returns true if the contender at `path` is marked as a handle. */
export function isHandle(path: string): boolean {
  return path.includes(`-${handleMarker}`, path.lastIndexOf('/'))
}

/** The parts of a contender's name. */
export interface ParsedName {
  readonly kind: ContenderKind
  /** An int32: after 2,147,483,647 comes -2,147,483,648. But see `isUnordered`. */
  readonly sequence: number
}

const native = /^(lock|read|permit|leader)-[0-9a-f]{32}-(-?\d{9,10})$/
const curator = /(lock|latch)-(-?\d{9,10})$/
const kazoo = /__lock__(-?\d{9,10})$/

/** Returns the kind and the number of a contender; `undefined` if the znode is not a contender. */
export function parseName(layout: Layout, name: string): ParsedName | undefined {
  switch (layout) {
    case 'native': {
      const [, kind, digits] = native.exec(name) ?? []
      if (digits === undefined) return undefined
      return { kind: kind as ContenderKind, sequence: Number(digits) }
    }
    case 'curator': {
      const [, word, digits] = curator.exec(name) ?? []
      if (digits === undefined) return undefined
      return { kind: word === 'latch' ? 'leader' : 'lock', sequence: Number(digits) }
    }
    case 'kazoo': {
      const [, digits] = kazoo.exec(name) ?? []
      return digits === undefined ? undefined : { kind: 'lock', sequence: Number(digits) }
    }
  }
}

/** Returns true if `a` entered the queue before `b`, even if the sequence number has wrapped between them. */
export function isBefore(
  a: Pick<ParsedName, 'sequence'>,
  b: Pick<ParsedName, 'sequence'>,
): boolean {
  return ((a.sequence - b.sequence) | 0) < 0
}

/**
 * Returns true if the sequence number is too close to the overflow to give an order. Apache ZooKeeper's counter
 * saturates at its maximum, and wraps only for creates that are in flight together, so it issues those numbers
 * repeatedly.
 */
export function isUnordered({ sequence }: Pick<ParsedName, 'sequence'>): boolean {
  return sequence === maxSequence || sequence < -maxSequence + maxCreatesInFlight
}

const maxSequence = 2 ** 31 - 1
const maxCreatesInFlight = 2 ** 20

function curatorWord(kind: ContenderKind): string {
  return kind === 'leader' ? 'latch' : 'lock'
}

function dashed(id: string): string {
  return id.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5')
}
