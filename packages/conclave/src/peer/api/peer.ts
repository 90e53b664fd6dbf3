/** The `Peer` of applications. Types only; application-peer.ts implements them. */
import type { Call, CoordinationError, Session, Zxid } from '@conclave/core'
import type { SessionOptions } from '../../options/session-options.ts'
import type { RenewedCertificates } from '../../options/tls-options.ts'
import type { WaitOptions } from '../../options/wait-options.ts'
import type { HandOverOptions } from './hand-over.ts'
import type { Reconfigured, ReconfigureOptions } from './reconfiguration.ts'
import type { ZooKeeperPorts } from '../../options/zookeeper-options.ts'

/**
 * The role of a peer.
 *
 * - `leader`: a quorum follows this peer. After a failure it can keep this role for up to
 *   `timing.silentPeerMs` while another peer already leads. For work that only one process may do, use a
 *   session, not this role.
 * - `follower`: a voter that is synced with the leader.
 * - `observer`: an observer that is synced with the leader.
 * - `looking`: there is no leader, or the peer is not synced with it yet.
 */
export type Role = 'looking' | 'leader' | 'follower' | 'observer'

/** A member of the ensemble. A standalone peer has no address. */
export interface PeerMember {
  /** The id of the peer. */
  readonly id: number
  /** Whether the peer votes. */
  readonly role: 'voter' | 'observer'
  /** The weight of a voter's vote; `undefined` for an observer. */
  readonly weight: number | undefined
  /** The group of a voter; `undefined` if the ensemble has no groups. */
  readonly group: number | undefined
  /** The host that other peers connect to. */
  readonly host: string | undefined
  /** The port that other peers connect to. */
  readonly port: number | undefined
  /** The address for ZooKeeper clients, if one is listed. */
  readonly clientAddress:
    | {
        /** A host name or an IP address. */
        readonly host: string
        /** A TCP port. */
        readonly port: number
      }
    | undefined
  /** With discovery: the identity of the member's directory, which its id is bound to. */
  readonly directoryId?: string | undefined
  /** With discovery: the zone that the member has named. */
  readonly zone?: string | undefined
  /** With discovery: true for a voter that has closed while no other replica could take its vote. */
  readonly hasLeft?: boolean | undefined
}

/** A change of the members that an ensemble with discovery has made. */
export interface MembershipChange {
  /** The `configurationVersion` after it. */
  readonly version: number
  /** When this peer learned of it, in ms since 1970. */
  readonly atMs: number
  /** A human-readable description of the change and its cause. */
  readonly cause: string
}

/** The last recovery: a replica continued without the quorum of its ensemble. */
export interface Restart {
  /** When, in ms since 1970. */
  readonly atMs: number
  /** A human-readable description of the recovery, its cause, and what may be lost. */
  readonly message: string
}

/** The state of the option `backup`. Only the leader writes there, so only its status has an age. */
export interface BackupStatus {
  /** The URL of the shared storage, without its settings and password. */
  readonly url: string
  /** True if a write is answered only once the shared storage has it. False beside volumes or listed members. */
  readonly commitsWait: boolean
  /** How long ago the shared storage last had all answered writes, in ms: 0 if it has them now. Without `commitsWait`, usually below 11,000. */
  readonly ageMs: number | undefined
  /** Why the leader cannot use the shared storage. With `commitsWait`, writes wait meanwhile, and every replica shows this. */
  readonly failure: string | undefined
  /** With `commitsWait`: the last five outages that this replica has seen, newest first. */
  readonly outages: readonly StorageOutage[]
  /** With discovery: the ids of the voters that lack the option. Nothing is backed up while one of them leads. */
  readonly votersWithout: readonly number[]
}

/** A time in which writes have waited for the shared storage, and calls have failed fast. */
export interface StorageOutage {
  /** When the first request failed or hung, in ms since 1970. */
  readonly sinceMs: number
  /** When the storage answered again, in ms since 1970; `undefined` while the outage lasts. */
  readonly untilMs: number | undefined
  /** Names the storage, and the last failure. */
  readonly cause: string
}

/** The state of two voters that share a casting vote. */
export interface PairStatus {
  /** Why this peer could not get the casting vote now. `failuresTolerated` is 0 then. */
  readonly failure: string | undefined
}

