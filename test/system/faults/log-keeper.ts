/**
 * Saves the segments that a peer removes from its log, because only they may contain some pages. A
 * peer that was far behind starts a new log after a snapshot, and a corrupt peer quarantines
 * its log.
 *
 * Each segment is opened as soon as it is seen, and copied once it has no name in the file system.
 */
import { closeSync, fstatSync, openSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'

const lookEveryMs = 20

interface Held {
  readonly file: number
  readonly name: string
}

export class LogKeeper {
  readonly #log: string
  readonly #keep: (name: string, bytes: Buffer) => void
  /** The open segments by inode. An inode is not reused while its file is open. */
  readonly #held = new Map<number, Held>()
  #timer: NodeJS.Timeout | undefined

  /** Calls `keep` with each segment that disappears from the directory `log`. */
  constructor(log: string, keep: (name: string, bytes: Buffer) => void) {
    this.#log = log
    this.#keep = keep
  }

  /** The number of open segments. */
  get held(): number {
    return this.#held.size
  }

  start(): void {
    this.#timer = setInterval(() => this.#look(), lookEveryMs)
  }

  /** Looks one last time, and closes all segments. */
  stop(): void {
    clearInterval(this.#timer)
    this.#look()
    for (const { file } of this.#held.values()) closeSync(file)
    this.#held.clear()
  }

  #look(): void {
    this.#hold()
    for (const [inode, { file, name }] of this.#held) {
      if (fstatSync(file).nlink > 0) continue
      this.#keep(name, readFileSync(file))
      closeSync(file)
      this.#held.delete(inode)
    }
  }

  #hold(): void {
    for (const name of ifThere(() => readdirSync(this.#log)) ?? []) {
      const path = join(this.#log, name)
      const inode = ifThere(() => statSync(path).ino)
      if (inode === undefined || this.#held.has(inode)) continue
      const file = ifThere(() => openSync(path, 'r'))
      if (file !== undefined) this.#held.set(fstatSync(file).ino, { file, name })
    }
  }
}

/** Returns `undefined` if the file does not exist: the peer may remove it at any time. */
function ifThere<T>(look: () => T): T | undefined {
  try {
    return look()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}
