/**
 * The file operations that a store needs, and what each promises about durability. They are a parameter
 * of the log: a test can make any of them fail, and a thread of the log's own can perform them
 * synchronously.
 */
import * as fs from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { isError } from '@conclave/core/internal'
import { sleep } from '@conclave/runtime'

/** An open file of the log. */
export interface LogFile {
  /**
   * Writes the buffers at `position` in one write. Resolves with the number of bytes written, which may
   * be too small. The bytes are durable after `sync`, or at once if `isDurable`.
   */
  write(buffers: readonly Uint8Array[], position: number): Promise<number>
  /** True if written bytes are durable without `sync`. */
  readonly isDurable: boolean
  sync(): Promise<void>
  /** Sets the length of the file. New bytes are zeros. Durable after `sync`. */
  truncate(length: number): Promise<void>
  close(): Promise<void>
}

export interface Files {
  /** Creates a file that must not exist. Does not sync its directory. */
  createLogFile(path: string): Promise<LogFile>
  openLogFile(path: string): Promise<LogFile>
  /** Returns the names in a directory, in any order; none if it does not exist. */
  list(directory: string): Promise<string[]>
  /** Reads a whole file. It may overwrite `spare`, an earlier result that the caller no longer needs. */
  read(path: string, spare?: Buffer): Promise<Buffer>
  /** Reads `length` bytes from `position`, or fewer at the end of the file. */
  readRange(path: string, position: number, length: number): Promise<Buffer>
  /** Creates the directory and its parents, durably. */
  makeDirectory(directory: string): Promise<void>
  /** Removes one file. Durable after `syncDirectory`. */
  remove(path: string): Promise<void>
  /** Makes created, removed and renamed files of the directory durable. */
  syncDirectory(directory: string): Promise<void>
}

/**
 * The open flag that makes a completed write durable; 0 if the system has none that can be trusted. On
 * macOS only `fdatasync`, as libuv calls it, reaches the disk.
 */
const durableFlag =
  process.platform === 'darwin' ? 0 : ((fs.constants.O_DSYNC as number | undefined) ?? 0)

/** True if log files opened with `openFlags` make their writes durable. */
export const isDurable = durableFlag !== 0

/** Flags that open an existing log file, and flags that create a new one. */
export const openFlags = fs.constants.O_RDWR | durableFlag
export const createFlags = openFlags | fs.constants.O_CREAT | fs.constants.O_EXCL

/** Works in libuv's thread pool, which the host application uses too. */
export const pooledFiles: Files = {
  createLogFile: (path) => openPooled(path, createFlags),
  openLogFile: (path) => openPooled(path, openFlags),
  async list(directory) {
    try {
      return await fs.promises.readdir(directory)
    } catch (error) {
      if (isMissing(error)) return []
      throw error
    }
  },
  async read(path, spare) {
    const file = await fs.promises.open(path, 'r')
    try {
      const { size } = await file.stat()
      const isReused = spare !== undefined && spare.buffer.byteLength >= size
      // Segments differ by the size of their last write, so leave room for the next one.
      const memory = isReused ? spare.buffer : Buffer.allocUnsafeSlow(size + (size >>> 2)).buffer
      return await readFully(file, 0, Buffer.from(memory, 0, size))
    } finally {
      await file.close()
    }
  },
  async readRange(path, position, length) {
    const file = await fs.promises.open(path, 'r')
    try {
      return await readFully(file, position, Buffer.allocUnsafeSlow(length))
    } finally {
      await file.close()
    }
  },
  makeDirectory,
  remove: (path) => fs.promises.unlink(path),
  syncDirectory,
}

/**
 * Writes and syncs the log on the calling thread. For a thread that does nothing else: there, no append
 * waits for work that the host application has queued in libuv's pool.
 */
export const blockingFiles: Files = {
  ...pooledFiles,
  createLogFile: (path) => openBlocking(path, createFlags),
  openLogFile: (path) => openBlocking(path, openFlags),
}

async function openPooled(path: string, flags: number): Promise<LogFile> {
  const file = await fs.promises.open(path, flags, 0o600)
  return {
    isDurable,
    // The callback API, since every append runs this: a FileHandle takes 50% longer.
    write: (buffers, position) =>
      new Promise((resolve, reject) => {
        fs.writev(file.fd, gathered(buffers), position, (error, written) => {
          if (error === null) resolve(written)
          else reject(error)
        })
      }),
    sync: () => file.datasync(),
    truncate: (length) => file.truncate(length),
    close: () => file.close(),
  }
}

async function openBlocking(path: string, flags: number): Promise<LogFile> {
  const fd = fs.openSync(path, flags, 0o600)
  return {
    isDurable,
    write: async (buffers, position) => fs.writevSync(fd, gathered(buffers), position),
    sync: async () => fs.fdatasyncSync(fd),
    truncate: async (length) => fs.ftruncateSync(fd, length),
    close: async () => fs.closeSync(fd),
  }
}

/** A write up to this size is faster as one copy than as a list of buffers. */
const gatherBytes = 64 * 1024

