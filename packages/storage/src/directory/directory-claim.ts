/**
 * Keeps a data directory to one peer of this process, and detects when another peer takes it.
 *
 * LevelDB's lock keeps out other processes, but not a second peer of the same process: the system drops a
 * process's lock on a file as soon as any thread closes any descriptor of that file, and LevelDB opens
 * and closes it even when it refuses. So only the thread that has the claim may ask LevelDB (ADR 0016).
 *
 * The claim is an open descriptor of the folder `lock/`. All threads of a process see its descriptors,
 * and the system closes them when their thread or the process ends, so a claim never outlives its owner.
 *
 * Every successful open of the database in `lock/` replaces its file `CURRENT`; a refused open does not.
 * While the path leads to the `CURRENT` of our own open, the directory is in place and no other peer has
 * opened it: by any path, in any container, with any version.
 *
 * Windows needs none of this: its lock belongs to one handle, and open files keep a folder in place.
 */
import { closeSync, fstatSync, openSync, readdirSync, statSync, type BigIntStats } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'

/** How often a claim checks for another one made at the same moment, and the pause between two checks. */
const maxLooks = 25
const lookAfterMs = 10

/** If a process's descriptors cannot be listed, all numbers below this are tried. */
const triedDescriptors = 16_384

export class DirectoryClaim {
  readonly #folder: string
  readonly #currentPath: string
  /** The claim, an open descriptor of `lock/`; `null` on Windows. */
  readonly #descriptor: number | null
  /** `CURRENT` as we opened it. It stays open, so that no other file gets its inode. */
  #current: { readonly descriptor: number; readonly stats: BigIntStats | null } | null = null
  #isReleased = false

  /** For `take`. */
  constructor(folder: string, descriptor: number | null) {
    this.#folder = folder
    this.#currentPath = join(folder, 'CURRENT')
    this.#descriptor = descriptor
  }

  /** Claims the directory with this `lock/`; `null` if another peer of this process has it. */
  static async take(folder: string): Promise<DirectoryClaim | null> {
    if (process.platform === 'win32') return new DirectoryClaim(folder, null)
    // By number, not as a `FileHandle`: a worker that is terminated closes its databases before it
    // closes this.
    const descriptor = openSync(folder, 'r')
    try {
      // First open, then look: of two threads, at least the later one sees the other. If both see each
      // other, the one with the higher number gives up at once, and the other waits for that. An owner
      // never gives up.
      let others = othersOf(descriptor)
      for (let look = 1; look < maxLooks && others.length > 0; look += 1) {
        if (others.some((other) => other < descriptor)) break
        await setTimeout(lookAfterMs)
        others = sameAs(descriptor, others)
      }
      if (others.length === 0) return new DirectoryClaim(folder, descriptor)
    } catch (error) {
      closeSync(descriptor)
      throw error
    }
    closeSync(descriptor)
    return null
  }

  /**
   * Remembers the database that was just opened in `lock/`. Returns false if the path of that folder
   * has led to another one since `take`.
   */
  noteOpened(): boolean {
    if (this.#descriptor === null) return true
    const descriptor = openSync(this.#currentPath, 'r')
    this.#current = { descriptor, stats: statOf(descriptor) }
    return isSame(statOf(this.#descriptor), statOf(this.#folder))
  }

  /** For `lock/holder`. */
  get descriptor(): number | null {
    return this.#descriptor
  }

  /** True while the directory's path leads to it and no other peer has opened it. */
  isInPlace(): boolean {
    if (this.#isReleased) return false
    if (this.#descriptor === null) return true
    // Synchronous, because that takes 2 µs. An asynchronous call takes ten times as long.
    const found = statOf(this.#currentPath)
    return this.#current !== null && isSame(this.#current.stats, found)
  }

  /** Lets another peer of this process claim it. Idempotent. */
  release(): void {
    if (this.#isReleased) return
    this.#isReleased = true
    if (this.#current !== null) closeSync(this.#current.descriptor)
    if (this.#descriptor !== null) closeSync(this.#descriptor)
  }
}

/** A process that `lock/holder` names, and the number of the descriptor that is its claim. */
export interface Holder {
  readonly pid: number
  /** `null` if the holder's version makes no claims, or its system needs none. */
  readonly claim: number | null
}

/**
 * True if the holder still has the directory open, even if it has lost LevelDB's lock, for example by
 * copying the directory. Works only on Linux, and only for processes that we may inspect.
 */
export function isHeldBy({ pid, claim }: Holder, folder: string): boolean {
  if (process.platform !== 'linux') return false
  const descriptors = `/proc/${pid}/fd`
  if (claim !== null) {
    // In our own process we have the claim by now, perhaps under the same number.
    if (pid === process.pid) return false
    return isSame(statOf(folder), statOf(join(descriptors, String(claim))))
  }
  // Children inherit `LOCK`, which LevelDB opens without close-on-exec. So an open `LOCK` proves nothing
  // about a process that is not the holder, or about a holder that has a claim.
  const lock = statOf(join(folder, 'LOCK'))
  return namesIn(descriptors).some((name) => isSame(lock, statOf(join(descriptors, name))))
}

/** Returns the other descriptors of this process that lead to the same folder. */
function othersOf(descriptor: number): number[] {
  const listed = namesIn(process.platform === 'linux' ? '/proc/self/fd' : '/dev/fd').map(Number)
  // Some systems list only the standard streams, and a jail may have neither folder.
  const all = listed.includes(descriptor)
    ? listed
    : Array.from({ length: triedDescriptors }, (_, number) => number)
  return sameAs(descriptor, all)
}

function sameAs(descriptor: number, others: readonly number[]): number[] {
  const own = statOf(descriptor)
  return others.filter((other) => other !== descriptor && isSame(own, statOf(other)))
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder)
  } catch {
    return []
  }
}

/** Returns the stat of a path or descriptor; `null` if it does not exist or we may not see it. */
function statOf(file: string | number): BigIntStats | null {
  try {
    // Inodes of some file systems need all 64 bits.
    return typeof file === 'number'
      ? fstatSync(file, { bigint: true })
      : (statSync(file, { bigint: true, throwIfNoEntry: false }) ?? null)
  } catch {
    return null
  }
}

function isSame(one: BigIntStats | null, other: BigIntStats | null): boolean {
  return one !== null && other !== null && one.ino === other.ino && one.dev === other.dev
}
