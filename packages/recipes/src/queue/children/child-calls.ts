/** Implements `run` and `runAll` for one run of a parent. format/family.ts has what they store, and courier.ts wakes the parent. */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Session } from '@conclave/core'
import { parentOf } from '@conclave/core/internal'
import { housekeeping } from '../../support/calls/binding.ts'
import { ensureZnode } from '../../support/writes/retry.ts'
import { maxValueBytes, type CheckedJob } from '../arguments.ts'
import {
  familyLimits,
  formatOutcome,
  parseFamily,
  parseOutcome,
  type ChildFailure,
  type Family,
} from '../format/family.ts'
import { idOf } from '../format/job-batch.ts'
import {
  entryOverheadBytes,
  errorKeyOf,
  isCancelDue,
  keyOf,
  logLimits,
  type StepLog,
} from '../format/step-log.ts'
import { cancellation } from '../life/errors.ts'
import { valueOf } from '../steps/arguments.ts'
import type { Call, Outcome } from '../steps/call.ts'
import { logOf } from '../steps/changes.ts'
import { maxPathsPerRead, readSaved, type Entry } from '../steps/log-copy.ts'
import type { Decision, Ending } from '../steps/parked-calls.ts'
import { outcomeIn, postponedMs, type Beginning, type Run } from '../steps/run.ts'
import { rebuilt, type SavedError } from '../steps/saved-error.ts'
import { refusal } from '../steps/step-calls.ts'
import { inSendSpan } from '../traces.ts'
import { nextPartOf } from '../writing/writer.ts'
import { checkChildren, type CheckedChildren, type Children } from './arguments.ts'
import { addChildren, beginFamily } from './changes.ts'

/** A parent needs a time at which it is due, although the courier wakes it. */
const lookEveryMs = 86_400_000
/** The buckets of families that are known to exist. */
const knownBuckets = new WeakMap<Session, Map<string, Promise<void>>>()

/** A call whose family has no outcome in the log yet. */
interface OpenFamily extends CheckedChildren {
  readonly call: Call
  readonly isOne: boolean
  /** The index of its first entry, and its name. */
  readonly index: number
  readonly name: string
  readonly failure: ChildFailure | undefined
  readonly inContext: <T>(fn: () => T) => T
}

/** The index of a family's first entry, and the number of its outcomes. */
type Extent = readonly [index: number, count: number]

export class ChildCalls {
  readonly #run: Run
  /** The families whose children are at work, and those of them that have to be read. */
  readonly #atWork = new Set<OpenFamily>()
  readonly #unread = new Set<OpenFamily>()
  #noticeCount: number

