/**
 * The learner's side of the conversation with its leader, through the phases:
 *
 *   DISCOVERY         FOLLOWERINFO → , ← LEADERINFO, epoch durable, ACKEPOCH →
 *   SYNCHRONIZATION   ← DIFF | TRUNC | SNAP, ← pages, ← NEWLEADER, history and epoch durable, ACK-LD →
 *   BROADCAST         ← UPTODATE, then ← PROPOSAL, durable, ACK →, ← COMMIT or LEADER-ACK
 *
 * A learner is a follower or observer, and a page is a batch of txns. ACK-LD acknowledges NEWLEADER. A message that is
 * out of order violates the protocol (Z14).
 *
 * The leader's side is in leading.ts. The conversation ends with its link, or with the first
 * message that does not fit. Then the peer goes back to election.
 *
 * Invariants: Z2, a promise is durable before it is sent, and is given to one leader only; Z5, a
 * gap is refused; Z12, nothing is acked before it is durable; Z13, pages that the leader does not
 * have are cut from the log before anything is appended; Z15, a commit names a page end of this
 * log.
 */
import { formatMembers, sameMembers, type Configuration } from '../ensemble/configuration.ts'
import type { PeerId } from '../ids.ts'
import { isLockMessage, type LockMessage } from '../step/lock-messages.ts'
import type { LogRecord } from '../step/log-record.ts'
import type { Replica } from '../state/replica.ts'
import type { RoutineStep } from '../step/reason.ts'
import { formatZxid, type Zxid } from '../zxid.ts'
import type { Elected } from './election.ts'
import { IncomingHistory } from './incoming-history.ts'
import type { Received } from './learner.ts'
import type { Message, ZabMessage } from '../step/messages.ts'
import type { ZabState } from './state.ts'

/** A function to call once an append is durable. */
interface Waiting {
  readonly seq: number
  readonly then: () => void
}

export class Following {
  readonly leader: PeerId
  /** The round in which the leader was elected. */
  readonly round: number
  /** The peer that the leader has named as the next one, or `null`. */
  successor: PeerId | null = null
  readonly #state: ZabState
  /** True if this peer counts in quorums before UPTODATE. False if it may have lost its store (Z19). */
  readonly #counts: boolean
  #phase: 'discovery' | 'synchronization' | 'broadcast' = 'discovery'
  #epoch = 0
  readonly #waiting: Waiting[] = []
  readonly #incoming: IncomingHistory
  #newLeaderAcked = false
  #hasHeardOfUnsaved = false
  /** The commit that UPTODATE named. The peer is synced once it has applied that. */
  #upToDateAt: Zxid | null = null
  #lastAcked = 0
  /** The zxid of the last RECEIVED. */
  #lastReceipt = 0
  /** The zxid of the last LEADER-ACK. */
  #leaderAckedUpTo = 0
  #lastHeardMs: number
  /** Counters exchanged in pings and pongs before broadcast. While they rise, a slow sync does not time out. */
  #leaderProgress = 0
  #ownProgress = 0
  #ended: string | null = null
  /** The status text in the broadcast phase. Cached, because it is read very often. */
  readonly #broadcastReason: string

