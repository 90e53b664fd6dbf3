/**
 * One `Barrier.wait` call, which can span sessions. The waiter is an ephemeral sequential znode, `waiting-ID-SIZE-`.
 *
 * A waiter that finds a complete group releases it in one transaction, which deletes each waiter's znode, and creates a
 * *receipt* `passed-ID` for it. So a waiter either withdraws, or is counted exactly once. Receipts are persistent, so a
 * waiter that loses its session still learns that it has passed. Each waiter watches only its own znode, and deletes
 * its own receipt.
 *
 * The id begins with a hash of the member's name. A new call deletes the znodes of that name from other sessions, so
 * that a process that has crashed and started again does not count twice. A live waiter that is deleted this way
 * re-enters.
 */
import { createHash } from 'node:crypto'
import { CoordinationError, type Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { orAborted } from '../support/abort-signals.ts'
import { resumed } from '../support/ownership/ownership.ts'
import { Backoff } from '../support/backoff.ts'
import { codeOf, ignoring } from '../support/error-codes.ts'
import { confirmEnding, isTransient, retry, type Dependencies } from '../support/writes/retry.ts'

/** The age at which a later group deletes the receipt of a dead process. */
const receiptMs = 3_600_000
/** How many receipts each group checks for that age. */
const maxSwept = 16

const receiptPrefix = 'passed-'
const afterConflict = { fromMs: 2, upToMs: 1_000 }

interface Waiting {
  readonly name: string
  readonly id: string
  readonly size: number
  readonly sequence: number
}

export class Waiter {
  /** The waiter's position in its group on arrival, from 1; 0 until then. */
  arrivedAs = 0
  readonly #path: string
  readonly #size: number
  readonly #context: Omit<Dependencies, 'session'>
  readonly #id: string
  /** The id prefix that all calls of this member share; empty if the member has no name. */
  readonly #prefix: string
  /** The session of the last attempt to create the waiter's znode. */
  #enteredIn: Session | undefined
  /** Resolves when that create has settled. */
  #created: Promise<unknown> = Promise.resolve()

  constructor(
    path: string,
    size: number,
    context: Omit<Dependencies, 'session'>,
    member: string | undefined,
  ) {
    this.#path = path
    this.#size = size
    this.#context = context
    this.#prefix =
      member === undefined
        ? ''
        : `${createHash('sha256').update(member).digest('hex').slice(0, 12)}_`
    this.#id = this.#prefix + context.entropy.id()
  }

  /**
   * Resolves when the waiter has passed. If the session ends, rejects; call it again with the next session. `onQueued` is
   * called when it has to wait for others.
   */
  async wait(session: Session, signal: AbortSignal, onQueued: () => void): Promise<void> {
    const backoff = new Backoff(afterConflict, this.#context.clock, this.#context.entropy)
    // First remove any znode that an earlier session or an unanswered create has left.
    while (!(await this.#leave(session, signal))) {
      try {
        if (this.#enteredIn === undefined && this.#prefix !== '')
          await this.#removeStaleWaiters(session, signal)
        await this.#waitForRelease(session, await this.#enter(session, signal), signal, onQueued)
        if (await this.#takeReceipt(session, signal)) return
      } catch (error) {
        await confirmEnding(error, signal, session.alive)
        if (signal.aborted || session.alive.aborted || !isTransient(error)) throw error
      }
      await backoff.wait(signal)
    }
  }

  /** Withdraws from the barrier. Returns true if the waiter had already passed. Rejects if its session ends first. */
  async withdraw(): Promise<boolean> {
    const session = this.#enteredIn
    return session !== undefined && this.#leave(session, session.alive)
  }

  async #removeStaleWaiters(session: Session, signal: AbortSignal): Promise<void> {
    await session.sync({ signal })
    const names = (await this.#children(session, signal)).filter((one) =>
      one.startsWith(`waiting-${this.#prefix}`),
    )
    const own = new Set(names.length === 0 ? [] : await session.ephemerals(this.#path, { signal }))
    for (const name of names) {
      const path = childPath(this.#path, name)
      if (!own.has(path)) await session.delete(path, { signal }).catch(ignoring('NO_NODE'))
    }
  }

  /** Creates the waiter's znode, and returns its name. */
  async #enter(session: Session, signal: AbortSignal): Promise<string> {
    const prefix = childPath(this.#path, `waiting-${this.#id}-${String(this.#size)}-`)
    for (;;) {
      signal.throwIfAborted()
      if (session.state === 'suspended') await resumed(session, signal)
      this.#enteredIn = session
      try {
        // Do not pass the signal: reads do not wait for a cancelled write, so `#leave` could miss the znode.
        const created = session.create(prefix, undefined, { mode: 'ephemeral', sequential: true })
        this.#created = created.catch(() => undefined)
        const { path } = await orAborted(created, signal)
        return path.slice(path.lastIndexOf('/') + 1)
      } catch (error) {
        if (codeOf(error) !== 'NO_NODE') throw error
      }
      await session
        .create(this.#path, undefined, { mode: 'container', parents: true, signal })
        .catch(ignoring('NODE_EXISTS'))
    }
  }

  /** Releases any complete group, and then waits until the waiter's znode is deleted. */
  async #waitForRelease(
    session: Session,
    name: string,
    signal: AbortSignal,
    onQueued: () => void,
  ): Promise<void> {
    const path = childPath(this.#path, name)
    const watch = session.watch(path, { signal })
    try {
      await this.#releaseCompleteGroups(session, name, signal)
      while ((await session.exists(path, { signal })) !== undefined) {
        onQueued()
        await watch.next()
      }
    } finally {
      await watch.return()
    }
  }

  /**
   * Releases complete groups among the waiters up to this one. A waiter's position never grows, so each needs to check
   * only on arrival.
   */
  async #releaseCompleteGroups(session: Session, name: string, signal: AbortSignal): Promise<void> {
    const backoff = new Backoff(afterConflict, this.#context.clock, this.#context.entropy)
    for (let shouldTryNow = false; ;) {
      const names = await this.#children(session, signal)
      const queue = queueOf(names)
      const position = queue.findIndex((one) => one.name === name) + 1
      if (position === 0) return
      this.#checkSize(queue)
      const peers = queue.slice(0, position).filter(({ size }) => size === this.#size)
      this.arrivedAs = ((peers.length - 1) % this.#size) + 1
      if (peers.length < this.#size) return
      // To reduce conflicts, the waiter that completes the first group tries at once, and later waiters back off first.
      shouldTryNow ||= peers.length === this.#size
      try {
        if (shouldTryNow)
          await this.#releaseGroup(session, peers.slice(0, this.#size), names, signal)
        else await backoff.wait(signal)
      } catch (error) {
        // Somebody has withdrawn, or another waiter was faster.
        if (codeOf(error) !== 'NO_NODE') throw error
      }
      shouldTryNow = !shouldTryNow
    }
  }

  /** Replaces the group's znodes with receipts, and deletes some receipts that dead processes have left. */
  async #releaseGroup(
    session: Session,
    group: readonly Waiting[],
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    const pathOf = (name: string): string => childPath(this.#path, name)
    const present = new Set(names)
    const txn = session.txn()
    for (const { id, name } of group) {
      txn.delete(pathOf(name))
      if (!present.has(receiptPrefix + id)) txn.create(pathOf(receiptPrefix + id))
    }
    const { results } = await txn.commit({ signal })
    const nowMs = results.find((result) => result.type === 'create')?.stat.ctime ?? 0
    const receipts = names.filter((name) => name.startsWith(receiptPrefix)).slice(0, maxSwept)
    for (const path of receipts.map(pathOf)) {
      // Best effort: a later group tries again.
      void deleteIfOlder(session, path, nowMs - receiptMs).catch(() => undefined)
    }
  }

  #checkSize([first]: readonly Waiting[]): void {
    if (first === undefined || first.size === this.#size) return
    const message = `the size of barrier ${this.#path} is ${String(this.#size)} here, but others wait with ${String(first.size)}; pass the same size everywhere, or use another name`
    throw new CoordinationError('BAD_ARGUMENT', message, { path: this.#path })
  }

  /** Deletes the waiter's znode, if any. Returns true if the waiter has passed. */
  async #leave(session: Session, signal: AbortSignal): Promise<boolean> {
    if (this.#enteredIn === undefined) return false
    await orAborted(this.#created, signal)
    await retry({ session, ...this.#context }, async () => {
      await session.sync({ signal })
      const names = await this.#children(session, signal)
      for (const name of names.filter((one) => one.startsWith(`waiting-${this.#id}-`))) {
        await session.delete(childPath(this.#path, name), { signal }).catch(ignoring('NO_NODE'))
      }
    })
    return this.#takeReceipt(session, signal)
  }

  /** Returns true if the waiter has a receipt, which is then deleted in the background. */
  async #takeReceipt(session: Session, signal: AbortSignal): Promise<boolean> {
    const path = childPath(this.#path, receiptPrefix + this.#id)
    if ((await session.exists(path, { signal })) === undefined) return false
    retry({ session, ...this.#context }, () => session.delete(path)).catch(() => undefined)
    return true
  }

  async #children(session: Session, signal: AbortSignal): Promise<readonly string[]> {
    return (await session.children(this.#path, { signal }).catch(ignoring('NO_NODE'))) ?? []
  }
}

/** Returns the waiters in their order. Of two znodes with one id, the earlier is from a session that was given up. */
function queueOf(names: readonly string[]): Waiting[] {
  const all = names.flatMap((name) => {
    const [, id, size, sequence] = /^waiting-(\w+)-(\d+)-(-?\d+)$/.exec(name) ?? []
    return id === undefined ? [] : [{ name, id, size: Number(size), sequence: Number(sequence) }]
  })
  all.sort((a, b) => a.sequence - b.sequence)
  const latest = new Map(all.map((one) => [one.id, one]))
  return all.filter((one) => latest.get(one.id) === one)
}

async function deleteIfOlder(session: Session, path: string, beforeMs: number): Promise<void> {
  const stat = await session.exists(path)
  if (stat !== undefined && stat.ctime < beforeMs) await session.delete(path)
}
