/**
 * Carries out changes of several keys in one transaction, each exactly once. It reads the keys, plans, and commits with the
 * versions that it has read. Processes that change different keys do not wait for each other. A batch that loses a race
 * takes a ticket, and later batches of all processes let it pass.
 */
import type { Session } from '@conclave/core'
import { orAborted } from '../support/abort-signals.ts'
import { Backoff } from '../support/backoff.ts'
import { codeOf, isOutcomeUnknown } from '../support/error-codes.ts'
import { isConflict } from '../support/retry.ts'
import type { Lane } from '../support/write-queue.ts'
import { Turn } from '../value/turns.ts'
import { maxVictims } from './evictor.ts'
import {
  answer,
  Plan,
  removeExpired,
  type Job,
  type KeyPlan,
  type Lack,
  type Room,
} from './plan.ts'
import { sign, wasApplied } from './receipt.ts'
import { noSize } from './size.ts'
import type { BatchReading, Store } from './store.ts'

const afterConflict = { fromMs: 1, upToMs: 100 }
/** The time of an attempt says how long others wait for a ticket. One that has lasted through an election says nothing. */
const maxAttemptMs = 300

/** The changes of each key, by the path of its entry, in the order of their calls. */
export type Jobs = Map<string, Set<Job>>

type SendingLane = Pick<Lane<unknown, unknown>, 'onSending' | 'onAnswered'>

export class Batch {
  /** What is not answered yet. After `run`, the keys that did not fit. */
  jobs: Jobs
  /** True if it has waited for a quorum, and so has let the event loop turn. */
  hasWaited = false
  readonly #store: Store
  readonly #lane: SendingLane
  /** The entries that the present plan drops to make room. Their own changes wait for the next batch. */
  #victims: Jobs = new Map()
  #isSynced = false
  #hasSearched = false

  constructor(store: Store, jobs: Jobs, lane: SendingLane) {
    this.#store = store
    this.#lane = lane
    this.jobs = jobs
  }

