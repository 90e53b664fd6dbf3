/** Helpers for the backup and dump commands: open the FILE argument, save a backup atomically, and print progress. */
import { randomBytes } from 'node:crypto'
import { constants, type WriteStream } from 'node:fs'
import { lstat, open, readlink, realpath, rename, rm } from 'node:fs/promises'
import { basename, dirname, isAbsolute, join, sep } from 'node:path'
import { pipeline } from 'node:stream/promises'
import type { BackupInfo, ByteStream, Progress } from 'conclave/backup'
import { reasonOf, UsageError } from '../../configuration/usage.ts'
import { nowMs } from '../../frame/clock.ts'
import type { Invocation } from '../../frame/command.ts'
import type { Screen } from '../../frame/screen.ts'
import { jsonLine, tableOf } from '../../text/printable.ts'
import { zxidText } from '../../text/znode-text.ts'

/** Returns the input for the functions of `conclave/backup`: the path, or stdin for `-`. */
export function sourceFrom(file: string, { input }: Screen): ByteStream {
  return file === '-' ? (input as AsyncIterable<Uint8Array>) : file
}

/**
 * Saves a backup: writes a temporary file, verifies it, renames it to `file`, and prints a summary. For `-`, only
 * streams it to stdout. `accept` can refuse the backup by throwing.
 */
export async function saveBackup(
  bytes: AsyncIterable<Uint8Array>,
  file: string,
  { limits, screen, isJson }: Pick<Invocation, 'limits' | 'screen' | 'isJson'>,
  accept?: (info: BackupInfo) => void,
): Promise<void> {
  if (file === '-' && screen.isTerminal) {
    throw new UsageError('a backup is no text: write stdout to a file, or name the file')
  }
  const { inspectBackup } = await import('conclave/backup')
  const { signal } = limits
  if (file === '-') {
    const info = await inspectBackup(echoed(bytes, screen), { signal })
    accept?.(info)
    return
  }
  const target = await targetOf(file)
  const partial = `${target}.${randomBytes(4).toString('hex')}.partial`
  try {
    await pipeline(bytes, await createSyncedFile(partial), { signal })
    const info = await inspectBackup(partial, { signal })
    accept?.(info)
    await renameDurably(partial, target)
    await screen.write(isJson ? backupJson(info) : backupText(info))
  } finally {
    await rm(partial, { force: true })
  }
}

async function* echoed(
  bytes: AsyncIterable<Uint8Array>,
  screen: Screen,
): AsyncGenerator<Uint8Array> {
  for await (const piece of bytes) {
    await screen.write(piece).catch(refuseLostOutput)
    yield piece
  }
}

/** Turns a closed stdout into a failure. Other commands ignore EPIPE, but a truncated backup is useless. */
function refuseLostOutput(error: unknown): never {
  throw new Error(`the backup is incomplete, because stdout took no more: ${reasonOf(error)}`)
}

/** Linux's limit for a chain of symbolic links. */
const maxLinks = 40

/**
 * Resolves symbolic links, including dangling ones, because the final rename would otherwise replace the link itself.
 * Throws a `UsageError` if the target is not a regular file, such as a device.
 */
async function targetOf(file: string): Promise<string> {
  let path = file
  for (let count = 0; count < maxLinks; count += 1) {
    const folder = await realpath(dirname(path)).catch((error: unknown) => {
      throw new Error(`${file} cannot be written: ${reasonOf(error)}; create its directory first`)
    })
    path = join(folder, basename(path))
    const found = await lstat(path).catch(() => undefined)
    if (found === undefined || found.isFile()) return path
    if (!found.isSymbolicLink()) break
    const link = await readlink(path)
    path = isAbsolute(link) ? link : `${folder}${sep}${link}`
  }
  throw new UsageError(`${file} is no regular file: name one, or write to stdout with -`)
}

/** Renames a file, so that the new name survives a loss of power. */
async function renameDurably(from: string, to: string): Promise<void> {
  await rename(from, to)
  // Windows, and some network file systems, cannot sync a directory.
  const folder = await open(dirname(to)).catch(() => undefined)
  await folder?.sync().catch(() => undefined)
  await folder?.close()
}

/**
 * Creates a file that only this user can read; rejects if it exists. Syncs each write (`O_DSYNC`), because a large
 * writeback from the page cache can stall a peer's log on the same disk for a third of a second.
 */
export async function createSyncedFile(path: string): Promise<WriteStream> {
  const { O_CREAT, O_EXCL, O_WRONLY } = constants
  // Windows has no such flag. There, `flush` syncs at the end.
  const { O_DSYNC = 0 } = constants as { readonly O_DSYNC?: number }
  const file = await open(path, O_CREAT | O_EXCL | O_WRONLY | O_DSYNC, 0o600)
  return file.createWriteStream({ flush: true })
}

export function backupJson(info: BackupInfo): string {
  return jsonLine({ ...info, zxid: zxidText(info.zxid) })
}

export function backupText(info: BackupInfo): string {
  const { takenAt, peerId, zxid, znodeCount, sessionCount, omitted, members, bytes, sha256 } = info
  const places = members.map(({ id, host, port }) =>
    host === undefined ? String(id) : `${String(id)}=${host}:${String(port)}`,
  )
  return tableOf([
    [
      'taken',
      `${takenAt.toISOString()}, by ${peerId === 0 ? 'an import' : `peer ${String(peerId)}`}`,
    ],
    ['zxid', zxidText(zxid)],
    ['znodes', `${String(znodeCount)}, of ${String(sessionCount)} sessions`],
    ...omitted.map(({ queue, jobCount }) => [
      'lacks',
      `${String(jobCount)} jobs in the tail of ${queue}`,
    ]),
    ['members', places.join(' ')],
    ['size', `${String(bytes)} bytes`],
    ['sha256', sha256],
  ])
}

const intervalMs = 200

export interface ShownProgress {
  readonly show: (progress: Progress) => void
  /** Removes the text. */
  readonly end: () => void
}

/** Returns functions that show progress at most five times a second. */
export function progressOn(screen: Screen): ShownProgress {
  let shownMs = -Infinity
  return {
    show: ({ znodes, bytes }) => {
      if (nowMs() - shownMs < intervalMs) return
      shownMs = nowMs()
      const megabytes = (bytes / 1_000_000).toFixed(1)
      screen.progress(`${String(znodes)} znodes, ${megabytes} MB`)
    },
    end: () => screen.progress(''),
  }
}
