/** Implements `run` and `runAll` for one run of a parent. format/family.ts has what they store, and courier.ts wakes the parent. */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Session } from '@conclave/core'
import { parentOf } from '@conclave/core/internal'
import { housekeeping } from '../../support/calls/binding.ts'
import { ensureZnode } from '../../support/writes/retry.ts'
import type { CheckedJob } from '../arguments.ts'
import {
  maxOutcomeBytesOf,
  parseFamily,
  parseOutcome,
  type ChildFailure,
  type Family,
} from '../format/family.ts'
import { idOf } from '../format/job-batch.ts'
import { errorKeyOf, isCancelDue, keyOf, type StepLog } from '../format/step-log.ts'
import { cancellation } from '../life/errors.ts'
import { valueOf } from '../steps/arguments.ts'
import type { Call, Outcome } from '../steps/call.ts'
import { logOf } from '../steps/changes.ts'
import { readSaved, type Entry } from '../steps/log-copy.ts'
import type { Decision, Ending } from '../steps/parked-calls.ts'
import { outcomeIn, postponedMs, type Beginning, type Run } from '../steps/run.ts'
import { rebuilt, type SavedError } from '../steps/saved-error.ts'
import { refusal } from '../steps/step-calls.ts'
import { inSendSpan } from '../traces.ts'
import { nextPartOf } from '../writing/writer.ts'
import { checkChildren, type CheckedChildren, type Children } from './arguments.ts'
import { addChildren, addFamily } from './changes.ts'
import { familyNameOf, isFailure, membersAfter, readOutcomes, type Member } from './outcomes.ts'

/** A parent needs a time at which it is due, although the courier wakes it. */
const lookEveryMs = 86_400_000
/** Nothing tells a parent that another's child has freed an id. It looks again after as long as it has waited, but at least this long. */
const minPauseMs = 1_000
/** The buckets of families that are known to exist. */
const knownBuckets = new WeakMap<Session, Map<string, Promise<void>>>()

/** A call that has no outcome in the log yet. */
interface OpenCall extends CheckedChildren {
  readonly call: Call
  readonly isOne: boolean
  readonly inContext: <T>(fn: () => T) => T
}

