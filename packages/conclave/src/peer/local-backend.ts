/**
 * Implements a `Peer` that runs on this thread's event loop. The *core* is the protocol's state machine, and the
 * *driver* is the loop that runs it. This class turns their reports into promises, events and `status()`, and performs
 * the shutdown.
 */
import {
  configPath,
  zeroZxid,
  type Configuration,
  type CoordinationError,
  type CoreView,
  type Message,
  type PeerCore,
  type Replica,
  type CoreStatus,
  type Route,
} from '@conclave/core/internal'
import type { Call, Zxid } from '@conclave/core'
import {
  MemoryStream,
  type LinkRefusal,
  type Relay,
  type Stream,
  type Transport,
} from '@conclave/net'
import type { Clock } from '@conclave/runtime'
import { MemberAddresses } from './addresses.ts'
import { Backups } from './backups.ts'
import { untilSessionsClose } from './closing-sessions.ts'
import { createEmitter } from '../platform/emitter.ts'
import { electionChannel, peerChannel } from '../platform/diagnostics.ts'
import type { ReadHost } from '../session/local/host-reads.ts'
import type { Driver } from './driver/driver.ts'
import type { DriverListener } from './driver/driver-listener.ts'
import type { Entropy } from '../platform/entropy.ts'
import { ExceededQuotas } from './monitoring/exceeded-quotas.ts'
import { checkSuccessor } from './api/hand-over.ts'
import { describeHungDisk, isLeftBehind } from './monitoring/hung-disk.ts'
import { answerQuery, type QueryResults, type Query } from './monitoring/inspection.ts'
import { closedError, settled } from './driver/failures.ts'
import { onCancelled } from '../platform/cancellation.ts'
import { hasDeparture, type PeerOptions } from '../options/options.ts'
import { openSession, type SessionOpener } from '../session/local/session-opening.ts'
import { lostSessionsIn, OtherPeers, type OwnReport } from './monitoring/other-peers.ts'
import type { BackupChunks, PeerBackend } from './peer-backend.ts'
import type { BackupStatus, PeerEvents, PeerReport, Restart, Role, Status } from './api/peer.ts'
import type { OutageWatch } from './monitoring/outage-watch.ts'
import { ReadyWaits } from './monitoring/ready-waits.ts'
import { changeMembers, type Reconfigured, type ReconfigureOptions } from './api/reconfiguration.ts'
import { closeTimeoutMs, type CloseBudget } from './close-budget.ts'
import { RefusedLinks } from './monitoring/refused-links.ts'
import { voterHealthOf } from './monitoring/voter-health.ts'
import { renewCertificates, type RenewedCertificates } from '../options/tls-options.ts'

/** The running parts of a peer. */
export interface PeerParts {
  readonly driver: Driver
  readonly core: PeerCore
  readonly transport: Transport | null
  readonly relay: Relay
  readonly hostname?: string | undefined
  /** Closes the store and releases the data directory. */
  readonly closeStore: () => Promise<void>
  /** Only if the peer emits warnings. */
  readonly outages?: OutageWatch | undefined
}

/** A closing peer waits this long for the other processes that share it: they may be closing too. */
const standbyWaitMs = 500
const standbyPollMs = 50

export class LocalBackend implements PeerBackend, DriverListener {
  /** Called when the peer's server id changes. */
  onRenumbered: () => void = () => undefined
  lastRestart: Restart | undefined
  /** True once `endFor` has stopped the peer to replace its store. */
  #isStoreReplaced = false
  readonly closed: Promise<CoordinationError | undefined>
  readonly events: PeerBackend['events'] = createEmitter<PeerEvents>()
  readonly #options: PeerOptions
  readonly #clock: Clock
  readonly #entropy: Entropy
  readonly #readyWaits: ReadyWaits
  readonly #others: OtherPeers
  readonly #refusedLinks = new RefusedLinks()
  readonly #backups: Backups
  #parts: PeerParts | undefined
  #coreStatus: CoreStatus | undefined
  readonly #addresses: MemberAddresses
  /** The epoch in which `handOver()` was called. That call resolves when the peer is ready in a later epoch. */
  #handsOverEpoch: number | undefined
  #purgeFailure: string | undefined
  #hasNewStatus = false
  readonly #exceededQuotas = new ExceededQuotas()
  /** The state of the core when the peer stopped. */
  #lastView: CoreView | undefined
  #lastConfigurationZxid: Zxid | undefined
  /** Set when the peer is closed or has failed. Later calls throw this. */
  #finalError: CoordinationError | undefined
  #closing: Promise<void> | undefined
  #settleClosed: (error: CoordinationError | undefined) => void = () => undefined

