/** Installs programs that are not on npm below node_modules/.cache, once for each version. */
import { createHash } from 'node:crypto'
import { access, mkdir, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const cache = join(
  dirname(fileURLToPath(import.meta.url)),
  '../../../node_modules/.cache/installed',
)

const folders = new Map<string, Promise<string>>()

/**
 * Returns a folder that `install` has filled. It is installed again when `decides` changes, for
 * example the list of versions.
 */
export function installed(
  name: string,
  decides: string | Buffer,
  install: (folder: string) => Promise<unknown>,
): Promise<string> {
  const digest = createHash('sha256').update(decides).digest('hex').slice(0, 12)
  const folder = join(cache, `${name}-${digest}`)
  // Clients that start at the same time may need the same folder.
  const found = folders.get(folder) ?? filled(folder, install)
  folders.set(folder, found)
  return found
}

async function filled(
  folder: string,
  install: (folder: string) => Promise<unknown>,
): Promise<string> {
  const whole = join(folder, '.installed')
  const isThere = await access(whole).then(
    () => true,
    () => false,
  )
  if (isThere) return folder
  await rm(folder, { recursive: true, force: true })
  await mkdir(folder, { recursive: true })
  await install(folder)
  await writeFile(whole, '')
  return folder
}
