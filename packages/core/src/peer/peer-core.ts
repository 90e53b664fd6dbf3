/**
 * One peer as a pure function: its options, a seed, the recovered state and the events so far determine
 * its effects. It joins agreement (zab/) and the request router, and passes each event to the right one.
 * The same batches of events always produce the same effects.
 */
import type { Effect, Standing } from '../step/effects.ts'
import type { Configuration } from '../ensemble/configuration.ts'
import type { ErrorCode } from '../errors.ts'
import type { Event } from '../step/events.ts'
import type { EnsembleId, PeerId, SessionId } from '../ids.ts'
import { Outbox } from '../step/outbox.ts'
import { Random } from '../random.ts'
import type { PeerCoreOptions, RecoveredState } from '../step/recovered-state.ts'
import type { Replica } from '../state/replica.ts'
import { RequestRouter } from './request-router.ts'
import type { LostSession } from '../state/lost-sessions.ts'
import type { RecentChanges } from '../session/recent-changes.ts'
import type { WireWatches } from '../session/wire-watches.ts'
import { Checkpoints } from '../zab/checkpoints.ts'
import { ZabState } from '../zab/state.ts'
import { Zab } from '../zab/zab.ts'
import type { Zxid } from '../zxid.ts'

/** The state of a peer between two steps. */
export interface CoreView {
  readonly standing: Standing
  /** 0 until the peer is founded or has joined an ensemble. */
  readonly ensembleId: EnsembleId
  /** The configuration in force: the last one in the log. `null` before founding. */
  readonly configuration: Configuration | null
  /**
   * The configuration before it, while both still count; `null` once the new one is known to be
   * committed.
   */
  readonly configurationBefore: Configuration | null
  readonly acceptedEpoch: number
  readonly currentEpoch: number
  /** The last zxid that was handed to the log, and the last one that is durable. */
  readonly lastLogged: Zxid
  readonly lastDurable: Zxid
  readonly lastCommitted: Zxid
  readonly lastApplied: Zxid
  /** The number of txns that the leader has proposed and this peer has not applied; `null` if it is unknown. */
  readonly behind: number | null
  /** The digest of the replicated state at `lastApplied`, 16 hexadecimal digits. */
  readonly digest: string
}

export class PeerCore {
  readonly #outbox = new Outbox()
  readonly #router: RequestRouter
  readonly #state: ZabState
  readonly #zab: Zab
  readonly #checkpoints: Checkpoints
  #standing: Standing | null = null

  constructor(options: PeerCoreOptions, recovered: RecoveredState) {
    const { id, codec, limits } = options
    this.#router = new RequestRouter({ id, codec, limits }, recovered.replica, this.#outbox)
    this.#state = new ZabState(options, recovered, this.#router, this.#outbox)
    this.#zab = new Zab(this.#state, new Random(options.seed).identifier())
    this.#router.agreement = this.#zab
    this.#checkpoints = new Checkpoints(this.#state, recovered.replica)
  }

  /** The state for local reads. Changes only during `step`. */
  get replica(): Replica {
    return this.#router.replica
  }

  /** The last zxid that the snapshot on disk contains. */
  get snapshotUpTo(): Zxid {
    return this.#checkpoints.writtenUpTo
  }

  /** The latest applied changes, up to the replica's end. */
  get recent(): RecentChanges {
    return this.#router.recent
  }

  /** The sessions that the ensemble has lost last, the latest first. */
  get lostSessions(): readonly LostSession[] {
    return this.#router.lostSessions.latest
  }

  /** The watches of ZooKeeper clients at this peer. Do not change them. */
  get wireWatches(): WireWatches {
    return this.#router.wireWatches
  }

  /** Returns true if a hosted session may have one more watch after the `queued` events. */
  hasWatchCapacity(session: SessionId, queued: readonly Event[]): boolean {
    return this.#router.hasWatchCapacity(session, queued)
  }

  /** Number of sessions that have expired since the start of this peer, while it led. */
  get expirationCount(): number {
    return this.#router.expirationCount
  }

  /** The learners that are synced with this peer, if it leads. */
  get syncedLearners(): readonly PeerId[] {
    return this.#zab.syncedLearners
  }

