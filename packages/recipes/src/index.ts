/**
 * Recipes over a `Session`: what services ask of coordination, built from znodes.
 *
 * @module recipes
 */
export { Barrier, type BarrierOptions } from './barrier/barrier.ts'
export { Cache, type CacheOptions } from './cache/cache.ts'
export type { CacheChange } from './cache/pending-changes.ts'
export { systemClock, type Clock } from './clock.ts'
export type { Entropy } from './entropy.ts'
export { Election, type ElectionOptions } from './election/election.ts'
export type { Leader } from './election/leader-changes.ts'
export type { Leadership } from './election/leadership.ts'
export { Discovery, type DiscoveryOptions, type ReachableMember } from './group/discovery.ts'
export { Group, type GroupOptions, type MemberChange } from './group/group.ts'
export type { Member, MemberDetails } from './group/member.ts'
export type { Membership } from './group/membership.ts'
export { App, type AppHealth } from './join/app.ts'
export type { LockCall } from './join/app-locks.ts'
export type { HeldLocks } from './join/several-locks.ts'
export type { Job } from './join/jobs.ts'
export { encodeName } from './names.ts'
export { jobCondition, troubledFirst, type JobCondition } from './overview/job-conditions.ts'
export type { JobState } from './overview/jobs.ts'
export type { LockState, LockUser } from './overview/locks.ts'
export {
  overview,
  type GroupState,
  type Overview,
  type OverviewOptions,
} from './overview/overview.ts'
export type { PartitionMember, PartitionsState } from './overview/partitions.ts'
export type { FailedPlan, SchedulesState } from './overview/schedules.ts'
export type { Place } from './overview/places.ts'
export { openerOf } from './join/session-source.ts'
export { join, joinKeys, type AppOptions } from './join/join.ts'
export type { OpeningOptions, SessionHost, SessionSource } from './join/session-source.ts'
export type { Ran } from './join/owned-work.ts'
export type { CloseOptions } from './join/reconnecting-session.ts'
export type { JobStats, SessionWork, Work, WorkHealth, WorkOptions } from './join/work.ts'
export type { HeldLock } from './lock/held-lock.ts'
export type { Layout } from './lock/layout.ts'
export { Lock, type LockOptions } from './lock/lock.ts'
export type { Contender, QueueOptions } from './lock/queue.ts'
export { ReadWriteLock, type LockSide } from './lock/read-write-lock.ts'
export { Semaphore } from './lock/semaphore.ts'
export type { Owner, OwnershipProof } from './owner.ts'
export {
  Partitioner,
  type PartitionerOptions,
  type PartitionOptions,
} from './partitions/partitioner.ts'
export type { PartitionOwner, PartitionWork } from './partitions/partition-run.ts'
export type { PlanFunction, PlanOptions, Schedules, SchedulesOptions } from './join/schedules.ts'
export {
  listPlans,
  type PlanListOptions,
  type PlanPage,
  type StoredPlan,
} from './plans/plan-list.ts'
export type { PlanRun } from './plans/plan-runs.ts'
export type { WorkProblem } from './problem.ts'
export { Counter, type CounterOptions } from './value/counter.ts'
export type { ValueFormat } from './value/value-text.ts'
export { Value, type ValueOptions } from './value/value.ts'
export { Once, type OnceOptions, type OnceRecord } from './once/once.ts'
export type { OnceCall } from './once/once-call.ts'
export type { RecordedError, RunRecord, RunState } from './runs/run-record.ts'
export type { JobFunction, JobRun } from './schedule/attempt.ts'
export { JobControl, type JobControlOptions, type JobRecord } from './schedule/job-control.ts'
export type { JobFigures } from './schedule/job-monitor.ts'
export type { RetryOptions, RunOptions } from './schedule/run-rules.ts'
export type { Missed } from './schedule/next-run.ts'
export type { When } from './schedule/scheduled-times.ts'
export { Schedule, type JobOptions, type ScheduleOptions } from './schedule/schedule.ts'
