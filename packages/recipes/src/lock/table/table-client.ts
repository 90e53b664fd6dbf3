/**
 * A session's side of the lock table (core/src/locks): its entries, and what the leader says about them. It aborts an
 * owner's signal when the session's lease lapses, or, while the lock is not logged, the lease on the table.
 */
import type { Session } from '@conclave/core'
import {
  lockNotices,
  lockOps,
  TransientMap,
  TransientSet,
  type LockLine,
  type LockLoss,
  type LockRefusal,
  type LockValue,
} from '@conclave/core/internal'
import { onAbort } from '@conclave/runtime'
import { link } from '../../support/abort-signals.ts'
import { TableConversation } from './table-conversation.ts'
import { TableQuestions, type Answer, type Question } from './table-questions.ts'

/** A holder or waiter, as its client sees it. table-entry.ts implements it. */
export interface ClientEntry {
  readonly id: number
  readonly path: string
  leave(): Promise<void>
  /** True while it has a live signal, and is not logged. */
  readonly needsLease: boolean
  /** Adds its `enter` or `claim` to a list. */
  list(): void
  /** Adds its `leave` again, if it was sent. */
  repeatLeave(): void
  onGranted(token: number): void
  onQueued(isInDoubt: boolean): void
  onLogged(): void
  onLeft(): void
  onLost(loss: LockLoss): void
  onRefused(refusal: LockRefusal): void
  onLapsed(): void
  /** The session's lease has lapsed, or the session has ended. */
  onUncertain(reason: unknown): void
}

/** A line has one listener, so all copies of the package in a process share its client. */
const clientKey = Symbol.for('conclave.table-client.1')
const lostMessage =
  'the session was silent for longer than its timeout while it had a lock that was not logged, and the ensemble has given that lock to others; open a new one'

export class TableClient {
  readonly line: LockLine
  readonly conversation: TableConversation
  readonly #session: Session
  readonly #questions: TableQuestions
  readonly #entries = new TransientMap<number, ClientEntry>()
  /** For each lock, the last owner whose release is under way. */
  readonly #releasing = new TransientMap<string, ClientEntry>()
  /** Wakes the granted entries that wait for a fresh lease. */
  readonly #renewing = new TransientSet<() => void>()
  /** The `certain()` of the session under which the current owners have begun. */
  #certain: AbortSignal | undefined
  #cancelTimer: (() => void) | undefined
  /** The last `name` operation of this generation. */
  #name: string | undefined
  #lastId = 0

  /** Returns `undefined` for a session that has no way to a table. */
  static of(session: Session): TableClient | undefined {
    const line: (LockLine & { [clientKey]?: TableClient }) | undefined = session.locks
    return line && (line[clientKey] ??= new TableClient(session, line))
  }