/** Another ensemble that answers among the discovered replicas. */
export interface OtherEnsemble {
  /** Its id. */
  readonly ensembleId: number
  /** The `host:port` of one of its peers. */
  readonly address: string | undefined
  /** True if that ensemble has a leader. Then locks and jobs exist twice, and `/readyz` fails. */
  readonly hasLeader: boolean
}

/**
 * Whether a peer belongs to the ensemble. `none`: it is not a member. It still receives all data and serves
 * sessions.
 */
export type PeerMembership = 'voter' | 'observer' | 'none'

/** The status report that each peer sends about once a second. */
export interface PeerReport {
  /** The id of the peer. */
  readonly id: number
  /** False if there is no connection to the peer. */
  readonly linked: boolean
  /**
   * How the link to the peer runs: over TCP, or through the database, which is slower. It is missing without a link, and in a
   * peer's report of itself.
   */
  readonly route?: 'direct' | 'database' | undefined
  /** Its role, or `looking` while its disk hangs; `undefined` if it is not known. */
  readonly role: Role | undefined
  /**
   * The number of txns that the leader has proposed and this peer has not applied; `undefined` if it is not known, or if
   * the peer has no leader.
   */
  readonly behind: number | undefined
  /**
   * The longest stall of an event loop in the peer's process in about the last minute, in ms; `undefined` if unknown.
   * An idle peer can underestimate it by up to a second. A stall longer than a session's timeout expires that session.
   */
  readonly loopDelayMs: number | undefined
  /**
   * The name of its machine or pod, as last reported, even if the link is down now. A standalone peer reports
   * none.
   */
  readonly hostname?: string | undefined
}

/** A session of the ensemble that has ended without being closed by its client. */
export interface LostSession {
  /** The id of the session, as `session.id`. */
  readonly id: string
  /** The id of the peer that it used last. */
  readonly host: number
  /** The session timeout, in ms. */
  readonly timeoutMs: number
  /** When the leader ended it, in ms since 1970. */
  readonly atMs: number
  /**
   * Why it ended.
   *
   * - `expired`: nothing was heard of its process for `timeoutMs`. The process, its machine or its network has failed, or
   *   its event loop was blocked.
   * - `restarted`: its process was killed and started again, and the new process ended it.
   * - `restored`: it was in the backup that the ensemble was restored from.
   */
  readonly cause: 'expired' | 'restarted' | 'restored'
}

