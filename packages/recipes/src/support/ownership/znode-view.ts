/**
 * A local copy of a znode, its children or its subtree, kept current by a watch. Caches, groups, values and partitions
 * build on it. The copy can be stale, so writes that are based on it must check versions.
 */
import {
  CoordinationError,
  type Change,
  type Depth,
  type ReadOptions,
  type ReadResult,
  type Session,
  type Watch,
} from '@conclave/core'
import { keepCurrent, type Copy } from './copies.ts'
import { codeOf } from '../error-codes.ts'
import { confirmEnding } from '../writes/retry.ts'

interface CopyOptions {
  readonly prepare?: (() => Promise<void>) | undefined
  /** True if the application cannot use the copy before its initial load, so that locks need not wait for that load. */
  readonly isNew?: boolean
}

/** Follows a znode, its children or its subtree in one session. */
export class ZnodeView implements Copy {
  readonly #session: Session
  readonly #path: string
  readonly #depth: Depth
  #hasRead = false
  #znodes = new Map<string, ReadResult>()
  /** The zxid of the last full read, which includes all earlier changes. */
  #readZxid = 0
  /** The states that `note` has applied ahead of their watch events. */
  readonly #ownWrites = new WeakSet<ReadResult>()
  /** The watch whose events are being applied; `undefined` during a full read. */
  #following: Watch | undefined
  /** Wakes the callers of `caughtUp`. */
  readonly #waiters: (() => void)[] = []

  constructor(session: Session, path: string, depth: Depth) {
    this.#session = session
    this.#path = path
    this.#depth = depth
  }

  /** True after the initial load. */
  get hasRead(): boolean {
    return this.#hasRead
  }

  /** The znodes by their paths. */
  get znodes(): ReadonlyMap<string, ReadResult> {
    return this.#znodes
  }

  /**
   * Loads the znodes, and applies their changes until the signal aborts. Calls `onChange` with the path after each
   * change, and without a path after each full read. Rejects if the session ends or a read fails.
   */
  async follow(signal: AbortSignal, onChange: (path?: string) => void): Promise<void> {
    // Watch before reading, so that no change is missed.
    const changes = this.#session.watch(this.#path, { depth: this.#depth, signal })
    try {
      await this.#readAll(changes, signal, onChange)
      for (;;) {
        const next = changes.next()
        if (!this.#lags()) wake(this.#waiters.splice(0))
        const { done, value: change } = await next
        if (done === true) break
        if (change.type === 'gap') await this.#readAll(changes, signal, onChange)
        else if (this.#apply(change)) onChange(change.path)
      }
    } catch (error) {
      await confirmEnding(error, signal, this.#session.alive)
      if (!signal.aborted) throw error
    } finally {
      await changes.return()
    }
    if (signal.aborted) return
    // The watch ends without an error if the application has closed the session.
    this.#session.alive.throwIfAborted()
    const message = `following ${this.#path} failed: the session is closed`
    throw new CoordinationError('SESSION_CLOSED', message, { path: this.#path })
  }

  /**
   * Runs `prepare` and then `follow`, for a copy that the application reads. When the session acquires a lock, the
   * lock's callback starts only once this copy is current, so that the copy shows the previous owner's writes.
   */
  async followAsCopy(
    signal: AbortSignal,
    onChange: (path?: string) => void,
    { prepare, isNew = false }: CopyOptions,
  ): Promise<void> {
    const caughtUp: Copy['caughtUp'] = () => (isNew && !this.#hasRead ? undefined : this.caughtUp())
    const forget = keepCurrent(this.#session, { caughtUp })
    try {
      if (prepare !== undefined) await prepare()
      await this.follow(signal, onChange)
    } finally {
      forget()
      wake(this.#waiters.splice(0))
    }
  }

  caughtUp(): Promise<void> | undefined {
    return this.#lags() ? new Promise((resolve) => this.#waiters.push(resolve)) : undefined
  }

  /** Applies one of this session's own writes, ahead of its watch event. */
  note(path: string, znode: ReadResult): void {
    const known = this.#znodes.get(path)
    if (known !== undefined && known.stat.mzxid >= znode.stat.mzxid) return
    this.#znodes.set(path, znode)
    this.#ownWrites.add(znode)
  }

  /** Reads all of the znodes, at one zxid. */
  async read(options: ReadOptions): Promise<void> {
    const znodes = new Map<string, ReadResult>()
    let readAt: number | undefined
    const scan = this.#session.scan(this.#path, { ...options, depth: this.#depth })
    try {
      for await (const { path, zxid, data, stat } of scan) {
        znodes.set(path, { data, stat })
        readAt = zxid
      }
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
    if (readAt !== undefined) {
      this.#readZxid = readAt
      // Keep newer writes that `note` has added during the read.
      for (const [path, known] of this.#znodes) {
        if (known.stat.mzxid > readAt) znodes.set(path, known)
      }
    }
    this.#znodes = znodes
    this.#hasRead = true
  }

  /**
   * Returns true if changes may be unapplied: a full read is running, or the loop is not idle in the watch's `next()`.
   */
  #lags(): boolean {
    return this.#following === undefined || this.#following.isAwaited === false
  }

  async #readAll(changes: Watch, signal: AbortSignal, onChange: () => void): Promise<void> {
    // This read includes every change that the current waiters need, so wake them afterwards. Otherwise repeated watch
    // gaps could starve them.
    const earlierCount = this.#waiters.length
    this.#following = undefined
    await this.read({ signal })
    this.#following = changes
    onChange()
    wake(this.#waiters.splice(0, earlierCount))
  }

  /** Returns false if the view has the change already. */
  #apply(change: Exclude<Change, { readonly type: 'gap' }>): boolean {
    const { path, zxid } = change
    const known = this.#znodes.get(path)
    if (zxid <= this.#readZxid || (known !== undefined && known.stat.mzxid > zxid)) return false
    // One transaction can change a znode several times, all at one zxid. An own write has the final state already.
    if (known?.stat.mzxid === zxid && this.#ownWrites.has(known)) return false
    if (change.type === 'deleted') return this.#znodes.delete(path)
    this.#znodes.set(path, { data: change.data, stat: change.stat })
    return true
  }
}

function wake(waiters: readonly (() => void)[]): void {
  for (const waiter of waiters) waiter()
}
