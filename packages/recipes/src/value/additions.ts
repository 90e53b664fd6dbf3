/** Writes the additions to the counters of one process. All that wait for one counter share a write. */
import { CoordinationError } from '@conclave/core'
import { messageOf, show } from '@conclave/core/internal'
import { orAborted } from '../support/abort-signals.ts'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { codeOf } from '../support/error-codes.ts'
import { inSession, type Sessions } from '../support/sessions.ts'
import { ExactWriter, WriterName, type TextChange } from './exact-writer.ts'

/** One call of `add`. */
class Addition {
  readonly by: number
  /** The count after it. */
  readonly count: Promise<number>
  /** What it will settle with if the present write succeeds. */
  outcome: number | CoordinationError = 0
  resolve: (count: number) => void = () => undefined
  reject: (error: unknown) => void = () => undefined

  constructor(by: number) {
    this.by = by
    this.count = new Promise((resolve, reject) => {
      this.resolve = resolve
      this.reject = reject
    })
  }
}

export class Additions {
  readonly #sessions: Sessions
  readonly #clock: Clock
  readonly #entropy: Entropy
  /** One for all counters: a counter remembers only its last 64 writers. */
  readonly #name: WriterName
  /** For each counter that is being written, the additions that are not part of a write yet. Each has a caller that waits. */
  readonly #waiting = new Map<string, Set<Addition>>()

  constructor(sessions: Sessions, clock: Clock, entropy: Entropy) {
    this.#sessions = sessions
    this.#clock = clock
    this.#entropy = entropy
    this.#name = new WriterName(entropy)
  }

  /** Adds to the counter at `path`, and returns the new count. */
  async add(path: string, by: number, signal: AbortSignal): Promise<number> {
    signal.throwIfAborted()
    const addition = new Addition(by)
    const waiting = (this.#waiting.get(path) ?? new Set()).add(addition)
    if (!this.#waiting.has(path)) void this.#writeAll(path, waiting)
    try {
      return await orAborted(addition.count, signal)
    } catch (error) {
      if (!signal.aborted) throw error
      // An addition that is being written may still count.
      const outcome = waiting.delete(addition) ? 'not-applied' : 'unknown'
      const message = `add(${String(by)}) was cancelled: ${messageOf(error)}`
      throw new CoordinationError(codeOf(error) ?? 'ABORTED', message, {
        outcome,
        path,
        cause: error,
      })
    }
  }

  /** Writes until nothing waits. */
  async #writeAll(path: string, waiting: Set<Addition>): Promise<void> {
    this.#waiting.set(path, waiting)
    const writer = new ExactWriter(path, this.#clock, this.#entropy, this.#name)
    while (waiting.size > 0) {
      const taken: Addition[] = []
      const take = (): readonly Addition[] => {
        for (const addition of waiting) taken.push(addition)
        waiting.clear()
        return taken
      }
      try {
        // Each attempt takes along those that have come since the last one.
        await this.#write(path, writer, { apply: (text) => sumOf(text, take(), path) })
        for (const { outcome, resolve, reject } of taken) {
          if (typeof outcome === 'number') resolve(outcome)
          else reject(outcome)
        }
      } catch (error) {
        for (const { reject } of taken.length > 0 ? taken : take()) reject(error)
      }
    }
    this.#waiting.delete(path)
  }

  async #write(path: string, writer: ExactWriter, change: TextChange): Promise<void> {
    const sessions = this.#sessions
    await sessions.during(`counter ${path}`, undefined, (signal) =>
      writer.inTurn(signal, () =>
        inSession(sessions, signal, (session) => writer.write(session, change, signal)),
      ),
    )
  }
}

/** Returns the count that a counter's znode has. Throws `BAD_ARGUMENT` if it is no integer. */
export function countOf(text: string | undefined, path: string): number {
  if (text === undefined) return 0
  const count = Number(text)
  if (text.trim() !== '' && Number.isSafeInteger(count)) return count
  const message = `counter ${path} has the text ${show(text)}: set the znode to an integer`
  throw new CoordinationError('BAD_ARGUMENT', message, { path })
}

/** Returns the text after these additions, and sets the outcome of each. Throws if there is nothing to write. */
function sumOf(text: string | undefined, additions: readonly Addition[], path: string): string {
  let count = countOf(text, path)
  for (const addition of additions) {
    const sum = count + addition.by
    if (Number.isSafeInteger(sum)) count = sum
    addition.outcome = count === sum ? sum : tooLarge(sum, path)
  }
  if (additions.some(({ outcome }) => typeof outcome === 'number')) return String(count)
  const [first] = additions
  throw typeof first?.outcome === 'object'
    ? first.outcome
    : new CoordinationError('ABORTED', `all additions to counter ${path} were cancelled`)
}

function tooLarge(sum: number, path: string): CoordinationError {
  const message = `counter ${path} would be ${String(sum)}: it can only count between ±(2^53 - 1)`
  return new CoordinationError('LIMIT_EXCEEDED', message, { path })
}