/** What a peer knows at one moment. Start with `ready` and `reason`. */
export interface Status {
  /** The id of the peer; with discovery, 0 while it is no member. */
  readonly id: number
  /** The id of the ensemble; 0 until the peer belongs to one. */
  readonly ensembleId: number
  /** How many more voters may fail now without stopping writes, as far as this peer sees; 0 without a leader. */
  readonly failuresTolerated: number
  /**
   * With shared storage as the `ensemble`: why `failuresTolerated` is 0 although no voter is missing. For example, this replica
   * cannot use the storage, or the second of two has no vote.
   */
  readonly failoverFailure?: string | undefined
  /** A human-readable description of what the peer waits for; `undefined` if it is ready. */
  readonly waitsFor: string | undefined
  /** With discovery: the identity of this peer's directory. Otherwise `undefined`. */
  readonly directoryId: string | undefined
  /** Why the last lookup of discovery has failed; `undefined` if it has not. */
  readonly discoveryFailure: string | undefined
  /** With discovery: the last changes of the members since this peer started, at most 20, the latest first. */
  readonly changes: readonly MembershipChange[]
  /** Other ensembles with data that discovery has found. There should be none. */
  readonly otherEnsembles: readonly OtherEnsemble[]
  /**
   * Set after a recovery of this running replica, a bootstrap after total data loss, a switch to a recovered
   * ensemble, or a restore from the `backup` that may have lost writes.
   */
  readonly lastRestart?: Restart | undefined
  /** The latest `lastRestart` of any replica that the others have reported. They do so for three days. */
  readonly reportedRestart?: Restart | undefined
  /** Since when writes have paused on this peer, in milliseconds since 1970. Set from the warning `CONCLAVE_PAUSED` until they continue. */
  readonly pausedSinceMs?: number | undefined
  /** Set if the peer has the option `backup`. */
  readonly backup?: BackupStatus | undefined
  /** Where the peer runs: in its own thread, or on the application's event loop. */
  readonly thread: 'worker' | 'inline'
  /** The role of the peer. */
  readonly role: Role
  /** The id of the leader, which can be this peer; `undefined` if it knows none. */
  readonly leader: number | undefined
  /** The leader's epoch. It grows with each new leader. */
  readonly epoch: number
  /** The phase of the replication protocol. In `broadcast`, writes are possible. */
  readonly phase: 'election' | 'discovery' | 'synchronization' | 'broadcast'
  /** True if this peer is synced with a leader. With discovery, the first readiness needs more: see `ready()`. */
  readonly ready: boolean
  /** A human-readable reason why the peer is in this phase. */
  readonly reason: string
  /** @internal Set if `reason` is a step of a normal start or failover. */
  readonly routineStep?: 'starting' | 'joining' | 'becoming-leader' | 'restoring' | undefined
  /** The last zxid in this peer's log. */
  readonly lastLogged: Zxid
  /** The last zxid that this peer knows to be committed. */
  readonly lastCommitted: Zxid
  /** The last zxid that this peer has applied: what local reads see. */
  readonly lastApplied: Zxid
  /** A hash of all data up to `lastApplied`. Peers with the same `lastApplied` have the same digest. */
  readonly digest: string
  /** Why the peer quarantined corrupt data; `undefined` after the leader has replaced it. */
  readonly damaged: string | undefined
  /**
   * Why old log files could not be deleted; `undefined` if they could. While this lasts, the log grows until
   * the disk is full.
   */
  readonly purgeFailure: string | undefined
  /**
   * Set while this peer's disk hangs: writes wait, and none was confirmed for five times `timing.diskStallMs`. The peer
   * then counts as failed in `failuresTolerated`.
   */
  readonly diskFailure?: string | undefined
  /** The members of the ensemble, as in this peer's log. */
  readonly members: readonly PeerMember[]
  /** The version of `members`. It grows with each reconfiguration; 0 before the first leader. */
  readonly configurationVersion: number
  /** The zxid with which these members were committed. ZooKeeper's tools call it the version, and write it in hex. */
  readonly configurationZxid: Zxid
  /** Whether this peer is one of `members`. */
  readonly membership: PeerMembership
  /** The paths whose soft quota is exceeded. */
  readonly exceededQuotas: readonly string[]
  /** The ids of the voters that this peer has no link to. */
  readonly silentVoters: readonly number[]
  /**
   * Set if voters are missing: this peer has no link to them, and they have not left in order. One that has lost its vote for
   * its silence still counts, until it returns or another replica gets the vote.
   */
  readonly missingVoters?: readonly number[] | undefined
  /** Set while two replicas with shared storage as their `ensemble` both vote. If one is lost, the other takes the casting vote, and continues. */
  readonly pair?: PairStatus | undefined
  /** The latest status report of each member, including this peer. */
  readonly peers: readonly PeerReport[]
  /**
   * The most recently lost sessions: at most 20, the latest first. The list reaches back to shortly before this peer's
   * start.
   */
  readonly lostSessions: readonly LostSession[]
  /**
   * Why there is no link to some peers: they cannot be reached, or one side refused the link. Refusals stay
   * until this peer is ready again. That of an unknown process, such as a script with a wrong secret, stays for at most 90 s.
   */
  readonly refusals: readonly string[]
  /** @internal The id of the peer in each of `refusals`; 0 for a stranger. */
  readonly refusedPeers?: readonly number[] | undefined
  /** The ports for ZooKeeper clients; `undefined` without the option `zookeeper`. */
  readonly zookeeper: ZooKeeperPorts | undefined
  /**
   * Why other processes on this machine cannot reach the peer by its directory, with `connect('unix:DIR')`;
   * `undefined` if they can. A file system without sockets is a usual reason.
   */
  readonly socketFailure: string | undefined
}

/**
 * The events of a peer, with the arguments of their listeners. There is no `error` event, because an unhandled one
 * would crash the process.
 */
export interface PeerEvents {
  /** The peer has a new role, or the same role in a new epoch. */
  role: [role: Role, epoch: number]
  /** The peer is synced with a leader. Also emitted after each change of leader. */
  ready: []
  /**
   * The peer was added to the ensemble, removed from it, or became a voter or an observer. A removed peer
   * still receives all data and serves its sessions until it is closed.
   */
  membership: [membership: PeerMembership, configurationVersion: number]
  /** The peer has stopped itself. Add `flightRecord`, its last steps, to a bug report; it holds no data. */
  failed: [error: CoordinationError, flightRecord: readonly string[]]
}

