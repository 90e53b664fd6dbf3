/**
 * One call at a barrier, over all its sessions. It waits with the ephemeral sequential znode `waiting-ID-SIZE-`.
 *
 * Whoever finds a whole group deletes its znodes and creates `passed-ID` for each, in one transaction. So a waiter either
 * withdraws or is counted, and only once. That receipt is persistent: a waiter whose session has just ended finds it in
 * the next one, and does not wait for a group that has left. Each waiter deletes its own, and watches no other znode.
 *
 * The id begins with a hash of the member's name. A new call deletes the znodes of that name from other sessions, so that a
 * process that has crashed and started again does not count twice. If such a waiter lives, it enters again.
 */
import { createHash } from 'node:crypto'
import { CoordinationError, type Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { orAborted } from '../support/abort-signals.ts'
import { Backoff } from '../support/backoff.ts'
import { codeOf, ignoring } from '../support/error-codes.ts'
import { confirmEnding, isTransient, retry, type Dependencies } from '../support/writes/retry.ts'

/** The receipt of a process that has died is deleted by a group that passes this much later. */
const receiptMs = 3_600_000
/** The number of receipts that one group looks at for that. */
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
  /** Its place in its group at its arrival, from 1; 0 before that. */
  arrivedAs = 0
  readonly #path: string
  readonly #size: number
  readonly #context: Omit<Dependencies, 'session'>
  readonly #id: string
  /** What the ids of all calls of this member begin with; empty if it has no name. */
  readonly #prefix: string
  /** The last session that was asked to create its znode. */
  #enteredIn: Session | undefined
  /** Settles with that request. */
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

  /** Resolves when it has passed. If it rejects because the session has ended, call it with the next one. */
  async wait(session: Session, signal: AbortSignal): Promise<void> {
    const backoff = new Backoff(afterConflict, this.#context.clock, this.#context.entropy)
    // The ensemble can still have the znode of the last session, or the one whose creation was not answered.
    while (!(await this.#leave(session, signal))) {
      try {
        if (this.#enteredIn === undefined && this.#prefix !== '')
          await this.#removeFormerSelf(session, signal)
        await this.#stay(session, await this.#enter(session, signal), signal)
        if (await this.#takeReceipt(session, signal)) return
      } catch (error) {
        await confirmEnding(error, signal, session.alive)
        if (signal.aborted || session.alive.aborted || !isTransient(error)) throw error
      }
      await backoff.wait(signal)
    }
  }

  /** Stops waiting. Returns true if it has passed before. Rejects if its session ends first. */
  async withdraw(): Promise<boolean> {
    const session = this.#enteredIn
    return session !== undefined && this.#leave(session, session.alive)
  }

  async #removeFormerSelf(session: Session, signal: AbortSignal): Promise<void> {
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

  /** Creates its znode, and returns the name. */
  async #enter(session: Session, signal: AbortSignal): Promise<string> {
    const prefix = childPath(this.#path, `waiting-${this.#id}-${String(this.#size)}-`)
    for (;;) {
      signal.throwIfAborted()
      this.#enteredIn = session
      try {
        // Without the signal: reads do not wait for a cancelled write, so `#leave` could miss the znode.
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

  /** Resolves when its znode is gone. */
  async #stay(session: Session, name: string, signal: AbortSignal): Promise<void> {
    const path = childPath(this.#path, name)
    const watch = session.watch(path, { signal })
    try {
      await this.#openIfComplete(session, name, signal)
      while ((await session.exists(path, { signal })) !== undefined) await watch.next()
    } finally {
      await watch.return()
    }
  }

  /** Lets groups pass for as long as this waiter completes one. Nobody moves back in the queue, so the others need not look again. */
  async #openIfComplete(session: Session, name: string, signal: AbortSignal): Promise<void> {
    const backoff = new Backoff(afterConflict, this.#context.clock, this.#context.entropy)
    for (let mayOpen = false; ;) {
      const names = await this.#children(session, signal)
      const queue = queueOf(names)
      const place = queue.findIndex((one) => one.name === name) + 1
      if (place === 0) return
      this.#checkSize(queue)
      const peers = queue.slice(0, place).filter(({ size }) => size === this.#size)
      this.arrivedAs = ((peers.length - 1) % this.#size) + 1
      if (peers.length < this.#size) return
      // In a rush, the waiter that completes the first group gets the first try.
      mayOpen ||= peers.length === this.#size
      try {
        if (mayOpen) await this.#open(session, peers.slice(0, this.#size), names, signal)
        else await backoff.wait(signal)
      } catch (error) {
        // Somebody has withdrawn, or another waiter was faster.
        if (codeOf(error) !== 'NO_NODE') throw error
      }
      mayOpen = !mayOpen
    }
  }

  async #open(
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
      // What fails here is left to a later group.
      void deleteIfOlder(session, path, nowMs - receiptMs).catch(() => undefined)
    }
  }

  #checkSize([first]: readonly Waiting[]): void {
    if (first === undefined || first.size === this.#size) return
    const message = `the size of barrier ${this.#path} is ${String(this.#size)} here, but others wait with ${String(first.size)}; pass the same size everywhere, or use another name`
    throw new CoordinationError('BAD_ARGUMENT', message, { path: this.#path })
  }

  /** Deletes its znode if it has one. Returns true if it has passed. */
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

  /** Returns true if it has a receipt, and begins to delete that. */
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
