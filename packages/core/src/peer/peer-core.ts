/**
 * The deterministic state machine of one peer: `step` takes a batch of events and returns the effects for the driver to
 * perform. It does no I/O: the options, a seed, the recovered state and the batches of events determine the effects. It
 * dispatches each event to consensus (zab/), the request router, or formation (membership by discovery).
 *
 * The driver is the code around the core that owns the sockets, the disk and the timers.
 */
import type { StorageTrouble } from '../api/storage-trouble.ts'
import { assert } from '../assert.ts'
import type { Effect, CoreStatus } from '../step/effects.ts'
import type { Configuration } from '../ensemble/configuration.ts'
import type { ErrorCode } from '../errors.ts'
import type { ArchiveEvent, SaveEvent } from '../step/archive.ts'
import type { Event, FormationEvent } from '../step/events.ts'
import type { SessionEvent } from '../host/hosting.ts'
import type { Announcement } from '../step/announcement.ts'
import { Archiver, type ArchiveView } from '../formation/archive/archiver.ts'
import { Formation } from '../formation/formation.ts'
import type { FormationView } from '../formation/view.ts'
import type { EnsembleId, PeerId, SessionId } from '../ids.ts'
import type { LockTable } from '../locks/lock-table.ts'
import { Locks } from '../locks/locks.ts'
import { isSaveMessage, type SaveMessage } from '../step/messages.ts'
import { StepOutput } from '../step/step-output.ts'
import { Random } from '../random.ts'
import type { PeerCoreOptions, RecoveredState } from '../step/recovered-state.ts'
import type { Replica } from '../state/replica.ts'
import { CurrentReads } from './current-reads.ts'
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
  readonly status: CoreStatus
  /** 0 until the peer is founded or has joined an ensemble. */
  readonly ensembleId: EnsembleId
  /** The configuration in force: the last one in the log. `null` before founding. */
  readonly configuration: Configuration | null
  /**
   * The previous configuration, while a reconfiguration needs both. `null` once the new one is known to be committed.
   */
  readonly configurationBefore: Configuration | null
  readonly acceptedEpoch: number
  readonly currentEpoch: number
  /** The last zxid that was handed to the log, and the last one that is durable. */
  readonly lastLogged: Zxid
  readonly lastDurable: Zxid
  /** True if appends have waited for long, and the disk has confirmed none (F20). */
  readonly isDiskHung: boolean
  readonly lastCommitted: Zxid
  readonly lastApplied: Zxid
  /** The number of txns that the leader has proposed and this peer has not applied; `null` if it is unknown. */
  readonly behind: number | null
  /** The digest of the replicated state at `lastApplied`, 16 hexadecimal digits. */
  readonly digest: string
  /** `null` without discovery. */
  readonly formation: FormationView | null
  /** `null` without the option `backup`. */
  readonly archive: ArchiveView | null
}

/** The buffers that a flood has filled lose their content after one to two of these periods. */
const agingMs = 300_000

export class PeerCore {
  readonly reads: CurrentReads
  readonly #output = new StepOutput()
  readonly #router: RequestRouter
  readonly #state: ZabState
  readonly #zab: Zab
  readonly #checkpoints: Checkpoints
  readonly #locks: Locks
  readonly #formation: Formation | null
  readonly #archiver: Archiver | null
  #status: CoreStatus | null = null
  #agedMs = 0

