/**
 * Prints the output of `npm run suite -- sim`: progress, each failure with the command that repeats it, and
 * totals.
 */
import { marks, type Failure, type Mark, type Outcome } from '../simulator/src/index.ts'

/** From this many seeds on, a mark that was never reached is a failure. */
const provingSeeds = 500
/** The share of the groups of znodes that C11 may leave undecided. */
const mostUndecided = 0.01
const progressMs = 5_000
/** The number of lines of the trace that a failure shows. */
const shownLines = 60

export class Report {
  readonly #expected: number
  readonly #showsHashes: boolean
  readonly #showsLines: boolean
  readonly #proves: boolean
  readonly #startMs = performance.now()
  readonly #counts = new Map<Mark, number>()
  readonly #hashes = new Map<number, string>()
  readonly #failed: { readonly seed: number; readonly failure: Failure }[] = []
  #done = 0
  #events = 0
  #txns = 0
  #simulatedUs = 0
  #groups = 0
  #undecided = 0
  #nextProgressMs = progressMs

  /**
   * `expected` is the number of seeds. `showsLines` prints the trace of the first failure. With
   * `proves`, unreached marks and too many undecided groups are failures.
   */
  constructor(expected: number, showsHashes: boolean, showsLines: boolean, proves = false) {
    this.#expected = expected
    this.#showsHashes = showsHashes
    this.#showsLines = showsLines
    this.#proves = proves
  }

  /** The failed seeds, in order. */
  get failed(): readonly { readonly seed: number; readonly failure: Failure }[] {
    return this.#failed
  }

  add(outcome: Outcome): void {
    const { seed, hash, events, committedTxns, failure } = outcome
    this.#done += 1
    this.#events += events
    this.#txns += committedTxns
    this.#simulatedUs += outcome.simulatedUs
    this.#groups += outcome.judged.groups
    this.#undecided += outcome.judged.undecided
    this.#hashes.set(seed, hash)
    for (const mark of marks) {
      this.#counts.set(mark, (this.#counts.get(mark) ?? 0) + outcome.marks[mark])
    }
    if (this.#showsHashes)
      console.log(`seed ${seed}: ${hash}, ${events} lines, ${committedTxns} txns`)
    if (failure !== null) this.#addFailure(seed, failure)
    if (performance.now() - this.#startMs > this.#nextProgressMs) {
      this.#nextProgressMs += progressMs
      console.log(`${this.#done}/${this.#expected} seeds, ${this.#rate()}`)
    }
  }

  /** Prints the totals and returns the exit code, 0 for success. */
  finish(): number {
    const many = this.#done > 1
    if (many) {
      const sorted = [...this.#hashes].sort(([a], [b]) => a - b).map(([, hash]) => hash)
      console.log(`${this.#done} seeds, ${this.#rate()}; all traces: ${hashOf(sorted)}`)
      const hours = (this.#simulatedUs / 3_600_000_000).toFixed(1)
      console.log(
        `${hours} ensemble-hours, ${this.#txns} committed txns, ${this.#events} lines of trace`,
      )
      const judged = `${this.#undecided} of ${this.#groups} groups of znodes`
      console.log(`C11: ${judged} were not decided within the limit`)
      for (const mark of marks) console.log(`  ${mark.padEnd(32)}${this.#counts.get(mark) ?? 0}`)
    }
    for (const { seed, failure } of this.#failed) {
      console.log(`seed ${seed} violates ${failure.invariant}: ${failure.replay}`)
    }
    if (this.#failed.length > 0) return 1
    if (this.#done !== this.#expected) {
      console.log(`only ${this.#done} of ${this.#expected} seeds were run`)
      return 1
    }
    const missed = marks.filter((mark) => this.#counts.get(mark) === 0)
    if (this.#proves && this.#done >= provingSeeds && missed.length > 0) {
      console.log(
        `never reached: ${missed.join(', ')}. Scenarios or workload no longer cause this.`,
      )
      return 1
    }
    if (this.#proves && this.#undecided > mostUndecided * this.#groups) {
      console.log(
        'C11 left too many groups undecided: simplify the workload or raise the limit of the search.',
      )
      return 1
    }
    console.log('no invariant violated')
    return 0
  }

  #addFailure(seed: number, failure: Failure): void {
    this.#failed.push({ seed, failure })
    const { invariant, detail, at, lines, replay, cause } = failure
    // Only the first failure shows its trace, so that the others stay visible.
    if (this.#failed.length === 1 && this.#showsLines) {
      for (const line of lines.slice(-shownLines)) console.log(line)
    }
    console.log(`${invariant}: ${detail}`)
    console.log(
      `  seed ${seed}, at ${(at / 1_000_000).toFixed(6)} s; repeat with: ${replay} --trace`,
    )
    if (cause !== null) console.log(`  ${cause}`)
  }

  #rate(): string {
    const seconds = (performance.now() - this.#startMs) / 1_000
    return `${(this.#done / seconds).toFixed(1)} seeds/s`
  }
}

/** Returns one hash of a list of hashes. */
function hashOf(hashes: readonly string[]): string {
  let hash = 0x811c9dc5
  for (const letter of hashes.join('')) {
    hash = Math.imul(hash ^ (letter.codePointAt(0) ?? 0), 0x01000193)
  }
  return (hash >>> 0).toString(16).padStart(8, '0')
}
