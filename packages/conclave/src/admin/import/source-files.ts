/** Finds and opens the snapshots and transaction logs of Apache ZooKeeper. It only ever reads them. */
import { createReadStream } from 'node:fs'
import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { CoordinationError, messageOf } from '@conclave/core/internal'
import { unsnappy } from '@conclave/zookeeper'

export interface SourceFile {
  readonly path: string
  /** The zxid in the file name: a log's first txn, or the last txn that a snapshot is certain to contain. */
  readonly zxid: number
  readonly compression: string | undefined
  /** The name, size and mtime, to detect changes during the import. */
  readonly stamp: string
}

const chunkBytes = 256 * 1024

/** Lists the files of one kind, oldest first. `dir` is `dataDir` or `dataLogDir`, or its `version-2` folder. */
export async function listFiles(dir: string, kind: 'snapshot' | 'log'): Promise<SourceFile[]> {
  const folder = basename(resolve(dir)) === 'version-2' ? dir : join(dir, 'version-2')
  const pattern = new RegExp(`^${kind}\\.([0-9a-f]{1,16})(?:\\.(gz|snappy))?$`)
  const files: SourceFile[] = []
  try {
    for (const name of await readdir(folder)) {
      const [, digits, compression] = pattern.exec(name) ?? []
      if (digits === undefined) continue
      const path = join(folder, name)
      const { size, mtimeMs } = await stat(path)
      const stamp = `${name} ${String(size)} ${String(mtimeMs)}`
      files.push({ path, zxid: Number.parseInt(digits, 16), compression, stamp })
    }
  } catch (error) {
    const setting = kind === 'log' ? 'dataLogDir, or dataDir without it,' : 'dataDir'
    const message = `${folder} cannot be read: ${messageOf(error)}. Name the ${setting} of the zoo.cfg, and check the permissions`
    throw new CoordinationError('STORAGE_FAILED', message, { path: folder, cause: error })
  }
  return files.sort((a, b) => a.zxid - b.zxid)
}

/** Yields the bytes of a file, uncompressed. A compressed file that is cut short just ends. */
export function bytesOfFile(file: SourceFile): AsyncGenerator<Uint8Array> {
  return file.compression === 'snappy' ? unsnappy(streamOf(file)) : streamOf(file)
}

/** Returns the epoch that the server with this snapshot has reached; 0 for a standalone server, which has none. */
export async function currentEpochBeside({ path }: SourceFile): Promise<number> {
  const text = await readFile(join(dirname(path), 'currentEpoch'), 'latin1').catch(() => '')
  return Number.parseInt(text, 10) || 0
}

async function* streamOf({ path, compression }: SourceFile): AsyncGenerator<Uint8Array> {
  const file = createReadStream(path, { highWaterMark: chunkBytes })
  try {
    yield* (
      compression === 'gz'
        ? pipeline(file, createGunzip({ chunkSize: chunkBytes }), () => undefined)
        : file
    ) as AsyncIterable<Uint8Array>
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException
    if (code === 'Z_BUF_ERROR') return
    const message = `${path} cannot be read: ${messageOf(error)}. Check its permissions and the disk, or import another server of the ensemble`
    const details = { path, cause: error }
    throw new CoordinationError(
      code.startsWith('Z_') ? 'BAD_BACKUP' : 'STORAGE_FAILED',
      message,
      details,
    )
  }
}
