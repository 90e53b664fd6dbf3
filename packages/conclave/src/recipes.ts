/**
 * What services ask of coordination: locks, leaders, jobs that run once, shared-out work, shared settings.
 *
 * @module conclave/recipes
 */
import {
  join as joinSource,
  type App,
  type JoinOptions,
  type SessionSource,
} from '@conclave/recipes'
import { connect } from './session/remote/connect.ts'

/**
 * Joins the processes that coordinate at `path`, such as `/billing`. Opens a session, and another one whenever it ends.
 *
 * `source` is a peer, the address of servers as for `connect`, or a function that returns a session. Rejects if the
 * first session cannot be opened.
 */
export function join(
  source: SessionSource | string,
  path: string,
  options?: JoinOptions,
): Promise<App> {
  if (typeof source !== 'string') return joinSource(source, path, options)
  return joinSource((opening) => connect(source, opening), path, options)
}

export {
  App,
  Counter,
  Election,
  Group,
  JobControl,
  Lock,
  Once,
  overview,
  Partitioner,
  ReadWriteLock,
  Schedule,
  Semaphore,
  systemClock,
  Value,
  type AppHealth,
  type Clock,
  type CloseOptions,
  type Contender,
  type CounterOptions,
  type Discovery,
  type DiscoveryOptions,
  type ElectionOptions,
  type Entropy,
  type GroupOptions,
  type GroupState,
  type HeldLock,
  type Job,
  type JobControlOptions,
  type JobFigures,
  type JobFunction,
  type JobOptions,
  type JobRecord,
  type JobRun,
  type JobState,
  type JobStats,
  type JoinOptions,
  type Layout,
  type Leader,
  type Leadership,
  type LockOptions,
  type LockSide,
  type LockState,
  type LockUser,
  type Member,
  type MemberChange,
  type MemberDetails,
  type Membership,
  type Missed,
  type OnceCall,
  type OnceOptions,
  type OnceRecord,
  type OpeningOptions,
  type Overview,
  type OverviewOptions,
  type Owner,
  type OwnershipProof,
  type PartitionerOptions,
  type PartitionOptions,
  type PartitionMember,
  type PartitionOwner,
  type PartitionsState,
  type PartitionWork,
  type Place,
  type QueueOptions,
  type Ran,
  type ReachableMember,
  type RecordedError,
  type RetryOptions,
  type RunOptions,
  type RunRecord,
  type RunState,
  type ScheduleOptions,
  type SessionHost,
  type SessionSource,
  type SessionWork,
  type ValueFormat,
  type ValueOptions,
  type When,
  type Work,
  type WorkHealth,
  type WorkOptions,
  type WorkProblem,
} from '@conclave/recipes'
