/**
 * Recipes over a `Session`: what services ask of coordination, built from znodes.
 *
 * @module recipes
 */
export { Barrier, type BarrierOptions } from './barrier/barrier.ts'
export { Cache, type CacheOptions } from './cache/cache.ts'
export type { CacheChange } from './cache/pending-changes.ts'
export { localMsOf, startTimer, systemClock, type Clock } from './support/clock.ts'
export type { Entropy } from './support/entropy.ts'
export { Election, type ElectionOptions } from './election/election.ts'
export type { Leader } from './election/leader-changes.ts'
export type { Leadership } from './election/leadership.ts'
export { Discovery, type DiscoveryOptions, type ReachableMember } from './group/discovery.ts'
export { Group, type GroupOptions, type MemberChange } from './group/group.ts'
export type { Member, MemberDetails } from './group/member.ts'
export type { Membership } from './group/membership.ts'
export { App, type AppHealth } from './app/app.ts'
export type { AcquireCall, LockCall, LockRunCall, Ran } from './app/app-locks.ts'
export type { HeldLocks } from './app/several-locks.ts'
export type { Job, JobHandle } from './app/jobs.ts'
export { decodeName, encodeName } from './support/encoding/names.ts'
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
export {
  scheduleKeysByNextTime,
  type FailedPlan,
  type SchedulesState,
} from './overview/schedules.ts'
export type { Place } from './overview/places.ts'
export {
  countQueues,
  isGroupPaused,
  queueConditions,
  queuePathOf,
  readQueueSettings,
  surveyQueue,
  troubledQueuesFirst,
  type QueueCondition,
  type QueueState,
} from './overview/queues.ts'
export { openerOf } from './app/session-source.ts'
export { join, joinKeys, type AppOptions } from './app/join.ts'
export type { OpeningOptions, SessionHost, SessionSource } from './app/session-source.ts'
export type { Caller } from './app/closer.ts'
export type { CloseOptions, DrainStep, OwnedPeer } from './app/shutdown.ts'
export type { JobStats, SessionWork, Work, WorkHealth, WorkOptions } from './app/work.ts'
export type { HeldLock } from './lock/held-lock.ts'
export type { Layout } from './lock/layout.ts'
export { Lock, type LockOptions } from './lock/lock.ts'
export type { Contender, QueueOptions } from './lock/queue.ts'
export { ReadWriteLock } from './lock/read-write-lock.ts'
export type { HoldCall, HolderOptions, LockSide } from './lock/contend.ts'
export type { TimeLimits } from './support/ownership/attempt.ts'
export { orAborted } from './support/abort-signals.ts'
export { Deadline } from './support/calls/deadline.ts'
export {
  isWaitTimeout,
  maxStartMs,
  stillStarting,
  type WaitTimeout,
} from './support/calls/wait-timeout.ts'
export { Semaphore } from './lock/semaphore.ts'
export { housekeeping } from './support/calls/binding.ts'
export type { Owner, OwnershipProof } from './support/ownership/owner.ts'
export {
  Partitioner,
  type PartitionerOptions,
  type PartitionOptions,
} from './partitions/partitioner.ts'
export type { PartitionOwner, PartitionWork } from './partitions/partition-run.ts'
export type { PlanFunction, PlanOptions, Schedules, SchedulesOptions } from './app/schedules.ts'
export {
  findScheduleKeys,
  listPlans,
  type PlanListOptions,
  type PlanPage,
  type StoredPlan,
} from './scheduling/stored-schedules/schedule-list.ts'
export type { PlanRun } from './scheduling/stored-schedules/schedule-runs.ts'
export type { WorkProblem } from './support/problem.ts'
export { followTopic } from './topic/follow-topic.ts'
export type { GapReason } from './topic/read-on.ts'
export type { Subscription, TopicEvent } from './topic/subscription.ts'
export { Topic, type SubscribeOptions, type TopicOptions } from './topic/topic.ts'
export { Counter, type CounterOptions } from './value/counter.ts'
export type { ValueFormat } from './value/value-text.ts'
export { Value, type ValueOptions } from './value/value.ts'
export { Once, type OnceOptions, type OnceRecord } from './scheduling/once/once.ts'
export type { OnceCall } from './scheduling/once/once-call.ts'
export type { RunRecord, RunState } from './scheduling/runs/run-record.ts'
export type { RecordedError } from './support/recorded-error.ts'
export type { JobFunction, JobRun } from './scheduling/runs/perform-run.ts'
export { JobControl, type JobControlOptions } from './scheduling/schedule/job-control.ts'
export { PlanControl } from './scheduling/stored-schedules/schedule-control.ts'
export type { JobRecord } from './scheduling/runs/history.ts'
export type { JobFigures } from './scheduling/runs/reports.ts'
export type { RunOptions } from './scheduling/runs/run-rules.ts'
export type { RetryOptions } from './support/retry-rules.ts'
export type { Missed } from './scheduling/times/next-run.ts'
export type { When } from './scheduling/times/scheduled-times.ts'
export { Schedule, type JobOptions, type ScheduleOptions } from './scheduling/schedule/schedule.ts'
export type { ChannelGapReason, DirectGapReason } from './channels/backlog.ts'
export { Channels, type ListenerOptions } from './channels/channels.ts'
export {
  DirectChannels,
  guestChannels,
  type DirectChannelsOptions,
} from './channels/direct-channels.ts'
export type { RelayPlace } from './channels/relay-line.ts'
export type { ChannelSubscription } from './channels/router.ts'
export { copyMap, type CopiedKeys } from './map/copy-map.ts'
export { DirectMap, type DirectMapOptions } from './map/direct/direct-map.ts'
export { Invalidations } from './map/direct/invalidations.ts'
export { isKey } from './table/layout.ts'
export { readMapEntry, readMapPage, type MapPage } from './map/map-page.ts'
export { openMap } from './map/open-map.ts'
export {
  SharedMap,
  type MapOptions,
  type MapWriteOptions,
  type PrefixOptions,
} from './map/shared-map.ts'
export { Limiter, type LimiterOptions, type TakeOptions } from './limiter/limiter.ts'
export type { Take, Usage } from './limiter/counting/counts.ts'
export type { SizeLimits } from './table/table.ts'
export type { StoreState } from './overview/stores.ts'
export { SaveWait } from './support/calls/save-wait.ts'
export { warnOfError } from './support/application-callbacks.ts'
export { serveStoppingClients } from './app/stopping-clients.ts'
export type { Queue } from './app/queues.ts'
export type {
  ForeignRow,
  Labels,
  MarkedTransaction,
  OutboxDatabase,
  OutboxRow,
  OutboxTable,
  Survey,
} from './queue/outbox/outbox-table.ts'
export { attachedTailTable, attachTailTable } from './queue/tail/attached-tables.ts'
export type {
  AtHead,
  CountQuery,
  JobCounts,
  PageQuery,
  RowChanges,
  RowCounts,
  RowQuery,
  RowSummary,
  StoredRow,
  TailHead,
  TailRow,
  TailTable,
} from './queue/tail/tail-table.ts'
export { findForeignRows } from './queue/outbox/foreign-rows.ts'
export { tailIn, tailZnodeName, type CopiedTail } from './queue/tail/copied-tails.ts'
export { isThenable } from './support/calls/thenable.ts'
export { findJob, openQueue } from './queue/calls/open-queue.ts'
export { countDoneJobs, findQueues } from './queue/reading/inspection.ts'
export type { GroupSummary } from './queue/reading/largest-groups.ts'
export {
  findWorkflow,
  type Workflow,
  type WorkflowCall,
  type WorkflowChild,
} from './queue/reading/workflow.ts'
export type {
  AddAllError,
  AddCall,
  AddedJob,
  InsertedJob,
  AddOptions,
  ClearOptions,
  JobErrorGroup,
  JobListOptions,
  JobPage,
  ListedJob,
  NewJob,
  QueueControl,
  QueueCounts,
  QueueDefaults,
  QueueDeleteOptions,
  QueueGroupLimits,
  QueueJob,
  QueueJobState,
  QueueKeep,
  QueueLimits,
  QueueRate,
  QueueRetryOptions,
  QueueStep,
  RetryAllOptions,
  StoredJob,
  WaitForOptions,
  WaitForResult,
  WorkerOptions,
  SqlMethod,
  SqlTransaction,
  AnySignals,
  ChildQueue,
  DurableCalls,
  SignalOptions,
  StepOptions,
  TypedWaitFor,
  GroupCall,
  GroupCounts,
  JobWatchOptions,
} from './queue/types.ts'
export type {
  NeverStored,
  RefusedPartOf,
  Storable,
  Stored,
  StoredAsIs,
  StoredIfKnown,
  IfKnown,
  IsTuple,
} from './support/encoding/stored-types.ts'
