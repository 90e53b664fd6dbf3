/**
 * The control loop of one member (process) of a partitioner, in one session. It runs its assigned partitions. The
 * oldest member also computes the assignment.
 *
 * Invariant: no partition has two owners whose signals have not aborted. A member runs a callback only after writing
 * its id into the partition's owner znode. That write fails until the previous owner has either released the partition
 * (after its callback ended), or lost its session (after its signals aborted).
 *
 * A member whose callbacks all keep failing *withdraws*: it sets its weight to 0 for a while, so that other members
 * take over. A single bad partition does not move the healthy ones, and the last member with a weight never withdraws.
 */
import type { Session } from '@conclave/core'
import { onAbort } from '@conclave/runtime'
import { removedError, type Membership } from '../group/membership.ts'
import { link } from '../support/abort-signals.ts'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import type { Owner } from '../support/ownership/owner.ts'
import type { Problem } from '../support/problem.ts'
import { isConflict, isTransient } from '../support/writes/retry.ts'
import type { Supervisor } from '../support/ownership/supervisor.ts'
import { Wakeup } from '../support/wakeup.ts'
import { ZnodeView } from '../support/ownership/znode-view.ts'
import { Failures } from './failures.ts'
import { nextSteps, planOf, type OwnState } from './next-steps.ts'
import { PartitionRun } from './partition-run.ts'
import { PartitionWrites, type WrittenPartition } from './partition-writes.ts'
import { readState, type PartitionPaths, type PartitionState } from './partition-znodes.ts'
import { Backoffs } from './backoffs.ts'

/** Debounces changes, so that related changes are handled in one step. */
const gatherMs = 5
/** Delays the reassignment for a new member, so that members that start together cause only one. */
const joinPauseMs = 200
/** A member waits this long per older member before it writes the assignment itself. */
const standInMs = 1_000
/** The backoff after a conflict, if no change arrives before. */
const retryMs = 100
/** The backoff before a callback is restarted, if it has ended without being aborted. */
const partitionBackoff = { fromMs: 1_000, upToMs: 60_000 }
/** How long a withdrawal lasts. Kept long, because a member that returns takes partitions away from healthy ones. */
const withdrawalBackoff = { fromMs: 60_000, upToMs: 300_000 }

/** What a member works with. */
export interface PartitionMemberOptions {
  readonly session: Session
  readonly clock: Clock
  readonly entropy: Entropy
  readonly paths: PartitionPaths
  readonly membership: Membership
  /** The weight that the member has joined with. */
  readonly weight: number
  /** The names of the partitions, as elements of a path. */
  readonly partitions: ReadonlySet<string>
  /** Runs the function of a partition. */
  readonly work: (partition: string, owner: Owner) => Promise<void>
  /** Receives the errors of the functions, with the names that `nameOf` gives them. */
  readonly supervisor: Supervisor
  readonly nameOf: (partition: string) => string
}

export class PartitionMember {
  readonly #options: PartitionMemberOptions
  readonly #view: ZnodeView
  readonly #writes: PartitionWrites
  readonly #wakeup: Wakeup
  readonly #backoffs: Backoffs
  readonly #runs = new Map<string, PartitionRun>()
  readonly #failures: Failures
  readonly #withdrawals: Backoffs
  /** Why this member has withdrawn; `undefined` while it takes part. */
  #withdrawal: Problem | undefined
  /** When this member joined, or last ended a withdrawal. */
  #returnedMs: number
  #isLeaving = false
  /** When this member will write a new assignment; `undefined` if the current one needs no change. */
  #reassignAtMs: number | undefined
  #retryAtMs = Infinity

  constructor(options: PartitionMemberOptions) {
    const { session, clock, entropy, paths, membership } = options
    this.#options = options
    this.#view = new ZnodeView(session, paths.root, 'subtree')
    this.#writes = new PartitionWrites(session, paths, membership.id)
    this.#wakeup = new Wakeup(clock)
    this.#backoffs = new Backoffs(partitionBackoff, clock, entropy)
    this.#failures = new Failures(clock)
    this.#withdrawals = new Backoffs(withdrawalBackoff, clock, entropy)
    this.#returnedMs = clock.now()
  }

  /** The partitions whose functions run. */
  get running(): readonly string[] {
    return [...this.#runs.keys()]
  }

  /** The problem to report while this member's callbacks fail, or while it has withdrawn. */
  get problem(): Problem | undefined {
    return this.#withdrawal ?? this.#failures.problem
  }

  /**
   * Takes part until the signal aborts, then ends all functions and gives everything back. Rejects if the session ends,
   * after all functions have ended.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { session, clock } = this.#options
    const { wake } = this.#wakeup
    const ending = link()
    const viewing = link(ending.signal)
    this.#view.follow(ending.signal, wake).catch((error: unknown) => {
      viewing.abort(error)
      wake()
    })
    const release = onAbort(signal, () => this.#leave())
    if (signal.aborted) this.#leave()
    session.on('state', wake)
    try {
      while (!this.#isLeaving || this.#runs.size > 0) {
        await this.#wakeup.wait(this.#nextMs())
        await clock.sleep(gatherMs)
        viewing.signal.throwIfAborted()
        if (this.#view.hasRead) await this.#step()
      }
    } finally {
      session.off('state', wake)
      release()
      ending.abort(undefined)
      // Keep a write that is still in flight from starting a callback.
      this.#isLeaving = true
      this.#stopAll('this member no longer takes part')
      await Promise.all([...this.#runs.values()].map((run) => run.ended))
    }
  }

  /** Ends all functions, and lets the others take over each partition as soon as its function has ended. */
  #leave(): void {
    this.#isLeaving = true
    this.#stopAll('this member is leaving')
    // Weight 0 triggers a reassignment. If this write fails, the reassignment waits until the member has left.
    this.#options.membership.update({ weight: 0 }).catch(() => undefined)
    this.#wakeup.wake()
  }

