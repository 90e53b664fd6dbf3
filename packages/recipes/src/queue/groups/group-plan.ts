/** The groups' part of a worker's plan: whose jobs it claims, and the fences and windows that it writes for them. */
import type { Stat } from '@conclave/core'
import type { Job } from '../format/job-batch.ts'
import { formatWindow, laneOf, windowName, type GroupWindow } from '../format/lanes.ts'
import { groupRateOf, type QueueRate } from '../format/settings.ts'
import { mergedStarts, redated, refunded, startWithinMs } from '../format/usage.ts'
import type { Draft } from '../writing/draft.ts'
import type { GroupIndex, Startable } from './group-index.ts'
import { goesBefore, mayPrefetch } from './turns.ts'

/** What the turns of one plan depend on, beside the groups. */
export interface Round {
  readonly localMs: number
  /** The startable jobs without a group, the most urgent first, and the number of those that run. */
  readonly ungrouped: Iterator<Startable, void>
  readonly ungroupedCount: number
  readonly hasFreeSlot: () => boolean
}

export interface GroupPlanContext {
  readonly groups: GroupIndex
  /** True if claims have to check the fence of the rules. */
  readonly hasRules: boolean
  /** An upper bound of the leader's time. */
  readonly latestMs: number
  /** How long a commit is expected to take. */
  readonly commitMs: number
}

export class GroupPlan {
  readonly #context: GroupPlanContext
  readonly #draft: Draft
  /** By group: the number of claims, and the times of the starts to take back. */
  readonly #changes = new Map<string, { claimed: number; readonly unused: number[] }>()
  #hasUngrouped = false
  /** True once `turns` has found no further job. */
  isExhausted = false

  constructor(context: GroupPlanContext, draft: Draft) {
    this.#context = context
    this.#draft = draft
  }

  /** Yields one job at a time, from the rival whose turn it is. `rollBack` of the groups must follow. */
  *turns({ localMs, ungrouped, ungroupedCount, hasFreeSlot }: Round): Generator<Startable> {
    const { groups } = this.#context
    const plain = { ...groups.ungrouped, runningCount: ungroupedCount }
    let { value: startable } = ungrouped.next()
    for (let at = 0; ;) {
      if (startable !== undefined && at === startable.jobs.length) {
        ;[startable, at] = [ungrouped.next().value, 0]
        continue
      }
      const group = groups.next(localMs)
      plain.priority = startable?.batch.priority ?? Infinity
      if (group !== undefined && goesBefore(group, plain)) {
        if (!hasFreeSlot() && (!mayPrefetch(group) || groupRateOf(group.limits) !== false)) return
        yield groups.take(group, localMs)
      } else {
        this.isExhausted = startable === undefined
        if (startable === undefined || (!hasFreeSlot() && !mayPrefetch(plain))) return
        plain.runningCount += 1
        plain.turn = Infinity
        yield { batch: startable.batch, jobs: startable.jobs.slice(at, (at += 1)) }
      }
    }
  }

  /** Returns the time from the sending in which a claim must start, because of its group's rate. */
  withinMsOf(group: string): number {
    return startWithinMs(this.#rateOf(group), this.#context.commitMs)
  }

  onClaimed({ group }: Job): void {
    if (group === undefined) {
      this.#hasUngrouped = true
      return
    }
    const { maxRunning, rate } = this.#context.groups.limitsOf(group) || {}
    this.#checkRules()
    // The first write makes room in the transaction, and `finish` has the final count.
    if (rate !== undefined && (this.#changeOf(group).claimed += 1) === 1) this.#write(group)
    else if (maxRunning !== undefined) this.#fence(group)
  }

  /** Takes back the start of a returned claim, which counts at this time. */
  refund(group: string, countedMs: number): void {
    const rate = this.#rateOf(group)
    if (rate === false || countedMs + rate.windowMs <= this.#context.latestMs) return
    if (this.#draft.hasRoomFor(0) && this.#changeOf(group).unused.push(countedMs) === 1)
      this.#write(group)
  }

  /** Completes the windows, deletes those that have passed, and redates those that lie in the future. */
  finish(): void {
    for (const [group, { claimed, unused }] of this.#changes)
      if (claimed + unused.length > 1) this.#write(group)
    for (const { group } of this.#context.groups.lanes.due(this.#draft.nowMs)) {
      if (!this.#draft.hasRoomFor(0)) break
      if (!this.#changes.has(group)) this.#write(group)
    }
  }

  onCommitted(commit: Stat): void {
    const { groups } = this.#context
    if (this.#hasUngrouped) groups.onUngroupedTurn()
    groups.lanes.onCommitted(this.#draft, commit)
  }

  #changeOf(group: string): { claimed: number; readonly unused: number[] } {
    let change = this.#changes.get(group)
    if (change === undefined) this.#changes.set(group, (change = { claimed: 0, unused: [] }))
    return change
  }

  #rateOf(group: string): QueueRate | false {
    return groupRateOf(this.#context.groups.limitsOf(group))
  }

  /** If two plans know different fences, the older causes a conflict, as it should. */
  #checkRules(): void {
    const [draft, { groups, hasRules }] = [this.#draft, this.#context]
    if (hasRules)
      draft.checkedRulesFence = Math.min(groups.rules.fence, draft.checkedRulesFence ?? Infinity)
  }

  #fence(group: string): void {
    this.#draft.passFence(this.#context.groups.lanes.fence(laneOf(group)))
  }

  #write(group: string): void {
    const [draft, rate] = [this.#draft, this.#rateOf(group)]
    const [{ groups, latestMs }, withinMs] = [this.#context, this.withinMsOf(group)]
    const { claimed = 0, unused = [] } = this.#changes.get(group) ?? {}
    const stored = groups.lanes.window(group)
    let text: string | undefined
    if (rate !== false) {
      const known: GroupWindow = stored ?? { group, starts: [] }
      const window = redated(refunded(known, unused), rate, latestMs)
      if (claimed > 0 || mergedStarts(window, rate, draft.nowMs).length > 0)
        text = formatWindow(window, { claimed, withinMs }, rate, draft.nowMs)
    }
    this.#checkRules()
    this.#fence(group)
    draft.setWindow(stored?.name ?? windowName(group), stored !== undefined, text)
  }
}
