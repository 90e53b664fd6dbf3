/**
 * The reconciliation logic of a partitioner, as pure functions: which partitions a member stops, frees or takes, and
 * whether it should write a new assignment. A member is one of the processes that share the partitions. The assignment
 * says which member should own each partition.
 */
import { assign, isSameAssignment, type Assignment } from './assignment.ts'
import type { PartitionState } from './partition-znodes.ts'

/** What a member knows of itself. */
export interface OwnState {
  /** The id of the member. */
  readonly id: string
  /** The partitions in this member's options. It ignores all others. */
  readonly partitions: ReadonlySet<string>
  /** The partitions whose function runs. */
  readonly running: ReadonlySet<string>
  /** The partitions that the member does not take for now, because their function has just failed. */
  readonly backingOff: ReadonlySet<string>
  /** True if the member is leaving, and so takes no more partitions. */
  readonly isLeaving: boolean
}

/** What a member does next. */
export interface NextSteps {
  /** Partitions whose function must end, because another member gets them. */
  readonly stop: readonly string[]
  /**
   * Partitions whose function must end, because somebody else has deleted or replaced the znode that proves the
   * ownership.
   */
  readonly lost: readonly string[]
  /** Partitions that the member still owns, and should release. */
  readonly free: readonly string[]
  /** Partitions that the member should acquire. */
  readonly take: readonly string[]
}

/**
 * Compares the assignment with the owners. A partition whose function runs is neither freed nor taken: first the
 * function must end.
 */
export function nextSteps(state: PartitionState, own: OwnState): NextSteps {
  const assigned = new Set(own.isLeaving ? [] : state.assignment.get(own.id))
  const present = new Set(state.members.map(({ id }) => id))
  const wants = (partition: string): boolean =>
    assigned.has(partition) && own.partitions.has(partition) && !own.backingOff.has(partition)
  const isAvailable = (partition: string): boolean => {
    const owner = state.owners.get(partition)?.owner ?? ''
    return owner === '' || owner === own.id || !present.has(owner)
  }
  const idle = (partition: string): boolean => !own.running.has(partition)
  const isOwn = (partition: string): boolean => state.owners.get(partition)?.owner === own.id
  return {
    stop: [...own.running].filter((partition) => !assigned.has(partition)),
    lost: [...own.running].filter((partition) => assigned.has(partition) && !isOwn(partition)),
    free: [...state.owners.keys()].filter((one) => isOwn(one) && idle(one) && !wants(one)),
    take: [...assigned].filter((one) => wants(one) && idle(one) && isAvailable(one)),
  }
}

/** A better assignment than the current one. */
export interface Plan {
  readonly assignment: Assignment
  /** The number of older members, which get to write the assignment first. */
  readonly rank: number
  /** True if a partition has no living member. Otherwise the plan only rebalances. */
  readonly isUrgent: boolean
}

/**
 * Returns a new assignment, or `undefined` if this member has none to propose. Normally the oldest member writes it. A
 * younger member is a fallback, and keeps the set of partitions that the current assignment has.
 */
export function planOf(state: PartitionState, own: OwnState): Plan | undefined {
  const members = state.members.filter(({ weight }) => weight > 0)
  const rank = members.findIndex(({ id }) => id === own.id)
  if (rank < 0 || own.isLeaving) return undefined
  const known = [...state.assignment.values()].flat()
  const partitions = rank === 0 || known.length === 0 ? [...own.partitions] : [...new Set(known)]
  const assignment = assign(partitions, members, state.assignment)
  if (isSameAssignment(assignment, state.assignment)) return undefined
  const served = new Set(members.flatMap(({ id }) => state.assignment.get(id) ?? []))
  return { assignment, rank, isUrgent: partitions.some((one) => !served.has(one)) }
}
