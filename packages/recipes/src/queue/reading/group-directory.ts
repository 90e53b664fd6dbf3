/**
 * Knows the batches and the size of each group, so that a call for one group need not read the others. Nothing of that is stored:
 * the first call scans the queue, and a watch keeps the result current until nobody has asked for some time.
 */
import type { Session, Watch } from '@conclave/core'
import { after, link, orAborted, type LinkedSignal } from '../../support/abort-signals.ts'
import { housekeeping } from '../../support/calls/binding.ts'
import { parseBatch, sharesData, weightOf, type Job, type JobBatch } from '../format/job-batch.ts'
import { isHistory } from '../life/phase.ts'
import type { QueueState } from '../queue-state.ts'
import { forEachBatch } from './batches.ts'
import { RulesCopy } from './group-rules.ts'

const idleMs = 600_000
/** A gap costs a read of all batches. */
const highWaterMark = 100_000
/** The jobs without a group are listed under this name, which no group can have. */
export const noGroup = ''

export interface GroupContent {
  readonly batches: Set<string>
  /** The size of its jobs, without the history. */
  bytes: number
}

/** What the directory knows at one moment. */
export interface GroupView {
  readonly groups: ReadonlyMap<string, GroupContent>
  readonly rules: RulesCopy
}

/** Returns what a job counts against the cap of its group. History gives way, and so counts nothing. */
export function groupWeightOf(job: Job): number {
  return isHistory(job) ? 0 : weightOf(job) + (sharesData(job) ? job.size : 0)
}

export class GroupDirectory {
  readonly #state: QueueState
  #copy: DirectoryCopy | undefined

  constructor(state: QueueState) {
    this.#state = state
  }

  /** Returns a view with all changes that the session has seen. */
  async view(session: Session, signal: AbortSignal): Promise<GroupView> {
    for (;;) {
      if (this.#copy?.session !== session || this.#copy.over.aborted)
        this.#copy = this.#state.host.sessions.detached(() =>
          housekeeping(() => new DirectoryCopy(this.#state, session)),
        )
      const copy = this.#copy
      if (await orAborted(copy.caughtUp(), signal)) return copy
    }
  }
}

/** The directory in one session, until a gap of its watch. */
class DirectoryCopy implements GroupView {
  readonly session: Session
  readonly over: LinkedSignal
  readonly groups = new Map<string, GroupContent>()
  rules = new RulesCopy()
  readonly #state: QueueState
  readonly #changes: Watch
  /** The size of each group in each batch. */
  readonly #batches = new Map<string, ReadonlyMap<string, number>>()
  readonly #following: Promise<void>
  /** Set while a caller waits for the next change to be taken in. */
  #progress: PromiseWithResolvers<void> | undefined
  #isLoaded = false
  #usedMs: number

  constructor(state: QueueState, session: Session) {
    this.session = session
    this.over = link(session.alive)
    this.#state = state
    this.#usedMs = state.clock.localMs
    const { signal } = this.over
    this.#changes = session.watch(state.layout.jobs, { depth: 'subtree', signal, highWaterMark })
    this.#following = this.#follow().finally(() => {
      this.over.abort(undefined)
      this.#progress?.resolve()
    })
    this.#following.catch(() => undefined)
    this.#endIfIdle()
  }

  /** Returns false if the copy has ended, and a new one is needed. */
  async caughtUp(): Promise<boolean> {
    this.#usedMs = this.#state.clock.localMs
    while (!this.over.aborted && (!this.#isLoaded || this.#changes.isAwaited === false))
      await (this.#progress ??= Promise.withResolvers()).promise
    if (!this.over.aborted) return true
    await this.#following
    this.session.alive.throwIfAborted()
    return false
  }

  async #follow(): Promise<void> {
    const [{ session }, { layout, host }, { signal }] = [this, this.#state, this.over]
    await session.sync({ signal })
    this.rules = await RulesCopy.read(session, layout, { signal })
    await forEachBatch(session, layout, { clock: host.sessions.clock, signal }, (batch) =>
      this.#set(batch.name, batch),
    )
    this.#isLoaded = true
    for (;;) {
      const next = this.#changes.next()
      this.#progress?.resolve()
      this.#progress = undefined
      const { value: change } = await next
      if (change === undefined || change.type === 'gap') return
      const name = layout.batchAt(change.path)
      if (name === undefined) this.rules.onWatched(layout.groupsNameAt(change.path) ?? '', change)
      else
        this.#set(
          name,
          change.type === 'deleted' ? undefined : parseBatch(name, change.path, change),
        )
    }
  }

  #set(name: string, batch: JobBatch | undefined): void {
    for (const [group, bytes] of this.#batches.get(name) ?? []) {
      const content = this.groups.get(group) as GroupContent
      content.bytes -= bytes
      if (content.batches.delete(name) && content.batches.size === 0) this.groups.delete(group)
    }
    this.#batches.delete(name)
    if (batch === undefined) return
    const sizes = new Map<string, number>()
    for (const job of batch.jobs) {
      const { group = noGroup } = job
      sizes.set(group, (sizes.get(group) ?? 0) + groupWeightOf(job))
    }
    this.#batches.set(name, sizes)
    for (const [group, bytes] of sizes) {
      const content = this.groups.getOrInsertComputed(group, () => ({
        batches: new Set(),
        bytes: 0,
      }))
      content.batches.add(name)
      content.bytes += bytes
    }
  }

  #endIfIdle(): void {
    const { clock, timers } = this.#state
    const leftMs = this.#usedMs + idleMs - clock.localMs
    if (leftMs <= 0) this.over.abort(undefined)
    else after(timers, Math.ceil(leftMs), this.over, () => this.#endIfIdle())
  }
}
