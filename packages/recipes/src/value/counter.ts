/** A number that all members count up and down. */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { messageOf, show } from '@conclave/core/internal'
import { orAborted } from '../abort-signals.ts'
import { systemClock, type Clock } from '../clock.ts'
import { systemEntropy, type Entropy } from '../entropy.ts'
import { codeOf } from '../error-codes.ts'
import { checkOptions } from '../option-checks.ts'
import { inSession, sessionsOf, type Sessions } from '../sessions.ts'
import { ExactWriter, textOf, type TextChange } from './exact-writer.ts'

/** Options of a counter. */
export interface CounterOptions {
  /** The clock, for tests in virtual time. Default: the machine's. */
  readonly clock?: Clock | undefined
  /** The source of randomness, for deterministic tests. Default: the machine's. */
  readonly entropy?: Entropy | undefined
}

/** One call of `add`. */
class Addition {
  readonly by: number
  /** The count after it. */
  readonly count: Promise<number>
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

/** The integer in one znode, as text. A znode that does not exist counts as 0. */
export class Counter {
  readonly #path: string
  readonly #sessions: Sessions
  readonly #writer: ExactWriter
  /** Calls of `add` that are not part of a write yet. Each has a caller that waits. */
  #waiting: Addition[] = []
  #writing: Promise<void> | undefined

  /** `path` need not exist. */
  constructor(session: Session, path: string, options?: CounterOptions)
  /** @internal `join` passes all its sessions. */
  // Only the first signature is public.
  // oxlint-disable-next-line typescript/unified-signatures
  constructor(session: Session | Sessions, path: string, options?: CounterOptions)
  constructor(session: Session | Sessions, path: string, options: CounterOptions = {}) {
    checkOptions(options, ['clock', 'entropy'], 'a counter')
    const { clock = systemClock, entropy = systemEntropy } = options
    this.#path = path
    this.#sessions = sessionsOf(session, clock, entropy)
    this.#writer = new ExactWriter(path, clock, entropy)
  }

  /** Returns the count with everything that was added before the call. */
  async get(call?: Call): Promise<number> {
    return this.#sessions.during(this.#name, call, (signal) =>
      inSession(this.#sessions, signal, async (session) => {
        const read = { read: 'linearizable', signal } as const
        return this.#countOf(textOf(await session.find(this.#path, read)))
      }),
    )
  }

  /**
   * Adds an integer, which can be negative, and returns the new count. Each call counts once, also if a reply is lost.
   * Rejects with outcome `unknown` only if the caller cancels, or if the session ends and is not
   * one of `join`.
   */
  async add(by = 1, call?: Call): Promise<number> {
    if (!Number.isSafeInteger(by)) {
      const message = `add(${show(by)}): a counter only has integers; pass an integer`
      throw new CoordinationError('BAD_ARGUMENT', message, { path: this.#path })
    }
    return this.#sessions.during(this.#name, call, async (signal) => {
      signal.throwIfAborted()
      const addition = new Addition(by)
      this.#waiting.push(addition)
      this.#writing ??= this.#write().finally(() => (this.#writing = undefined))
      try {
        return await orAborted(addition.count, signal)
      } catch (error) {
        throw signal.aborted ? this.#cancelled(addition, error) : error
      }
    })
  }

  get #name(): string {
    return `counter ${this.#path}`
  }

  /** Writes what waits, all of it together, until nothing waits. So many calls at once need only a few writes. */
  async #write(): Promise<void> {
    while (this.#waiting.length > 0) {
      const additions = this.#waiting
      this.#waiting = []
      try {
        const sums = await this.#add(additions)
        for (const [index, { resolve, reject }] of additions.entries()) {
          const sum = sums[index]
          if (typeof sum === 'number') resolve(sum)
          else reject(sum)
        }
      } catch (error) {
        for (const { reject } of additions) reject(error)
      }
    }
  }

  /** Adds them in their order. Returns the count after each, or its error if the count would be too large. */
  async #add(additions: readonly Addition[]): Promise<readonly (number | CoordinationError)[]> {
    let sums: readonly (number | CoordinationError)[] = []
    const apply = (text: string | undefined): string => {
      let count = this.#countOf(text)
      sums = additions.map(({ by }) => {
        const sum = count + by
        if (!Number.isSafeInteger(sum)) return this.#tooLarge(sum)
        count = sum
        return sum
      })
      const [first] = sums
      // Nothing is to be written.
      if (typeof first === 'object' && !sums.some((sum) => typeof sum === 'number')) throw first
      return String(count)
    }
    const change: TextChange = { apply }
    await this.#sessions.during(this.#name, undefined, (signal) =>
      this.#writer.inTurn(signal, () =>
        inSession(this.#sessions, signal, (session) => this.#writer.write(session, change, signal)),
      ),
    )
    return sums
  }

  /** Returns the error of a caller that no longer waits. An addition that is being written may still count. */
  #cancelled(addition: Addition, reason: unknown): CoordinationError {
    const isWaiting = this.#waiting.includes(addition)
    this.#waiting = this.#waiting.filter((one) => one !== addition)
    const message = `add(${String(addition.by)}) was cancelled: ${messageOf(reason)}`
    return new CoordinationError(codeOf(reason) ?? 'ABORTED', message, {
      outcome: isWaiting ? 'not-applied' : 'unknown',
      path: this.#path,
      cause: reason,
    })
  }

  #countOf(text: string | undefined): number {
    if (text === undefined) return 0
    const count = Number(text)
    if (text.trim() !== '' && Number.isSafeInteger(count)) return count
    const message = `counter ${this.#path} has the text ${show(text)}: set the znode to an integer`
    throw new CoordinationError('BAD_ARGUMENT', message, { path: this.#path })
  }

  #tooLarge(sum: number): CoordinationError {
    const message = `counter ${this.#path} would be ${String(sum)}: it can only count between ±(2^53 - 1)`
    return new CoordinationError('LIMIT_EXCEEDED', message, { path: this.#path })
  }
}