interface OpenFamily extends OpenCall {
  /** The index of its first entry, and its name. */
  readonly index: number
  readonly name: string
}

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

  /** Encodes the children of a call, and returns how that begins and finishes. */
  prepare(name: unknown, children: Children) {
    const { log, calls, host, owner } = this.#run
    const key = typeof name === 'string' ? keyOf('run', name) : ''
    // The caller may change the data as soon as the call returns.
    const check = () =>
      checkChildren(children, key, host.owner.state, owner.claim.job, log.copy.unadded.get(key))
    const checked = log.outcomeOf(key) === undefined ? attempted(check) : check
    return {
      begin: (call: Call) => this.#begin(call, calls.check(checked), children.isOne),
      finish: (call: Call, entry: Entry) =>
        calls.finishAfter(call, this.#outcomeOf(call, entry, children.isOne)),
    }
  }

  async #begin(call: Call, checked: CheckedChildren, isOne: boolean): Promise<void> {
    const open = { ...checked, call, isOne, inContext: AsyncLocalStorage.snapshot() }
    const begun = this.#run.log.copy.get(call.key)
    if (begun === undefined) await this.#beginFamily(open, { count: checked.jobs.length })
    else this.#follow(open, begun)
  }

  /** `bytes` are those of the earlier family. */
  async #beginFamily(
    open: OpenCall,
    fields: Pick<Family, 'count' | 'earlier'>,
    bytes = 0,
  ): Promise<void> {
    const { host, owner } = this.#run
    const { layout } = host.owner.state
    const family: Family = {
      parentQueue: layout.znodeName,
      queue: open.target.state.layout.znodeName,
      parentId: idOf(owner.claim),
      added: 0,
      batches: [],
      ...fields,
    }
    const make = (): Beginning => ({
      value: undefined,
      edit: (log, draft) => withChildBytes(addFamily(draft, layout, log, family), bytes),
      format: 'now',
    })
    await this.#ensureBucket()
    await this.#run.begin(open.call, make, (begun) => this.#follow(open, begun))
  }

  #follow(open: OpenCall, { index }: Entry): void {
    const family = { ...open, index, name: familyNameOf(this.#run, index) }
    this.#unread.add(family)
    this.#park(family, lookEveryMs)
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
    const { host, owner, log } = this.#run
    const { state } = host.owner
    const families = [...this.#unread]
    this.#unread.clear()
    const paths = families.map(({ name }) => state.layout.family(name))
    const found = await readSaved(state, owner.claim.workerSession.session, paths)
    const follow = async (family: OpenFamily, at: number): Promise<void> => {
      const { data, stat } = found[at] as (typeof found)[number]
      const stored = parseFamily(data)
      const isAdding = stored.added < stored.count && !isCancelDue(log.summary)
      if (isAdding && (await this.#add(family, stored, stat.ctime))) return
      if (stat.numChildren >= stored.added) await this.#onEnded(family)
    }
    // One after the other, the adds would each take a commit.
    const settled = await Promise.allSettled(families.map(follow))
    for (const one of settled) if (one.status === 'rejected') throw one.reason
  }

  /** Adds the children that a family lacks, as far as their queue has room. Returns false if it is cancelled. */
  async #add(family: OpenFamily, stored: Family, begunMs: number): Promise<boolean> {
    const { host, owner, log } = this.#run
    const [{ target, jobs, name, keys }, from] = [family, stored.added]
    const members = await this.#membersOf(family, stored)
    const depth = (owner.claim.job.parent?.depth ?? 0) + 1
    const maxBytes = maxOutcomeBytesOf(jobs.length)
    const failureOf = (number: number): ChildFailure | undefined => {
      const { failure } = members[number] as Member
      return (failure?.place ?? failure?.hasEffects) === undefined ? undefined : failure
    }
    const rivalHomes: string[] = []
    let isWanted = true
    const send = async (traced: readonly CheckedJob[]): Promise<number> => {
      let next = from
      while (next < members.length) {
        const first = next
        const part = nextPartOf(traced, first - from).map((job, at) => {
          const parent = { family: name, number: first + at, maxBytes, depth, keys }
          return { ...job, terms: { ...job.terms, parent } }
        })
        // A child that has run before is continued by a change of its own.
        const resumed = part.findIndex((_, at) => failureOf(first + at) !== undefined)
        const change = addChildren(target.state.layout, {
          family: name,
          from: first,
          jobs: resumed === -1 ? part : part.slice(0, Math.max(1, resumed)),
          failure: failureOf(first),
          rivalHomes,
        })
        const result = await host.write(change, target.submitOwn)
        if (typeof result === 'object') {
          rivalHomes.push(result.rivalHome)
          continue
        }
        if (result === 'idHeld') {
          const ageMs = this.#run.deadlineIn(0) - begunMs
          this.#park(family, Math.min(Math.max(ageMs, minPauseMs), postponedMs))
        } else if (result === 'oldFormat') {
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
    const missing = members.slice(from).map(({ at }) => jobs[at] as CheckedJob)
    const count = await family.inContext(() => inSendSpan(target.state.name, missing, send))
    if (count < missing.length) log.copy.unadded.set(family.call.key, jobs)
    else log.copy.unadded.delete(family.call.key)
    return isWanted
  }

  async #membersOf({ call, jobs, isOne }: OpenFamily, stored: Family): Promise<Member[]> {
    const { earlier } = stored
    const before = earlier === undefined ? undefined : await readOutcomes(this.#run, earlier, isOne)
    const count = before?.all.length ?? stored.count
    if (jobs.length !== count) {
      const why = `has ${jobs.length} jobs, but had ${count} when it began: build the list from the results of steps`
      throw this.#run.calls.refuse(refusal(call.step, why))
    }
    return before
      ? membersAfter(before.all, isOne)
      : jobs.map((_, at) => ({ at, failure: undefined }))
  }

  /** Notes that no child of a family is at work, and none will be added. */
  async #onEnded(family: OpenFamily): Promise<void> {
    const { call, index, isOne } = family
    const { log, parked } = this.#run
    const { all, ms, ...read } = await readOutcomes(this.#run, index, isOne)
    // An error that is forgotten has counted them already.
    const bytes = (log.lastOutcomeOf(call.key)?.index ?? -1) > index ? 0 : read.bytes
    this.#atWork.delete(family)
    const { length: count } = index < (log.summary?.retriedAt ?? 0) ? membersAfter(all, isOne) : []
    if (count > 0 && !isCancelDue(log.summary))
      return this.#beginFamily(family, { count, earlier: index }, bytes)
    const edit = (before: StepLog): StepLog => withChildBytes(before, bytes)
    const failed = all.map(parseOutcome).find(isFailure)
    const ending: Decision =
      isOne && failed ? { ms, edit, error: { error: failed.error } } : { ms, edit, value: index }
    const cancelled: Ending = {
      edit,
      error: { error: cancellation, ...(!isOne && { family: index }) },
    }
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
    const index = isError ? (value as SavedError).family : (value as number)
    const outcome = outcomeIn(call, entry)
    if (index === undefined) return outcome
    const { all } = await readOutcomes(this.#run, index, isOne)
    const settled = (): PromiseSettledResult<unknown>[] =>
      all
        .map(parseOutcome)
        .map((one) =>
          isFailure(one)
            ? { status: 'rejected', reason: rebuilt({ error: one.error }, call.step) }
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

function withChildBytes(log: StepLog, bytes: number): StepLog {
  return { ...log, childBytes: (log.childBytes ?? 0) + bytes }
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
