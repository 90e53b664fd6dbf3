/**
 * A ticket queue that makes optimistic writes to one znode fair under contention. Without it, the writer closest to the
 * leader wins every race, and a busy writer starves the others.
 *
 * A writer that loses a race creates an ephemeral ticket znode, and every writer waits for older tickets. The queue is
 * advisory: version checks still decide which write succeeds. So a waiter can safely delete a ticket that has timed
 * out, which bounds the delay from a dead process.
 *
 * A waiter lists the tickets once, since no later one can get ahead. It then watches only its predecessor, so a write wakes one waiter.
 */
import { TextDecoder } from 'node:util'
import type { Session, Transaction } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { link, type LinkedSignal } from '../abort-signals.ts'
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
    let ahead = await this.#ticketsAhead(signal, upTo)
    // The usual case needs no watch.
    if (ahead.length === 0) return
    const head = { czxid: NaN, untilMs: 0 }
    while (ahead.length > 0) {
      const over = link(signal, this.#session.alive)
      try {
        await this.#untilLastIsGone(ahead, head, over)
      } finally {
        over.abort(undefined)
      }
      // The predecessor may have left before its turn.
      const areLeft = await Promise.all(ahead.slice(0, -1).map((one) => this.#exists(one, signal)))
      ahead = ahead.filter((_, at) => areLeft[at] === true)
    }
    if (this.isTaken && (await this.#session.exists(this.#path, { signal })) === undefined)
      this.#ticket = 'none'
  }

  /** Watches the last of the tickets, and drops those from the front that have gone. `head` is the deadline of the first. */
  async #untilLastIsGone(
    ahead: Ticket[],
    head: { czxid: number; untilMs: number },
    { signal }: LinkedSignal,
  ): Promise<void> {
    const last = ahead.at(-1) as Ticket
    const wakeup = new Wakeup(this.#clock)
    signal.addEventListener('abort', wakeup.wake)
    // Without the watch, the timeout of each ticket still ends each wait.
    this.#session
      .watch(last.path, { signal })
      .next()
      .then(wakeup.wake, () => undefined)
    while (await this.#exists(last, signal)) {
      while (ahead[0] !== last && !(await this.#exists(ahead[0] as Ticket, signal))) ahead.shift()
      const [first, nowMs] = [ahead[0] as Ticket, this.#clock.now()]
      const isClockSetBack = head.untilMs > nowMs + first.timeoutMs
      if (first.czxid !== head.czxid || isClockSetBack)
        Object.assign(head, { czxid: first.czxid, untilMs: nowMs + first.timeoutMs })
      if (nowMs >= head.untilMs) await this.#remove(first, signal)
      // No watch reports when the next ticket becomes the head, from when its timeout counts.
      else await wakeup.wait(Math.min(head.untilMs, nowMs + ticketTimeout.minMs))
    }
  }

  /** A later ticket of the same writer has the same path. */
  async #exists({ path, czxid }: Ticket, signal: AbortSignal): Promise<boolean> {
    return (await this.#session.exists(path, { signal }))?.czxid === czxid
  }

  /**
   * Returns the tickets before this write's own, the oldest first; none if its own is gone. With `upTo`, considers only
   * tickets up to that zxid, and needs no ticket of its own.
   */
  async #ticketsAhead(signal: AbortSignal, upTo?: number): Promise<Ticket[]> {
    const names = await this.#session.children(this.#folder, { signal })
    const paths = names.map((name) => childPath(this.#folder, name))
    if (!paths.includes(this.#path)) this.#ticket = 'none'
    if (upTo === undefined && (paths.length < 2 || !this.isTaken)) return []
    const found = await Promise.all(paths.map((path) => this.#session.find(path, { signal })))
    const tickets = paths
      .flatMap((path, at) => {
        const znode = found[at]
        if (znode?.stat.ephemeralOwner === undefined) return []
        if (znode.stat.czxid > (upTo ?? Infinity)) return []
        const askedMs = Number(new TextDecoder().decode(znode.data)) || 0
        const timeoutMs = Math.min(Math.max(askedMs, ticketTimeout.minMs), ticketTimeout.maxMs)
        return [{ path, czxid: znode.stat.czxid, timeoutMs }]
      })
      .sort((a, b) => a.czxid - b.czxid)
    const ownAt = tickets.findIndex(({ path }) => path === this.#path)
    return ownAt < 0 ? tickets : tickets.slice(0, ownAt)
  }

  async #remove({ path }: Ticket, signal: AbortSignal): Promise<void> {
    try {
      await this.#session.delete(path, { signal })
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
  }
}
