/** Keeps a data directory out of git. It is often inside a project, and has all data of the service that it has joined. */
import { stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

/** Writes a `.gitignore` that covers the whole directory, unless it has one. Never rejects: a peer must start on a full disk. */
export async function keepOutOfGit(directory: string): Promise<void> {
  const file = join(directory, '.gitignore')
  const found = await stat(file).catch(() => undefined)
  // A crash or a full disk can leave the file empty.
  if (found !== undefined && found.size > 0) return
  await writeFile(file, '# The data of a Conclave peer.\n*\n').catch(() => undefined)
}
