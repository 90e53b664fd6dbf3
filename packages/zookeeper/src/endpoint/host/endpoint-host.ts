/**
 * The interface between the endpoint (the server for ZooKeeper clients) and the peer that hosts it. The endpoint
 * submits events; the peer processes them in batches, called steps, and returns deliveries: results and watch events.
 * ZooKeeper sessions get the same guarantees as the sessions of the embedding application.
 */
import type {
  CallId,
  Delivery,
  Event,
  Limits,
  Member,
  Replica,
  SessionId,
  WireWatches,
  Zxid,
  StorageTrouble,
} from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import type { SaveProgress, SaveRequest } from '../../messages/saves.ts'
import type { SaslUsers } from '../../sasl/digest-md5.ts'

/** The events that an endpoint submits for its sessions. */
export type ClientEvent = Extract<
  Event,
  {
    readonly type:
      | 'session-authenticated'
      | 'session-heard'
      | 'request-received'
      | 'sync-requested'
      | 'lock-batch-received'
      | 'wire-watch-added'
      | 'wire-watches-asked'
      | 'wire-watches-restored'
      | 'wire-watches-dropped'
  }
>

/** A client's session on this peer. The peer calls these methods synchronously; they must not throw. */
export interface HostedClient {
  readonly sessionId: SessionId
  /** Takes all deliveries of one step for this session, in order. */
  onDeliveries(items: readonly Delivery[]): void
  /** The peer has closed or failed. */
  onHostGone(): void
}

/** Receives the result of a request for a session. */
export interface SessionAsker {
  onOpened(session: SessionId): HostedClient
  /** No session was opened. The client may try another peer. */
  onFailed(): void
}

/** The current state of the peer. */
export interface HostStatus {
  /** True while the peer is in sync with a leader, or leads. */
  readonly isServing: boolean
  /** True while the peer's disk hangs, and a quorum commits without it (F20). */
  readonly isLeftBehind: boolean
  readonly mode: 'leader' | 'follower' | 'observer' | 'standalone'
  readonly id: number
  readonly epoch: number
  readonly phase: 'election' | 'discovery' | 'synchronization' | 'broadcast'
}

/** The synced learners of a leader, and the number of voters. */
export interface LeaderFigures {
  readonly followerCount: number
  readonly observerCount: number
  readonly voterCount: number
}

/** The size of the peer's data on disk. */
export interface DiskUse {
  readonly snapshotBytes: number
  readonly logBytes: number
}

/** The settings for client authentication. */
export interface ClientAccess {
  /** The users of SASL; `null` for no SASL. */
  readonly users: SaslUsers | null
  /** A client needs an identity with one of these schemes. Empty if every client is served. */
  readonly required: readonly ('sasl' | 'x509')[]
  /** The digest of the superuser, `super:` and a hash; `null` for none. */
  readonly superDigest: string | null
  /** Further superusers, as `scheme:id`. */
  readonly superUsers: readonly string[]
}

export interface EndpointHost {
  /**
   * Returns the ensemble status as JSON, for the four-letter word `ensm`. Unauthenticated clients get only a summary.
   */
  ensembleText?(needsAuth: boolean): string
  readonly limits: Limits
  readonly clock: Clock
  readonly access: ClientAccess
  /** Checks new members for `reconfig`; `null` if clients may not reconfigure the ensemble. */
  readonly reconfiguration: { accepts(members: readonly Member[]): boolean } | null
  /** The applied state. It only changes between two turns of the event loop. */
  readonly replica: Replica
  readonly status: HostStatus
  readonly storageTrouble?: StorageTrouble | undefined
  /** The lowest version of the peers' protocol among the members. */
  readonly commonVersion: number
  /** The watches of all ZooKeeper clients on this peer. Only the core changes them. */
  readonly watches: WireWatches
  /** Returns true if the session may have one more watch after all queued events. */
  hasWatchCapacity(session: SessionId): boolean
  /** Returns the time on `clock.nowMs()` until which a quorum has confirmed that the session lives (S8). */
  deadlineMs(session: SessionId): number
  /** Asks for an upload to the bucket. Resolves within a second, with `null` if there is no bucket. Never rejects. */
  save(request: SaveRequest): Promise<SaveProgress | null>
  /** Returns true if a read of this znode, or of the whole tree, is linearizable without a `sync` (C12). */
  isCurrent(path?: string): boolean
  diskUse(): Promise<DiskUse>
  /** Returns `null` unless this peer leads an ensemble. */
  leaderFigures(): LeaderFigures | null
  nextCall(): CallId
  /** Queues an event for the next step, which handles events about watches first. */
  submit(event: ClientEvent): void
  /** Opens a read-only session, which exists only on this peer. `open` receives its id. */
  openReadOnlySession(open: (session: SessionId) => HostedClient): void
  /** Requests a new session from the ensemble. */
  requestSession(timeoutMs: number, password: Uint8Array, asker: SessionAsker): void
  /** Moves a session to this peer. The move fails unless `replaces` is still the zxid of its last move. */
  moveSession(session: SessionId, replaces: Zxid, asker: SessionAsker): void
  /** Reports a connection that exceeded a limit, failed to authenticate, or is too old. The same cause is reported once a minute. */
  onClientRefused(address: string, reason: string): void
  /** Stops the peer after an internal error. */
  fail(cause: unknown): void
  /** Returns a random password for a session. */
  password(): Uint8Array
}