  constructor(state: ZabState, elected: Extract<Elected, { type: 'follow' }>) {
    this.#state = state
    this.leader = elected.leader
    this.#broadcastReason = `follows peer ${String(elected.leader)}`
    this.round = elected.round
    this.#counts = state.remembers || elected.founding
    this.#lastHeardMs = state.nowMs
    this.#incoming = new IncomingHistory(state)
    this.#send({
      type: 'follower-info',
      // Report the higher `epochFloor` only in an ensemble's first election, which waits for every voter. An
      // established leader would step down for it, and would do so repeatedly if this peer were late for each election.
      acceptedEpoch: elected.founding ? state.epochFloor : state.acceptedEpoch,
      acceptedLeader: state.acceptedLeader,
      counts: this.#counts,
      ensembleId: state.ensembleId,
    })
  }

  get phase(): 'discovery' | 'synchronization' | 'broadcast' {
    return this.#phase
  }

  /** The epoch promised in this conversation, or 0. */
  get epoch(): number {
    return this.#epoch
  }

  /** Why the conversation is over, or `null`. The peer then goes back to election. */
  get ended(): string | null {
    return this.#ended
  }

  /** True while a snapshot is being received that will replace the one in use. */
  get receivesSnapshot(): boolean {
    return this.#incoming.receivesSnapshot
  }

  get routineStep(): RoutineStep | null {
    return this.#phase === 'broadcast' ? null : 'joining'
  }

  get reason(): string {
    if (this.#phase === 'broadcast') return this.#broadcastReason
    const leader = `peer ${String(this.leader)}`
    if (this.#incoming.receivesSnapshot) return `receives a snapshot from ${leader}`
    return this.#phase === 'discovery'
      ? `asks ${leader} for an epoch`
      : `synchronizes with ${leader}`
  }

  /** The time until which no tick is needed. */
  get restsUntilMs(): number {
    if (this.#phase !== 'broadcast') return -Infinity
    return Math.min(this.#state.overdueAtMs(this.#lastHeardMs), this.#state.heldLease.restsUntilMs)
  }

  onTick(): void {
    const { nowMs, silence, isDiskHung, history, options } = this.#state
    // Pages stay in memory until they are durable.
    if (isDiskHung && history.bytesAfter(history.durable.last) > options.limits.maxWindowBytes) {
      this.#end('the disk hangs, and too many pages wait for it')
    }
    if (silence.hasPassed(this.#lastHeardMs, nowMs)) {
      this.#end(
        this.#phase === 'broadcast'
          ? 'the leader fell silent'
          : 'the leader made no progress towards a quorum',
      )
    }
  }

  onSynced(seq: number): void {
    if (this.#phase !== 'broadcast') this.#noteProgress()
    while ((this.#waiting[0]?.seq ?? Infinity) <= seq) this.#waiting.shift()?.then()
    this.#ackDurable()
    this.#commitEarly()
  }

  endStep(): void {
    this.#maybeSynced()
    if (this.#phase === 'broadcast') this.#stepLease()
  }

  /** Notes that the store is reading or writing for this peer: a slow disk is not a dead one. */
  onStoreProgress(): void {
    this.#noteProgress()
  }

  onMessage(message: Exclude<ZabMessage, { type: 'notification' }>): void {
    if (isLockMessage(message)) return this.#onLockMessage(message)
    switch (message.type) {
      case 'ping':
        this.#onPing(message)
        return
      case 'leader-info':
        this.#onLeaderInfo(message)
        return
      case 'diff':
      case 'trunc':
      case 'snap':
        this.#endIf(this.#onPlan(message))
        return
      case 'snap-chunk':
        this.#noteProgress()
        this.#endIf(this.#incoming.onChunk(message))
        return
      case 'proposal':
        if (this.#phase !== 'broadcast') this.#noteProgress()
        this.#endIf(this.#incoming.onPage(message.page, this.#epoch))
        return
      case 'new-leader':
        this.#onNewLeader(message)
        return
      case 'up-to-date':
        this.#onUpToDate(message)
        return
      case 'commit':
        this.#onCommit(message)
        return
      case 'leader-ack':
        this.#onLeaderAck(message)
        return
      case 'sync-reply':
        if (this.#phase === 'broadcast' && message.epoch === this.#epoch) {
          this.#state.machine.onSyncReply(message.sync, message.upTo)
        }
        return
      case 'lease-grant':
        this.#state.heldLease.onGrant(message.number, message.upTo)
        return
      case 'unsaved-commits':
        this.#hasHeardOfUnsaved = true
        this.#state.onUnsavedCommits()
        return
      case 'saved-commits':
        return this.#onSavedCommits()
      case 'goodbye':
        this.successor = message.successor ?? null
        this.#end('the leader has handed over')
        return
      case 'follower-info':
      case 'ack-epoch':
      case 'ack-new-leader':
      case 'ack':
      case 'diff-ack':
      case 'snap-ack':
      case 'pong':
      case 'requests':
      case 'session-requests':
      case 'session-moves':
      case 'sync-request':
      case 'received':
      case 'lease-request':
      case 'lease-return':
        this.#end(`Z14: a leader never sends ${message.type}`)
        return
    }
  }

  /** Acks a chunk that is written to the new snapshot, so that the leader may send another. */
  onChunkWritten(transfer: number, number: number): void {
    if (!this.#incoming.isReceiving(transfer)) return
    this.#noteProgress()
    this.#send({ type: 'snap-ack', number })
  }

  /** Switches to the new, verified snapshot. Asks for later pages once that is durable. */
  onSnapshotReceived(transfer: number, replica: Replica): void {
    if (!this.#incoming.isReceiving(transfer)) return
    this.#noteProgress()
    const installed = this.#incoming.install(replica)
    if (typeof installed === 'string') {
      this.#end(installed)
      return
    }
    this.#whenDurable(installed.seq, () => {
      this.#incoming.onInstalled()
    })
  }

  onSnapshotFailed(transfer: number, reason: string): void {
    if (!this.#incoming.isReceiving(transfer)) return
    this.#end(`the snapshot could not be received: ${reason}`)
  }

  /** Frees what an unfinished transfer holds. */
  close(): void {
    this.#incoming.close()
  }

  #onLockMessage(message: LockMessage): void {
    if (this.#phase === 'discovery') this.#end(`Z14: ${message.type} before ACKEPOCH`)
    else this.#endIf(this.#state.locks?.onLeaderMessage(this.leader, message) ?? null)
  }

  #onPing(ping: Received<'ping'>): void {
    const { machine, nowMs } = this.#state
    if (this.#phase === 'broadcast') {
      if (ping.epoch !== this.#epoch) return
      this.#lastHeardMs = nowMs
      this.#state.notedLeases.replace(ping.holders ?? [])
      machine.onHeartbeatsAcknowledged(ping.proofsAcknowledged, ping.proposed)
      const proofs = machine.takeSessionHeartbeats()
      this.#pong(ping.round, proofs, 0)
      return
    }
    if (ping.progress > this.#leaderProgress) {
      this.#leaderProgress = ping.progress
      this.#lastHeardMs = nowMs
    }
    this.#pong(0, null, this.#ownProgress)
  }

  #pong(round: number, proofs: Received<'pong'>['proofs'], progress: number): void {
    const pong = { type: 'pong', epoch: this.#epoch, round, proofs, progress } as const
    const { lateMs } = this.#state.starvation
    this.#send(lateMs > 0 ? { ...pong, lateMs } : pong)
  }

  /** Renews or returns the read lease, and tells the leader what its commits wait for. */
  #stepLease(): void {
    const { id, heldLease, history, quorum, voters } = this.#state
    const { last } = history.end
    heldLease.onReceived(last)
    const message = heldLease.nextMessage(true)
    if (message !== null) this.#send(message)
    if (!heldLease.isAsked || last <= Math.max(this.#lastAcked, this.#lastReceipt)) return
    this.#lastReceipt = last
    // If every quorum needs this peer's ACK, a receipt would gain nothing.
    if (quorum.includes(voters.filter((voter) => voter !== id)))
      this.#send({ type: 'received', upTo: last })
  }

  /** Promises the leader's epoch, unless that breaks an earlier promise. Sends ACKEPOCH once the promise is durable. */
  #onLeaderInfo({ epoch, configuration }: Received<'leader-info'>): void {
    const state = this.#state
    if (this.#phase !== 'discovery' || this.#epoch !== 0) {
      this.#end('Z14: LEADERINFO twice')
      return
    }
    if (epoch < state.acceptedEpoch) {
      this.#end(`epoch ${String(state.acceptedEpoch)} is promised, ${String(epoch)} comes too late`)
      return
    }
    if (epoch === state.acceptedEpoch && state.acceptedLeader !== this.leader) {
      this.#end(`epoch ${String(epoch)} is promised to peer ${String(state.acceptedLeader)}`)
      return
    }
    if (this.#refusesConfiguration(configuration)) return
    this.#noteProgress()
    this.#epoch = epoch
    const records: LogRecord[] = []
    // Z19: record the data loss first. Once the log has a page, a restart could not tell it from an intact log.
    if (!this.#counts && state.damaged === null) {
      const found = state.history.isEmpty ? 'empty' : 'restored from a backup'
      records.push({ type: 'damage-found', reason: `the store was ${found}` })
    }
    if (state.configuration === null) records.push({ type: 'configuration', configuration })
    if (epoch > state.acceptedEpoch) {
      records.push({ type: 'accepted-epoch', epoch, leader: this.leader })
    }
    if (records.length === 0) this.#ackEpoch()
    else
      this.#whenDurable(state.append(...records), () => {
        this.#ackEpoch()
      })
  }

  /** Sends ACKEPOCH. Z2: call this only once the promise is durable. */
  #ackEpoch(): void {
    const { currentEpoch, history, notedLeases } = this.#state
    const { last, crc } = history.durable
    this.#phase = 'synchronization'
    this.#state.locks?.report(this.leader)
    this.#send({
      type: 'ack-epoch',
      epoch: this.#epoch,
      currentEpoch,
      end: { last, crc },
      epochEnds: history.epochEnds(),
      ...(!notedLeases.isEmpty && { leases: notedLeases.all }),
    })
  }

  /**
   * Returns true, and stops the peer, if the leader's configuration contradicts its own. Committed
   * ones with the same version must be equal, and so must the member lists at a founding.
   */
  #refusesConfiguration(theirs: Configuration): boolean {
    const { configurations, ensembleId, id, options } = this.#state
    const { committed } = configurations
    const sameEnsemble = ensembleId === 0 || ensembleId === theirs.ensembleId
    const isListed = theirs.members.some((member) => member.id === id)
    const ours = committed?.members ?? options.members
    // A peer that joins later was not listed at the founding, so its own list may differ.
    const isComparable =
      (committed?.version ?? 1) === theirs.version && (committed !== null || isListed)
    if (sameEnsemble && (!isComparable || sameMembers(ours, theirs.members))) return false
    const leader = `peer ${String(this.leader)}`
    const detail = sameEnsemble
      ? `This peer has the members [${formatMembers(ours)}], the ensemble that ${leader} leads has ` +
        `[${formatMembers(theirs.members)}]. List the same ids, roles, weights and groups at every peer.`
      : `This peer belongs to ensemble ${String(ensembleId)}, ${leader} leads ensemble ` +
        `${String(theirs.ensembleId)}. Start each peer on a directory of the ensemble that it lists.`
    this.#state.fail('CONFIG_MISMATCH', detail)
    this.#end('the configurations differ')
    return true
  }

  /** Handles the leader's choice of how to synchronize. Returns why the conversation must end, or `null`. */
  #onPlan(plan: Received<'diff' | 'trunc' | 'snap'>): string | null {
    if (this.#phase !== 'synchronization') return `Z14: ${plan.type} outside synchronization`
    this.#noteProgress()
    this.#state.locks?.onSynchronization()
    return this.#incoming.onPlan(plan)
  }

  #onNewLeader(message: Received<'new-leader'>): void {
    const inPlace = this.#phase === 'synchronization' && this.#incoming.takesPages
    if (!inPlace || message.epoch !== this.#epoch) {
      this.#end('Z14: NEWLEADER out of place')
      return
    }
    if (message.end !== this.#state.history.end.last) {
      this.#end(`Z13: NEWLEADER ends at ${formatZxid(message.end)}, this log does not`)
      return
    }
    this.#noteProgress()
    // The epoch is logged after the history, so a crash cannot leave the new epoch with an old history. ACK-LD waits
    // until both are durable (ZOOKEEPER-4643).
    const seq = this.#state.append({ type: 'current-epoch', epoch: this.#epoch })
    this.#whenDurable(seq, () => {
      const upTo = this.#state.history.durable.last
      this.#newLeaderAcked = true
      this.#lastAcked = upTo
      this.#send({ type: 'ack-new-leader', epoch: this.#epoch, upTo })
    })
  }

  #onUpToDate({ committed }: Received<'up-to-date'>): void {
    if (!this.#newLeaderAcked || this.#phase !== 'synchronization') {
      this.#end('Z14: UPTODATE before ACK-LD')
      return
    }
    if (this.#upToDateAt !== null) {
      this.#end('Z14: UPTODATE twice')
      return
    }
    this.#noteProgress()
    this.#commit(committed, '')
    this.#state.hasUnsavedCommits = this.#hasHeardOfUnsaved
    this.#upToDateAt = committed
    this.#maybeSynced()
  }

  #onSavedCommits(): void {
    this.#hasHeardOfUnsaved = false
    if (this.#upToDateAt !== null) this.#state.hasUnsavedCommits = false
  }

  #maybeSynced(): void {
    if (this.#upToDateAt === null || this.#phase !== 'synchronization') return
    if (this.#ended !== null || this.#state.machine.end.last < this.#upToDateAt) return
    if (this.#state.damaged !== null) this.#state.append({ type: 'damage-healed' })
    this.#phase = 'broadcast'
    this.#lastHeardMs = this.#state.nowMs
    this.#state.machine.follow(this.leader, this.#epoch)
  }

  #onCommit({ upTo, digest }: Received<'commit'>): void {
    if (this.#phase !== 'broadcast') this.#noteProgress()
    this.#commit(upTo, digest)
  }

  #onLeaderAck({ upTo }: Received<'leader-ack'>): void {
    if (this.#upToDateAt === null) {
      this.#end('Z14: LEADER-ACK before UPTODATE')
      return
    }
    this.#leaderAckedUpTo = upTo
    this.#commitEarly()
  }

  /**
   * Commits what is durable on both this peer and the leader, without waiting for COMMIT. That is safe because the
   * leader sends LEADER-ACK only if the two form a quorum (Z9).
   */
  #commitEarly(): void {
    const upTo = Math.min(this.#leaderAckedUpTo, this.#state.history.durable.last) as Zxid
    if (upTo > this.#state.lastCommitted && this.#ended === null) this.#commit(upTo, '')
  }

  #commit(upTo: Zxid, digest: string): void {
    if (!this.#incoming.takesPages) {
      this.#end('Z14: COMMIT before DIFF, TRUNC or the end of SNAP')
      return
    }
    this.#endIf(this.#state.commit(upTo, digest))
  }

  #ackDurable(): void {
    const durable = this.#state.history.durable.last
    if (this.#newLeaderAcked) {
      if (durable <= this.#lastAcked) return
      this.#lastAcked = durable
      this.#send({ type: 'ack', upTo: durable })
    } else if (this.#incoming.takesPages && this.#ended === null) {
      this.#send({ type: 'diff-ack', upTo: durable })
    }
  }

  #whenDurable(seq: number, then: () => void): void {
    this.#waiting.push({ seq, then })
  }

  #noteProgress(): void {
    this.#ownProgress += 1
    this.#lastHeardMs = this.#state.nowMs
  }

  #send(message: Message): void {
    this.#state.send(this.leader, message)
  }

  #endIf(reason: string | null): void {
    if (reason !== null) this.#end(reason)
  }

  #end(reason: string): void {
    this.#ended ??= reason
  }
}
