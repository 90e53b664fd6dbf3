/**
 * The state that Zab keeps in every phase: the promised epochs (TLA+: acceptedEpoch,
 * currentEpoch), the history, the configuration, the links, and the appends that the disk has not
 * confirmed. Everything else belongs to the object of a phase and is dropped with it.
 *
 * The history is the log of pages (batches of txns). Each append has a sequence number, `seq`, which the disk confirms
 * after fsync. A step is one batch of events that the peer handles. An ensemble is "founded" by its first election.
 *
 * Invariants: Z2, promises never decrease, and currentEpoch ≤ acceptedEpoch; Z17, applied ≤
 * committed ≤ logged.
 */
import { assert } from '../assert.ts'
import type { LogRetention, MemorySize } from '../budgets.ts'
import {
  isBound,
  isBoundToOther,
  type Configuration,
  type Member,
  type Membership,
} from '../ensemble/configuration.ts'
import { Configurations } from '../ensemble/configurations.ts'
import type { Quorum } from '../ensemble/quorum.ts'
import type { ErrorCode } from '../errors.ts'
import type { DirectoryId, EnsembleId, PeerId } from '../ids.ts'
import { diskHangMsOf, maxIndirectHeartbeatMs } from '../limits.ts'
import type { LogRecord } from '../step/log-record.ts'
import type { StepOutput } from '../step/step-output.ts'
import type { PeerCoreOptions, RecoveredState } from '../step/recovered-state.ts'
import type { Replica } from '../state/replica.ts'
import { epochOf, formatZxid, type Zxid } from '../zxid.ts'
import { HeldLease } from './held-lease.ts'
import { NotedLeases } from './noted-leases.ts'
import { hasFoundingPage } from './lost-stores.ts'
import type { MirroredLocks } from './mirrored-locks.ts'
import { History } from './history.ts'
import { SilenceDeadline } from './silence-deadline.ts'
import { StarvationMemory } from './starvation.ts'
import type { Message } from '../step/messages.ts'
import type { Page } from '../state/page.ts'
import type { StateMachine } from './state-machine.ts'

/**
 * A watch event counts as this many bytes of `maxAppliedBytes`: the two take about the same time.
 */
const bytesPerEvent = 8

/** An append that the disk has not confirmed. */
interface OpenAppend {
  readonly seq: number
  readonly sinceMs: number
}

/** The leader's digest at a page end. This peer compares it with its own when it gets there. */
interface ExpectedDigest {
  readonly at: Zxid
  readonly digest: string
}

/** A received snapshot that comes into use once the append that records it is durable. */
interface Installing {
  readonly seq: number
  readonly replica: Replica
  readonly transfer: number
}

export class ZabState {
  readonly options: PeerCoreOptions
  readonly output: StepOutput
  readonly machine: StateMachine
  readonly history: History
  readonly silence: SilenceDeadline
  readonly configurations: Configurations
  readonly heldLease = new HeldLease()
  readonly starvation = new StarvationMemory()
  readonly notedLeases: NotedLeases
  /** When each peer has last announced the exit of its process. */
  readonly exitedMs = new Map<PeerId, number>()
  /** This peer's server id. With discovery it can change, and is 0 while the peer is not a member. */
  id: PeerId
  /** Why the store may have lost data, or `null`. Cleared once the peer has synced with a leader. */
  damaged: string | null
  lastCommitted: Zxid
  /** While true, only durable pages are applied, so that a checkpoint can begin. */
  applyOnlyDurable = false
  /** While true, a leader proposes only a few pages a second, so that its checkpoints can catch up. */
  isThrottled = false
  retention: LogRetention
  /** `undefined` until the driver has measured it. */
  memorySize: MemorySize | undefined
  /** The highest epoch that another ensemble may have used. This peer only chooses higher ones (F18). */
  knownEpoch = 0
  /** The same for the ensemble that has used the archive before (B4). */
  claimedEpoch = 0
  /** True if this peer may have committed pages that the shared storage lacks (B15). */
  hasUnsavedCommits = false
  /** Set right after the constructor, because the lock table needs this state too. */
  locks: MirroredLocks | undefined
  /** Asks the archiver whether the ensemble must not serve. */
  isPaused: () => boolean = () => false

