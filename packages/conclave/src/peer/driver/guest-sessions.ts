/**
 * The driver's interface to guest sessions: those of the application's thread, when the peer runs in a worker.
 * `onOpened`, `onFailed` and `deliver` return false if the call or session does not belong to a guest.
 *
 * The driver is the peer's main loop. A *step* is one iteration of it, and *deliveries* are replies and watch events.
 */
import type { CallId, Delivery, Effect, Replica, SessionId } from '@conclave/core/internal'
import type { CoordinationError } from '@conclave/core'

export interface GuestSessions {
  /** Returns when the application was last seen running: `nowMs`, or earlier if its loop is blocked. */
  aliveMs(nowMs: number): number
  /** Returns for how long the application's event loop has been blocked. */
  stalledMs(nowMs: number): number
  onOpened(effect: Effect & { readonly type: 'open-session' }): boolean
  onFailed(effect: Effect & { readonly type: 'fail-session' }): boolean
  deliver(to: SessionId, items: readonly Delivery[]): boolean
  /** Called before each step. */
  onTime(nowMs: number, wallMs: number): void
  /** Called after each step, before any of its effects. */
  onStepped(): void
  /** Called after all deliveries of a step, with the state after it. */
  onDelivered(replica: Replica): void
  /** The driver has stopped because of `error`. `unsent` calls never left this peer. */
  onGone(error: CoordinationError, unsent: ReadonlySet<CallId>): void
}