  /** Use `of`. */
  constructor(session: Session, line: LockLine) {
    this.line = line
    this.#session = session
    this.conversation = new TableConversation(line, {
      onList: () => this.#list(),
      onNotices: (notices) => this.#onNotices(notices),
      onOff: () => this.#onOff(),
      onRenewed: () => this.#onRenewed(),
      onConnected: () => this.#questions.repeat(true),
    })
    this.#questions = new TableQuestions(this.conversation)
    onAbort(session.alive, () => this.#onEnded())
  }

  nextId(): number {
    return (this.#lastId += 1)
  }

  add(entry: ClientEntry): void {
    this.#entries.set(entry.id, entry)
    this.line.setInUse?.(true)
  }

  remove(entry: ClientEntry): void {
    this.#entries.delete(entry.id)
    if (this.#releasing.get(entry.path) === entry) this.#releasing.delete(entry.path)
    this.#noteUse()
  }

  onReleasing(entry: ClientEntry): void {
    this.#releasing.set(entry.path, entry)
  }

  /** Resolves when this session's release of a lock has ended. A try or a look awaits it, so that it finds the lock free. */
  releaseOf(path: string): Promise<void> | undefined {
    return this.#releasing.get(path)?.leave()
  }

  /** Like `TableConversation.batch`, for an operation that gives an entry this name. */
  batchAs(name: string, textLength: number): LockValue[] | undefined {
    const isNew = name !== this.#name
    const ops = this.conversation.batch(textLength + (isNew ? name.length : 0))
    if (ops === undefined || !isNew) return ops
    ops.push(lockOps.name, (this.#name = name))
    return ops
  }

  /** Rejects if the signal aborts, or the session ends. */
  async ask(question: Question, signal: AbortSignal): Promise<Answer> {
    const either = link(this.#session.alive, signal)
    try {
      this.line.setInUse?.(true)
      return await this.#questions.ask(this.nextId(), question, either)
    } finally {
      either.release()
      this.#noteUse()
    }
  }

  /** Sends a batch, and calls back at the next answer. */
  renew(wake: () => void): void {
    this.conversation.batch()
    this.#renewing.add(wake)
  }

  /** Watches the leases for an owner that begins under `certain`. */
  supervise(certain: AbortSignal): void {
    if (certain !== this.#certain) {
      this.poll()
      this.#certain = certain
      onAbort(certain, () => this.#onUncertain(certain))
    }
    this.#cancelTimer ??= this.#checkLater()
  }

  /** Aborts the signals whose lease has lapsed, also before any timer has fired. */
  readonly poll = (needsLease = true): void => {
    // Reading `aborted` can abort the signal, and so change the field.
    const certain = this.#certain
    if (certain?.aborted === true) this.#onUncertain(certain)
    if (!needsLease || this.conversation.lease.leftMs > 0) return
    for (const entry of [...this.#entries.values()]) if (entry.needsLease) entry.onLapsed()
  }

  #checkLater(): () => void {
    const { leftMs, renewalMs } = this.conversation.lease
    return this.line.clock.after(leftMs > 0 ? Math.min(leftMs, renewalMs) : renewalMs, () => {
      this.#cancelTimer = undefined
      this.poll()
      if (![...this.#entries.values()].some(({ needsLease }) => needsLease)) return
      this.conversation.batch()
      this.#cancelTimer ??= this.#checkLater()
    })
  }

  #onUncertain(certain: AbortSignal): void {
    if (certain !== this.#certain) return
    this.#certain = undefined
    for (const entry of [...this.#entries.values()]) entry.onUncertain(certain.reason)
  }

  #list(): void {
    this.#name = undefined
    const entries = [...this.#entries.values()]
    for (const entry of entries) entry.list()
    this.conversation.batch()?.push(lockOps.listed)
    for (const entry of entries) entry.repeatLeave()
    this.#questions.repeat(false)
  }

  #onNotices(notices: readonly LockValue[]): void {
    for (let at = 0; at < notices.length;) {
      const notice = notices[at++]
      const id = notices[at++] as number
      const entry = this.#entries.get(id)
      if (notice === lockNotices.left) entry?.onLeft()
      else if (notice === lockNotices.logged) entry?.onLogged()
      else this.#onNotice(notice as number, id, entry, notices[at++] as LockValue)
    }
  }

  #onNotice(notice: number, id: number, entry: ClientEntry | undefined, value: LockValue): void {
    if (notice === lockNotices.granted) entry?.onGranted(value as number)
    else if (notice === lockNotices.queued) entry?.onQueued(value === 1)
    else if (notice === lockNotices.answer) this.#questions.onAnswer(id, value as string)
    else if (notice === lockNotices.refused) {
      if (entry === undefined) this.#questions.onRefused(id, value as LockRefusal)
      else entry.onRefused(value as LockRefusal)
    } else if (value === 'fatal') this.line.expire(lostMessage)
    else entry?.onLost(value as LockLoss)
  }

  #onRenewed(): void {
    if (this.#renewing.size === 0) return
    const wakes = [...this.#renewing]
    this.#renewing.clear()
    for (const wake of wakes) wake()
  }

  /** No entry is granted: a session that has got a lock from the table keeps its way there. */
  #onOff(): void {
    for (const entry of [...this.#entries.values()]) entry.onRefused('znodes')
    this.#questions.refuseAll('znodes')
  }

  #onEnded(): void {
    this.#cancelTimer?.()
    for (const entry of [...this.#entries.values()]) {
      entry.onUncertain(this.#session.alive.reason)
      entry.onLeft()
    }
  }

  #noteUse(): void {
    this.line.setInUse?.(this.#entries.size + this.#questions.size > 0)
  }
}
