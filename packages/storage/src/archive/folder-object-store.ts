/**
 * An object store in a folder, usually on a network file system. The folder must exist: if it is missing, its volume may not be
 * mounted, and the archive must not pass for an empty one.
 *
 * A versioned object is a subfolder of numbered files, of which the highest counts. A writer creates the next number
 * with `link`, which fails if that exists, even on NFS. So there is no lock that a crash could leave behind.
 */
import { randomUUID } from 'node:crypto'
import type { Dirent } from 'node:fs'
import { lchown, link, mkdir, open, readdir, readFile, rm, rmdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { messageOf } from '@conclave/core/internal'
import { isMissing, rename, syncDirectory } from '../files/files.ts'
import { chainsFolder } from './chain-objects.ts'
import type { ObjectStore, StoredObject } from './object-store.ts'
import { entriesFolder } from './registry.ts'

/** Older versions are deleted. A writer that is further behind could reuse a number, and then finds a higher one. */
const keptVersionCount = 30
/** Another process can remove a subfolder that it has emptied, just before a put creates its file there. */
const maxPutAttempts = 10

export class FolderObjectStore implements ObjectStore {
  readonly #root: string

  constructor(root: string) {
    this.#root = root
  }

  get(key: string): Promise<Uint8Array | null> {
    return this.#inFolder(() => readFile(join(this.#root, key)).catch(orMissing(null)))
  }

  put(key: string, bytes: Uint8Array): Promise<void> {
    const attempt = (count: number): Promise<void> =>
      this.#write(key, bytes, rename).catch((error: unknown) => {
        if (isMissing(error) && count < maxPutAttempts) return attempt(count + 1)
        throw error
      })
    return this.#inFolder(() => attempt(1))
  }

  getVersioned(key: string): ReturnType<ObjectStore['getVersioned']> {
    return this.#inFolder(async () => {
      const [latest] = await this.#versionsOf(key)
      if (latest === undefined) return null
      return {
        bytes: await readFile(join(this.#root, key, String(latest))),
        version: String(latest),
      }
    })
  }

  swap(key: string, bytes: Uint8Array, version: string | null): Promise<string | null> {
    return this.#inFolder(async () => {
      const [latest = 0] = await this.#versionsOf(key)
      if (String(latest) !== (version ?? '0')) return null
      const next = latest + 1
      try {
        await this.#write(`${key}/${next}`, bytes, link)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EEXIST') return null
        throw error
      }
      const versions = await this.#versionsOf(key)
      for (const old of versions.slice(keptVersionCount))
        await rm(join(this.#root, key, String(old)), { force: true })
      return versions[0] === next ? String(next) : null
    })
  }

  list(folder: string, maxCount = Infinity): Promise<StoredObject[]> {
    const objects: StoredObject[] = []
    const visit = async (above: string): Promise<void> => {
      for (const entry of await this.#entriesOf(above)) {
        if (objects.length >= maxCount) return
        const key = above + entry.name
        if (entry.isDirectory()) await visit(`${key}/`)
        else
          objects.push({
            key,
            bytes: (await stat(join(this.#root, key)).catch(orMissing(null)))?.size ?? 0,
          })
      }
    }
    return this.#inFolder(() => visit(folder).then(() => objects))
  }

  folders(folder: string): Promise<string[]> {
    return this.#inFolder(async () => {
      const entries = await this.#entriesOf(folder)
      return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name)
    })
  }

  delete(key: string): Promise<void> {
    return this.#inFolder(async () => {
      const path = join(this.#root, key)
      await rm(path, { recursive: true, force: true })
      // This fails until the last object of the subfolder is gone. Replicas add entries at any time.
      if (key.includes('/') && !key.startsWith(entriesFolder))
        await rmdir(dirname(path)).catch(() => undefined)
    })
  }

  close(): void {
    // It has no connections.
  }

  #entriesOf(folder: string): Promise<Dirent[]> {
    return readdir(join(this.#root, folder), { withFileTypes: true }).catch(orMissing([]))
  }

  /** Gives what an operator writes as root to the service's user, who could not read it otherwise. */
  async #giveToService(path: string): Promise<void> {
    if (process.geteuid?.() !== 0) return
    const owner = await stat(join(this.#root, chainsFolder)).catch(orMissing(null))
    if (owner === null || owner.uid === 0) return
    // A file system that refuses this has its own rule for owners, as NFS does with root_squash.
    await lchown(path, owner.uid, owner.gid).catch(() => undefined)
  }

  /** Returns the versions of an object, the latest first. */
  async #versionsOf(key: string): Promise<number[]> {
    const names = await readdir(join(this.#root, key)).catch(orMissing([]))
    return names
      .filter((name) => /^\d+$/.test(name))
      .map(Number)
      .sort((a, b) => b - a)
  }

  /** Writes a temporary file, and gives it its name with `publish`. */
  async #write(
    key: string,
    bytes: Uint8Array,
    publish: (from: string, to: string) => Promise<void>,
  ): Promise<void> {
    let folder = this.#root
    // One level at a time, so that a missing root is not created.
    for (const name of key.split('/').slice(0, -1)) {
      const isNew = await mkdir(join(folder, name)).then(() => true, orExisting)
      if (isNew) await this.#giveToService(join(folder, name)).then(() => syncDirectory(folder))
      folder = join(folder, name)
    }
    const draft = join(folder, `draft-${randomUUID()}`)
    try {
      const file = await open(draft, 'wx', 0o640)
      await file
        .writeFile(bytes)
        .then(() => this.#giveToService(draft))
        .then(() => file.sync())
        .finally(() => file.close())
      await publish(draft, join(this.#root, key))
    } finally {
      await rm(draft, { force: true })
    }
    await syncDirectory(folder)
  }

  /** Runs `work`, and checks afterwards that the folder exists, because only then is a missing file really missing. */
  async #inFolder<T>(work: () => Promise<T>): Promise<T> {
    const [result] = await Promise.allSettled([work()])
    if (!(await stat(this.#root).catch(orMissing(null)))?.isDirectory()) {
      throw new Error(`the folder ${this.#root} does not exist: create it, or mount its volume`)
    }
    if (result.status === 'fulfilled') return result.value
    const remedy = remedyFor(result.reason as NodeJS.ErrnoException)
    throw new Error(`${messageOf(result.reason)}: ${remedy}`, { cause: result.reason })
  }
}

function remedyFor({ code = '', syscall }: NodeJS.ErrnoException): string {
  if (code === 'ENOTDIR') return 'if this is a copy of a bucket, move its file head to head/1'
  return syscall === 'link' && /^(ENOTSUP|ENOSYS|EPERM)$/.test(code)
    ? 'the folder needs hard links. For a mounted bucket, use its s3://, gs:// or az:// URL instead'
    : 'check the permissions and the free space of the folder'
}

function orMissing<T>(value: T): (error: unknown) => T {
  return (error) => {
    if (isMissing(error)) return value
    throw error
  }
}

function orExisting(error: unknown): false {
  if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
  throw error
}
