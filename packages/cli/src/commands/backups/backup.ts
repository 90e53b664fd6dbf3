/** `conclave backup`: saves all data of a peer, which runs or not, as one file. */
import { basename, dirname, isAbsolute, join, sep } from 'node:path'
import { randomBytes } from 'node:crypto'
import { lstat, open, readlink, realpath, rename, rm } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import type { PeerDirectory } from '../../directory/peer-directory.ts'
import { reasonOf, UsageError } from '../../configuration/usage-error.ts'
import { defineCommand, type Limits } from '../../frame/command.ts'
import { Unanswered } from '../../frame/silence.ts'
import { backupJson, backupText } from './backup-text.ts'
import { createSyncedFile } from './synced-file.ts'

export const backup = defineCommand({
  name: 'backup',
  about: 'Saves all data of a peer as one file',
  form: 'FILE --dir DIRECTORY',
  details: `The peer can run or not. FILE appears, or is replaced, only when the backup is complete and was checked; a symbolic
link stays, and its target gets the backup. It contains passwords of sessions, so only you can read it. With - it goes to
stdout: keep it only if the exit code is 0.`,
  examples: [
    'backup monday.backup --dir data',
    'backup - --dir data | gzip > monday.backup.gz',
    'backup "$(date +%F).backup" --dir data --json | jq -r .sha256',
  ],
  async run({ values: [file = ''], ensemble: { directory }, limits, screen, isJson }) {
    if (directory === undefined) {
      throw new UsageError('backup needs the directory of a peer on this machine: --dir')
    }
    if (file === '-' && screen.isTerminal) {
      throw new UsageError('a backup is no text: write stdout to a file, or name the file')
    }
    const bytes = bytesOf(directory, limits)
    if (file === '-') {
      for await (const piece of bytes) await screen.write(piece).catch(refuseLostOutput)
      return undefined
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
    return undefined
  },
})

/** Unlike text, a backup is worthless if its reader ends early. */
function refuseLostOutput(error: unknown): never {
  throw new Error(`the backup is incomplete, because stdout took no more: ${reasonOf(error)}`)
}

async function* bytesOf(directory: PeerDirectory, limits: Limits): AsyncGenerator<Uint8Array> {
  if (!(await directory.isRunning())) {
    const { backupDirectory } = await import('conclave/backup')
    yield* backupDirectory(directory.dir)
    return
  }
  try {
    yield* await directory.open({ path: '/v1/backup', ...limits })
  } catch (error) {
    if ((error as { readonly code?: unknown }).code !== 'TIMEOUT') throw error
    throw new Unanswered(
      `the peer in ${directory.dir} has sent no data for ${String(limits.timeoutMs / 1_000)} s. If it has had no quorum since its start, stop it and repeat this command, which then reads its directory. Otherwise raise --timeout`,
    )
  }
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