  /**
   * Handles all events since the last step; a tick must come first. Throws an `InvariantError` if a rule of
   * docs/internals/PROTOCOL.md is broken. The peer must stop then.
   */
  step(events: readonly Event[]): readonly Effect[] {
    for (const event of events) this.#on(event)
    // After the other events: following a pause, read what has arrived before deciding who was silent.
    if (events[0]?.type === 'tick') this.#zab.onTick()
    this.#router.flush()
    this.#zab.endStep()
    this.#checkpoints.endStep(this.replica, this.#zab.receivesSnapshot)
    this.#report()
    return this.#outbox.take()
  }

  inspect(): CoreView {
    const { ensembleId, configurations, acceptedEpoch, currentEpoch, history, lastCommitted } =
      this.#state
    return {
      // From the end of the last step: nothing changes between two steps.
      standing: this.#standing ?? this.#zab.standing,
      ensembleId,
      configuration: configurations.inForce,
      configurationBefore: configurations.before,
      acceptedEpoch,
      currentEpoch,
      lastLogged: history.end.last,
      lastDurable: history.durable.last,
      lastCommitted,
      lastApplied: this.replica.end.last,
      behind: this.#router.behind,
      digest: this.replica.digest,
    }
  }

  /**
   * Returns until when a hosted session may act, on the clock of `tick`; `undefined` if it is not
   * hosted here.
   */
  sessionDeadlineMs(session: SessionId): number | undefined {
    return this.#router.sessionDeadlineMs(session)
  }

  /**
   * Returns the effects that fail all open calls, because the peer stops. Calls that were never sent to the
   * leader are certainly not applied, all others are unknown. Call no other method afterwards.
   */
  failAll(code: ErrorCode, detail: string): readonly Effect[] {
    this.#router.failAll(code, detail)
    const told = new Set<Effect['type']>(['deliver', 'fail-session'])
    return this.#outbox.take().filter(({ type }) => told.has(type))
  }

  #on(event: Event): void {
    switch (event.type) {
      case 'tick':
        this.#state.tick(event.nowMs)
        this.#router.tick(event.nowMs, event.wallMs, event.appAliveMs)
        return
      case 'link-up':
        this.#zab.onLinkUp(event.peer)
        return
      case 'link-down':
        this.#zab.onLinkDown(event.peer, event.reason)
        return
      case 'message-received':
        this.#zab.onMessage(event.from, event.message)
        return
      case 'log-synced':
        this.#zab.onSynced(event.seq)
        return
      case 'log-read':
        this.#zab.onLogRead(event.reader, event.pages)
        return
      case 'log-read-failed':
        this.#zab.onLogReadFailed(event.reader, event.reason)
        return
      case 'checkpoint-written':
        this.#checkpoints.onWritten(this.#zab.pinned)
        return
      case 'checkpoint-requested':
        this.#checkpoints.request()
        return
      case 'snapshot-opened':
        this.#zab.onSnapshotOpened(event.transfer, event.at)
        return
      case 'snapshot-read':
        this.#zab.onSnapshotRead(event.transfer, event.number, event.bytes, event.last)
        return
      case 'snapshot-written':
        this.#zab.onSnapshotWritten(event.transfer, event.number)
        return
      case 'snapshot-received':
        this.#zab.onSnapshotReceived(event.transfer, event.replica)
        return
      case 'store-progressed':
        this.#zab.onStoreProgress()
        return
      case 'memory-measured':
        this.#router.memoryZnodes = event.maxZnodes
        return
      case 'snapshot-failed':
        this.#zab.onSnapshotFailed(event.transfer, event.reason)
        return
      case 'hand-over-requested':
        this.#zab.handOver(event.to)
        return
      case 'close-requested':
        this.#zab.close()
        return
      default:
        // Only events about sessions are left; otherwise this would not compile.
        this.#router.handle(event)
    }
  }

  #report(): void {
    const standing = this.#zab.standing
    if (this.#standing !== null && sameStanding(this.#standing, standing)) return
    this.#standing = standing
    this.#outbox.add({ type: 'report', standing })
  }
}

function sameStanding(a: Standing, b: Standing): boolean {
  return (
    a.role === b.role &&
    a.phase === b.phase &&
    a.leader === b.leader &&
    a.epoch === b.epoch &&
    a.ready === b.ready &&
    a.damaged === b.damaged &&
    a.membership === b.membership &&
    a.configurationVersion === b.configurationVersion &&
    a.isReconfiguring === b.isReconfiguring &&
    a.reason === b.reason &&
    a.missingVoters.length === b.missingVoters.length &&
    a.missingVoters.every((peer, index) => peer === b.missingVoters[index])
  )
}
