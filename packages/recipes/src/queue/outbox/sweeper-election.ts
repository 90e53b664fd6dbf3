/**
 * Follows the outbox's znode, and elects the *sweeper*: the process that finds the rows of producers that are gone. Two
 * sweepers at once do no harm. Until the app first uses `tx`, this is one watch.
 */
import type { Session } from '@conclave/core'
import { link, wasAborted } from '../../support/abort-signals.ts'
import { Backoff } from '../../support/backoff.ts'
import { inSession, type Sessions } from '../../support/calls/sessions.ts'
import { withRealTimers, type Clock } from '../../support/clock.ts'
import { ignoring, isEnding } from '../../support/error-codes.ts'
import { ZnodeView } from '../../support/ownership/znode-view.ts'
import { Wakeup } from '../../support/wakeup.ts'
import { retry } from '../../support/writes/retry.ts'
import type { OutboxLayout, OutboxState } from './outbox-layout.ts'

/** After a resignation, the other processes have this much time to take over. */
const resignedMs = 1_000
const afterFailure = { fromMs: 1_000, upToMs: 60_000 }

/** What the election tells its outbox. */
export interface ElectionListener {
  /** Called whenever `state` or `isSweeper` may have changed. */
  onChange(): void
  /** Called with the reason why this process cannot take part, and with `undefined` once it can. */
  onTrouble(error: unknown): void
}

export class SweeperElection {
  /** What the outbox's znodes say; `undefined` until the app uses `tx`. */
  state: OutboxState | undefined
  isSweeper = false
  readonly #sessions: Sessions
  readonly #timers: Clock
  readonly #layout: OutboxLayout
  readonly #listener: ElectionListener
  readonly #wakeup: Wakeup
  #shouldResign = false

  constructor(sessions: Sessions, layout: OutboxLayout, listener: ElectionListener) {
    this.#sessions = sessions
    this.#timers = withRealTimers(sessions.clock)
    this.#layout = layout
    this.#listener = listener
    this.#wakeup = new Wakeup(this.#timers)
  }

  /** Takes part until the app closes. */
  async run(): Promise<void> {
    const { closing, entropy } = this.#sessions
    const backoff = new Backoff(afterFailure, this.#timers, entropy)
    while (!closing.aborted) {
      try {
        await inSession(this.#sessions, closing, (session) => this.#runIn(session))
      } catch (error) {
        if (!wasAborted(closing) && !isEnding(error)) this.#listener.onTrouble(error)
        await backoff.wait(closing.signal)
      }
    }
  }

  /** Lets another process try, which may have a password or a privilege that this one lacks. */
  resign(): void {
    this.#shouldResign = true
    this.#wakeup.wake()
  }

  async #runIn(session: Session): Promise<void> {
    const over = link(this.#sessions.closing, session.alive)
    const view = new ZnodeView(session, this.#layout.root, 'children')
    const following = view.follow(over.signal, this.#wakeup.wake)
    following.catch((error: unknown) => over.abort(error))
    over.onAbort(this.#wakeup.wake)
    try {
      for (;;) {
        over.throwIfAborted()
        if (view.hasRead) await this.#act(session, view, over.signal)
        await this.#wakeup.wait(Infinity)
      }
    } finally {
      this.isSweeper = false
      over.abort(undefined)
    }
  }

  async #act(session: Session, { znodes }: ZnodeView, signal: AbortSignal): Promise<void> {
    const { root, sweeper } = this.#layout
    const [outbox, elected] = [znodes.get(root), znodes.get(sweeper)]
    const isResigning = this.#shouldResign && elected?.stat.ephemeralOwner === session.id
    this.#shouldResign = false
    this.state = this.#layout.stateIn(znodes)
    this.isSweeper = elected?.stat.ephemeralOwner === session.id && !isResigning
    this.#listener.onChange()
    const dependencies = { session, clock: this.#timers, entropy: this.#sessions.entropy }
    if (isResigning) {
      // A repeat may depose the successor, which then runs again.
      await retry(dependencies, () => session.delete(sweeper, { signal }), { signal }).catch(
        ignoring('NO_NODE'),
      )
      await this.#timers.sleep(resignedMs, signal)
    } else if (outbox !== undefined && elected === undefined) {
      const create = () => session.create(sweeper, undefined, { mode: 'ephemeral', signal })
      await retry(dependencies, create, { signal }).catch(ignoring('NODE_EXISTS'))
    }
    this.#listener.onTrouble(undefined)
  }
}
