/**
 * The lock table on an established leader, for one epoch. In each step in which it may serve, it takes in what the log has
 * applied, runs the sessions' batches, and sends a round. It keeps no batch for later: it asks for a new list instead.
 *
 * Invariants: L2 it orders a batch only while it may answer a `sync`; L3 its tokens lie above all zxids of its epoch, and
 * below those of the next; L7 a guarded write logs its lock first.
 */
import { lockGenerations, lockNotices } from '../api/lock-line.ts'
import type { PeerId, SessionId } from '../ids.ts'
import type { Edits, OwnWrite, OwnWrites } from '../leader/own-writes.ts'
import type { RequestProcessor } from '../leader/request-processor.ts'
import type { Guards, GuardVerdict } from '../leader/guarded-requests.ts'
import type { Replica } from '../state/replica.ts'
import type { Operation } from '../state/request.ts'
import type { Txn } from '../state/txn.ts'
import type { LockRequest } from '../step/lock-messages.ts'
import { parentOf } from '../tree/path.ts'
import type { Learner } from '../zab/learner.ts'
import { makeZxid, maxLogCounter, type Zxid } from '../zxid.ts'
import { Arbiter } from './arbiter.ts'
import { Doubt } from './doubt.ts'
import { FlatList, opShapes } from './flat-lists.ts'
import { LockBatches } from './lock-batches.ts'
import { recordPath, tokenOfRecord } from './lock-paths.ts'
import { LockRounds, type Learners, type RoundParts } from './lock-rounds.ts'
import { LockSwitch } from './lock-switch.ts'
import { LockTable, type Entry } from './lock-table.ts'
import { LockUsers, type User } from './lock-users.ts'

/** A holder is logged after one to two of these periods. */
const sweepMs = 500
/** The epoch ends after so many tokens. No step gives out as many again, so none reaches the next epoch. */
const maxTokenCount = 2 ** 30
/** A round with more values is sent before the next batch. */
const roundLength = 20_000

export class LockLeader implements Guards {
  readonly #lockSwitch: LockSwitch
  readonly #parts: RoundParts
  readonly #processor: RequestProcessor
  readonly #replica: Replica
  readonly #table: LockTable
  readonly #users = new LockUsers()
  readonly #arbiter: Arbiter
  readonly #doubt: Doubt
  readonly #batches: LockBatches
  readonly #rounds: LockRounds
  #requests: { readonly from: PeerId; readonly request: LockRequest }[] = []
  /** The users that get a new generation as soon as the leader serves. */
  readonly #unasked = new Set<User>()
  /** What the log has applied since the leader last served. */
  readonly #ended: SessionId[] = []
  readonly #deleted: string[] = []
  #tokenCount = 0
  /** `undefined` until the leader has served. */
  #sweepAtMs: number | undefined

