/**
 * The part of a worker's index that has the jobs with a group: how many each group runs, which groups may start one, and in
 * what order. It is pure. A change costs the jobs of one batch, and a logarithm for each group that it affects.
 *
 * A group is *open* while its limits let it start a job. It is known only while it has a job that runs or may start.
 */
import type { Change } from '@conclave/core'
import { TransientMap, TransientSet } from '@conclave/core/internal'
import { Heap, inItems, type Positioned } from '../../support/heap.ts'
import type { Job, JobBatch } from '../format/job-batch.ts'
import { laneOf } from '../format/lanes.ts'
import { groupRateOf, type QueueGroupLimits } from '../format/settings.ts'
import { nextRoomMs, rateRoomOf } from '../format/usage.ts'
import { isQuarantined } from '../life/attempts.ts'
import { dueMsOf, isClaimed } from '../life/phase.ts'
import { RulesCopy } from '../reading/group-rules.ts'
import { LaneIndex } from './lane-index.ts'
import { choose, goesBefore, stealing, type OwnedRival, type Rival } from './turns.ts'

/** The current time: the bounds of the leader's, and that of this process. */
export interface Times {
  readonly earliestMs: number
  readonly latestMs: number
  readonly localMs: number
}

/** Jobs of one batch that may start. */
export interface Startable {
  readonly batch: JobBatch
  readonly jobs: readonly Job[]
}

/** Returns true for a claimed job of a batch that runs no more, and so does not count against its group's limit. */
export type IsSlotless = (batch: string, job: Job) => boolean

/** A batch in the index. */
export interface Sliced {
  readonly batch: JobBatch
  /** By group; `undefined` while it has none. */
  slices: Map<string, Slice> | undefined
}

/** The jobs of one group in one batch. */
interface Slice extends Tally, Positioned {
  readonly holder: Sliced
  readonly group: Group
  /** When the next of `ready` was due. Those are in the order of their due times. */
  readyMs: number
  /** How many of `ready` a plan has taken. */
  takenCount: number
}

interface Tally {
  ready: Job[]
  quarantined: Job | undefined
  runningCount: number
}

export interface Group extends OwnedRival, Positioned {
  readonly name: string
  readonly lane: number
  /** Its own, or else those of `perGroup`. */
  limits: QueueGroupLimits | false
  isPaused: boolean
  sliceCount: number
  /** The slices that have a ready job, and those that have a quarantined job. */
  readonly ready: Heap<Slice>
  quarantined: Set<Slice> | undefined
  /** How many jobs a plan has taken. */
  takenCount: number
  /** The heap of open groups that it is in. */
  heap: Heap<Group> | undefined
  /** While its rate holds it back, the leader's time at which that ends. */
  reopensMs: number
}

/** What `rollBack` restores. */
type Saved = Pick<Group, 'runningCount' | 'turn' | 'turnMs' | 'openSinceMs'>

const noJobs: Tally = { ready: [], quarantined: undefined, runningCount: 0 }

function startsBefore(a: Slice, b: Slice): boolean {
  const [x, y] = [a.holder.batch, b.holder.batch]
  const order = x.priority - y.priority || a.readyMs - b.readyMs || x.czxid - y.czxid
  return order === 0 ? x.name < y.name : order < 0
}

export class GroupIndex {
  readonly lanes = new LaneIndex(
    (name) => groupRateOf(this.limitsOf(name)),
    (name) => {
      const group = this.#groups.get(name)
      if (group !== undefined) this.#place(group, this.#times.localMs)
    },
  )
  /** The jobs without a group. A plan fills in their priority and their count. */
  readonly ungrouped: Rival = { priority: 0, runningCount: 0, turn: 0, isBrief: false }
  readonly rules: RulesCopy
  readonly #times: Times
  readonly #isSlotless: IsSlotless
  readonly #groups = new TransientMap<string, Group>()
  readonly #own = new Heap<Group>(goesBefore, inItems)
  readonly #foreign = new Heap<Group>(goesBefore, inItems)
  readonly #cooling = new Heap<Group>((a, b) => a.reopensMs < b.reopensMs)
  /** The open groups that have a quarantined job. */
  readonly #withQuarantined = new TransientSet<Group>()
  readonly #saved = new Map<Group, Saved>()
  readonly #taken = new Set<Slice>()
  #limits: QueueGroupLimits | false = false
  #isOwn: (lane: number) => boolean = () => true
  #turnCount = 0

