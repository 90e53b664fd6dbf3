/**
 * A ticket queue that makes optimistic writes to one znode fair under contention. Without it, the writer closest to the
 * leader wins every race, and a busy writer starves the others.
 *
 * A writer that loses a race creates an ephemeral ticket znode, and every writer waits for older tickets. The queue is
 * advisory: version checks still decide which write succeeds. So a waiter can safely delete a ticket that has timed
 * out, which bounds the delay from a dead process.
 */
import { TextDecoder } from 'node:util'
import type { Session, Transaction } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { link } from '../abort-signals.ts'
import type { Clock } from '../clock.ts'
import { codeOf } from '../error-codes.ts'
import { Wakeup } from '../wakeup.ts'

/** A ticket times out after `attempts` times the duration of its writer's last attempt, clamped to these bounds. */
const ticketTimeout = { minMs: 250, maxMs: 600_000, attempts: 3 }

interface Ticket {
  readonly path: string
  readonly czxid: number
  readonly timeoutMs: number
}

/** The position of one write in the ticket queue. */
export class Turn {
  readonly #session: Session
  readonly #folder: string
  readonly #path: string
  readonly #clock: Clock
  /** `unknown`: a write of the ticket got no answer. */
  #ticket: 'none' | 'held' | 'unknown' = 'none'
  /** How long the last attempt took, if one has lost a race. */
  #lostAfterMs: number | undefined
  /** True once queueing has failed, for example because of an ACL. The write then ignores the queue. */
  #isRefused = false

  /** The tickets are the children of `folder`. No other write of `writerId` may be waiting there. */
  constructor(session: Session, folder: string, writerId: string, clock: Clock) {
    this.#session = session
    this.#folder = folder
    this.#path = childPath(folder, `turn-${writerId}`)
    this.#clock = clock
  }

  get isTaken(): boolean {
    return this.#ticket === 'held'
  }

  /** Returns true if the next attempt must queue, because tickets exist or this write has lost a race. */
  mustQueue(ticketCount: number): boolean {
    return !this.#isRefused && (ticketCount > 0 || this.#lostAfterMs !== undefined)
  }

  /**
   * Takes a ticket, and waits for its turn. If an ACL or a quota forbids the ticket, the write proceeds without
   * queueing.
   */
  async wait(signal: AbortSignal): Promise<void> {
    try {
      if (!this.isTaken) await this.#take(signal)
      await this.#untilFirst(signal)
    } catch (error) {
      if (signal.aborted || this.#session.alive.aborted) throw error
      this.#isRefused = true
    }
  }

  /**
   * Waits for the tickets created up to this zxid, without taking one. For writers that seldom conflict: if each of
   * them took a ticket on seeing one, the queue would never empty.
   */
  async waitWithoutTicket(upTo: number, signal: AbortSignal): Promise<void> {
    await this.#untilFirst(signal, upTo).catch((error: unknown) => {
      if (signal.aborted || this.#session.alive.aborted) throw error
    })
  }

  /** Waits for the tickets that exist now, without taking one. For a batch that the leader runs, which loses no race. */
  async letOthersPass(signal: AbortSignal): Promise<void> {
    const folder = await this.#session.exists(this.#folder, { signal })
    if (folder !== undefined) await this.waitWithoutTicket(folder.pzxid, signal)
  }

  /** Records a lost race. Returns true if the caller should queue next, and false if it should back off. */
  onLost(attemptMs: number): boolean {
    const isFirst = this.#lostAfterMs === undefined
    this.#lostAfterMs = attemptMs
    return isFirst && !this.isTaken
  }

  /** Adds the ticket's deletion to the write's transaction, which saves the next writer a commit. */
  endWith(txn: Transaction): void {
    if (this.isTaken) txn.delete(this.#path)
  }

  /** Records the ticket's state after that transaction: `none` if it committed, `unknown` if the ticket may be gone. */
  onWrite(ticket: 'none' | 'unknown'): void {
    if (this.isTaken) this.#ticket = ticket
  }

  /** Deletes an unused ticket, best effort. On failure, the next waiter deletes it. */
  leave(): void {
    if (this.#ticket !== 'none') this.#session.delete(this.#path).catch(() => undefined)
  }

  async #take(signal: AbortSignal): Promise<void> {
    const timeoutMs = String(Math.ceil(ticketTimeout.attempts * (this.#lostAfterMs ?? 0)))
    this.#ticket = 'unknown'
    try {
      await this.#session.create(this.#path, timeoutMs, { mode: 'ephemeral', signal })
    } catch (error) {
      if (codeOf(error) !== 'NODE_EXISTS') throw error
    }
    this.#ticket = 'held'
  }

  /** Waits until no ticket is ahead. Deletes a ticket that stays at the head for longer than its timeout. */
  async #untilFirst(signal: AbortSignal, upTo?: number): Promise<void> {
    // The usual case needs no watch.
    let first = await this.#firstAhead(signal, upTo)
    if (first === undefined) return
    const over = link(signal, this.#session.alive)
    const wakeup = new Wakeup(this.#clock)
    over.signal.addEventListener('abort', wakeup.wake)
    try {
      const changes = this.#session.watch(this.#folder, { depth: 'children', signal: over.signal })
      const wakeOnChanges = async (): Promise<void> => {
        while ((await changes.next()).done !== true) wakeup.wake()
      }
      // Without the watch, the timeout of each ticket still ends each wait.
      wakeOnChanges().catch(() => undefined)
      let untilMs = this.#clock.now() + first.timeoutMs
      for (;;) {
        const next = await this.#firstAhead(signal, upTo)
        if (next === undefined) return
        const nowMs = this.#clock.now()
        const isClockSetBack = untilMs > nowMs + next.timeoutMs
        if (next.czxid !== first.czxid || isClockSetBack) untilMs = nowMs + next.timeoutMs
        else if (nowMs >= untilMs) await this.#remove(next, signal)
        first = next
        await wakeup.wait(untilMs)
      }
    } finally {
      over.abort(undefined)
      over.release()
    }
  }

  /**
   * Returns the oldest ticket, or `undefined` if this write may proceed: its own ticket is the oldest, or is gone. With
   * `upTo`, considers only tickets up to that zxid, and needs no ticket of its own.
   */
  async #firstAhead(signal: AbortSignal, upTo?: number): Promise<Ticket | undefined> {
    const names = await this.#session.children(this.#folder, { signal })
    const paths = names.map((name) => childPath(this.#folder, name))
    if (!paths.includes(this.#path)) this.#ticket = 'none'
    if (upTo === undefined && (paths.length < 2 || !this.isTaken)) return undefined
    const found = await Promise.all(paths.map((path) => this.#session.find(path, { signal })))
    const [first] = paths
      .flatMap((path, at) => {
        const znode = found[at]
        if (znode?.stat.ephemeralOwner === undefined) return []
        if (znode.stat.czxid > (upTo ?? Infinity)) return []
        const askedMs = Number(new TextDecoder().decode(znode.data)) || 0
        const timeoutMs = Math.min(Math.max(askedMs, ticketTimeout.minMs), ticketTimeout.maxMs)
        return [{ path, czxid: znode.stat.czxid, timeoutMs }]
      })
      .sort((a, b) => a.czxid - b.czxid)
    return first?.path === this.#path ? undefined : first
  }

  async #remove({ path }: Ticket, signal: AbortSignal): Promise<void> {
    try {
      await this.#session.delete(path, { signal })
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
  }
}