  #nowMs = 0
  #checksSilence = true
  #stalledMs = -Infinity
  /** Bytes applied in this step. */
  #appliedBytes = 0
  #acceptedEpoch: number
  #acceptedLeader: PeerId
  #currentEpoch: number
  /** The ensemble id that the store still had, even if all else was lost; or 0. */
  readonly #recoveredEnsembleId: EnsembleId
  readonly #links = new Set<PeerId>()
  /** The links that pass through the database. */
  readonly indirectLinks = new Set<PeerId>()
  /** The version of the protocol on the latest link to each peer. */
  /** The directories that linked peers have named in their handshakes. */
  readonly #directories = new Map<PeerId, DirectoryId | undefined>()
  /** The append of the last committed configuration. */
  #configurationSeq = 0
  readonly #openAppends: OpenAppend[] = []
  #syncedSeq = 0
  /** While appends are open: since when the disk has confirmed none, not counting pauses of this process. */
  #diskSilentSinceMs = 0
  #expectedDigest: ExpectedDigest | null = null
  #installing: Installing | null = null
  #lastTransfer = 0

  constructor(
    options: PeerCoreOptions,
    recovered: RecoveredState,
    machine: StateMachine,
    output: StepOutput,
  ) {
    this.options = options
    this.retention = options.limits
    this.id = options.id
    this.silence = new SilenceDeadline(options.timing.silentPeerMs, options.maxSilentPeerMs)
    this.output = output
    this.machine = machine
    const { logStart, pageEnds, history, pageBytes } = recovered
    this.history = new History(logStart, pageEnds, history, pageBytes)
    const { configuration, replica } = recovered
    this.configurations = new Configurations(options.members, configuration)
    if (replica.configuration !== null) this.configurations.install(replica.configuration)
    for (const page of history) this.#noteConfiguration(page)
    this.#recoveredEnsembleId = recovered.ensembleId
    this.damaged = recovered.damaged
    this.lastCommitted = machine.end.last
    this.#acceptedEpoch = recovered.acceptedEpoch
    this.#acceptedLeader = recovered.acceptedLeader
    this.#currentEpoch = recovered.currentEpoch
    this.notedLeases = new NotedLeases(this.#currentEpoch > 0)
    assert(this.#currentEpoch <= this.#acceptedEpoch, 'Z2: currentEpoch ≤ acceptedEpoch')
    assert(machine.end.last <= this.history.end.last, 'Z17: applied ≤ logged')
  }

  get nowMs(): number {
    return this.#nowMs
  }

  /** False in the first step after a pause: messages may have arrived that are not read yet. */
  get checksSilence(): boolean {
    return this.#checksSilence
  }

  /** When this process has last woken from a stall that its peers may have taken for its end. */
  get stalledMs(): number {
    return this.#stalledMs
  }

  /** The time between two pings. Through the database each costs a transaction, so they are as rare as the silent-peer deadline allows. */
  get heartbeatMs(): number {
    const { heartbeatMs, silentPeerMs } = this.options.timing
    if (this.indirectLinks.size === 0) return heartbeatMs
    return Math.max(heartbeatMs, Math.min(silentPeerMs / 4, maxIndirectHeartbeatMs))
  }

  /** Returns the time at which the next ping or pong is overdue, from a peer last heard at `heardMs`. */
  overdueAtMs(heardMs: number): number {
    return heardMs + 1.5 * this.heartbeatMs
  }

  /**
   * Advances the clock. After a process pause, timeout checks are skipped for one step, but never for two in a row.
   * Planned sleep until `dueMs` is not a pause.
   */
  tick(nowMs: number, dueMs = -Infinity, wallMs = nowMs): void {
    const lateMs = nowMs - Math.max(this.#nowMs, dueMs)
    // The first step is not late.
    if (this.#nowMs > 0) this.silence.tick(nowMs, lateMs)
    if (this.#nowMs > 0 && lateMs > this.options.timing.silentPeerMs / 2) this.#stalledMs = nowMs
    const paused = lateMs > this.options.timing.heartbeatMs
    if (paused) this.#diskSilentSinceMs += lateMs
    this.#checksSilence = !(paused && this.#checksSilence)
    this.#nowMs = nowMs
    this.heldLease.tick(nowMs, wallMs)
    this.notedLeases.tick(nowMs)
    this.#appliedBytes = 0
    if (!this.#checksSilence) this.output.stepAgain()
  }

  /** The ensemble that this peer belongs to; 0 before it is founded or joined. */
  get ensembleId(): EnsembleId {
    return this.configuration?.ensembleId ?? this.#recoveredEnsembleId
  }

  /** The configuration in force: the last one in the log. `null` before founding. */
  get configuration(): Configuration | null {
    return this.configurations.inForce
  }

  /** True if the committed configuration is on this peer's disk. */
  get isConfigurationDurable(): boolean {
    return this.isSynced(this.#configurationSeq)
  }

  /** True if server ids are bound to data directories, as with discovery. */
  get isBound(): boolean {
    return isBound(this.configurations.committed)
  }

  /** The members in force, or the listed ones before the ensemble is founded. */
  get members(): readonly Member[] {
    return this.configurations.members
  }

  /** This peer's membership in the ensemble. */
  get membership(): Membership {
    return this.configurations.membershipOf(this.id)
  }

  get voters(): readonly PeerId[] {
    return this.configurations.voters
  }

  get quorum(): Quorum {
    return this.configurations.quorum
  }

  get acceptedEpoch(): number {
    return this.#acceptedEpoch
  }

  /** A new epoch must be above this one: acceptedEpoch, or more because of other ensembles or `minEpoch`. */
  get epochFloor(): number {
    const { knownEpoch, claimedEpoch, options } = this
    return Math.max(this.#acceptedEpoch, knownEpoch, claimedEpoch, (options.minEpoch ?? 0) - 1)
  }

  /** The leader to which acceptedEpoch is promised. */
  get acceptedLeader(): PeerId {
    return this.#acceptedLeader
  }

  get currentEpoch(): number {
    return this.#currentEpoch
  }

  /** True if this peer counts in quorums, even if only in those of the previous configuration. */
  get isVoter(): boolean {
    return this.quorum.voters.has(this.id)
  }

  /**
   * True if this peer's store certainly has all its promises and acks. A peer with an empty or restored store that has
   * joined no epoch since cannot tell whether it is new or has lost data (Z19). With bound server ids there is no such
   * doubt: a new directory is a new member (F2).
   */
  get remembers(): boolean {
    if (this.damaged !== null) return false
    if (this.isBound) return true
    // Either the peer has joined an epoch after its last txn, or the running ensemble has written to its log.
    return this.#currentEpoch > epochOf(this.history.end.last) || !this.mayFound
  }

  /** True if this peer may help to found an ensemble: no ensemble has written to its store. */
  get mayFound(): boolean {
    return this.damaged === null && !hasFoundingPage(this.history, this.machine)
  }

  /** Appends records in order, and returns their `seq`. They take effect in memory at once, before they are durable. */
  append(...records: readonly LogRecord[]): number {
    const seq = this.output.append(...records)
    if (this.allSynced) this.#diskSilentSinceMs = this.nowMs
    if (this.#openAppends.at(-1)?.seq !== seq) {
      this.#openAppends.push({ seq, sinceMs: this.nowMs })
    }
    for (const record of records) this.#applyRecord(record, seq)
    return seq
  }

  #applyRecord(record: LogRecord, seq: number): void {
    switch (record.type) {
      case 'page':
        this.history.append(record.page, seq)
        this.#noteConfiguration(record.page)
        if (record.page.reconfigures) this.heldLease.drop()
        break
      case 'truncate':
        assert(record.to.last >= this.machine.end.last, 'Z10: applied pages are never cut')
        this.history.truncate(record.to, seq)
        this.configurations.truncate(record.to.last)
        this.#restateConfiguration()
        break
      case 'snapshot-installed':
        this.history.install(record.at, seq)
        this.#restateConfiguration()
        break
      case 'accepted-epoch':
        assert(record.epoch > this.#acceptedEpoch, 'Z2: acceptedEpoch rises')
        this.#acceptedEpoch = record.epoch
        this.#acceptedLeader = record.leader
        break
      case 'current-epoch':
        assert(record.epoch >= this.#currentEpoch, 'Z2: currentEpoch never falls')
        assert(record.epoch <= this.#acceptedEpoch, 'Z2: currentEpoch ≤ acceptedEpoch')
        this.#currentEpoch = record.epoch
        break
      case 'configuration':
        this.configurations.settleOn(record.configuration)
        this.#configurationSeq = seq
        break
      case 'damage-found':
        this.damaged = record.reason
        break
      case 'damage-healed':
        this.damaged = null
        break
    }
  }

  /**
   * Appends the committed configuration again, since a truncate or a snapshot can drop its record from the log. Voters
   * that have left rely on it being durable (F5).
   */
  #restateConfiguration(): void {
    const { committed: configuration } = this.configurations
    if (configuration !== null && this.isBound)
      this.append({ type: 'configuration', configuration })
  }

  /**
   * Adopts a newer configuration that another peer knows to be committed. Otherwise this peer
   * would wait for removed members, which are no longer candidates.
   */
  learnOf(theirs: Configuration | null): void {
    const { committed } = this.configurations
    if (theirs === null || committed === null || theirs.version <= committed.version) return
    if (theirs.ensembleId !== this.ensembleId) return
    this.append({ type: 'configuration', configuration: theirs })
  }

  /** Puts the configuration of a logged page in force, committed or not (Z18). */
  #noteConfiguration(page: Page): void {
    if (!page.reconfigures) return
    const txn = this.options.codec.decode(page).at(-1)
    assert(txn?.type === 'configure', 'Z18: a page that reconfigures ends with its configuration')
    this.configurations.add(txn.configuration, page.last)
  }

  onSynced(seq: number): void {
    this.#syncedSeq = seq
    this.#diskSilentSinceMs = this.nowMs
    while ((this.#openAppends[0]?.seq ?? Infinity) <= seq) this.#openAppends.shift()
    this.history.onSynced(seq)
    this.#adoptInstalled(seq)
    // This also applies pages that were held back for a checkpoint that has since begun.
    this.applyCommitted()
  }

  /** Ends the hosted sessions, before they could see pages that the shared storage lacks (B15). */
  onUnsavedCommits(): void {
    this.hasUnsavedCommits = true
    this.machine.endSessions('the leader could not save the last writes in the shared storage')
  }

  /** Returns true if the disk has confirmed `seq`. */
  isSynced(seq: number): boolean {
    return this.#syncedSeq >= seq
  }

  /** True if the disk has confirmed every append. */
  get allSynced(): boolean {
    return this.#openAppends.length === 0
  }

  /** How long the oldest unconfirmed append has been waiting. */
  get diskWaitMs(): number {
    const oldest = this.#openAppends[0]
    return oldest === undefined ? 0 : this.nowMs - oldest.sinceMs
  }

  /** True if appends wait, and the disk has confirmed none for much longer than a slow disk takes (F20). */
  get isDiskHung(): boolean {
    return (
      !this.allSynced && this.nowMs - this.#diskSilentSinceMs > diskHangMsOf(this.options.timing)
    )
  }

  linkUp(peer: PeerId, directoryId?: DirectoryId): void {
    this.#links.add(peer)
    this.#directories.set(peer, directoryId)
    this.output.welcome(peer)
  }

  /** Removes a link that is gone, or that this peer will no longer use. */
  linkDown(peer: PeerId): void {
    this.#links.delete(peer)
    this.indirectLinks.delete(peer)
    this.output.dropSends(peer)
  }

  /** Returns true if a configuration in force binds the peer's server id to a different data directory (F1). */
  isImpostor(peer: PeerId): boolean {
    const { inForce, before } = this.configurations
    return [inForce, before].some((one) => isBoundToOther(one, peer, this.#directories.get(peer)))
  }

  isLinked(peer: PeerId): boolean {
    return this.#links.has(peer)
  }

  get links(): ReadonlySet<PeerId> {
    return this.#links
  }

  send(to: PeerId, message: Message): void {
    if (this.#links.has(to)) this.output.send(to, message)
  }

  /**
   * Breaks a link. This is how a leader and a learner (follower or observer) end their conversation, so that delayed
   * messages are never mistaken for part of a later one.
   */
  disconnect(peer: PeerId, reason: string): void {
    if (!this.#links.has(peer)) return
    this.linkDown(peer)
    this.output.add({ type: 'disconnect', peer, reason })
  }

  /** Returns a number that no snapshot transfer or log reader of this peer has had. */
  nextTransfer(): number {
    this.#lastTransfer += 1
    return this.#lastTransfer
  }

  /** Stops the peer permanently. */
  fail(code: ErrorCode, detail: string): void {
    this.output.add({ type: 'fail', code, detail })
  }

  /**
   * Commits and applies all up to `upTo`. `digest` is the leader's digest there, or empty. Returns
   * a reason if `upTo` is no page end of this history (Z15), otherwise `null`.
   */
  commit(upTo: Zxid, digest: string): string | null {
    if (upTo <= this.lastCommitted) {
      // A follower that has committed early still compares its state.
      if (digest !== '' && upTo === this.lastCommitted) this.#expectedDigest = { at: upTo, digest }
      this.#compareDigest()
      return null
    }
    if (this.history.find(upTo) === undefined) {
      return `Z15: ${formatZxid(upTo)} is committed, but is no page end of this log`
    }
    this.lastCommitted = upTo
    const settled = this.configurations.committedBy(upTo)
    // Durable, so that a peer restarted from this log does not need members that were removed.
    if (settled !== null) this.append({ type: 'configuration', configuration: settled })
    if (digest !== '') this.#expectedDigest = { at: upTo, digest }
    this.applyCommitted()
    return null
  }

  /**
   * Switches to a received snapshot, and returns the `seq` of the append that records the switch. The switch happens
   * when that append is durable, even if the link to the leader is gone by then.
   */
  install(replica: Replica, transfer: number): number {
    const seq = this.append({ type: 'snapshot-installed', at: replica.end })
    this.#installing = { seq, replica, transfer }
    this.configurations.install(replica.configuration)
    return seq
  }

  #adoptInstalled(seq: number): void {
    const installing = this.#installing
    if (installing === null || seq < installing.seq) return
    this.#installing = null
    this.output.add({ type: 'close-snapshot', transfer: installing.transfer })
    this.machine.replaceReplica(installing.replica)
    this.lastCommitted = installing.replica.end.last
  }

  /** True if every page known to be committed is applied. */
  get isApplied(): boolean {
    return this.machine.end.last >= this.lastCommitted
  }

  /**
   * Applies committed pages, as many as one step may; only durable ones while a checkpoint waits.
   */
  applyCommitted(): void {
    // Pages that are not applied yet have left the log: the new snapshot contains them.
    if (this.#installing !== null) return
    const limit = this.applyOnlyDurable
      ? Math.min(this.lastCommitted, this.history.durable.last)
      : this.lastCommitted
    if (this.machine.end.last >= limit) return
    const { maxAppliedBytes } = this.options.limits
    for (const page of this.history.pagesAfter(this.machine.end.last) ?? []) {
      if (page.last > limit || this.#appliedBytes >= maxAppliedBytes) break
      const eventCount = this.machine.apply(page)
      this.#appliedBytes += page.bytes.length + bytesPerEvent * eventCount
    }
    if (this.machine.end.last < limit) {
      const isDeferred = this.#appliedBytes >= maxAppliedBytes
      assert(isDeferred, 'Z17: every page not yet applied is in memory')
      this.output.stepAgain()
    }
    this.#compareDigest()
    // Pages that are not durable yet exist only in memory: keep them.
    const readable = Math.min(this.machine.end.last, this.history.durable.last) as Zxid
    this.history.trimWindow(readable, this.options.limits.maxWindowBytes)
  }

  #compareDigest(): void {
    const expected = this.#expectedDigest
    if (expected === null || this.machine.end.last < expected.at) return
    this.#expectedDigest = null
    if (this.machine.end.last > expected.at || this.machine.digest === expected.digest) return
    this.fail(
      'DIVERGED',
      `D1: at ${formatZxid(expected.at)} this peer's tree has the digest ${this.machine.digest}, ` +
        `the leader's has ${expected.digest}. Keep the directory for analysis and start the peer ` +
        'on an empty one: it will be brought up to date.',
    )
  }
}