  constructor(times: Times, rules = new RulesCopy(), isSlotless: IsSlotless = () => false) {
    this.#isSlotless = isSlotless
    this.rules = rules
    this.#times = times
  }

  get isEmpty(): boolean {
    return this.#groups.size === 0
  }

  /** The leader's time at which a group opens, or a window is due. */
  get dueMs(): number {
    return Math.min(this.#cooling.first?.reopensMs ?? Infinity, this.lanes.dueMs)
  }

  /** The local time from which `next` returns a group. */
  get startableSinceMs(): number {
    if (this.#own.first !== undefined) return -Infinity
    return (this.#foreign.first?.openSinceMs ?? Infinity) + stealing.afterMs
  }

  /** A quarantined job of an open group. `take` returns none of them. */
  get quarantined(): Startable | undefined {
    if (this.#withQuarantined.size === 0) return undefined
    const [group] = this.#withQuarantined
    const [slice] = group?.quarantined ?? []
    return slice && { batch: slice.holder.batch, jobs: [slice.quarantined as Job] }
  }

  limitsOf(name: string): QueueGroupLimits | false {
    return this.rules.byGroup.get(name)?.limits ?? this.#limits
  }

  isPaused(name: string): boolean {
    return this.rules.byGroup.get(name)?.isPaused === true
  }

  /** Returns the number of a group's last start, if its jobs wait because it runs as many as it may. */
  turnIfSaturated(name: string): number | undefined {
    const group = this.#groups.get(name)
    return group !== undefined && isSaturated(group) ? group.turn : undefined
  }

  /** Returns the groups in which a plan has assumed an end or a start, and whose jobs still wait for their limit. */
  saturated(): Group[] {
    return this.#saved.keys().filter(isSaturated).toArray()
  }

  runningCountOf(name: string): number {
    return this.#groups.get(name)?.runningCount ?? 0
  }

  /** Notes a change of a znode of the groups, by its name below `jobs`. */
  onWatched(name: string, change: Exclude<Change, { readonly type: 'gap' }>): void {
    this.lanes.onWatched(name, change)
    const changed = this.rules.onWatched(name, change)
    if (changed === undefined) return
    this.lanes.refresh(changed)
    const group = this.#groups.get(changed)
    if (group !== undefined) this.#configure(group, this.#times.localMs)
  }

  /** Divides the lanes. */
  share(isOwn: (lane: number) => boolean): void {
    this.#isOwn = isOwn
    this.#placeAll()
  }

  /** Notes the limits, and opens the groups whose rate has room again. */
  advance(limits: QueueGroupLimits | false): void {
    if (limits !== this.#limits) {
      this.#limits = limits
      this.#placeAll()
    }
    if (groupRateOf(limits) === false && this.rules.fence === 0) return
    const { earliestMs, latestMs, localMs } = this.#times
    this.lanes.checkDates(latestMs)
    for (let first; (first = this.#cooling.first) && first.reopensMs <= earliestMs;)
      this.#place(first, localMs)
  }

  /** Notes the state of a batch, and those of its jobs with a group that may start. */
  set(holder: Sliced, ready: readonly Job[] | undefined, localMs: number): void {
    const tallies = talliesOf(holder.batch, ready, this.#isSlotless)
    if (tallies === undefined && holder.slices === undefined) return
    const slices = (holder.slices ??= new Map<string, Slice>())
    for (const [name, slice] of slices) {
      if (tallies?.has(name) === true) continue
      slices.delete(name)
      this.#update(slice, noJobs, localMs)
      if ((slice.group.sliceCount -= 1) === 0) this.#groups.delete(name)
    }
    for (const [name, tally] of tallies ?? [])
      this.#update(slices.get(name) ?? this.#addSlice(holder, name, localMs), tally, localMs)
    if (slices.size === 0) holder.slices = undefined
  }

  /** Returns the group that this worker should serve next. */
  next(localMs: number): Group | undefined {
    return choose(this.#own.first, this.#foreign.first, localMs)
  }

  /** Moves the jobs without a group to the back. */
  onUngroupedTurn(): void {
    this.ungrouped.turn = this.#turnCount += 1
  }

  /** Counts the end of a job, until `rollBack`. */
  assumeEnd(name: string, isBrief: boolean, localMs: number): void {
    const group = this.#save(name)
    group.isBrief = isBrief
    group.runningCount -= 1
    this.#place(group, localMs)
  }

  /** Counts the start of a job, until `rollBack`. */
  assumeStart(name: string, localMs: number): void {
    const group = this.#save(name)
    group.runningCount += 1
    group.takenCount += 1
    this.#sendToBack(group, localMs)
    this.#place(group, localMs)
  }

  /** Returns the next job of an open group, which counts as started until `rollBack`. */
  take(group: Group, localMs: number): Startable {
    const slice = group.ready.first as Slice
    const job = slice.ready[slice.takenCount] as Job
    this.#taken.add(slice)
    slice.takenCount += 1
    this.#reorder(slice)
    this.assumeStart(group.name, localMs)
    return { batch: slice.holder.batch, jobs: [job] }
  }

  /** Undoes what a plan has assumed and taken. It must come before the next change of a batch. */
  rollBack(localMs: number): void {
    for (const slice of this.#taken) {
      slice.takenCount = 0
      this.#reorder(slice)
    }
    for (const [group, saved] of this.#saved) {
      Object.assign(group, saved).takenCount = 0
      this.#place(group, localMs)
      group.openSinceMs = saved.openSinceMs
    }
    this.#taken.clear()
    this.#saved.clear()
  }

  /** Puts a slice where its next job belongs. */
  #reorder(slice: Slice): void {
    const next = slice.ready[slice.takenCount]
    if (next !== undefined) slice.readyMs = dueMsOf(next, slice.holder.batch.createdMs)
    slice.group.ready.toggle(slice, next !== undefined)
  }

  #configure(group: Group, localMs: number): void {
    group.limits = this.limitsOf(group.name)
    group.isPaused = this.isPaused(group.name)
    this.#place(group, localMs)
  }

  #save(name: string): Group {
    const group = this.#groups.get(name) as Group
    if (this.#saved.has(group)) return group
    const { runningCount, turn, turnMs, openSinceMs } = group
    this.#saved.set(group, { runningCount, turn, turnMs, openSinceMs })
    return group
  }

  #addSlice(holder: Sliced, name: string, localMs: number): Slice {
    const group = this.#groups.get(name) ?? this.#addGroup(name, localMs)
    const slice = {
      holder,
      group,
      ready: noJobs.ready,
      quarantined: undefined,
      runningCount: 0,
      readyMs: 0,
      takenCount: 0,
      position: -1,
    }
    group.sliceCount += 1
    holder.slices?.set(name, slice)
    return slice
  }

  #addGroup(name: string, localMs: number): Group {
    const group: Group = {
      name,
      lane: laneOf(name),
      limits: this.limitsOf(name),
      isPaused: this.isPaused(name),
      priority: 0,
      runningCount: 0,
      turn: (this.#turnCount += 1),
      turnMs: localMs,
      openSinceMs: localMs,
      isBrief: false,
      sliceCount: 0,
      ready: new Heap<Slice>(startsBefore, inItems),
      position: -1,
      quarantined: undefined,
      takenCount: 0,
      heap: undefined,
      reopensMs: Infinity,
    }
    this.#groups.set(name, group)
    return group
  }

  #update(slice: Slice, { ready, quarantined, runningCount }: Tally, localMs: number): void {
    const { group, holder } = slice
    const readyMs = ready[0] === undefined ? 0 : dueMsOf(ready[0], holder.batch.createdMs)
    const addedCount = ready.length - slice.ready.length
    const isSame =
      addedCount === 0 &&
      readyMs === slice.readyMs &&
      runningCount === slice.runningCount &&
      quarantined === slice.quarantined
    slice.ready = ready
    if (isSame) return
    if (addedCount < 0) this.#sendToBack(group, localMs)
    group.runningCount += runningCount - slice.runningCount
    slice.runningCount = runningCount
    slice.readyMs = readyMs
    slice.quarantined = quarantined
    group.ready.toggle(slice, ready.length > 0)
    if (quarantined === undefined) group.quarantined?.delete(slice)
    else (group.quarantined ??= new Set()).add(slice)
    this.#place(group, localMs)
  }

  #sendToBack(group: Group, localMs: number): void {
    group.turn = this.#turnCount += 1
    group.turnMs = localMs
  }

  #placeAll(): void {
    const { localMs } = this.#times
    this.lanes.configure(this.#isOwn)
    for (const group of this.#groups.values()) this.#configure(group, localMs)
  }

  /** Puts a group where its jobs and its limits say. */
  #place(group: Group, localMs: number): void {
    const { first } = group.ready
    const hasQuarantined = (group.quarantined?.size ?? 0) > 0
    const wantsTurn = (first !== undefined || hasQuarantined) && !group.isPaused && !isFull(group)
    const reopensMs = wantsTurn ? this.#reopensMsOf(group) : undefined
    const isOpen = wantsTurn && reopensMs === undefined
    const share = this.#isOwn(group.lane) ? this.#own : this.#foreign
    const heap = isOpen && first !== undefined ? share : undefined
    if (heap !== group.heap) {
      group.heap?.delete(group)
      group.heap = heap
      group.openSinceMs = localMs
    }
    group.priority = first?.holder.batch.priority ?? 0
    heap?.set(group)
    if (group.reopensMs !== (reopensMs ?? Infinity)) {
      group.reopensMs = reopensMs ?? Infinity
      this.#cooling.toggle(group, group.reopensMs !== Infinity)
    }
    if (isOpen && hasQuarantined) this.#withQuarantined.add(group)
    else if (group.quarantined !== undefined) this.#withQuarantined.delete(group)
  }

  /** Returns `undefined` if the rate lets the group start a job now. */
  #reopensMsOf({ name, limits, takenCount }: Group): number | undefined {
    const rate = groupRateOf(limits)
    if (rate === false) return undefined
    const window = this.lanes.window(name) ?? { starts: [] }
    const nowMs = Math.floor(this.#times.earliestMs)
    if (rateRoomOf(window, rate, nowMs) > takenCount) return undefined
    return Math.ceil(nextRoomMs(window, rate, nowMs))
  }
}

function isFull({ limits, runningCount }: Group): boolean {
  return limits !== false && runningCount >= (limits.maxRunning ?? Infinity)
}

function isSaturated(group: Group): boolean {
  return group.ready.first !== undefined && !group.isPaused && isFull(group)
}

/** Sorts the claimed and the ready jobs of a batch by their groups. Returns `undefined` if none has one. */
function talliesOf(
  { name, jobs }: JobBatch,
  ready: readonly Job[] | undefined,
  isSlotless: IsSlotless,
): Map<string, Tally> | undefined {
  // The jobs of a batch all have a group, or none has.
  if (jobs[0]?.group === undefined) return undefined
  const tallies = new Map<string, Tally>()
  const tallyOf = ({ group = '' }: Job): Tally => {
    let tally = tallies.get(group)
    if (tally === undefined)
      tallies.set(group, (tally = { ready: [], quarantined: undefined, runningCount: 0 }))
    return tally
  }
  for (const job of jobs)
    if (isClaimed(job)) tallyOf(job).runningCount += Number(!isSlotless(name, job))
  for (const job of ready ?? []) {
    if (isQuarantined(job)) tallyOf(job).quarantined ??= job
    else tallyOf(job).ready.push(job)
  }
  return tallies
}
