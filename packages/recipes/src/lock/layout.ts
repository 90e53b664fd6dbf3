/**
 * The names of the znodes in a queue of contenders. With the names of Curator or kazoo, processes in Java or Python
 * compete for the same lock.
 *
 * Each name holds the random id of one attempt, then the digits of a sequential znode. The id finds a znode again whose
 * creation was not answered.
 */
import { wordOption } from '@conclave/runtime'

/**
 * Whose znodes a recipe uses. `curator`: `InterProcessMutex` for locks, `LeaderLatch` for elections. `kazoo`: `Lock` and
 * `Election`.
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

/** A name that was read. */
export interface ParsedName {
  readonly kind: ContenderKind
  /** An int32: after 2,147,483,647 comes -2,147,483,648. But see `isUnordered`. */
  readonly sequence: number
}

const native = /^(lock|read|permit|leader)-[0-9a-f]{32}-(-?\d{9,10})$/
const curator = /(lock|latch)-(-?\d{9,10})$/
const kazoo = /__lock__(-?\d{9,10})$/

/** Returns the kind and the number of a contender; `undefined` if the znode is no contender. */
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

/** Returns true if `a` entered the queue before `b`, also where the numbers have overflowed between them. */
export function isBefore(
  a: Pick<ParsedName, 'sequence'>,
  b: Pick<ParsedName, 'sequence'>,
): boolean {
  return ((a.sequence - b.sequence) | 0) < 0
}

/**
 * Returns true if the number does not tell when its contender came. Apache ZooKeeper's counter stops at its maximum, and
 * overflows only for creates that are in flight together. So it gives the numbers around the overflow again and again.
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
