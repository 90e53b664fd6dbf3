/** A number that all members count up and down. */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { show } from '@conclave/core/internal'
import { checkCallOptions, checkOptions, withCaller } from '@conclave/runtime'
import { systemClock, type Clock } from '../support/clock.ts'
import { systemEntropy, type Entropy } from '../support/entropy.ts'
import { inSession, sessionsOf, type Sessions } from '../support/calls/sessions.ts'
import { additionsIn, countOf, type Additions } from './additions.ts'
import { textOf } from './exact-writer.ts'

/** Options of a counter. */
export interface CounterOptions {
  /** The clock, for tests in virtual time. Default: the machine's. */
  readonly clock?: Clock | undefined
  /** The source of randomness, for deterministic tests. Default: the machine's. */
  readonly entropy?: Entropy | undefined
}

/** One write queue per session or app, so that creating a `Counter` for each call is as cheap as reusing one. */
const additionsOf = new WeakMap<Session | Sessions, Additions>()

/** The integer in one znode, as text. A znode that does not exist counts as 0. */
export class Counter {
  readonly #path: string
  readonly #sessions: Sessions
  readonly #additions: Additions

  /** `path` need not exist. */
  constructor(session: Session, path: string, options?: CounterOptions)
  /** @internal An `App` passes its session provider. */
  // Only the first signature is public.
  // oxlint-disable-next-line typescript/unified-signatures
  constructor(session: Session | Sessions, path: string, options?: CounterOptions)
  constructor(session: Session | Sessions, path: string, options: CounterOptions = {}) {
    checkOptions(options, ['clock', 'entropy'], 'a counter')
    const { clock = systemClock, entropy = systemEntropy } = options
    this.#path = path
    this.#sessions = sessionsOf(session, clock, entropy)
    const additions = additionsOf.get(session) ?? additionsIn(this.#sessions)
    additionsOf.set(session, additions)
    this.#additions = additions
  }

  /** Returns the count with everything that was added before the call. */
  async get(call?: Call): Promise<number> {
    return this.#sessions.reading(this.#name, call, (signal) =>
      inSession(this.#sessions, signal, async (session) => {
        const read = { read: 'linearizable', signal } as const
        return countOf(textOf(await session.find(this.#path, read)), this.#path)
      }),
    )
  }

  /**
   * Adds an integer, which can be negative, and returns the new count. Each call counts once, even if a reply is lost.
   * Rejects with outcome `unknown` only if the caller cancels, after 30 s in an outage of the shared storage, or if the session
   * ends of a standalone counter, or of the owner that calls.
   */
  async add(by = 1, call?: Call): Promise<number> {
    if (!Number.isSafeInteger(by)) {
      const message = `add(${show(by)}): a counter only has integers; pass an integer`
      throw new CoordinationError('BAD_ARGUMENT', message, { path: this.#path })
    }
    checkCallOptions(call)
    return withCaller(
      this.#additions.submit(this.#path, `add(${by}) to ${this.#name}`, by, 0, call),
    )
  }

  get #name(): string {
    return `counter ${this.#path}`
  }
}
