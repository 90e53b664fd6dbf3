/** Runs functions of the application while this process owns something: once, or again and again. */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { checkCallOptions } from '@conclave/runtime'
import { follow, limitCall, orAborted, restOfCall } from '../support/abort-signals.ts'
import type { Election } from '../election/election.ts'
import type { Leadership } from '../election/leadership.ts'
import { interruptWith, runHolding, type HeldLock } from '../lock/held-lock.ts'
import { checkFunction } from '../support/option-checks.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'

/** The default `timeoutMs` of a call that does not wait for others. An election takes less. */
const briefTimeoutMs = 4_000

/** Asks for a lock in one session. Returns `undefined` if it is taken, and the caller does not want to wait. */
type Ask<H> = (session: Session, call: Call) => Promise<H>

/** The result of a function that ran. */
export interface Ran<T> {
  /** What the function returned. */
  readonly result: T
}

/** Asks for a lock, in a new session if one ends during the wait, and runs `fn` with it. `asking` decides for how long it asks. */
export async function runAcross<T, H extends HeldLock | undefined>(
  reconnecting: ReconnectingSession,
  what: string,
  ask: Ask<H>,
  fn: (held: NonNullable<H>) => T | PromiseLike<T>,
  call: Call = {},
  asking = askAcross<H>,
): Promise<T | Extract<H, undefined>> {
  checkCallOptions(call)
  return reconnecting.owning(what, undefined, (closing) =>
    runHolding(() => asking(reconnecting, what, ask, call, closing), fn, what, closing),
  )
}

/** Runs `fn` if `ask` gets the lock at once. Returns `undefined` otherwise. */
export async function tryAcross<T>(
  reconnecting: ReconnectingSession,
  what: string,
  ask: Ask<HeldLock | undefined>,
  fn: (held: HeldLock) => T | PromiseLike<T>,
  call?: Call,
): Promise<Ran<T> | undefined> {
  checkFunction(fn, what)
  const run = async (held: HeldLock): Promise<Ran<T>> => ({ result: await fn(held) })
  return runAcross(reconnecting, what, ask, run, call, askBriefly)
}

/** Asks for a lock, in a new session if one ends during the wait. The caller releases it. */
export function acquireAcross(
  reconnecting: ReconnectingSession,
  what: string,
  ask: Ask<HeldLock>,
  call: Call = {},
): Promise<HeldLock> {
  checkCallOptions(call)
  return reconnecting.owning(what, undefined, (closing) =>
    askAcross(reconnecting, what, ask, call, closing),
  )
}

/** Runs `fn` as soon as this process leads, and resigns after `fn` has settled. Settles as `fn` does. */
export async function leadOnce(
  election: Election,
  fn: (leadership: Leadership) => unknown,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    const leadership = await election.campaign({ signal })
    const release = interruptWith(signal, leadership)
    let isInterrupted = false
    try {
      await fn(leadership)
      isInterrupted = leadership.signal.aborted
    } catch (error) {
      // An interrupted function usually rejects with the reason of its signal: that is no failure.
      isInterrupted = leadership.signal.aborted
      if (!isInterrupted) throw error
    } finally {
      release()
      // After a suspension, the next campaign keeps the place in the queue.
      if (!isInterrupted || signal.aborted) await leadership.release()
    }
    if (!isInterrupted || signal.aborted) return
  }
}

/** Asks for a caller that does not want to wait. Rejects with `TIMEOUT` and the reason if the ensemble does not answer. */
async function askBriefly(
  reconnecting: ReconnectingSession,
  what: string,
  ask: Ask<HeldLock | undefined>,
  { signal, timeoutMs = briefTimeoutMs }: Call,
  closing: AbortSignal,
): Promise<HeldLock | undefined> {
  const deadline = limitCall({ timeoutMs }, reconnecting.clock, what)
  const ending = follow(closing, deadline)
  const asked = askAcross(reconnecting, what, ask, { signal }, ending.signal)
  try {
    // Without a quorum the attempt cannot delete its znode either. It does that later, without the caller.
    return await orAborted(asked, deadline)
  } catch (error) {
    if (error !== deadline.reason) throw error
    asked.then((held) => held?.release()).catch(() => undefined)
    const message = `${what} got no answer within ${String(timeoutMs)} ms (timeoutMs), so the function did not run: ${reasonForSilence(reconnecting)}; try again later`
    throw new CoordinationError('TIMEOUT', message, {
      outcome: 'unknown',
      cause: reconnecting.openingError,
    })
  } finally {
    ending.release()
    deadline.release()
  }
}

function reasonForSilence({ present, openingError }: ReconnectingSession): string {
  if (openingError !== undefined) return `no session can be opened (${messageOf(openingError)})`
  const noQuorum = 'the ensemble has no quorum, or this process cannot reach it'
  if (present === undefined) return `there is no session yet, because ${noQuorum}`
  if (present.state === 'suspended') return `the session is suspended, because ${noQuorum}`
  return `${noQuorum}, or it is overloaded`
}

async function askAcross<H>(
  reconnecting: ReconnectingSession,
  what: string,
  ask: Ask<H>,
  { signal, timeoutMs }: Call,
  closing: AbortSignal,
): Promise<H> {
  const { clock } = reconnecting
  const beganMs = clock.now()
  const following = signal && follow(closing, signal)
  const either = following?.signal ?? closing
  try {
    for (;;) {
      const call = restOfCall({ signal: either, timeoutMs }, clock, beganMs)
      const { present } = reconnecting
      const session =
        present?.alive.aborted === false ? present : await nextSession(reconnecting, what, call)
      try {
        return await ask(session, call)
      } catch (error) {
        // The wait goes on in the next session, at the end of the queue.
        if (!session.alive.aborted || either.aborted) throw error
      }
    }
  } finally {
    following?.release()
  }
}

function nextSession(
  reconnecting: ReconnectingSession,
  what: string,
  call: Call,
): Promise<Session> {
  const limits = limitCall(call, reconnecting.clock, what)
  return reconnecting.session(limits).finally(() => limits.release())
}
