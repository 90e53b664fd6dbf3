/**
 * Restores sequence counters after a `load`, so that new sequential znodes sort after the loaded ones. A parent's
 * counter is the number of children ever created under it. No request can set that, so `load` advances it by repeatedly
 * creating and deleting a child.
 */
import { CoordinationError, parentOf } from '@conclave/core/internal'
import type { Stat } from '@conclave/core'
import { warn } from '@conclave/runtime'

/** The most numbers to skip for one parent. Each costs a create and a delete. */
const maxSkipped = 10_000_000

/**
 * If the dump has no `nextSequence` line for a parent, the counter is guessed from names that end in ten digits. A
 * number at or above this limit is more likely a timestamp or part of an id.
 */
const maxGuessedSequence = 1_000_000

/**
 * The most numbers to skip for all guessed counters together (about 20 transactions), so that a wrong guess cannot make
 * a load slow.
 */
const maxGuessedSkips = 10_000

/**
 * If writing the temporary child fails with one of these errors, `load` only warns, because the dump's own znodes are
 * not affected.
 */
const refusals: readonly string[] = ['NO_AUTH', 'QUOTA_EXCEEDED']

/** Returns how many children were ever created below a znode, which is its next sequence number. */
export function createCountOf({ cversion, numChildren }: Stat): number {
  // `cversion` is creates + deletes, and `numChildren` is creates - deletes. `>>>` handles the wrap at 32 bits.
  return (cversion + numChildren) >>> 1
}

/** Returns the ten digits at the end of a path as a number; `Infinity` if it has none. */
export function sequenceOf(path: string): number {
  return /\d{10}$/.test(path) ? Number(path.slice(-10)) : Infinity
}

/** Throws `LIMIT_EXCEEDED` if skipping so many numbers would take hours. */
function checkSkipped(path: string, count: number): void {
  if (count <= maxSkipped) return
  throw new CoordinationError(
    'LIMIT_EXCEEDED',
    `${path} must skip ${String(count)} sequence numbers, and load() skips at most ${String(maxSkipped)}: use a backup, or empty this queue before the dump. Without its nextSequence line, new children can sort before the loaded ones`,
    { path },
  )
}

/** The part of a load's target that has sequence numbers. */
export interface SequenceTarget {
  /** Returns the next sequence number of a znode; `undefined` if the znode does not exist. */
  createCount(path: string): Promise<number | undefined>
  /** Raises the next sequence number of a znode by `count`. */
  skipSequences(path: string, count: number): Promise<void>
}

/** Collects the next sequence number of each parent in a dump. */
export class NextSequences {
  readonly #stated = new Map<string, number>()
  readonly #guessed = new Map<string, number>()
  #guessBudget = maxGuessedSkips

  /** Notes a `nextSequence` line. */
  state(parent: string, next: number): void {
    raise(this.#stated, parent, next)
  }

  /** Guesses the parent's counter from a znode's name. */
  guessFrom(path: string): void {
    const sequence = sequenceOf(path)
    if (sequence < maxGuessedSequence) raise(this.#guessed, parentOf(path), sequence + 1)
  }

  /** Advances the counters collected so far, and warns of the guesses that were not applied. */
  async applyTo(target: SequenceTarget): Promise<void> {
    const left: string[] = []
    // A `nextSequence` line overrides a guess.
    for (const [path, nextSequence] of new Map([...this.#guessed, ...this.#stated])) {
      const count = nextSequence - ((await target.createCount(path)) ?? nextSequence)
      if (count <= 0 || (await this.#skip(target, path, count))) continue
      left.push(JSON.stringify({ path, nextSequence }))
    }
    this.#stated.clear()
    this.#guessed.clear()
    if (left.length === 0) return
    warn(
      'CONCLAVE_SEQUENCE_NOT_RAISED',
      `load() has not raised the sequence numbers of ${String(left.length)} of the parents, because that is refused, or would take long for names that may just end in digits. If one is a queue, new sequential children can sort before the loaded ones: load a line such as ${left[0] ?? ''}, with a session that may create and delete its children, and room in its quota`,
    )
  }

  /** Advances one counter. Returns false for a guess that is refused, or that exceeds the remaining budget. */
  async #skip(target: SequenceTarget, path: string, count: number): Promise<boolean> {
    const isGuess = !this.#stated.has(path)
    if (isGuess && count > this.#guessBudget) return false
    checkSkipped(path, count)
    try {
      await target.skipSequences(path, count)
    } catch (error) {
      if (!(error instanceof CoordinationError) || !refusals.includes(error.code)) throw error
      if (isGuess) return false
      const message = `load() cannot raise the sequence number of ${path}, so new sequential children would sort before the loaded ones: use a session that may create and delete its children, with room in its quota, or remove its line with nextSequence`
      throw new CoordinationError(error.code, message, { path, cause: error })
    }
    if (isGuess) this.#guessBudget -= count
    return true
  }
}

function raise(numbers: Map<string, number>, path: string, next: number): void {
  numbers.set(path, Math.max(next, numbers.get(path) ?? 0))
}