  constructor(options: PeerOptions, clock: Clock, entropy: Entropy) {
    this.#options = options
    this.#clock = clock
    this.#entropy = entropy
    this.#addresses = new MemberAddresses(options)
    this.#others = new OtherPeers(clock)
    this.#readyWaits = new ReadyWaits(clock, () => this.status())
    this.#backups = new Backups(clock)
    this.closed = new Promise((resolve) => {
      this.#settleClosed = resolve
    })
  }

  /** Sets the parts of the peer. Must be called before the driver starts. */
  start(parts: PeerParts): void {
    this.#parts = parts
    if (parts.transport !== null) this.#others.start(parts.transport, () => this.#sentReport())
    if (peerChannel.hasSubscribers) peerChannel.publish({ type: 'opened', id: this.id })
  }

  get id(): number {
    return this.#parts?.core.id ?? this.#options.id
  }

  get role(): Role {
    return this.#finalError === undefined ? roleIn(this.#view().status) : 'looking'
  }

  /** The last reported state; `undefined` before the first report. */
  get coreStatus(): CoreStatus | undefined {
    return this.#coreStatus
  }

  get isClosing(): boolean {
    return this.#closing !== undefined
  }

  get lastApplied(): Zxid {
    return this.#lastView?.lastApplied ?? this.#requireParts().core.replica.lastApplied
  }

  get refusal(): CoordinationError | undefined {
    return this.#finalError ?? (this.#closing === undefined ? undefined : closedError(this.id))
  }

