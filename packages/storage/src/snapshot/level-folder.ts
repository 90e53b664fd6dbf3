/**
 * Pins LevelDB to the folder that it was opened in. LevelDB's background thread writes and deletes files by path at any
 * time. If another folder takes over that path, for example when a user restores a copy of the data directory under a
 * running peer, LevelDB would delete files in the wrong folder.
 *
 * So on Linux, LevelDB gets the path `/proc/self/fd/<n>` of an open descriptor of the folder. Other systems have no
 * such path. Windows needs none, since a folder with open files cannot be moved.
 */
import { closeSync, mkdirSync, openSync, statSync } from 'node:fs'

/** A folder as another thread uses it. */
export interface LentFolder {
  /** The folder's name in errors. */
  readonly directory: string
  /** The path to open LevelDB with. */
  readonly path: string
}

export class LevelFolder {
  /** The path to open LevelDB with. */
  readonly path: string
  readonly #directory: string
  #descriptor: number | null

  /** Internal: use `open`, `byName` or `lent`. */
  constructor(directory: string, descriptor: number | null, path = directory) {
    this.#directory = directory
    this.#descriptor = descriptor
    this.path = descriptor === null ? path : `/proc/self/fd/${descriptor}`
  }

  /** Returns the same folder for another thread, which neither opens nor closes it. */
  static lent({ directory, path }: LentFolder): LevelFolder {
    return new LevelFolder(directory, null, path)
  }

  /** Uses the path itself. After a move, it may lead to another folder. */
  static byName(directory: string): LevelFolder {
    return new LevelFolder(directory, null)
  }

  /** Follows the folder that has this path now, even if it is moved. */
  static open(directory: string, isNew: boolean): LevelFolder {
    // Node's permission model checks the literal path, so it must allow /proc.
    const { permission } = process as Partial<NodeJS.Process>
    const isAllowed = permission?.has('fs.write', '/proc/self/fd/0') ?? true
    if (process.platform !== 'linux' || !isAllowed) return LevelFolder.byName(directory)
    let folder: LevelFolder | undefined
    try {
      if (isNew) mkdirSync(directory, { recursive: true })
      // Use a raw descriptor: when a worker is terminated, Node closes those only after its databases, so the path
      // stays valid as long as LevelDB uses it.
      folder = new LevelFolder(directory, openSync(directory, 'r'))
      // In a jail, /proc may be missing.
      statSync(folder.path)
      return folder
    } catch {
      // Fall back to the plain path. If the folder itself is the problem, LevelDB fails too, and reports why.
      folder?.close()
      return LevelFolder.byName(directory)
    }
  }

  /** Returns LevelDB's message with the folder's real path. */
  withRealPath(message: string): string {
    if (this.path === this.#directory) return message
    return message.replace(new RegExp(`${this.path}(?!\\d)`, 'g'), () => this.#directory)
  }

  /** Closes the descriptor. Close LevelDB first, since the descriptor's number can be reused. Idempotent. */
  close(): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor)
    this.#descriptor = null
  }
}
