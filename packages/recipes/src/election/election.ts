/**
 * `Election`: one leader among many candidates. A candidate is a contender in a queue, as for a lock; its znode also
 * holds what it publishes.
 *
 * A reconnection within the session changes nothing in the queue: a leader that was only suspended leads again.
 */
import { CoordinationError, type Call, type ReadOptions, type Session } from '@conclave/core'
import { checkCallOptions, checkOptions } from '@conclave/runtime'
import { acquire, type LockRequest } from '../lock/contend.ts'
import { layoutOption, type Layout } from '../lock/layout.ts'
import { oneAtATime } from '../lock/lock.ts'
import { ContenderQueue, queueKeys, type QueueOptions } from '../lock/queue.ts'
import { Deadline } from '../support/calls/deadline.ts'
import { latestRead } from '../support/calls/latest-read.ts'
import { changesOf, readLeader, type Leader } from './leader-changes.ts'
import { HeldLeadership, type Leadership } from './leadership.ts'

/** Options of `Election`. */
export interface ElectionOptions extends QueueOptions {
  /**
   * The naming scheme of the znodes, which must be the same for all candidates. `curator` is compatible with
   * `LeaderLatch` in Java, and `kazoo` with `Election` in Python. Default: `native`.
   */
  readonly layout?: Layout | undefined
}

/** One candidate of an election at a path. It ends with its session. */
export class Election {
  readonly #queue: ContenderQueue
  readonly #request: LockRequest
  #leadership: HeldLeadership | undefined
  #isCampaigning = false

  /** Creates no znode yet. Throws `BAD_ARGUMENT` or `BAD_OPTION`. */
  constructor(session: Session, path: string, options?: ElectionOptions) {
    checkOptions(options, [...queueKeys, 'layout'], 'Election')
    const layout = layoutOption(options?.layout)
    this.#queue = new ContenderQueue(session, path, options, { layout })
    const what = `election ${path}`
    this.#request = { queue: this.#queue, kind: 'leader', findBlocker: oneAtATime, what }
  }

  /**
   * Waits until this candidate leads. Returns the current leadership if it leads already. If its session was suspended
   * meanwhile, it keeps its place, and gets a new leadership that replaces the old one.
   *
   * Rejects with `TIMEOUT` or `ABORTED` if the caller cancels, and at once if the session ends. Rejects with
   * `BAD_ARGUMENT` if this candidate is already campaigning.
   */
  async campaign(call: Call = {}): Promise<Leadership> {
    const { what } = this.#request
    const { session, clock } = this.#queue
    checkCallOptions(call)
    session.claimWork?.(what)
    if (this.#isCampaigning) {
      const message = `${what}: this candidate campaigns already; create another Election for another one`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    this.#isCampaigning = true
    const deadline = new Deadline(call, clock, what)
    try {
      this.#leadership =
        (await this.#renew(deadline)) ??
        new HeldLeadership(session, await acquire(this.#request, deadline))
      return this.#leadership
    } finally {
      this.#isCampaigning = false
    }
  }

  /** Ends the leadership of this candidate, if it leads. To end a campaign, abort its signal. */
  async resign(): Promise<void> {
    await this.#leadership?.release()
  }

  /** Returns the leader; `undefined` if there is none. */
  async leader(options?: ReadOptions): Promise<Leader | undefined> {
    return readLeader(this.#queue, latestRead(options))
  }

  /**
   * Returns the leader now, and then after each change: another leader, other published data, or `undefined` for none.
   * Several quick changes may be coalesced. Ends when the signal aborts, and rejects when the session ends.
   */
  changes(options?: {
    readonly signal?: AbortSignal | undefined
  }): AsyncGenerator<Leader | undefined> {
    checkCallOptions(options, ['signal'])
    return changesOf(this.#queue, options?.signal)
  }

  async #renew(deadline: Deadline): Promise<HeldLeadership | undefined> {
    const leadership = this.#leadership
    if (leadership?.signal.aborted !== true) return leadership
    return deadline.during((signal) => leadership.renew(signal))
  }
}
