/**
 * Coordination for Node.js services. `join` returns an `App`, which has locks, jobs, leaders and shared data.
 *
 * Below it, `open` starts a peer in this process, and `connect` reaches an ensemble that runs elsewhere. Both give a
 * `Session`, which reads, writes and watches znodes.
 *
 * @module conclave
 */
export { join, type JoinOptions, type JoinSource } from './join/join.ts'
export type { CloseOnSignalsOptions } from './join/close-on-signals.ts'
export type { ClientOptions, ServiceOptions } from './client/client-options.ts'
export { isWaitTimeout } from '@conclave/recipes'
export type {
  AcquireCall,
  App,
  AppHealth,
  AppOptions,
  Cache,
  CacheChange,
  CacheOptions,
  ChannelGapReason,
  Channels,
  ChannelSubscription,
  Clock,
  CloseOptions,
  Contender,
  Counter,
  DirectChannels,
  DirectChannelsOptions,
  DirectGapReason,
  DirectMap,
  DirectMapOptions,
  Discovery,
  DiscoveryOptions,
  Entropy,
  FailedPlan,
  GapReason,
  HeldLock,
  HeldLocks,
  HoldCall,
  Job,
  JobFigures,
  JobFunction,
  JobOptions,
  JobRecord,
  JobRun,
  JobStats,
  Leader,
  Leadership,
  Limiter,
  LimiterOptions,
  ListenerOptions,
  LockCall,
  LockRunCall,
  MapOptions,
  MapWriteOptions,
  Member,
  MemberChange,
  MemberDetails,
  Missed,
  OnceCall,
  OnceRecord,
  OpeningOptions,
  Owner,
  OwnershipProof,
  PartitionOptions,
  PartitionOwner,
  PartitionWork,
  PlanFunction,
  PlanListOptions,
  PlanOptions,
  PlanPage,
  PlanRun,
  PrefixOptions,
  Ran,
  ReachableMember,
  RecordedError,
  RetryOptions,
  RunOptions,
  RunRecord,
  RunState,
  Schedules,
  SchedulesOptions,
  SessionHost,
  SessionSource,
  SessionWork,
  SharedMap,
  SizeLimits,
  StoredPlan,
  StoreState,
  SubscribeOptions,
  Subscription,
  Take,
  TakeOptions,
  TimeLimits,
  Topic,
  TopicEvent,
  TopicOptions,
  Usage,
  Value,
  ValueFormat,
  ValueOptions,
  WaitTimeout,
  When,
  Work,
  WorkHealth,
  WorkOptions,
  WorkProblem,
} from '@conclave/recipes'
export { connect } from './session/remote/connect.ts'
export type { ConnectOptions } from './session/remote/connect-options.ts'
export { share } from './share/share.ts'
export type {
  PeerPlace,
  SharedPeer,
  SharedSessionOptions,
  SharedStatus,
} from './peer/api/shared-peer.ts'
export { withDefaultAcl } from './session/default-acl.ts'
export { open } from './open.ts'
export type { OpenOptions, ReplicaOptions } from './options/options.ts'
export type { DatabaseLogin } from './archive/url/database-password.ts'
export type { EnsembleDiscovery } from './options/discovery-options.ts'
export type { EnsembleMember } from './options/member-options.ts'
export type { LinkTlsOptions, RenewedCertificates, TlsCredentials } from './options/tls-options.ts'
export type {
  SecurePortOptions,
  ZooKeeperOptions,
  ZooKeeperPorts,
} from './options/zookeeper-options.ts'
export type { JaasFile } from './options/jaas-file.ts'
export type { SaslCredentials, SaslUserList } from './options/sasl-options.ts'
export type { HandOverOptions } from './peer/api/hand-over.ts'
export type {
  LostSession,
  PeerMember,
  PeerMembership,
  MembershipChange,
  OtherEnsemble,
  Peer,
  PeerEvents,
  PeerReport,
  BackupStatus,
  PairStatus,
  Restart,
  Role,
  Status,
} from './peer/api/peer.ts'
export type { SessionOptions } from './options/session-options.ts'
export type { WaitOptions } from './options/wait-options.ts'
export type {
  PeerMemberChange,
  Reconfigured,
  ReconfigureOptions,
} from './peer/api/reconfiguration.ts'
export type { Limits, Timing } from '@conclave/core/internal'
export {
  CoordinationError,
  errorCodes,
  formatZxid,
  type AclLine,
  type AclReading,
  type Bytes,
  type Call,
  type Change,
  type CommittedTransaction,
  type Consistency,
  type CoordinationErrorDetails,
  type CreatedZnode,
  type CreateOptions,
  type DeleteOptions,
  type Depth,
  type ErrorCode,
  type ErrorKind,
  type ExpectedVersion,
  type Guard,
  type Mode,
  type Outcome,
  type QuotaAmount,
  type QuotaLimits,
  type QuotaReading,
  type ReadOptions,
  type ReadResult,
  type SavedOptions,
  type Scan,
  type ScannedZnode,
  type ScanOptions,
  type Session,
  type SessionId,
  type SessionState,
  type SetAclOptions,
  type SetOptions,
  type Stat,
  type Transaction,
  type TransactionResult,
  type Watch,
  type WatchOptions,
  type ZnodeSource,
  type ZooKeeperErrorKind,
  type Zxid,
} from '@conclave/core'
