/**
 * Stops a running store if its directory is moved, replaced, or opened by another peer. Until then the directory is "in
 * place".
 *
 * The store uses both open descriptors and paths. After a move, the descriptors refer to the old directory, while the
 * paths may refer to another peer's files. A restart would then miss acknowledged writes, and a deletion would remove
 * the other peer's files.
 *
 * So the store checks the directory before every operation by path, and the log checks it before and after each durable
 * write. LevelDB's background thread cannot check: see ADR 0016.
 *
 * Invariant: Z12 `onSynced` is called only for records that a restart finds.
 */
import { statSync } from 'node:fs'
import { CoordinationError } from '@conclave/core/internal'
import type { Files, LogFile } from './files.ts'

/** The directory of a running store. */
export interface StoreDirectory {
  readonly path: string
  /** Returns true if `path` still resolves to this directory, and no other peer has opened it. */
  isInPlace(): boolean
  /** Throws the error that the peer fails with, unless `isInPlace`. */
  assertInPlace(): void
}

/** Returns the error for a file or directory that is no longer where a running peer has opened it. */
export function movedError(path: string, cause?: unknown): CoordinationError {
  return new CoordinationError(
    'STORAGE_FAILED',
    `${path} was moved, replaced, deleted or opened by another peer while this one was using it: this peer stops and changes nothing there. If you need the data it had, put that back; then open the peer again`,
    { outcome: 'unknown', path, cause },
  )
}

/** Wraps `files` so that every operation rejects once the directory is no longer in place. */
export function filesInPlace(files: Files, place: StoreDirectory): Files {
  const inPlace = async <R>(work: () => Promise<R>): Promise<R> => {
    place.assertInPlace()
    return work()
  }
  const fileOf = (path: string, open: () => Promise<LogFile>): Promise<LogFile> =>
    inPlace(async () => {
      const file = await open()
      try {
        return fileInPlace(file, path, place)
      } catch (error) {
        await file.close().catch(() => undefined)
        throw error
      }
    })
  return {
    createLogFile: (path) => fileOf(path, () => files.createLogFile(path)),
    openLogFile: (path) => fileOf(path, () => files.openLogFile(path)),
    list: (path) => inPlace(() => files.list(path)),
    read: (path, spare) => inPlace(() => files.read(path, spare)),
    readRange: (path, position, length) => inPlace(() => files.readRange(path, position, length)),
    makeDirectory: (path) => inPlace(() => files.makeDirectory(path)),
    remove: (path) => inPlace(() => files.remove(path)),
    syncDirectory: (path) => inPlace(() => files.syncDirectory(path)),
  }
}

/**
 * Wraps a log file. Checks the directory before each write, and that `path` still resolves to the file after each sync.
 */
function fileInPlace(file: LogFile, path: string, place: StoreDirectory): LogFile {
  const opened = statSync(path, { bigint: true })
  // Check after `statSync`, to be sure that the inode is that of our own file.
  place.assertInPlace()
  const assertFound = (): void => {
    place.assertInPlace()
    let cause: unknown
    try {
      const found = statSync(path, { bigint: true })
      if (found.ino === opened.ino && found.dev === opened.dev) return
    } catch (error) {
      cause = error
    }
    throw movedError(path, cause)
  }
  return {
    isDurable: file.isDurable,
    async write(buffers, position) {
      // Another peer may have opened the directory and write to the same file.
      place.assertInPlace()
      const written = await file.write(buffers, position)
      if (file.isDurable) assertFound()
      return written
    },
    async sync() {
      await file.sync()
      assertFound()
    },
    async truncate(length) {
      place.assertInPlace()
      await file.truncate(length)
    },
    close: () => file.close(),
  }
}
