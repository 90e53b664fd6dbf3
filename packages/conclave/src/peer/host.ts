/** What `join` and the adapters use of a peer beyond its public type. Every kind of peer implements it. */
import { env } from 'node:process'
import type { RelayAccess } from '@conclave/net'
import type { SessionHost } from '@conclave/recipes'
import type { EnsembleTable } from '../archive/url/postgres-options.ts'
import type { Peer } from './api/peer.ts'
import type { SharedPeer } from './api/shared-peer.ts'
import type { InspectedPeer } from './monitoring/inspection.ts'

/** Opens sessions and the relay, reads locally, and answers queries. */
export interface Host extends SessionHost, InspectedPeer, Pick<Peer, 'ready'> {
  /** Whether it comes from `open()`, from `share()`, or from `conclave/testing`. */
  readonly hostKind: 'opened' | 'shared' | 'simulated'
  /** True for a peer that was started without `ensemble`, and for that of a test. */
  readonly lacksEnsemble: boolean
  /** The table that is its ensemble, if that is in PostgreSQL. */
  readonly database?: EnsembleTable | undefined
  /** Equal for all handles of one peer, also when a program is evaluated again. */
  readonly identity: unknown
  /** The way to the peer's relay, for direct channels. */
  readonly relayAccess: RelayAccess
  /** The peer, while it runs in this process. That of `share()` can move to another one. */
  readonly hostedPeer: Peer | undefined
  /** Lets another replica take the vote of a peer that runs here, because the process is shutting down. Sessions continue. */
  announceStop(): void
}

/**
 * Returns the host behind a source of `join`, or behind `app.peer`. There is none for a client, an address, or what an
 * application has made itself. The peer can come from another copy of the package, so its class does not identify it.
 */
export function hostOf(source: unknown): Host | undefined {
  const given = source as Partial<Host> | null | undefined
  return given?.hostKind === undefined ? undefined : (given as Host)
}

/** Returns true if `share()` has returned the peer. */
export function isShared(peer: Pick<Peer | SharedPeer, 'id'>): peer is SharedPeer {
  return hostOf(peer)?.hostKind === 'shared'
}

/**
 * Returns true if a response may show what Conclave knows without a login. Many servers lack `NODE_ENV`, and behind a proxy
 * their visitors look like the machine's own browser.
 */
export function runsInDevelopment(peer: unknown): boolean {
  const mode = env['NODE_ENV']
  return mode === 'development' || (mode !== 'production' && hostOf(peer)?.lacksEnsemble === true)
}
