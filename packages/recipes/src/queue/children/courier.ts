/**
 * Looks after the families of an app, in each process that has a worker. It wakes a parent whose children have ended, cancels the
 * children that nobody waits for, and deletes their family. It goes only by what is stored, so all of that is safe to repeat.
 *
 * It acts at once on the writes of its own process. On those of others it acts a little later, and then mostly finds nothing to do.
 */
import { CoordinationError, type ReadResult, type Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { link, type LinkedSignal } from '../../support/abort-signals.ts'
import { housekeeping } from '../../support/calls/binding.ts'
import { findEach } from '../../support/calls/find-each.ts'
import { codeOf, ignoring } from '../../support/error-codes.ts'
import { Wakeup } from '../../support/wakeup.ts'
import { isConflict, isTransient } from '../../support/writes/retry.ts'
import { homeOf, isUnwanted, parseFamily, parseHome, type Family } from '../format/family.ts'
import type { QueueState } from '../queue-state.ts'
import type { ChildTarget } from './arguments.ts'
import { cancelChildren, tellParent } from './changes.ts'

const foreignDelayMs = 250
const pauseMs = 1_000
const namesPerRound = 100
const changesAtOnce = 128
const deletesPerTxn = 1_000
/** A gap costs a scan of all families. */
const highWaterMark = 100_000

/** Returns the queue whose znode has this name, in the app of `sibling`. */
export type QueueFinder = (sibling: QueueState, znodeName: string) => ChildTarget

/** Keeps one courier running while the app has a worker. */
export class Couriers {
  readonly #queueOf: QueueFinder
  #current: { readonly courier: Courier; readonly workers: Set<LinkedSignal> } | undefined

  constructor(queueOf: QueueFinder) {
    this.#queueOf = queueOf
  }

  /** Notes a worker of a queue that can have parents or children, until `over` aborts. Repeated calls count once. */
  serve(state: QueueState, session: Session, over: LinkedSignal): void {
    if (over.aborted || this.#current?.workers.has(over) === true) return
    if (this.#current?.courier.session !== session || this.#current.courier.over.aborted)
      this.#current = { courier: new Courier(state, session, this.#queueOf), workers: new Set() }
    const { courier, workers } = this.#current
    if (workers.add(over).size === 1) housekeeping(() => courier.start())
    over.onRelease(
      () => workers.delete(over) && workers.size === 0 && courier.over.abort(undefined),
    )
  }

  /** Notes the paths of records that this process has written. */
  onWritten(paths: Iterable<string>): void {
    for (const path of paths) this.#current?.courier.note(path, 0)
  }
}

class Courier {
  readonly session: Session
  readonly over: LinkedSignal
  readonly #state: QueueState
  readonly #queueOf: QueueFinder
  readonly #wakeup: Wakeup
  /** The names of the homes and families to look at now, and of those to look at from a local time on, the earliest first. */
  readonly #due = new Set<string>()
  readonly #later = new Map<string, number>()

  constructor(state: QueueState, session: Session, queueOf: QueueFinder) {
    this.session = session
    this.over = link(session.alive)
    this.#state = state
    this.#queueOf = queueOf
    this.#wakeup = new Wakeup(state.timers)
    this.over.onRelease(this.#wakeup.wake)
  }

  start(): void {
    for (const loop of [() => this.#watch(), () => this.#round()]) void this.#repeat(loop)
  }

  note(path: string, delayMs: number): void {
    const name = this.#state.layout.familyAt(path)
    if (name === undefined || this.over.aborted) return
    if (delayMs === 0) this.#due.add(name)
    else if (!this.#later.has(name)) this.#later.set(name, this.#state.clock.localMs + delayMs)
    else return
    this.#wakeup.wake()
  }

  async #repeat(task: () => Promise<void>): Promise<void> {
    const { over } = this
    while (!over.aborted) {
      try {
        await task()
      } catch (cause) {
        if (over.wasAborted || this.session.alive.aborted) return
        const message = `this process cannot wake the parents of finished jobs, or cancel their children, and tries again each second: ${messageOf(cause)}`
        if (!isTransient(cause) && !this.#state.host.sessions.closing.aborted)
          this.#state.notify(
            'courier',
            new CoordinationError(codeOf(cause) ?? 'ABORTED', message, { cause }),
          )
        await this.#state.timers.sleep(pauseMs, over.signal).catch(() => undefined)
      }
    }
  }

  /** Returns after a gap. */
  async #watch(): Promise<void> {
    const [{ session }, { families }] = [this, this.#state.layout]
    const watching = link(this.over)
    const options = { depth: 'subtree', signal: watching.signal } as const
    try {
      const changes = session.watch(families, { ...options, highWaterMark })
      await session.sync({ signal: watching.signal })
      const scan = async (): Promise<void> => {
        for await (const { path } of session.scan(families, options))
          this.note(path, foreignDelayMs)
      }
      await scan().catch(ignoring('NO_NODE'))
      for await (const change of changes) {
        if (change.type === 'gap') return
        this.note(change.path, foreignDelayMs)
      }
      // The session is about to end.
      await this.#state.timers.sleep(pauseMs, watching.signal)
    } finally {
      watching.abort(undefined)
    }
  }

  /** Looks at some of the names that are due, or waits for one. */
  async #round(): Promise<void> {
    const { layout, clock } = this.#state
    const { localMs } = clock
    for (const [name, dueMs] of this.#later) {
      if (dueMs > localMs) break
      this.#later.delete(name)
      this.#due.add(name)
    }
    const names = this.#due.values().take(namesPerRound).toArray()
    if (names.length === 0) {
      const waitMs = (this.#later.values().next().value ?? Infinity) - localMs
      await this.#wakeup.wait(this.#state.timers.now() + Math.ceil(waitMs))
      return
    }
    for (const name of names) this.#due.delete(name)
    try {
      const paths = names.flatMap((name) => [name, homeOf(name)]).map((name) => layout.family(name))
      const found = await findEach(this.session, paths)
      const tend = (name: string, at: number): Promise<void> =>
        this.#tend(name, found[2 * at], found[2 * at + 1]).catch((error: unknown) => {
          if (!isConflict(error)) throw error
          this.note(layout.family(name), foreignDelayMs)
        })
      await Promise.all(names.map(tend))
    } catch (error) {
      for (const name of names) this.#due.add(name)
      throw error
    }
  }

  async #tend(
    name: string,
    znode: ReadResult | undefined,
    home: ReadResult | undefined,
  ): Promise<void> {
    if (home === undefined) return
    if (znode === undefined || !name.includes('/'))
      return this.#tendHome(homeOf(name), home, znode !== undefined)
    const [family, wanted] = [parseFamily(znode.data), parseHome(home.data)]
    if (znode.stat.numChildren < family.added) {
      if (isUnwanted(wanted, name) && family.cancelled !== family.added)
        await this.#cancel(name, family, znode)
    } else if (wanted.isClosed === true) await this.#delete(name, family, znode)
    else if (family.added > 0 && family.told !== family.added) {
      const parents = this.#queueOf(this.#state, family.parentQueue)
      await parents.submitOwn(tellParent(parents.state.layout, name, family))
    }
  }

  /** A change of a home concerns all its families. */
  async #tendHome(name: string, { data, stat }: ReadResult, hasChanged: boolean): Promise<void> {
    const path = this.#state.layout.family(name)
    const { isClosed, cancelledBelow } = parseHome(data)
    if (isClosed === true && stat.numChildren === 0) await this.session.delete(path)
    else if (hasChanged && (isClosed ?? cancelledBelow) !== undefined)
      for (const index of await this.session.children(path)) this.note(`${path}/${index}`, 0)
  }

  async #cancel(name: string, family: Family, { stat: { version } }: ReadResult): Promise<void> {
    const { submitOwn } = this.#queueOf(this.#state, family.queue)
    for (let from = 0; from < family.batches.length; from += changesAtOnce) {
      const some = family.batches.slice(from, from + changesAtOnce)
      await Promise.all(some.map((batch) => submitOwn(cancelChildren(name, batch))))
    }
    const text = JSON.stringify({ ...family, cancelled: family.added })
    await this.session.set(this.#state.layout.family(name), text, { version })
  }

  /** A family that is partly deleted counts as one without children. The version check keeps out a late add. */
  async #delete(name: string, family: Family, { stat }: ReadResult): Promise<void> {
    const path = this.#state.layout.family(name)
    const outcomes = await this.session.children(path)
    for (let { version } = stat, isLast = false; !isLast; version += 1) {
      const txn = this.session.txn()
      for (const one of outcomes.splice(0, deletesPerTxn)) txn.delete(`${path}/${one}`)
      isLast = outcomes.length === 0
      if (isLast) txn.delete(path, version)
      else txn.set(path, JSON.stringify({ ...family, added: 0 }), version)
      await txn.commit()
    }
    this.note(path, 0)
  }
}