  /** Answers the calls. */
  async run(session: Session, signal: AbortSignal): Promise<void> {
    const { host, layout, writerId, clock } = this.#store
    const backoff = new Backoff(afterConflict, host.clock, host.entropy)
    const turn = new Turn(session, layout.turns, writerId, host.clock)
    try {
      for (let hasQueued = false; ;) {
        const beganMs = clock.localMs
        const { plan, reading } = await orAborted(this.#plan(session), signal)
        this.#answer(plan.unwritten)
        if (plan.written.length === 0) return
        if (!hasQueued && turn.isDue(reading.tickets.numChildren)) {
          await (turn.isDue(0) ? turn.wait(signal) : turn.letPass(reading.tickets.pzxid, signal))
          hasQueued = true
          continue
        }
        if (await host.commits.pass(1, () => this.#commit(session, plan, reading, turn, signal)))
          return
        hasQueued = false
        const attemptMs = Math.min(clock.localMs - beganMs, maxAttemptMs)
        if (!turn.onLost(attemptMs)) await backoff.wait(signal)
      }
    } finally {
      turn.leave()
    }
  }

  /** Reads and plans, and again after it has got what the plan lacks. */
  async #plan(session: Session): Promise<{ plan: Plan; reading: BatchReading }> {
    const { name, clock } = this.#store
    this.#victims = new Map()
    for (let isProven = false; ;) {
      const jobs = this.#withVictims()
      const reading = await this.#store.read(session, [...jobs.keys()], roomOf(this.jobs))
      const { provenMs, earliestMs, latestMs } = clock
      const doubted: number[] = []
      const hasPassed = (ms: number): boolean => {
        if (ms > provenMs && ms <= latestMs) doubted.push(ms)
        return ms <= provenMs
      }
      const time = { provenMs, earliestMs, hasPassed }
      let plan = new Plan(name, jobs, reading, time)
      if (plan.lack !== undefined && (await this.#maybeEvict(session, plan.lack))) continue
      // The table has no other entry, whatever size was read.
      if (plan.lack?.spared.length === 1) {
        plan = new Plan(name, jobs, { ...reading, size: noSize }, time)
      }
      if (plan.full !== undefined && (await this.#maybeMakeRoom(session))) continue
      this.#store.fullness.onPlan(plan, reading.size)
      if (doubted.length > 0 && !isProven) {
        await clock.probe(session)
        isProven = true
      } else if (plan.needsSync && !this.#isSynced) await session.sync()
      else return { plan, reading }
      this.#isSynced = true
      this.#onAnswer()
    }
  }

  #withVictims(): Jobs {
    const victims = this.#victims
    if (victims.size === 0) return this.jobs
    return new Map([...victims, ...[...this.jobs].filter(([path]) => !victims.has(path))])
  }

  /** Adds victims. Returns false if there are no more, or no more fit into one write. */
  async #maybeEvict(session: Session, lack: Lack): Promise<boolean> {
    const maxCount = maxVictims - this.#victims.size
    const chosen = maxCount > 0 ? await this.#store.evictor.choose(session, lack, maxCount) : []
    for (const { path, change } of chosen) {
      this.#victims.set(path, new Set([{ change, call: undefined }]))
    }
    return chosen.length > 0
  }

  /** Puts the removal of expired keys before the changes. Returns false if there are none. */
  async #maybeMakeRoom(session: Session): Promise<boolean> {
    if (this.#hasSearched) return false
    this.#hasSearched = true
    const paths = await this.#store.findExpired(session)
    const removal = { change: removeExpired, call: undefined }
    this.jobs = new Map([...paths.map((path) => [path, new Set([removal])] as const), ...this.jobs])
    return paths.length > 0
  }

  /** Returns false if another attempt is necessary. */
  async #commit(
    session: Session,
    plan: Plan,
    { receipt }: BatchReading,
    turn: Turn,
    signal: AbortSignal,
  ): Promise<boolean> {
    const keys = plan.written
    // A call that was cancelled since the plan was told that it has no effect.
    if (keys.some(({ answers }) => answers.some(({ call }) => call?.isSettled))) return false
    const { clock } = this.#store
    const txn = session.txn()
    sign(txn, receipt, plan.growth)
    plan.addTo(txn)
    turn.endWith(txn)
    const calls = keys.flatMap(({ answers }) => answers.flatMap(({ call }) => call ?? []))
    this.#lane.onSending(calls, async (later) => {
      if (await wasApplied(this.#store.dependenciesOf(later), receipt)) this.#answer(keys)
    })
    const sentMs = clock.localMs
    try {
      const [signed] = (await txn.commit({ signal })).results
      if (signed?.type === 'set') clock.onWritten(session, signed.stat.mtime, sentMs)
      turn.onWrite('none')
      this.#onAnswer()
      this.#answer(keys)
      return true
    } catch (error) {
      if (isOutcomeUnknown(error) || codeOf(error) === 'NO_NODE') turn.onWrite('unknown')
      if (!isConflict(error)) throw error
      this.#lane.onAnswered()
      return false
    }
  }

  #answer(keys: readonly KeyPlan[]): void {
    for (const key of keys) {
      if (!this.#victims.has(key.path)) this.jobs.delete(key.path)
      this.#store.evictor.forget(key.path)
      answer(key)
    }
  }

  #onAnswer(): void {
    this.hasWaited = true
    this.#store.host.patience.onAnswer()
  }
}

/** Returns the lowest limits of these changes. */
function roomOf(jobs: Jobs): Room {
  const lowest = { maxKeys: Infinity, maxBytes: Infinity }
  for (const ofKey of jobs.values()) {
    for (const { change } of ofKey) {
      lowest.maxKeys = Math.min(lowest.maxKeys, change.adds?.room.maxKeys ?? Infinity)
      lowest.maxBytes = Math.min(lowest.maxBytes, change.adds?.room.maxBytes ?? Infinity)
    }
  }
  return lowest
}
