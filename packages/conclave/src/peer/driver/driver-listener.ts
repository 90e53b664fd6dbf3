/** The callbacks through which the driver, a peer's main loop, reports to `LocalBackend`. */
import type {
  CoordinationError,
  Message,
  Replica,
  CoreStatus,
  Route,
} from '@conclave/core/internal'
import type { LinkRefusal } from '@conclave/net'

/** Receives the events that concern the whole peer, not a single session. */
export interface DriverListener {
  onStatus(status: CoreStatus): void
  onRefused(refusal: LinkRefusal): void
  /** `route` is `null` if the link is down. */
  onLink(peer: number, route: Route | null): void
  /** Another peer has sent its periodic status report. */
  onReport(peer: number, report: Message & { readonly type: 'report' }): void
  /** A purge of the log has ended. `failure` says why some segments could not be deleted. */
  onPurged(failure: string | undefined): void
  /** Called after each step of the core, with the resulting state. */
  onStepped(replica: Replica): void
  /** The peer has failed and stopped. Nothing follows. */
  onFailed(error: CoordinationError, flightRecord: readonly string[]): void
}
