/** What a driver reports about its peer. peer/local-backend.ts listens. */
import type { CoordinationError, Message, Replica, CoreStatus } from '@conclave/core/internal'
import type { LinkRefusal } from '@conclave/net'

/** Receives the news about the peer as a whole. */
export interface DriverListener {
  onStatus(status: CoreStatus): void
  onRefused(refusal: LinkRefusal): void
  onLink(peer: number, isUp: boolean): void
  /** Another peer says how it is. */
  onReport(peer: number, report: Message & { readonly type: 'report' }): void
  /** A purge of the log has ended. `failure` says why some segments could not be deleted. */
  onPurged(failure: string | undefined): void
  /** Called after a step, with the state after it. */
  onStepped(replica: Replica): void
  /** The peer has failed and stopped. Nothing follows. */
  onFailed(error: CoordinationError, flightRecord: readonly string[]): void
}
