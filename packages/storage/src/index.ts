/** The exports of the storage package: write-ahead log, snapshots, data directories and backups. */
export { Archive } from './archive/archive.ts'
export { batchesOf, getBatch } from './archive/batches.ts'
export { isOvertaken, maxClockSkewMs, nextStarts, planStart } from './archive/chain-history.ts'
export { runsUpTo, type StoredChain } from './archive/chain-objects.ts'
export { loadCurrent, tryLoad, type LoadedChain } from './archive/chain-reader.ts'
export { FolderObjectStore } from './archive/folder-object-store.ts'
export { CorruptHead, decodeHead, headKey } from './archive/head-file.ts'
export { entriesFolder, Registry } from './archive/registry.ts'
export { maxAddressCount } from './archive/registration.ts'
export { MemoryObjectStore } from './archive/memory-object-store.ts'
export {
  StorageFullError,
  TransientError,
  type ObjectStore,
  type StoredObject,
} from './archive/object-store.ts'
export { packBackup } from './backup/backup-file.ts'
export { BackupReader, type ZnodeSearch } from './backup/backup-reader.ts'
export { beginEpoch, replicaOfBackup } from './backup/loaded-backup.ts'
export { backupOfReplica, backupOfZnodes } from './backup/made-backup.ts'
export { epochsSkipped } from './backup/epochs-skipped.ts'
export { maxRestoreAttempt, restoreStore } from './backup/restored-store.ts'
export { seedStore } from './backup/seed-store.ts'
export { endSessions, fillStore, type SeedOfStore } from './backup/restored-store.ts'
export {
  prepareStore,
  pruneKeptStores,
  setStoreAside,
  switchToPrepared,
  takeStoreBack,
} from './backup/replaced-store.ts'
export { backupStopped } from './backup/stopped-backup.ts'
export { salvageStore } from './salvage/salvage.ts'
export { StoppedStore } from './backup/stopped-store.ts'
export {
  assertOwner,
  isInUse,
  openDirectory,
  readIdentity,
  type RestartNote,
} from './directory/directory.ts'
export { isDead, isElsewhere, ownProcess, ownProcessInNamespace } from './directory/former-owner.ts'
export {
  blockingFiles,
  pooledFiles,
  removeDirectory,
  replaceFile,
  type Files,
  type LogFile,
} from './files/files.ts'
export { freeBytesOf } from './files/free-space.ts'
export type { Log, LogListener } from './wal/log.ts'
export { prepareLogThread } from './wal/log-thread.ts'
export { MemorySnapshot } from './memory/memory-snapshot.ts'
export { MemoryStore } from './memory/memory-store.ts'
export { loadLevel } from './files/native-addon.ts'
export { serveReader } from './snapshot/reader-program.ts'
export { pageCodec } from './codec/page-codec.ts'
export {
  CorruptionError,
  type DataReader,
  type Snapshot,
  type SnapshotInstaller,
  type SnapshotReader,
  type SnapshotSink,
} from './snapshot/snapshot.ts'
export { TransferError } from './snapshot/snapshot-transfer.ts'
export {
  openStore,
  type DiskStore,
  type LockedDirectory,
  type Store,
  type StoredIdentity,
} from './store/store.ts'
export { defaultLogLimits, type LogLimits } from './wal/write-ahead-log.ts'
export type { ReaderThreads } from './snapshot/thread-reader.ts'
export { requestKinds, type RequestKind } from './archive/request-kinds.ts'
