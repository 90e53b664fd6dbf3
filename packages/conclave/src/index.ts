/**
 * Coordination for Node.js services: `open` starts a peer in this process, `connect` joins an ensemble
 * that runs elsewhere. Both give a `Session`, which reads, writes and watches znodes.
 *
 * @module conclave
 */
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
  Member,
  Membership,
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
export type { MemberChange, Reconfigured, ReconfigureOptions } from './peer/api/reconfiguration.ts'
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
