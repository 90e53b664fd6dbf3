/** The leadership that `campaign` returns: a held lock whose znode can be written. */
import type { Session } from '@conclave/core'
import type { HeldLock, Holding } from '../lock/held-lock.ts'
import type { Abortable, LinkedSignal } from '../support/abort-signals.ts'
import { isOutcomeUnknown } from '../support/error-codes.ts'
import { enumerableGetter, type OwnershipProof } from '../support/ownership/owner.ts'

/** The leadership of this process. `release()` resigns. */
export interface Leadership extends HeldLock {
  /**
   * Sets the data that others read in `leader()`, such as an address. Before the first call, they read the option `id`.
   * Rejects if this process no longer leads.
   */
  readonly publish: (data: string) => Promise<void>
}

export class HeldLeadership implements Leadership {
  static readonly #proof = enumerableGetter(this.prototype, 'proof')
  readonly signal: AbortSignal
  readonly token: bigint
  readonly #session: Session
  readonly #holding: Holding
  /** The version of the znode after all calls of `publish` so far. */
  #version: number

  constructor(session: Session, holding: Holding) {
    this.#session = session
    this.#holding = holding
    this.signal = holding.signal
    this.token = holding.token
    this.#version = holding.proof.version
    Object.defineProperty(this, 'proof', HeldLeadership.#proof)
  }

  get proof(): OwnershipProof {
    return { path: this.#holding.proof.path, version: this.#version }
  }

  get session(): Session {
    return this.#session
  }

  /** See `Holding.ending`. */
  get ending(): LinkedSignal {
    return this.#holding.ending
  }

  /** Begins another leadership with the same place in the queue: see `Holding.renew`. */
  async renew(signal: Abortable): Promise<HeldLeadership | undefined> {
    const holding = await this.#holding.renew(signal)
    return holding && new HeldLeadership(this.#session, holding)
  }

  // `release` and `publish` are arrow functions, so that callers can destructure them: `({ publish }) => …`.
  readonly release = (): Promise<void> => this.#holding.release()
  readonly publish = async (data: string): Promise<void> => {
    const { path } = this.#holding.proof
    for (;;) {
      this.signal.throwIfAborted()
      // Bump the version in `proof` before the reply. A `txn().guard(leadership)` that is sent next runs after this
      // write, and must check the new version.
      this.#version += 1
      try {
        const { version } = await this.#session.set(path, data)
        // Higher if an earlier attempt, whose result was lost, took effect after all.
        this.#version = Math.max(this.#version, version)
        return
      } catch (error) {
        const stat = await this.#session.exists(path).catch(() => undefined)
        this.#version = stat?.version ?? this.#version
        if (!isOutcomeUnknown(error)) throw error
      }
    }
  };

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }
}