  get isLeftBehind(): boolean {
    return isLeftBehind(this.#view(), this.#others)
  }

  get sessionOpener(): SessionOpener {
    return this.#requireParts().driver
  }

  get readHost(): ReadHost {
    return this.#requireParts().driver
  }

  async ready(call: Call): Promise<void> {
    if (!isReady(this.#coreStatus)) await this.#readyWaits.add('ready()', call)
  }

  status(): Status {
    const view = this.#view()
    const { status } = view
    const isOver = this.#finalError !== undefined
    const listed = view.configuration?.members ?? this.#options.members
    const members = this.#addresses.shown(listed)
    const isClosing = this.#closing !== undefined
    const own = { id: this.id, isServing: !isOver && status.ready, isClosing }
    const ready = !isOver && isReady(status)
    const reason = this.#finalError?.message ?? status.reason
    // While an automatic recovery is pending, the lost voters count as replaced: do not report them as unreachable.
    const isRecovering = (view.formation?.restart ?? null) !== null
    const pausedSinceMs = this.#parts?.outages?.pausedSinceMs
    const hasLeft = (peer: number): boolean =>
      members.some((one) => one.id === peer && one.hasLeft === true)
    return {
      id: this.id,
      ensembleId: view.ensembleId,
      ...voterHealthOf(view, listed, this.#others, own),
      waitsFor: ready ? undefined : reason,
      ...(pausedSinceMs !== undefined && { pausedSinceMs }),
      directoryId: view.formation?.directoryId,
      discoveryFailure: view.formation?.discoveryFailure ?? undefined,
      changes: view.formation?.changes ?? [],
      otherEnsembles: view.formation?.otherEnsembles ?? [],
      ...(this.lastRestart === undefined ? {} : { lastRestart: this.lastRestart }),
      ...(this.#others.reportedRestart && { reportedRestart: this.#others.reportedRestart }),
      ...(view.archive && { backup: backupStatusOf(view.archive, view.formation) }),
      thread: this.#options.thread,
      role: isOver ? 'looking' : roleIn(status),
      leader: isOver || status.leader === 0 ? undefined : status.leader,
      epoch: status.epoch,
      phase: isOver ? 'election' : status.phase,
      ready,
      reason,
      ...(!isOver && status.routineStep !== null && { routineStep: status.routineStep }),
      lastLogged: view.lastLogged,
      lastCommitted: view.lastCommitted,
      lastApplied: view.lastApplied,
      digest: view.digest,
      damaged: status.damaged ?? undefined,
      purgeFailure: this.#purgeFailure,
      ...(view.isDiskHung && !isOver && { diskFailure: describeHungDisk(this.#options.timing) }),
      members,
      configurationVersion: status.configurationVersion,
      configurationZxid: this.#configurationZxid(),
      membership: status.membership,
      exceededQuotas: this.#exceededQuotas.paths,
      peers: this.#others.reports(members, this.#report()),
      lostSessions: lostSessionsIn(this.#parts?.core),
      ...this.#refusedLinks.status(
        this.#clock.nowMs(),
        (peer) => isRecovering || hasLeft(peer) || this.#others.isLinked(peer),
      ),
      zookeeper: this.#parts?.driver.clients.ports,
      socketFailure: this.#parts?.driver.clients.socketFailure,
    }
  }

  /** Returns the footprint of the largest tree that this peer and a majority of the voters have memory for, without an undersized voter. */
  treeCapacity(ownBytes: number): number {
    const members = this.#parts?.core.replica.configuration?.members ?? []
    const voters = members.filter(({ role }) => role === 'voter').map(({ id }) => id)
    return this.#others.treeCapacity(voters, this.id, ownBytes, this.#parts?.core.undersizedVoter)
  }

  inspect<Q extends Query>(query: Q): Promise<QueryResults[Q['about']]>
  inspect(query: Query): Promise<unknown> {
    return answerQuery(query, this, this.#requireParts().driver, this.refusal)
  }

  announceStop(): void {
    const { driver } = this.#requireParts()
    // A process that stands by would continue this peer, with its vote.
    if (!driver.clients.hasStandbys()) driver.request({ type: 'stop-announced' })
  }

  async handOver(to: number | undefined, call: Call): Promise<void> {
    const status = this.status()
    if (status.role !== 'leader') return
    const { driver, core } = this.#requireParts()
    checkSuccessor(to, status, core.syncedLearners)
    this.#handsOverEpoch = status.epoch
    driver.request({ type: 'hand-over-requested', to })
    await this.#readyWaits.add('handOver()', call)
  }

  async reconfigure(options: ReconfigureOptions): Promise<Reconfigured> {
    const { signal, timeoutMs } = options
    const session = await openSession(
      { signal, timeoutMs, superuser: true },
      {
        timing: this.#options.timing,
        entropy: this.#entropy,
        tooLate: this.refusal,
        opener: () => this.sessionOpener,
      },
    )
    const current = (): Configuration | null => this.#requireParts().core.replica.configuration
    const next = await changeMembers(session, options, current, this.#options)
    return { version: next.version, members: this.#addresses.shown(next.members) }
  }

  async *backup(call: Call): BackupChunks {
    if (!this.#backups.isAllowed) await this.ready(call)
    const { id } = this
    yield* this.#backups.take({ ...this.#requireParts(), id, over: () => this.refusal }, call)
  }

  dialRelay(): Promise<Stream> {
    const [ours, theirs] = MemoryStream.pair({ schedule: (task) => this.#clock.soon(task) })
    this.#requireParts().relay.serve(ours)
    return Promise.resolve(theirs)
  }

  renewCertificates(given: RenewedCertificates): void {
    renewCertificates(given, {
      zookeeper: this.#requireParts().driver.clients.renew,
      tls: this.#options.network?.tls ?? null,
    })
  }

  close(budget: CloseBudget): Promise<void> {
    this.#closing ??= this.#close(budget)
    return this.#closing
  }

  /**
   * Stops the peer at once, like a crash, and calls `replaceStore`, which must close the store. When that settles,
   * `closed` resolves with `ending`, and so does a pending `close()`. Throws if the peer has already stopped.
   */
  async endFor<T>(ending: CoordinationError, replaceStore: () => Promise<T>): Promise<T> {
    if (this.#finalError !== undefined) throw this.#finalError
    this.#isStoreReplaced = true
    const { driver, transport } = this.#requireParts()
    driver.stop(ending)
    this.#end(ending)
    const replacing = settled(transport?.close())
      .then(() => driver.release())
      .then(replaceStore)
    this.#closing = Promise.allSettled([replacing]).then(() => {
      if (peerChannel.hasSubscribers) peerChannel.publish({ type: 'closed', id: this.id })
      this.#settleClosed(ending)
    })
    return replacing
  }

  // The methods of `DriverListener`.

  /**
   * Handles a new status of the core: updates the links, emits events, and resolves the calls that wait for readiness.
   */
  onStatus(status: CoreStatus): void {
    const before = this.#coreStatus
    const role = roleIn(status)
    this.#coreStatus = status
    this.#hasNewStatus = true
    const { core, transport } = this.#requireParts()
    if (this.#options.discovery !== null) this.#onDiscoveryStatus(before, status)
    else if (transport !== null) this.#addresses.update(transport, core.inspect())
    // Report a change of readiness at once: the other peers compute `failuresTolerated` from it.
    if (transport !== null && before?.ready !== status.ready) {
      this.#others.tell(transport, this.#sentReport())
    }
    if (electionChannel.hasSubscribers) {
      const { phase, leader, epoch, reason } = status
      electionChannel.publish({ type: 'role', id: this.id, role, phase, leader, epoch, reason })
    }
    const isNewEpoch = before?.epoch !== status.epoch && status.ready
    if (before === undefined || roleIn(before) !== role || isNewEpoch) {
      this.#emit('role', role, status.epoch)
    }
    const { membership, configurationVersion } = status
    if (before !== undefined && before.membership !== membership) {
      this.#emit('membership', membership, configurationVersion)
    }
    if (!status.ready) return
    this.#backups.isAllowed = true
    this.#refusedLinks.clear()
    if (!status.hasJoined) return
    this.#requireParts().driver.measured.onReady(status.epoch)
    if (status.epoch !== this.#handsOverEpoch) this.#readyWaits.resolveAll()
    if (!isReady(before)) this.#emit('ready')
  }

  /** With discovery: reports a new server id, and forgets refused links of peers that are no longer members. */
  #onDiscoveryStatus(before: CoreStatus | undefined, { id }: CoreStatus): void {
    if (before?.id !== id) this.onRenumbered()
    const members = this.#view().configuration?.members ?? []
    this.#refusedLinks.keepMembers((peer) => members.some((one) => one.id === peer))
  }

  onLink(peer: number, route: Route | null): void {
    this.#others.onLink(peer, route)
  }

  onReport(peer: number, report: Message & { readonly type: 'report' }): void {
    this.#others.onReport(peer, report)
  }

  onPurged(failure: string | undefined): void {
    this.#purgeFailure = failure
  }

  onStepped(replica: Replica): void {
    this.#exceededQuotas.update(replica.tree.quotas, this.id)
    this.#backups.onStepped()
    if (!this.isClosing) this.#parts?.outages?.poll(this.#hasNewStatus)
    this.#hasNewStatus = false
  }

  onRefused(refusal: LinkRefusal): void {
    const members = this.#parts?.core.configuration?.members ?? this.#options.members
    const isMissing = (peer: number): boolean =>
      members.some(({ id }) => id === peer) && !this.#others.isLinked(peer)
    this.#refusedLinks.note(refusal, { id: this.id, nowMs: this.#clock.nowMs() }, isMissing)
  }

  onFailed(error: CoordinationError, flightRecord: readonly string[]): void {
    this.#end(error)
    if (peerChannel.hasSubscribers) {
      peerChannel.publish({ type: 'failed', id: this.id, error, flightRecord })
    }
    this.#emit('failed', error, flightRecord)
    // Close the links first, so that the other peers notice. Then release the directory for the next `open`.
    this.#closing ??= this.#free().catch(() => undefined)
    // If `close()` was already running and rejects, its caller gets the error.
    const settle = (): void => this.#settleClosed(error)
    void this.#closing.then(settle, settle)
  }

  async #close(budget: CloseBudget): Promise<void> {
    if (peerChannel.hasSubscribers) peerChannel.publish({ type: 'closing', id: this.id })
    const { driver } = this.#requireParts()
    await this.#shutDownGracefully(budget)
    if (this.#isStoreReplaced) return this.closed.then(() => undefined)
    const over = closedError(this.id)
    driver.stop(over)
    this.#end(over)
    try {
      await this.#free()
    } finally {
      if (peerChannel.hasSubscribers) peerChannel.publish({ type: 'closed', id: this.id })
      const failed = this.#finalError !== over
      this.#settleClosed(failed ? this.#finalError : undefined)
    }
  }

  /**
   * Closes the sessions and hands over the leadership. Resolves after that, on abort, or after `timeoutMs`. One of the
   * last voters that still waits for a successor then gets `overtimeMs` more.
   */
  #shutDownGracefully(budget: CloseBudget): Promise<void> {
    const { signal, timeoutMs, overtimeMs } = budget
    if (signal?.aborted === true) return Promise.resolve()
    const { driver, relay } = this.#requireParts()
    return new Promise((resolve) => {
      let release = onCancelled({ signal, timeoutMs }, this.#clock, () => {
        const { formation, archive } = this.#view()
        if (signal?.aborted === true || !(formation?.mayNeedOvertime ?? archive?.isEnding))
          resolve()
        else release = onCancelled({ signal, timeoutMs: overtimeMs }, this.#clock, () => resolve())
      })
      // Without a leader, sessions cannot be closed. They expire, as after a crash.
      const isSynced = this.#coreStatus?.ready === true
      const closing = (isSynced ? driver.sessions : []).map((session) =>
        session.life.closeWithPeer(() => session.close(), budget.stepMs),
      )
      // Even during an election, since these clients can continue on another replica.
      const dismissing = driver.clients.dismissPeerPort?.(budget.stepMs)
      const leaving = relay.leave()
      const handOver = async (): Promise<void> => {
        const stays = hasDeparture(this.#options) && (await this.#hasStandbyProcess())
        const ends = [...closing, isSynced && driver.clients.dismissLocal?.()]
        await untilSessionsClose(ends, budget, this.#clock, () => this.inspect({ about: 'status' }))
        if (dismissing !== undefined) await dismissing
        // Limit the wait even with an infinite timeout: discovery may list a successor that never starts.
        const withinMs = timeoutMs === Infinity ? closeTimeoutMs(this.#options) : budget.timeoutMs
        await driver.handOver(stays, withinMs, overtimeMs)
        if (leaving !== undefined) await leaving
        release?.()
        resolve()
      }
      // The sessions are closed in any case.
      void Promise.allSettled([...closing, handOver()])
    })
  }

  /** Returns true if another process will open this directory, so that the peer does not leave the ensemble. */
  async #hasStandbyProcess(): Promise<boolean> {
    const { clients } = this.#requireParts().driver
    for (let ms = 0; ms < standbyWaitMs && clients.hasStandbys(); ms += standbyPollMs) {
      await new Promise<void>((resolve) => this.#clock.after(standbyPollMs, resolve))
    }
    return clients.hasStandbys()
  }

  /** Rejects waiting and later calls with `error`. Only the first error counts. */
  #end(error: CoordinationError): void {
    if (this.#finalError !== undefined) return
    this.#lastView = this.#view()
    this.#lastConfigurationZxid = this.#configurationZxid()
    this.#finalError = error
    this.#others.end()
    this.#parts?.relay.close()
    this.#readyWaits.rejectAll(error)
    this.#backups.rejectAll(error)
  }

  /** Closes all links and files, even if some fail to close. Then rejects with the first error. */
  async #free(): Promise<void> {
    const { driver, transport, closeStore } = this.#requireParts()
    const freed = [await settled(transport?.close())]
    freed.push(await settled(driver.release()))
    freed.push(await settled(closeStore()))
    const failed = freed.find((one) => one.status === 'rejected')
    if (failed !== undefined) throw failed.reason
  }

  #requireParts(): PeerParts {
    if (this.#parts === undefined) throw new Error('the peer is not started')
    return this.#parts
  }

  #configurationZxid(): Zxid {
    return (
      this.#lastConfigurationZxid ??
      this.#parts?.core.replica.tree.get(configPath)?.mzxid ??
      zeroZxid
    )
  }

  #view(): CoreView {
    return this.#lastView ?? this.#requireParts().core.inspect()
  }

  #sentReport(): OwnReport {
    const capacityBytes = this.#parts?.driver.measured.memory?.capacityBytes
    return { ...this.#report(), capacityBytes, lastRestart: this.lastRestart }
  }

  #report(): PeerReport {
    const { behind, isDiskHung } = this.#view()
    // Peers of every version count a `looking` voter as failed.
    const role = isDiskHung ? 'looking' : this.role
    const loopDelayMs = this.#parts?.driver.measured.longestLoopDelay.value
    const hostname = this.#parts?.hostname
    const report = { id: this.id, linked: true, role, behind: behind ?? undefined, loopDelayMs }
    return hostname === undefined ? report : { ...report, hostname }
  }

  #emit<E extends keyof PeerEvents>(event: E, ...args: PeerEvents[E]): void {
    this.#requireParts().driver.afterDelivery(() => {
      this.events.emit<keyof PeerEvents>(event, ...args)
    })
  }
}

function backupStatusOf(
  { label, commitsWait, ageMs, failure, outages }: NonNullable<CoreView['archive']>,
  formation: CoreView['formation'],
): BackupStatus {
  return {
    url: label,
    commitsWait,
    ageMs,
    failure,
    outages,
    votersWithout: formation?.votersWithoutArchive ?? [],
  }
}

function isReady(status: CoreStatus | undefined): boolean {
  return status !== undefined && status.ready && status.hasJoined
}

/** Returns `looking` until the peer is ready. An elected leader may still fail to get a quorum of followers. */
function roleIn(status: CoreStatus): Role {
  return status.ready ? status.role : 'looking'
}
