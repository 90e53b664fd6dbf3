/**
 * Backups: `peer.backup()` makes one while the ensemble runs, and the functions here read and restore it. Others manage
 * the shared storage.
 *
 * @module conclave/backup
 */
export type { ByteStream } from './admin/backup/backup-source.ts'
export { checkBackup, type BackupCheck } from './admin/backup/check-backup.ts'
export { dump, type DumpOptions, type Progress } from './admin/backup/dump.ts'
export type { Unreadable } from './admin/backup/dumped-parents.ts'
export {
  exportBackup,
  listBackups,
  resetBackup,
  rewindBackup,
  type BackupHistory,
  type BackupSpan,
  type RewindOptions,
  type Rewound,
} from './admin/backup/history.ts'
export { inspectBackup, type BackupInfo } from './admin/backup/inspect-backup.ts'
export { load, type Loaded, type LoadOptions } from './admin/backup/load.ts'
export { moveBackup } from './admin/backup/move/move.ts'
export type { OmittedJobs, TailOptions } from './admin/backup/omitted-jobs.ts'
export {
  backupDirectory,
  checkDirectory,
  inspectDirectory,
  readDirectory,
  type CheckedPart,
  type DirectoryCheck,
  type DirectoryInfo,
  type StoppedPeer,
  type StoredZnode,
} from './admin/backup/read-directory.ts'
export { orderRecovery, recover, type RecoverOptions } from './admin/backup/recover.ts'
export type { Recovered } from './peer/opening/recovery.ts'
export { importZooKeeper, type ImportOptions } from './admin/import/import-zookeeper.ts'
export { restore, type Restored, type RestoreOptions } from './admin/backup/restore.ts'
export { restoreMap, type RestoredMap, type RestoreMapOptions } from './admin/backup/restore-map.ts'
export type { CopiedKeys } from '@conclave/recipes'
export {
  restoreService,
  type RestoredService,
  type RestoreServiceOptions,
} from './admin/backup/restore-service.ts'
export { salvageDirectory, type Salvaged } from './admin/backup/salvage.ts'
export type { PointInTime } from '@conclave/runtime'