  constructor(run: Run) {
    this.#run = run
    this.#noticeCount = run.log.summary?.notices ?? 0
    run.parked.refresh = () => {
      const { notices = 0 } = run.log.summary ?? {}
      if (notices !== this.#noticeCount) for (const family of this.#atWork) this.#unread.add(family)
      this.#noticeCount = notices
      return this.#unread.size === 0 ? undefined : () => this.#readFamilies()
    }
  }

  /** Returns how a call begins and finishes. */
  kindOf(name: unknown, children: Children) {
    const { log, calls, host, owner } = this.#run
    const key = typeof name === 'string' ? keyOf('run', name) : ''
    // The caller may change the data as soon as the call returns.
    const check = () => checkChildren(children, key, host.owner.state, owner.claim.job)
    const checked = log.outcomeOf(key) === undefined ? attempted(check) : check
    return {
      begin: (call: Call) => this.#begin(call, calls.check(checked), children.isOne),
      finish: (call: Call, entry: Entry) =>
        calls.finishAfter(call, this.#outcomeOf(call, entry, children.isOne)),
    }
  }

  async #begin(call: Call, checked: CheckedChildren, isOne: boolean): Promise<void> {
    const [run, { log, host, owner }] = [this.#run, this.#run]
    const { layout } = host.owner.state
    const [begun, forgotten] = [log.copy.get(call.key), log.lastOutcomeOf(call.key)]
    const failure = isOne && forgotten ? (valueOf(forgotten.value) as SavedError) : undefined
    const inContext = AsyncLocalStorage.snapshot()
    const follow = ({ index }: Entry): void => {
      const family = {
        ...checked,
        call,
        isOne,
        index,
        name: this.#nameOf(index),
        failure,
        inContext,
      }
      this.#unread.add(family)
      this.#park(family, lookEveryMs)
    }
    // The only child of a `run` gets a new family when its error is forgotten.
    if (begun !== undefined && (failure === undefined || begun.index > (forgotten as Entry).index))
      return follow(begun)
    const make = (): Beginning => {
      const family: Family = {
        parentQueue: layout.znodeName,
        queue: checked.target.state.layout.znodeName,
        parentId: idOf(owner.claim),
        count: checked.jobs.length,
        added: 0,
        batches: [],
      }
      return { value: undefined, edit: beginFamily(layout, family), format: 'now' }
    }
    await this.#ensureBucket()
    await run.begin(call, make, follow)
  }

  #park(family: OpenFamily, waitMs: number): void {
    const resume = (): Promise<void> => {
      this.#unread.add(family)
      this.#park(family, lookEveryMs)
      return Promise.resolve()
    }
    this.#atWork.add(family)
    const dueMs = this.#run.deadlineIn(waitMs)
    this.#run.parked.park(family.call, { dueMs, resume, onCancel: () => undefined })
  }

  async #readFamilies(): Promise<void> {
    const { host, owner, log, calls } = this.#run
    const { state } = host.owner
    const families = [...this.#unread]
    this.#unread.clear()
    const paths = families.map(({ name }) => state.layout.family(name))
    const found = await readSaved(state, owner.claim.workerSession.session, paths)
    const follow = async (family: OpenFamily, at: number): Promise<void> => {
      const { data, stat } = found[at] as (typeof found)[number]
      const { added, count } = parseFamily(data)
      const isAdding = added < count && !isCancelDue(log.summary)
      if (isAdding && family.jobs.length !== count) {
        const why = `has ${family.jobs.length} jobs, but had ${count} when it began: build the list from the results of steps`
        throw calls.refuse(refusal(family.call.step, why))
      }
      if (isAdding && (await this.#add(family, added))) return
      if (stat.numChildren >= added) await this.#onEnded(family, added, count)
    }
    // One after the other, the adds would each take a commit.
    const settled = await Promise.allSettled(families.map(follow))
    for (const one of settled) if (one.status === 'rejected') throw one.reason
  }

  /** Adds the children from number `from` on, as far as their queue has room. Returns false if the family is cancelled. */
  async #add(family: OpenFamily, from: number): Promise<boolean> {
    const { host, owner } = this.#run
    const { target, jobs, name, failure } = family
    const depth = (owner.claim.job.parent?.depth ?? 0) + 1
    const maxBytes = maxOutcomeBytesOf(jobs.length)
    let isWanted = true
    const send = async (traced: readonly CheckedJob[]): Promise<number> => {
      let next = from
      while (next < jobs.length) {
        const first = next
        const part = nextPartOf(traced, first - from).map((job, at) => {
          const parent = { family: name, number: first + at, maxBytes, depth }
          return { ...job, terms: { ...job.terms, parent } }
        })
        const change = addChildren(target.state.layout, {
          family: name,
          from: next,
          jobs: part,
          failure,
        })
        const result = await host.write(change, target.submitOwn)
        if (result === 'oldFormat') {
          host.reportOldFormat(family.call.key)
          this.#park(family, postponedMs)
        }
        // After an add of this call, the notice of the cancellation makes it read the family again.
        isWanted = result !== 'unwanted' || next > from
        if (typeof result === 'string' || result <= next) break
        next = result
        target.noWorkerWarning.onAdded()
      }
      return next - from
    }
    await family.inContext(() => inSendSpan(target.state.name, jobs.slice(from), send))
    return isWanted
  }

  /** Notes that no child of a family is at work, and none will be added. */
  async #onEnded(family: OpenFamily, added: number, count: number): Promise<void> {
    const { call, index, isOne } = family
    const { log, parked } = this.#run
    const { outcomes, ms } = await this.#readOutcomes([index, added], count)
    const bytes = outcomes.reduce((sum, { length }) => sum + length + entryOverheadBytes, 0)
    const edit = (before: StepLog): StepLog => ({
      ...before,
      childBytes: (before.childBytes ?? 0) + bytes,
    })
    const failed = withMissing(outcomes, count).map(parseOutcome).find(isFailure)
    const ending: Decision =
      isOne && failed ? { ms, edit, error: failed } : { ms, edit, value: [index, added] }
    const cancelled: Ending = {
      edit,
      error: { ...(isOne ? failed : { family: [index, added] }), error: cancellation },
    }
    this.#atWork.delete(family)
    parked.park(call, {
      dueMs: 0,
      // Otherwise the cancellation would hit the first step of the compensation for this failure.
      decide: () => (failed && isCancelDue(log.summary) ? undefined : ending),
      onCancel: () => cancelled,
    })
  }

  async #outcomeOf(call: Call, entry: Entry, isOne: boolean): Promise<Outcome> {
    const isError = entry.key === errorKeyOf(call.key)
    const value = valueOf(entry.value)
    const extent = isError ? (value as SavedError).family : (value as Extent)
    const outcome = outcomeIn(call, entry)
    if (extent === undefined) return outcome
    const outcomes = await this.#outcomesOf(extent)
    const settled = (): PromiseSettledResult<unknown>[] =>
      outcomes
        .map(parseOutcome)
        .map((one) =>
          isFailure(one)
            ? { status: 'rejected', reason: rebuilt(one, call.step) }
            : { status: 'fulfilled', value: valueOf(one) },
        )
    if (isError)
      return {
        ...outcome,
        read: () => Object.assign(outcome.read() as Error, { outcomes: settled() }),
      }
    return {
      ...outcome,
      read: isOne ? () => (settled()[0] as PromiseFulfilledResult<unknown>).value : settled,
    }
  }