  #stopAll(reason: string): void {
    for (const run of this.#runs.values()) run.stop(reason)
  }

  #nextMs(): number {
    const backoffEndMs = Math.min(this.#backoffs.nextEndMs(), this.#withdrawals.nextEndMs())
    return Math.min(this.#reassignAtMs ?? Infinity, this.#retryAtMs, backoffEndMs)
  }

  /** Reconciles once: stops and frees partitions that have moved away, and takes the newly assigned ones. */
  async #step(): Promise<void> {
    const { paths, membership, partitions, session } = this.#options
    this.#retryAtMs = Infinity
    const state = readState(paths, this.#view.znodes)
    if (!state.members.some(({ id }) => id === membership.id)) throw removedError(membership.path)
    if (!this.#isLeaving && (await this.#maybeChangeWeight(state))) return
    const own: OwnState = {
      id: membership.id,
      partitions,
      running: new Set(this.#runs.keys()),
      backingOff: this.#backoffs.current(),
      isLeaving: this.#isLeaving || this.#withdrawal !== undefined,
    }
    const { stop, lost, free, take } = nextSteps(state, own)
    for (const partition of stop) this.#runs.get(partition)?.stop('another member takes over')
    for (const partition of lost) {
      const reason = `somebody has deleted or replaced ${paths.owner(partition)}, which proved this ownership`
      this.#runs.get(partition)?.stop(reason)
    }
    // Take no partitions without a valid lease. The session's next state change wakes the loop.
    const certain = session.certain()
    await Promise.all([
      this.#maybeReassign(state, own),
      free.length > 0 &&
        this.#write(async () => this.#applyToView(await this.#writes.free(state, free))),
      take.length > 0 &&
        !certain.aborted &&
        this.#write(async () =>
          this.#startCallbacks(certain, await this.#writes.take(state, take)),
        ),
    ])
  }

  /** Withdraws this member, or ends its withdrawal. Returns true if it did either; `state` is then stale. */
  async #maybeChangeWeight(state: PartitionState): Promise<boolean> {
    const { membership, partitions, weight, clock } = this.#options
    const assigned = (state.assignment.get(membership.id) ?? []).filter((one) =>
      partitions.has(one),
    )
    const hasOthers = state.members.some((one) => one.id !== membership.id && one.weight > 0)
    this.#failures.keep(assigned)
    if (this.#withdrawal === undefined) {
      if (!hasOthers || !this.#failures.keepFailing(assigned)) return false
      this.#withdrawal = this.#failures.problem
      this.#withdrawals.start(membership.id, this.#returnedMs)
    } else {
      if (hasOthers && this.#withdrawals.current().size > 0) return false
      this.#withdrawal = undefined
      this.#returnedMs = clock.now()
      this.#failures.keep([])
      this.#backoffs.clear()
    }
    const details = { weight: this.#withdrawal === undefined ? weight : 0 }
    await this.#write(() => membership.update(details))
    return true
  }

  /** Writes a new assignment if one is needed, after a delay that lets older members write it first. */
  async #maybeReassign(state: PartitionState, own: OwnState): Promise<void> {
    const plan = planOf(state, own)
    if (plan === undefined) {
      this.#reassignAtMs = undefined
      return
    }
    const nowMs = this.#options.clock.now()
    const atMs = nowMs + plan.rank * standInMs + (plan.isUrgent ? 0 : joinPauseMs)
    this.#reassignAtMs = Math.min(this.#reassignAtMs ?? Infinity, atMs)
    if (this.#reassignAtMs > nowMs) return
    this.#reassignAtMs = undefined
    await this.#write(async () => {
      const znode = await this.#writes.assign(state, plan.assignment)
      this.#view.note(this.#options.paths.assignment, znode)
    })
  }

  /** Runs a write. After a conflict the view is out of date: then the next step decides again. */
  async #write(write: () => Promise<void>): Promise<void> {
    try {
      await write()
      this.#wakeup.wake()
    } catch (error) {
      if (this.#options.session.alive.aborted || !(isConflict(error) || isTransient(error)))
        throw error
      this.#retryAtMs = this.#options.clock.now() + retryMs
    }
  }

  #applyToView(written: readonly WrittenPartition[]): void {
    for (const { path, znode } of written) this.#view.note(path, znode)
  }

  #startCallbacks(certain: AbortSignal, taken: readonly WrittenPartition[]): void {
    this.#applyToView(taken)
    // Start nothing. The next `#step` frees these partitions, or takes them again once the lease is valid.
    if (this.#isLeaving || certain.aborted) return
    const { session, work, supervisor, nameOf, clock } = this.#options
    for (const { partition, path, znode } of taken) {
      const beganMs = clock.now()
      const name = nameOf(partition)
      const run = new PartitionRun(
        certain,
        { path, stat: znode.stat },
        { session, supervisor, name },
        (owner) => work(partition, owner),
      )
      this.#runs.set(partition, run)
      this.#failures.onBegun(partition)
      void run.ended.then((result) => {
        this.#runs.delete(partition)
        this.#failures.onEnded(partition, result)
        if (result.isEarly) this.#backoffs.start(partition, beganMs)
        this.#wakeup.wake()
        if (result.failure !== undefined) supervisor.onError(result.failure.error, name)
      })
    }
  }
}