  constructor(parts: RoundParts, processor: RequestProcessor, replica: Replica) {
    const { state, copies } = parts
    const { ensembleId, options } = state
    const table = copies.table ?? Object.assign(new LockTable(), { ensembleId })
    table.epoch = processor.epoch
    table.changes = []
    const write = (one: OwnWrite): void => {
      processor.write(one)
      state.output.stepAgain()
    }
    const [users, { tree }] = [this.#users, replica]
    this.#parts = parts
    this.#processor = processor
    this.#replica = replica
    this.#table = table
    this.#lockSwitch = new LockSwitch(tree, table)
    this.#arbiter = new Arbiter({ table, tree, users, write })
    this.#doubt = new Doubt(replica, table.isInDoubt, write)
    this.#rounds = new LockRounds(parts, table)
    this.#batches = new LockBatches({
      table,
      replica,
      users,
      write,
      limits: options.limits,
      arbiter: this.#arbiter,
      doubt: this.#doubt,
      lockSwitch: this.#lockSwitch,
      nextToken: () => this.#nextToken(),
      ask: (user) => this.#unasked.add(user),
    })
    for (const { session } of users.all())
      if (!replica.sessions.has(session)) this.#ended.push(session)
  }

  get isExhausted(): boolean {
    return this.#tokenCount >= Math.min(maxTokenCount, this.#parts.state.options.limits.maxCounter)
  }

  receive(from: PeerId, request: LockRequest): void {
    this.#requests.push({ from, request })
  }

  onAck(learner: Readonly<Learner>, seq: number): void {
    this.#rounds.onAck(learner, seq)
  }

  /** Call it after the step's pages are applied. */
  endStep(learners: Learners, mayServe: boolean, wallMs: number): void {
    if (mayServe) this.#catchUp()
    this.#batches.wallMs = Math.floor(wallMs)
    if (this.#requests.length > 0) {
      for (const { from, request } of this.#takeRequests()) {
        this.#onRequest(from, request, mayServe)
        if ((this.#table.changes?.length ?? 0) > roundLength) this.#sendRound(learners)
      }
      if (this.#table.isInDoubt) this.#retryGuarded()
    }
    if (mayServe) {
      if (this.#table.isInDoubt && this.#doubt.isOver) this.#endDoubt()
      for (const user of this.#unasked) this.#beginGeneration(user)
      this.#sendRound(learners)
    }
    this.#rounds.release(learners)
  }

  /** The next four methods implement `Guards`. */
  onApplied(txns: readonly Txn[]): void {
    for (const txn of txns) {
      if (txn.type === 'close-session') this.#ended.push(txn.closed)
      if (this.#table.size === 0) continue
      if (txn.type === 'close-session') for (const path of txn.paths) this.#noteDeleted(path)
      else if (txn.type === 'delete') this.#noteDeleted(txn.path)
      else if ('txns' in txn)
        for (const one of txn.txns) if (one.type === 'delete') this.#noteDeleted(one.path)
    }
  }

  isInTableFolder(path: string): boolean {
    for (let at = path.indexOf('/locks/'); at >= 0; at = path.indexOf('/locks/', at + 1))
      if (this.#lockSwitch.isOfTable(path.slice(0, at + '/locks'.length))) return true
    return false
  }

  hasMissedDoubt(session: SessionId): boolean {
    return this.#doubt.hasMissed(session)
  }

  inspect(operations: readonly Operation[]): GuardVerdict {
    let unlogged: Set<Entry> | undefined
    for (const { type, path } of operations) {
      const token = type === 'check' ? tokenOfRecord(path) : undefined
      if (token === undefined) continue
      const entry = this.#table.get(token)
      if (entry === undefined) {
        const mayBeClaimed = this.#table.isInDoubt && this.#lockSwitch.hasBegun
        if (mayBeClaimed && this.#replica.tree.get(path) === undefined) return 'wait'
      } else if (entry.isGranted && !entry.hasRecord && entry.stage !== 'ending') {
        if (path === recordPath(entry.path, entry.flags, token)) (unlogged ??= new Set()).add(entry)
      }
    }
    if (unlogged === undefined) return 'ready'
    const writes = Array.from(unlogged, (entry) => this.#arbiter.logging(entry))
    return {
      *edit(editor: OwnWrites): Edits {
        for (const { edit } of writes) yield* edit(editor)
      },
      onApplied: () => writes.forEach(({ onApplied }) => onApplied()),
    }
  }

  #noteDeleted(path: string): void {
    const isFolder = path.endsWith('/locks') && this.#lockSwitch.isOfTable(path)
    if (isFolder || this.#table.queueAt(parentOf(path)) !== undefined) this.#deleted.push(path)
  }

  /** Takes in the applied pages, and the time. */
  #catchUp(): void {
    const { nowMs } = this.#parts.state
    if (this.#ended.length + this.#deleted.length > 0) {
      for (const session of this.#ended.splice(0)) {
        this.#doubt.onEnded(session)
        this.#arbiter.endSession(session)
      }
      // A folder comes before its records, so that none of its waiters is granted.
      for (const path of this.#deleted.splice(0).reverse()) this.#arbiter.onDeleted(path)
    }
    this.#processor.completeWrites()
    if (this.#table.isInDoubt) this.#doubt.tick(nowMs)
    if (this.#sweepAtMs === undefined) this.#arbiter.resume()
    if (nowMs < (this.#sweepAtMs ?? 0)) return
    this.#sweepAtMs = nowMs + sweepMs
    this.#arbiter.sweep()
  }

  #takeRequests(): { readonly from: PeerId; readonly request: LockRequest }[] {
    const requests = this.#requests
    this.#requests = []
    // S7: only a session's current host speaks for it.
    return requests.filter(({ from, request }) => this.#processor.hostOf(request.session) === from)
  }

  #onRequest(from: PeerId, request: LockRequest, mayServe: boolean): void {
    const { session, generation, identities } = request
    const isHello = generation === lockGenerations.hello
    const user = isHello ? this.#users.of(session) : this.#users.get(session)
    if (user === undefined || (!isHello && generation !== user.generation)) return
    user.host = from
    user.identities = identities
    if (isHello || !mayServe) {
      this.#users.interrupt(user)
      this.#unasked.add(user)
      return
    }
    const ops = FlatList.parse(request.ops, opShapes)
    if (ops === null) return
    const hadMissed = this.#doubt.hasMissed(session)
    this.#batches.run(user, ops)
    if (hadMissed) this.#retryGuarded()
    // An answer to a part of a list would prolong locks that the table does not have.
    if (!user.hasListed || user.hasLost) return
    user.answered = request.number
    this.#users.noticesOf(user)
  }

  #beginGeneration(user: User): void {
    this.#unasked.delete(user)
    if (this.#users.get(user.session) !== user) return
    this.#users.interrupt(user)
    user.generation = this.#nextToken()
    this.#users.noticesOf(user).push(lockNotices.list)
  }

  #endDoubt(): void {
    this.#table.isInDoubt = false
    this.#arbiter.resume()
    this.#retryGuarded()
    for (const user of this.#users.all()) if (user.hasOpenQuestion) this.#unasked.add(user)
  }

  #retryGuarded(): void {
    if (this.#processor.retryGuarded()) this.#parts.state.output.stepAgain()
  }

  #sendRound(learners: Learners): void {
    if (!this.#users.hasNotices) {
      if (this.#table.changes?.length === 0) return
      // An ensemble that takes no locks sends no table.
      if (this.#parts.copies.table === null && !this.#lockSwitch.hasBegun) return
    }
    const after = Math.max(this.#processor.readIndex, this.#replica.lastApplied) as Zxid
    this.#rounds.send(learners, this.#users.takeTold(), after)
  }

  #nextToken(): number {
    this.#tokenCount += 1
    return makeZxid(this.#processor.epoch, maxLogCounter + this.#tokenCount)
  }
}
