/** Exports for applications. The package `conclave` exports each of them again by name. */
export type { Scan, ScannedZnode, ScanOptions, ZnodeSource } from './api/scan.ts'
export type {
  AclReading,
  CommittedTransaction,
  CreatedZnode,
  ExpectedVersion,
  Guard,
  QuotaAmount,
  QuotaLimits,
  QuotaReading,
  SavedOptions,
  Session,
  SessionState,
  Transaction,
  TransactionResult,
} from './api/session.ts'
export type { Change, Depth, Watch, WatchOptions } from './api/watch.ts'
export type {
  AclLine,
  Bytes,
  Call,
  Consistency,
  CreateOptions,
  DeleteOptions,
  Mode,
  ReadOptions,
  ReadResult,
  SessionIdText as SessionId,
  SessionStat as Stat,
  SetAclOptions,
  SetOptions,
} from './api/znode.ts'
export {
  CoordinationError,
  errorCodes,
  type CoordinationErrorDetails,
  type ErrorCode,
  type ErrorKind,
  type Outcome,
  type ZooKeeperErrorKind,
} from './errors.ts'
export { formatZxid, isZxid, type Zxid } from './zxid.ts'
