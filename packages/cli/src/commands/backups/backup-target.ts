/** The file that a backup replaces. A backup is renamed into its place, which would replace a link or a device itself. */
import { lstat, open, readlink, realpath, rename } from 'node:fs/promises'
import { basename, dirname, isAbsolute, join, sep } from 'node:path'
import { reasonOf, UsageError } from '../../configuration/usage-error.ts'

/** As many as Linux follows. */
const maxLinks = 40

/** Follows symbolic links, also to a file that does not exist yet. Throws a `UsageError` unless a file can be there. */
export async function targetOf(file: string): Promise<string> {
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
export async function renameDurably(from: string, to: string): Promise<void> {
  await rename(from, to)
  // Windows, and some network file systems, cannot sync a directory.
  const folder = await open(dirname(to)).catch(() => undefined)
  await folder?.sync().catch(() => undefined)
  await folder?.close()
}
