/** Keeps the locks that an app's `acquire` has returned. Each is modelled as a callback that runs until `release()`. */
import { CoordinationError } from '@conclave/core'
import type { CheckedHoldCall } from '../lock/contend.ts'
import type { Holding } from '../lock/held-lock.ts'
import { after, link, listen, whenAborted } from '../support/abort-signals.ts'
import { Binding } from '../support/calls/binding.ts'
import type { HandleScope } from '../support/calls/handle-scope.ts'
import { codeOf } from '../support/error-codes.ts'
import { attemptLocked } from './attempt-locked.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'

export type HandleCall = CheckedHoldCall & { readonly ttlMs?: number | undefined }

export class Handles {
  readonly #reconnecting: ReconnectingSession

  constructor(reconnecting: ReconnectingSession) {
    this.#reconnecting = reconnecting
  }

  /** Supervises a granted lock, and binds the writes that may be its holder's. */
  keep(what: string, held: Holding, call: HandleCall, scope: HandleScope<Binding>): void {
    const { ttlMs } = call
    const { clock, drained, bindings } = this.#reconnecting
    const { session, ending: signal } = held
    // The binding outlasts a loss: that is when it refuses writes.
    const bound = link(drained)
    const ofScope = new Binding(what, { session, signal, handle: 'scope' })
    const ofGuard = new Binding(what, { session, signal, handle: 'guard' })
    scope.begin(ofScope)
    bound.onRelease(scope.end)
    const onLost = bindings.guard.add(ofGuard, bound)
    const checkLoss = (): void => {
      if (ofGuard.loss !== undefined) onLost()
    }
    bound.onRelease(listen(session.alive, checkLoss))
    bound.onRelease(listen(signal, checkLoss))
    checkLoss()
    const abandon = (reason: Error): void => {
      for (const binding of [ofScope, ofGuard]) binding.abandon(reason)
      onLost()
    }
    held.onOwnRelease(() => bound.abort(undefined))
    if (ttlMs === undefined) ofScope.addToCallers(bound)
    else after(clock, ttlMs, bound, () => bound.abort(undefined))
    const supervised = this.#supervise(what, held, call, abandon)
    this.#reconnecting.keepHandle(what, supervised, ttlMs !== undefined)
  }

  /** Supervises a handle until it is released or expires, its session ends, or shutdown stops waiting for it. */
  async #supervise(
    what: string,
    held: Holding,
    call: HandleCall,
    abandon: (reason: Error) => void,
  ): Promise<void> {
    const { clock, closing, onError } = this.#reconnecting
    const over = link(held.session.alive)
    held.onRelease(() => over.abort(undefined))
    // Once its znode is deleted, the handle blocks nobody.
    over.onRelease(
      held.ending.onAbort(() => {
        if (codeOf(held.ending.reason) === 'NO_NODE') over.abort(undefined)
      }),
    )
    const { ttlMs } = call
    if (ttlMs !== undefined) {
      over.onRelease(listen(this.#reconnecting.expiringEnd, () => over.abort(undefined)))
      after(clock, ttlMs, over, () => {
        const message = `${what} was released after ${String(ttlMs)} ms (ttlMs)`
        held.ending.abort(new CoordinationError('TIMEOUT', message), 'asked')
        over.abort(undefined)
      })
    }
    const giveUp = (): void => {
      const { handleMs } = this.#reconnecting
      after(clock, handleMs, over, () => {
        const message = `${what} was not released within ${String(handleMs)} ms after close() had aborted its signal, so close() has freed it; call release() when the signal aborts`
        // Nobody has to release a lock that expires.
        if (ttlMs === undefined) onError(new CoordinationError('TIMEOUT', message), what)
        over.abort(undefined)
      })
    }
    if (closing.aborted) giveUp()
    else over.onRelease(closing.onAbort(giveUp))
    const ending = await attemptLocked(
      this.#reconnecting,
      { name: what, session: undefined, signal: held.ending, limits: call },
      () => whenAborted(over),
    )
    // Only `abandonAfterMs` makes this wait fail.
    if (ending.state !== 'done') abandon(ending.error as Error)
    over.abort(undefined)
    await held.expire(held.ending.reason)
  }
}
