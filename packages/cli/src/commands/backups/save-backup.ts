/** Writes a backup to a file, which appears only when it is complete and was checked, or to stdout. */
import { basename, dirname, isAbsolute, join, sep } from 'node:path'
import { randomBytes } from 'node:crypto'
import { lstat, open, readlink, realpath, rename, rm } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import { reasonOf, UsageError } from '../../configuration/usage.ts'
import type { Invocation } from '../../frame/command.ts'
import { backupJson, backupText } from './backup-text.ts'
import { createSyncedFile } from './synced-file.ts'

/** `file` is `-` for stdout. Otherwise it shows what the backup has. */
export async function saveBackup(
  bytes: AsyncIterable<Uint8Array>,
  file: string,
  { limits, screen, isJson }: Pick<Invocation, 'limits' | 'screen' | 'isJson'>,
): Promise<void> {
  if (file === '-' && screen.isTerminal) {
    throw new UsageError('a backup is no text: write stdout to a file, or name the file')
  }
  if (file === '-') {
    for await (const piece of bytes) await screen.write(piece).catch(refuseLostOutput)
    return
  }
  const { inspectBackup } = await import('conclave/backup')
  const { signal } = limits
  const target = await targetOf(file)
  const partial = `${target}.${randomBytes(4).toString('hex')}.partial`
  try {
    await pipeline(bytes, await createSyncedFile(partial), { signal })
    const info = await inspectBackup(partial, { signal })
    await renameDurably(partial, target)
    await screen.write(isJson ? backupJson(info) : backupText(info))
  } finally {
    await rm(partial, { force: true })
  }
}

/** Unlike text, a backup is worthless if its reader ends early. */
function refuseLostOutput(error: unknown): never {
  throw new Error(`the backup is incomplete, because stdout took no more: ${reasonOf(error)}`)
}

/** As many as Linux follows. */
const maxLinks = 40

/**
 * Follows symbolic links, also to a file that does not exist yet, because the rename would replace a link or a device
 * itself. Throws a `UsageError` unless a file can be there.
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