  async #outcomesOf(extent: Extent): Promise<readonly Uint8Array[]> {
    const { host, owner, log } = this.#run
    const name = this.#nameOf(extent[0])
    const known = log.copy.families.get(name)
    if (known !== undefined) return known
    const { state } = host.owner
    const [found] = await readSaved(state, owner.claim.workerSession.session, [
      state.layout.family(name),
    ])
    await this.#readOutcomes(extent, parseFamily((found as { data: Uint8Array }).data).count)
    return log.copy.families.get(name) as readonly Uint8Array[]
  }

  /** Reads the outcomes of the children that were added, of `count` in all. `ms` is the time of the last. */
  async #readOutcomes([index, added]: Extent, count: number) {
    const { host, owner, log } = this.#run
    const { state } = host.owner
    const name = this.#nameOf(index)
    const paths = Array.from({ length: added }, (_, at) => state.layout.family(`${name}/${at}`))
    const countPerRead = Math.min(
      maxPathsPerRead,
      Math.floor(logLimits.bytes / maxOutcomeBytesOf(count)),
    )
    const found = await readSaved(state, owner.claim.workerSession.session, paths, countPerRead)
    const outcomes = found.map(({ data }) => data)
    log.copy.families.set(name, withMissing(outcomes, count))
    return { outcomes, ms: found.reduce((ms, { stat }) => Math.max(ms, stat.ctime), 0) }
  }

  #nameOf(index: number): string {
    return `${this.#run.log.summary?.name ?? ''}/${index}`
  }

  #ensureBucket(): Promise<void> {
    const { host, owner, log } = this.#run
    const [{ state }, { session }] = [host.owner, owner.claim.workerSession]
    const path = parentOf(state.layout.family((log.summary ?? logOf(owner.claim)).name))
    const known = knownBuckets.getOrInsertComputed(session, () => new Map())
    return known.getOrInsertComputed(path, () =>
      housekeeping(() => ensureZnode(state.dependenciesIn(session), path)).catch(
        (error: unknown) => {
          known.delete(path)
          throw error
        },
      ),
    )
  }
}

function maxOutcomeBytesOf(count: number): number {
  return Math.min(maxValueBytes, Math.floor(familyLimits.bytes / count))
}

function isFailure(outcome: Uint8Array | ChildFailure): outcome is ChildFailure {
  return !(outcome instanceof Uint8Array)
}

/** The children that a cancellation has kept from being added count as cancelled. */
function withMissing(outcomes: readonly Uint8Array[], count: number): Uint8Array[] {
  const missing = formatOutcome({ error: cancellation })
  return Array.from({ length: count }, (_, at) => outcomes[at] ?? missing)
}

/** Calls a function now, and returns one that gives its result, or throws its error. */
function attempted<T>(fn: () => T): () => T {
  try {
    const result = fn()
    return () => result
  } catch (error) {
    return () => {
      throw error
    }
  }
}
