/**
 * An in-process lock on a data directory, called a claim. It also detects when another peer takes over the directory.
 *
 * LevelDB's file lock excludes other processes, but not a second peer in this process. POSIX releases a process's lock
 * on a file when any thread closes any descriptor of that file, and even a failed LevelDB open does that. So only the
 * thread that holds the claim may open LevelDB (ADR 0016).
 *
 * The claim is an open descriptor of the folder `lock/`. All threads can list the process's descriptors, and a
 * descriptor is closed when its thread or the process ends, so a claim never outlives its owner.
 *
 * Every successful open of the database in `lock/` replaces its file `CURRENT`; a failed open does not. While that path
 * still resolves to our inode, the directory has not moved and no other peer has opened it, whatever its path,
 * container or version.
 *
 * Windows needs none of this: its locks belong to a handle, and a folder with open files cannot be moved.
 */
import { closeSync, fstatSync, openSync, readdirSync, statSync, type BigIntStats } from 'node:fs'
import { join } from 'node:path'
import { sleep } from '@conclave/runtime'

/** How many times `take` checks for a concurrent claim, and the delay between checks. */
const maxChecks = 25
const checkIntervalMs = 10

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

  /** Internal: use `take`. */
  constructor(folder: string, descriptor: number | null) {
    this.#folder = folder
    this.#currentPath = join(folder, 'CURRENT')
    this.#descriptor = descriptor
  }

  /** Claims a directory, given its `lock/` folder. Returns `null` if another peer of this process holds the claim. */
  static async take(folder: string): Promise<DirectoryClaim | null> {
    if (process.platform === 'win32') return new DirectoryClaim(folder, null)
    // Use a raw descriptor, not a `FileHandle`: a terminated worker closes raw descriptors only after its databases.
    const descriptor = openSync(folder, 'r')
    try {
      // Open first, then check, so that of two racing threads at least the later one sees the other. If both see each
      // other, the thread with the higher descriptor backs off at once, and the other waits for that. An established
      // owner never backs off.
      let others = othersOf(descriptor)
      for (let check = 1; check < maxChecks && others.length > 0; check += 1) {
        if (others.some((other) => other < descriptor)) break
        await sleep(checkIntervalMs)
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
   * Records the inode of `CURRENT` after the database in `lock/` was opened. Returns false if the folder was moved or
   * replaced since `take`.
   */
  noteOpened(): boolean {
    if (this.#descriptor === null) return true
    const descriptor = openSync(this.#currentPath, 'r')
    this.#current = { descriptor, stats: statOf(descriptor) }
    return isSame(statOf(this.#descriptor), statOf(this.#folder))
  }

  /** The claim's descriptor, which is recorded in the file `lock/holder`. */
  get descriptor(): number | null {
    return this.#descriptor
  }

  /** Returns true if the directory has not been moved, replaced, or opened by another peer. */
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
  readonly claim: number
}

/**
 * True if the holder still has the directory open, even if it has lost LevelDB's lock, for example by
 * copying the directory. Works only on Linux, and only for processes that we may inspect.
 */
export function isHeldBy({ pid, claim }: Holder, folder: string): boolean {
  // If the holder is this process, the claim is ours by now, and may have reused the descriptor number.
  if (process.platform !== 'linux' || pid === process.pid) return false
  return isSame(statOf(folder), statOf(`/proc/${pid}/fd/${claim}`))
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