/**
 * A peer of an ensemble in this process. It keeps the process running until it is closed. It never exits the
 * process, or throws outside of a call. It prints nothing but the warning of a long wait: see `onWait`.
 */
export interface Peer extends AsyncDisposable {
  /** The id of the peer. With discovery it is 0 until the peer is a member, and changes if the peer was replaced. */
  readonly id: number
  /** The role at this moment. */
  readonly role: Role
  /** The last zxid that this peer has applied: what local reads see. */
  readonly lastApplied: Zxid
  /**
   * Resolves when the peer is closed, with `undefined`, or when it has stopped itself, with the error. Never
   * rejects.
   */
  readonly closed: Promise<CoordinationError | undefined>

  /**
   * Waits until there is a leader and this peer is synced with it. The `TIMEOUT` error names the voters that
   * do not answer and the links that were refused. So does `onWait`, after 5 s.
   *
   * With discovery, a peer first becomes ready only when a rolling deploy may safely stop the next replica: when this
   * peer is a voter, or all voters are synced.
   */
  ready(call?: WaitOptions): Promise<void>
  /** Returns what the peer knows now. Also works after `close()`. */
  status(): Status
  /**
   * Opens a session on this peer. Waits for a leader, unless the session is `readOnly`. Rejects with
   * `BAD_OPTION` if `sessionTimeoutMs` is out of range.
   */
  session(options?: SessionOptions): Promise<Session>
  /**
   * Changes the members of the ensemble. Returns the new list when it is committed.
   *
   * The change needs a quorum of the old voters and a quorum of the new voters. If it rejects with one of these
   * codes, nothing has changed:
   *
   * - `NEW_CONFIG_NO_QUORUM`: too few of the new voters are synced. Start them first.
   * - `RECONFIG_IN_PROGRESS`: another change is not committed yet.
   * - `BAD_VERSION`: another change came first.
   * - `BAD_ARGUMENT`: the change does not fit the current members, or the ensemble uses discovery.
   */
  reconfigure(options: ReconfigureOptions): Promise<Reconfigured>
  /**
   * Lets another peer lead, without losing writes or sessions. Does nothing if this peer does not lead.
   *
   * Waits until this peer follows the new leader, or leads again because no other peer could. If the peer in `to` fails
   * meanwhile, or a voter runs a version without `to`, another one may lead: see `status().leader`. Rejects with
   * `BAD_ARGUMENT` if there is no other voter, or if the one in `to` cannot lead now.
   */
  handOver(options?: HandOverOptions): Promise<void>
  /**
   * Yields a backup of all data, as it is at one zxid, while the ensemble runs. Write the bytes to a file or a stream;
   * `restore` of `conclave/backup` makes a new ensemble of them. Breaking off the iteration frees everything.
   *
   * Waits until the peer has been ready at least once. After that, the call also works without a leader: then the
   * backup has what this peer has applied. `timeoutMs` limits the time until the first bytes.
   */
  backup(call?: Call): AsyncIterable<Uint8Array>
  /**
   * Uses new certificates for new connections. Existing connections stay open. Throws `BAD_OPTION` if one of
   * the certificates is invalid; then nothing has changed.
   */
  renewCertificates(renewed: RenewedCertificates): void
  /**
   * Closes this peer: ends its sessions, hands over to the other peers, then frees sockets and files. Calling
   * it again has no effect. With discovery the peer leaves the ensemble, and gives its vote to another replica.
   *
   * `timeoutMs` and `signal` limit the time for ending sessions and handing over. If that is cut short, the peer still
   * closes, and the others treat it as crashed. Default: twice `timing.silentPeerMs`; with discovery, at least 10,000,
   * and 17,000 more while the last voters wait for a successor.
   */
  close(call?: Call): Promise<void>
  /** Calls `close()`, at the end of a block with `await using`. */
  [Symbol.asyncDispose](): PromiseLike<void>

  /** Calls `listener` each time the event occurs. */
  on<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this
  /** Calls `listener` the next time the event occurs. */
  once<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this
  /** Removes a listener. */
  off<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this
}
