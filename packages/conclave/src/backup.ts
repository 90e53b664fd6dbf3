/**
 * Backups: `peer.backup()` makes one while the ensemble runs, and the functions here read and restore it.
 *
 * @module conclave/backup
 */
export type { ByteStream } from './backup/backup-source.ts'
export { dump, type DumpOptions, type Progress } from './backup/dump.ts'
export type { Unreadable } from './backup/dumped-parents.ts'
export { inspectBackup, type BackupInfo } from './backup/inspect-backup.ts'
export { load, type Loaded, type LoadOptions } from './backup/load.ts'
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
} from './backup/read-directory.ts'
export { restore, type Restored, type RestoreOptions } from './backup/restore.ts'
