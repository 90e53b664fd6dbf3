/** `Barrier`: members wait until there are enough of them, and then continue together. waiter.ts has the znodes. */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { messageOf, show, validatePath } from '@conclave/core/internal'
import { checkCallOptions, checkOptions } from '@conclave/runtime'
import { systemClock, type Clock } from '../support/clock.ts'
import { caughtUp } from '../support/ownership/copies.ts'
import { Deadline } from '../support/calls/deadline.ts'
import { systemEntropy, type Entropy } from '../support/entropy.ts'
import { codeOf } from '../support/error-codes.ts'
import { inSession, sessionsOf, type Sessions } from '../support/calls/sessions.ts'
import { noTicket, type Ticket } from '../support/calls/admission.ts'
import { sharedGate } from '../support/gate.ts'
import { Waiter } from './waiter.ts'

/** One transaction releases all waiters, and must stay below Apache ZooKeeper's limit of 1 MiB. */
const maxSize = 1_000

/** How long a cancelled call waits to learn whether it has passed after all. */
const withdrawalMs = 1_000

/** Options of a barrier. */
export interface BarrierOptions {
  /**
   * The name of this process. If set, a `wait` replaces those that the process left behind when it crashed, so that it
   * is not counted twice. Default: none.
   */
  readonly id?: string | undefined
  /** The clock, for tests in virtual time. Default: the machine's. */
  readonly clock?: Clock | undefined
  /** The source of randomness, for deterministic tests. Default: the machine's. */
  readonly entropy?: Entropy | undefined
}

/** A cyclic barrier at a path. It releases waiters in groups of `size`, in arrival order. */
export class Barrier {
  readonly #path: string
  readonly #size: number
  readonly #id: string | undefined
  readonly #sessions: Sessions
  readonly #context: { readonly clock: Clock; readonly entropy: Entropy }

  /** `size` is from 1 to 1,000, and the same in all members. Creates no znode yet. */
  constructor(session: Session, path: string, size: number, options?: BarrierOptions)
  /** @internal An `App` passes its session provider. */
  // Only the first signature is public.
  // oxlint-disable-next-line typescript/unified-signatures
  constructor(session: Session | Sessions, path: string, size: number, options?: BarrierOptions)
  constructor(session: Session | Sessions, path: string, size: number, options?: BarrierOptions) {
    validatePath(path)
    checkOptions(options, ['id', 'clock', 'entropy'], 'a barrier')
    if (!Number.isInteger(size) || size < 1 || size > maxSize) {
      const message = `the size of barrier ${path} is ${show(size)}: expected an integer from 1 to ${String(maxSize)}`
      throw new CoordinationError('BAD_ARGUMENT', message, { path })
    }
    const { clock = systemClock, entropy = systemEntropy } = options ?? {}
    this.#path = path
    this.#size = size
    this.#id = options?.id
    this.#sessions = sessionsOf(session, clock, entropy)
    this.#context = { clock, entropy }
  }

  /**
   * Resolves when `size` calls wait, this one included. Rejects with `BAD_ARGUMENT` if others wait with another size.
   *
   * Rejects with `TIMEOUT` or `ABORTED` if the caller cancels. Then no group has counted this call, unless the outcome
   * is `unknown`.
   */
  async wait(call?: Call): Promise<void> {
    const name = `barrier ${this.#path}`
    checkCallOptions(call)
    const { admission } = this.#sessions
    admission?.refuseIfFull(name)
    const waiter = new Waiter(this.#path, this.#size, this.#context, this.#id)
    await this.#sessions.during(name, call, async (signal) => {
      try {
        const pass = (ticket: Ticket): Promise<void> => this.#pass(waiter, signal, ticket)
        await (admission?.run((wait) => wait(signal), pass) ?? pass(noTicket))
      } catch (error) {
        const hasPassed = await this.#withdraw(waiter)
        if (hasPassed === true) return
        const cause: unknown = signal.aborted ? signal.reason : error
        const count = `${String(waiter.arrivedAs)} of ${String(this.#size)}`
        const arrival = waiter.arrivedAs > 0 ? ` (this call had arrived as number ${count})` : ''
        throw new CoordinationError(codeOf(cause) ?? 'ABORTED', messageOf(cause) + arrival, {
          outcome: hasPassed === false ? 'not-applied' : 'unknown',
          path: this.#path,
          cause,
        })
      }
    })
  }

  /**
   * Lets only one group of a process's waiters in at a time. Each waiter lists all others, so a burst would cost its
   * square. The rest lose nothing by waiting here, because that group is complete.
   */
  async #pass(waiter: Waiter, signal: AbortSignal, { onQueued }: Ticket): Promise<void> {
    const key = `barrier ${String(this.#size)} ${this.#path}`
    const group = sharedGate(this.#sessions, key, this.#size)
    let leave = group.tryEnter(1)
    if (leave === undefined) onQueued()
    leave ??= await group.enter(1, signal)
    try {
      await inSession(this.#sessions, signal, async (session) => {
        await waiter.wait(session, signal, onQueued)
        await caughtUp(session, signal, session.certain())
      })
    } finally {
      leave()
    }
  }

  /** Returns whether the waiter has passed; `undefined` if the ensemble does not say so in time. */
  async #withdraw(waiter: Waiter): Promise<boolean | undefined> {
    const deadline = new Deadline(
      { timeoutMs: withdrawalMs },
      this.#context.clock,
      'the withdrawal',
    )
    return deadline.awaitAtMost(waiter.withdraw()).catch(() => undefined)
  }
}
