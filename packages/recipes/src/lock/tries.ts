/**
 * Lets the concurrent tries of one session for one lock share their work. If all entered the queue, each would list all
 * others. So they go in *rounds*: as many as can own the lock try it, and the rest would have stood behind them.
 */
import type { Session } from '@conclave/core'
import { TransientMap } from '@conclave/core/internal'
import { orAborted, type Abortable } from '../support/abort-signals.ts'

interface Round {
  /** False while the tries of this tick may still join it. */
  hasBegun: boolean
  readonly attempts: Promise<unknown>[]
  /** Resolves with false if an attempt has failed, and so shows nothing. */
  readonly ended: Promise<boolean>
}

const bySession = new WeakMap<Session, TransientMap<string, Round>>()

/** A lock that `size` contenders can own at a time. `key` names it within the session. */
export interface Contested {
  readonly session: Session
  readonly key: string
  readonly size: number
}

/** Returns the result of `attempt`, or `undefined` if other tries have shown that the lock is taken. */
export async function tryInRounds<T>(
  { session, key, size }: Contested,
  signal: Abortable,
  attempt: () => Promise<T | undefined>,
): Promise<T | undefined> {
  const rounds = bySession.get(session) ?? new TransientMap()
  bySession.set(session, rounds)
  for (;;) {
    const round = rounds.get(key) ?? open(rounds, key)
    // A round that began before this call may have read a state that is older than it.
    const isMember = !round.hasBegun
    if (isMember && round.attempts.length < size) {
      const result = attempt()
      round.attempts.push(result)
      return result
    }
    if ((await orAborted(round.ended, signal)) && isMember) return undefined
  }
}

function open(rounds: TransientMap<string, Round>, key: string): Round {
  const run = async (): Promise<boolean> => {
    await Promise.resolve()
    round.hasBegun = true
    const results = await Promise.allSettled(round.attempts)
    rounds.delete(key)
    return results.every(({ status }) => status === 'fulfilled')
  }
  const round: Round = { hasBegun: false, attempts: [], ended: run() }
  rounds.set(key, round)
  return round
}