function gathered(buffers: readonly Uint8Array[]): readonly Uint8Array[] {
  let bytes = 0
  for (const { length } of buffers) bytes += length
  return buffers.length > 1 && bytes <= gatherBytes ? [Buffer.concat(buffers, bytes)] : buffers
}

async function readFully(
  file: fs.promises.FileHandle,
  position: number,
  buffer: Buffer,
): Promise<Buffer> {
  const { length } = buffer
  let filled = 0
  while (filled < length) {
    const { bytesRead } = await file.read(buffer, filled, length - filled, position + filled)
    if (bytesRead === 0) break
    filled += bytesRead
  }
  return buffer.subarray(0, filled)
}

/** Makes created, removed and renamed files of the directory durable. */
export async function syncDirectory(directory: string): Promise<void> {
  // Windows cannot sync a directory.
  if (process.platform === 'win32') return
  const file = await fs.promises.open(directory, 'r')
  try {
    await file.sync()
  } finally {
    await file.close()
  }
}

/**
 * Creates the directory and its missing parents. Returns the topmost one that was missing, or `undefined` if all
 * existed. Another peer may create the same parents meanwhile. Avoids Node's recursive `mkdir`, which loops forever if
 * the system keeps reporting ENOENT although the parent exists, as in /proc.
 */
async function makeMissing(directory: string): Promise<string | undefined> {
  const parent = dirname(directory)
  try {
    return await makeOne(directory)
  } catch (error) {
    if (!isMissing(error) || parent === directory) throw error
    const first = await makeMissing(parent)
    // The parent exists now. If the directory still cannot be created, a missing parent is not the cause.
    await makeOne(directory)
    return first ?? directory
  }
}

/** Creates one directory. Returns it, or `undefined` if it existed. */
async function makeOne(directory: string): Promise<string | undefined> {
  try {
    await fs.promises.mkdir(directory, { mode: 0o700 })
    return directory
  } catch (error) {
    const isThere = await fs.promises.stat(directory).then(
      (found) => found.isDirectory(),
      () => false,
    )
    if (isThere) return undefined
    throw error
  }
}

/** Creates the directory and its parents, durably. */
export async function makeDirectory(directory: string): Promise<void> {
  const path = resolve(directory)
  const first = await makeMissing(path)
  // Sync the parent of each directory that was missing, even if another peer created it meanwhile. If the directory
  // existed, still sync its parent: its creator may have crashed before doing so.
  let made = path
  do {
    const wasMissing = first !== undefined
    made = dirname(made)
    await syncDirectory(made).catch((error: unknown) => {
      if (wasMissing || !isUnsyncable(error)) throw error
    })
  } while (first !== undefined && made.length >= first.length)
}

/**
 * True if this process may not read a directory, or its file system cannot sync one. Ordinary for the
 * parents of a data directory: /home is often closed to users, and the root of a container is read-only.
 */
function isUnsyncable(error: unknown): boolean {
  return (
    isError(error) && 'code' in error && /^(EACCES|EPERM|EINVAL|EROFS)$/.test(String(error.code))
  )
}

/**
 * Retry options for Windows, which cannot replace a file or move a directory while it is open elsewhere: in a process
 * that shares the peer, a virus scanner or an indexer. The retries take up to 10 s.
 */
const busyRetry = { maxRetries: process.platform === 'win32' ? 20 : 0, retryDelay: 50 }

/** Renames a file or a directory. Durable after `syncDirectory`. */
export async function rename(from: string, to: string): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await fs.promises.rename(from, to)
      return
    } catch (error) {
      const isOpen = /^(EPERM|EACCES|EBUSY)$/.test((error as NodeJS.ErrnoException).code ?? '')
      if (!isOpen || attempt > busyRetry.maxRetries) throw error
    }
    await sleep(attempt * busyRetry.retryDelay)
  }
}

/** Removes a directory and everything in it, durably. It may be missing already. */
export async function removeDirectory(directory: string): Promise<void> {
  await fs.promises.rm(directory, { recursive: true, force: true, ...busyRetry })
  await syncDirectory(dirname(directory))
}

/** Makes all files in a directory durable, with their names. */
export async function syncFiles(directory: string): Promise<void> {
  for (const name of await pooledFiles.list(directory)) {
    // Windows only syncs a file that is open for writing.
    const file = await fs.promises.open(join(directory, name), 'r+')
    try {
      await file.sync()
    } finally {
      await file.close()
    }
  }
  await syncDirectory(directory)
}

/** Replaces the content of a file durably. A crash leaves either the old or the new content. */
export async function replaceFile(path: string, content: string): Promise<void> {
  const aside = `${path}.new`
  const file = await fs.promises.open(aside, 'w', 0o600)
  try {
    await file.writeFile(content)
    await file.sync()
  } finally {
    await file.close()
  }
  await rename(aside, path)
  await syncDirectory(dirname(path))
}

/** True for the error of a missing file or directory. */
export function isMissing(error: unknown): boolean {
  return isError(error) && 'code' in error && error.code === 'ENOENT'
}

/** Returns true if `open` itself failed, for example with EMFILE, so that nothing was modified. */
export function isOpenError(error: unknown): boolean {
  return isError(error) && 'syscall' in error && error.syscall === 'open'
}