  constructor(options: PeerCoreOptions, recovered: RecoveredState) {
    const { id, codec, limits, formation, archive } = options
    const random = new Random(options.seed)
    this.#router = new RequestRouter({ id, codec, limits }, recovered.replica, this.#output)
    this.#state = new ZabState(options, recovered, this.#router, this.#output)
    this.#zab = new Zab(this.#state, random.identifier())
    this.#router.agreement = this.#zab
    this.#checkpoints = new Checkpoints(this.#state, recovered.replica)
    this.reads = new CurrentReads(this.#state, (page) => this.#router.preview(page))
    this.#locks =
      this.#state.locks =
      this.#router.locks =
        new Locks({
          state: this.#state,
          replica: () => this.replica,
          identitiesOf: (session) => this.#router.identitiesOf(session),
          mayServe: () => !this.#router.isPaused() && this.storageTrouble?.isOutage !== true,
        })
    const parts = { state: this.#state, zab: this.#zab, random, replica: () => this.replica }
    const archiver =
      archive &&
      new Archiver({
        ...parts,
        options: archive,
        checkpoints: this.#checkpoints,
        mark: (marker) => this.#router.mark(marker),
        mayRestore: options.members.length === 1 || archive.replacesData,
      })
    if (archiver !== undefined) {
      this.#router.isPaused = this.#state.isPaused = () => archiver.pause !== null
      this.#router.keepsSessions = () => archiver.keepsSessions
    }
    this.#router.pausesReads = archive?.replacesData === true
    this.#archiver = archiver ?? null
    this.#formation = formation === undefined ? null : new Formation(formation, parts, archiver)
  }

  /** This peer's server id. With discovery, it is 0 until the peer becomes a member. */
  get id(): PeerId {
    return this.#state.id
  }

  /** Returns the self-description that this peer sends in a discovery probe. That can be long after the last step. */
  announce(nowMs = this.#state.nowMs): Announcement {
    assert(this.#formation !== null, 'only a peer with discovery is probed')
    const { announcement } = this.#formation
    const { ownership } = announcement
    if (ownership === undefined) return announcement
    const leaseMs = Math.max(0, Math.floor(ownership.leaseMs - (nowMs - this.#state.nowMs)))
    return { ...announcement, ownership: { ...ownership, leaseMs } }
  }

  /** The state for local reads. Changes only during `step`. */
  get replica(): Replica {
    return this.#router.replica
  }

  /** This peer's copy of the lock table. Do not change it. */
  get lockTable(): LockTable | null {
    return this.#locks.table
  }

  /** The last zxid that the snapshot on disk contains. */
  get snapshotUpTo(): Zxid {
    return this.#checkpoints.writtenUpTo
  }

  /** The leader's time of the last write in the log. If only a snapshot has it, that of the newest znode, which takes a scan. */
  get lastWriteMs(): number {
    const { history, options } = this.#state
    const { lastApplied, lastTxnMs, tree } = this.replica
    const unapplied = history.pagesAfter(lastApplied)?.at(-1)
    const timeMs = unapplied ? options.codec.decode(unapplied).at(-1)?.timeMs : lastTxnMs
    if (timeMs !== undefined) return timeMs
    let newestMs = 0
    for (const { mtime } of tree.znodes()) newestMs = Math.max(newestMs, mtime)
    return newestMs
  }

  /** The latest applied changes, up to the replica's end. */
  get recent(): RecentChanges {
    return this.#router.recent
  }

  /** The sessions that most recently ended without being closed by their clients, newest first. */
  get lostSessions(): readonly LostSession[] {
    return this.#router.lostSessions.latest
  }

  /** The watches of ZooKeeper clients at this peer. Do not change them. */
  get wireWatches(): WireWatches {
    return this.#router.wireWatches
  }

  /** The voter whose memory must not limit the data, because it is far smaller than that of the others. */
  get undersizedVoter(): PeerId | undefined {
    return this.#formation?.memoryRoom.undersizedVoter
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
   * The next deadline: until then the peer needs no step unless an event arrives. It is in the past during election,
   * synchronization and shutdown, and after a missed heartbeat: the peer then needs several steps per heartbeat.
   */
  get restsUntilMs(): number {
    if (this.#formation?.isSettled === false || this.#state.isThrottled) return -Infinity
    const archiveMs = this.#archiver?.restsUntilMs ?? Infinity
    return Math.min(this.#zab.restsUntilMs, this.#router.restsUntilMs, archiveMs)
  }

  /**
   * Handles all events since the last step; a tick must come first. Throws an `InvariantError` if a rule of
   * docs/internals/PROTOCOL.md is broken. The peer must stop then.
   */
  step(events: readonly Event[]): readonly Effect[] {
    for (const event of events) this.#on(event)
    // Check timeouts last: after a pause, queued messages must be handled before a peer is declared silent.
    if (events[0]?.type === 'tick') this.#zab.onTick()
    this.#archiver?.step(this.#formation?.isLeaving)
    this.#formation?.step()
    const wasPaused = this.#router.isPaused()
    this.#router.flush()
    this.#zab.endStep()
    this.#archiver?.endStep()
    this.#locks.endStep(this.#zab.servedLearners, this.#router.wallMs)
    // A pause can end with a page that this step has applied. The requests that it has kept back need another step.
    if (wasPaused && !this.#router.isPaused()) this.#output.stepAgain()
    this.#checkpoints.endStep(this.replica, this.#zab.receivesSnapshot)
    this.#router.endStep()
    this.#maybeAge()
    this.#report()
    return this.#output.take()
  }

  inspect(): CoreView {
    const { ensembleId, configurations, acceptedEpoch, currentEpoch, history, lastCommitted } =
      this.#state
    return {
      // From the end of the last step: nothing changes between two steps.
      status: this.#status ?? this.#currentStatus,
      ensembleId,
      configuration: configurations.inForce,
      configurationBefore: configurations.before,
      acceptedEpoch,
      currentEpoch,
      lastLogged: history.end.last,
      lastDurable: history.durable.last,
      isDiskHung: this.#state.isDiskHung,
      lastCommitted,
      lastApplied: this.replica.end.last,
      behind: this.#router.behind,
      digest: this.replica.digest,
      formation: this.#formation?.view ?? null,
      archive: this.#archiver?.view ?? null,
    }
  }

  /** Returns when a session's lease ends, on the clock of `tick`; `undefined` if the session is not hosted here. */
  sessionDeadlineMs(session: SessionId): number | undefined {
    return this.#router.sessionDeadlineMs(session)
  }

  /**
   * Returns the effects that fail all open calls, because the peer stops. Calls that were never sent to the
   * leader get the outcome `not-applied`, and all others `unknown`. Call no other method afterwards.
   */
  failAll(code: ErrorCode, detail: string): readonly Effect[] {
    this.#router.failAll(code, detail)
    const clientEffects = new Set<Effect['type']>(['deliver', 'fail-session'])
    return this.#output.take().filter(({ type }) => clientEffects.has(type))
  }

  #on(event: Event): void {
    switch (event.type) {
      case 'tick':
        this.#state.tick(event.nowMs, event.dueMs, event.wallMs)
        this.#router.tick(event.nowMs, event.wallMs, event.appAliveMs, event.skippedMs)
        this.#formation?.tick(event.wallMs)
        this.#archiver?.tick(event.wallMs, event.skippedMs)
        return
      case 'link-up':
        return this.#zab.onLinkUp(event.peer, event.directoryId, event.isIndirect)
      case 'link-down':
        return this.#zab.onLinkDown(event.peer, event.reason)
      case 'message-received':
        if (isSaveMessage(event.message)) return this.#onSaveMessage(event.from, event.message)
        return this.#zab.onMessage(event.from, event.message)
      case 'log-synced':
        return this.#zab.onSynced(event.seq)
      case 'log-read':
        return this.#zab.onLogRead(event.reader, event.pages)
      case 'log-read-failed':
        return this.#zab.onLogReadFailed(event.reader, event.reason)
      case 'checkpoint-written':
        return this.#checkpoints.onWritten(this.#zab.pinned)
      case 'checkpoint-failed':
        return this.#checkpoints.onFailed()
      case 'snapshot-corrupted':
        return this.#checkpoints.onCorrupted()
      case 'checkpoint-requested':
        return this.#checkpoints.request()
      case 'snapshot-opened':
        return this.#zab.onSnapshotOpened(event.transfer, event.at)
      case 'snapshot-read':
        return this.#zab.onSnapshotRead(event.transfer, event.number, event.bytes, event.last)
      case 'snapshot-written':
        return this.#zab.onSnapshotWritten(event.transfer, event.number)
      case 'snapshot-received':
        return this.#zab.onSnapshotReceived(event.transfer, event.replica)
      case 'store-progressed':
        return this.#zab.onStoreProgress()
      case 'memory-measured':
        this.#router.memory = event.budget
        this.#state.memorySize = event.size
        this.#checkpoints.maxBacklogBytes = event.maxBacklogBytes
        this.#checkpoints.hasSpareMemory = event.hasSpareMemory
        return
      case 'lateness-measured':
        this.#state.starvation.lateMs = event.lateMs
        return
      case 'disk-measured':
        this.#state.retention = event.retention
        return
      case 'snapshot-failed':
        return this.#zab.onSnapshotFailed(event.transfer, event.reason)
      case 'lease-wanted':
        return this.#state.heldLease.want(this.#state.indirectLinks.size > 0)
      case 'process-exiting':
        return this.#announceExit()
      case 'hand-over-requested':
        return this.#zab.handOver(event.to)
      case 'close-requested':
        return this.#close(event)
      default:
        this.#onOther(event)
    }
  }

  /** Handles the events that are not for Zab or the store. */
  #onOther(event: ArchiveEvent | SaveEvent | FormationEvent | SessionEvent): void {
    switch (event.type) {
      case 'head-accessed':
      case 'snapshot-uploaded':
      case 'log-uploaded':
      case 'chain-checked':
      case 'restore-prepared':
        return this.#archiver?.handle(event)
      case 'save-requested':
        return this.#archiver?.saves.request(event.upTo)
      case 'discovered':
      case 'discovery-failed':
      case 'registry-consulted':
      case 'probed':
      case 'announced':
      case 'stop-announced':
      case 'directory-marked':
        return this.#formation?.handle(event)
      default:
        // Only events about sessions are left; otherwise this would not compile.
        this.#router.handle(event)
    }
  }

  #maybeAge(): void {
    const { nowMs, history } = this.#state
    if (nowMs < this.#agedMs + agingMs) return
    this.#agedMs = nowMs
    history.age()
    this.#router.age(agingMs)
  }

  #announceExit(): void {
    const state = this.#state
    for (const peer of state.links) state.send(peer, { type: 'exiting' })
  }

  #onSaveMessage(from: PeerId, message: SaveMessage): void {
    if (this.#archiver !== null) return this.#archiver.onMessage(from, message)
    if (message.type === 'save-request') this.#state.send(from, { type: 'save-refusal' })
  }

  #close({ stays, withinMs, overtimeMs }: Extract<Event, { type: 'close-requested' }>): void {
    this.#state.heldLease.close()
    this.#archiver?.onClosing(withinMs)
    if (stays === true) this.#zab.close()
    else if (this.#formation !== null) this.#formation.leave(withinMs, overtimeMs)
    else if (this.#archiver !== null) this.#archiver.closeAfterEnding(withinMs, overtimeMs)
    else this.#zab.close()
  }

  /** As in `view`, without its allocation. */
  get configuration(): Configuration | null {
    return this.#state.configurations.inForce
  }

  get storageTrouble(): StorageTrouble | undefined {
    return this.#archiver?.outage?.trouble
  }

  get #currentStatus(): CoreStatus {
    const status = this.#formation?.amend(this.#zab.status) ?? this.#zab.status
    return this.#archiver?.amend(status) ?? status
  }

  #report(): void {
    const status = this.#currentStatus
    if (this.#status !== null && sameStatus(this.#status, status)) return
    this.#status = status
    this.#output.add({ type: 'report', status })
  }
}

function sameStatus(a: CoreStatus, b: CoreStatus): boolean {
  return (
    a.id === b.id &&
    a.hasJoined === b.hasJoined &&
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
