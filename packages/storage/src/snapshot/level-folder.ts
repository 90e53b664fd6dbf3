/**
 * Keeps LevelDB in its own folder. LevelDB has a thread that writes and deletes files at any time, and it
 * finds them by the path that it was opened with. If another folder has taken that path, for example when
 * a user puts a copy of the data directory back under a running peer, it would delete the files there.
 *
 * So on Linux LevelDB is given a path that goes through an open descriptor of the folder. Other systems
 * have no such path (Windows needs none: open files keep a folder in place).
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

  /** For `open`, `byName` and `lent`. */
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
    // Node's permission model judges the path as it is written.
    const { permission } = process as Partial<NodeJS.Process>
    const isAllowed = permission?.has('fs.write', '/proc/self/fd/0') ?? true
    if (process.platform !== 'linux' || !isAllowed) return LevelFolder.byName(directory)
    let folder: LevelFolder | undefined
    try {
      if (isNew) mkdirSync(directory, { recursive: true })
      // A plain descriptor: when a worker is terminated, the system closes it after its databases.
      folder = new LevelFolder(directory, openSync(directory, 'r'))
      // In a jail, /proc may be missing.
      statSync(folder.path)
      return folder
    } catch {
      // LevelDB will fail in the same way, and report why.
      folder?.close()
      return LevelFolder.byName(directory)
    }
  }

  /** Returns LevelDB's message with the folder's real path. */
  inWords(message: string): string {
    if (this.path === this.#directory) return message
    return message.replace(new RegExp(`${this.path}(?!\\d)`, 'g'), () => this.#directory)
  }

  /**
   * Call this only after LevelDB has closed, since the next opened file gets the same number. Idempotent.
   */
  close(): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor)
    this.#descriptor = null
  }
}
