/**
 * Gives every request to an object store a time limit, and ends all of them at `close()`. Within that limit, it repeats a request
 * after a transient failure, and a download after any failure, which would otherwise begin a whole restore again.
 */
import { messageOf } from '@conclave/core/internal'
import type { CancelTimer, Clock } from '@conclave/runtime'
import {
  requestKinds,
  TransientError,
  type ObjectStore,
  type RequestKind,
  type StoredObject,
} from '@conclave/storage'

const limitsMs: Readonly<Record<RequestKind, number>> = {
  /** A renewal of the head that hangs must leave time for others within the hold. */
  brief: 5_000,
  run: 5_000,
  swap: 5_000,
  /** For objects of up to a few MiB, and for long lists. */
  bulk: 60_000,
}
/** A run or a swap gets twice the time that the last one has taken, up to this, so a slow storage still commits. */
const maxCommitMs = 20_000
/** R2 and Google allow one write a second to a key. */
const retryMs = 1_100
const maxAttempts = 4

const adviceOnSilentDatabase =
  "check the network and the server's load, and look for a pooler whose connections are all in use, a lock on Conclave's table, or a synchronous standby that is down"

type Request<T> = (signal: AbortSignal) => Promise<T>

class Unanswered extends Error {}

export class TimedObjectStore implements ObjectStore {
  readonly database: ObjectStore['database']
  readonly copiesBytes: ObjectStore['copiesBytes']
  readonly getAll?: NonNullable<ObjectStore['getAll']>
  readonly putAll?: NonNullable<ObjectStore['putAll']>
  readonly putFenced?: NonNullable<ObjectStore['putFenced']>
  readonly listFrom?: NonNullable<ObjectStore['listFrom']>
  readonly supplant?: NonNullable<ObjectStore['supplant']>
  readonly checkRights?: NonNullable<ObjectStore['checkRights']>
  readonly count?: NonNullable<ObjectStore['count']>
  readonly deleteBelow?: NonNullable<ObjectStore['deleteBelow']>
  readonly #place: ObjectStore
  readonly #clock: Clock
  readonly #running = new Set<(error: Error) => void>()
  readonly #tookMs = { run: 0, swap: 0 }
  /** True from a timeout until the next answer. A request that may be lost should be repeated soon. */
  #isSilent = false
  #isClosed = false
  /** The least time limit, until the first answer. */
  #wakeMs: number

  /** `wakeMs` is for a caller that does not repeat its requests: a serverless database holds the first one while it resumes. */
  constructor(place: ObjectStore, clock: Clock, wakeMs = 0) {
    this.#wakeMs = wakeMs
    this.database = place.database
    this.copiesBytes = place.copiesBytes
    this.#place = place
    this.#clock = clock
    const getAll = place.getAll?.bind(place)
    const putAll = place.putAll?.bind(place)
    const putFenced = place.putFenced?.bind(place)
    const listFrom = place.listFrom?.bind(place)
    const supplant = place.supplant?.bind(place)
    const checkRights = place.checkRights?.bind(place)
    const count = place.count?.bind(place)
    const deleteBelow = place.deleteBelow?.bind(place)
    if (getAll)
      this.getAll = (keys) => this.#download(requestKinds.getAll, (signal) => getAll(keys, signal))
    if (putAll)
      this.putAll = (all) => this.#within(requestKinds.putAll, (signal) => putAll(all, signal))
    if (putFenced)
      this.putFenced = (key, bytes, version) =>
        this.#within(requestKinds.putFenced, (signal) => putFenced(key, bytes, version, signal))
    if (listFrom)
      this.listFrom = (folder, from) =>
        this.#within(requestKinds.listFrom, (signal) => listFrom(folder, from, signal))
    if (supplant)
      this.supplant = (key, bytes, version, keptAs) =>
        this.#within(requestKinds.supplant, (signal) =>
          supplant(key, bytes, version, keptAs, signal),
        )
    if (checkRights) this.checkRights = () => this.#within(requestKinds.checkRights, checkRights)
    if (count)
      this.count = (from, to) =>
        this.#within(requestKinds.count, (signal) => count(from, to, signal))
    if (deleteBelow)
      this.deleteBelow = (folder) =>
        this.#within(requestKinds.deleteBelow, (signal) => deleteBelow(folder, signal))
  }

  get(key: string): Promise<Uint8Array | null> {
    return this.#download(requestKinds.get(key), (signal) => this.#place.get(key, signal))
  }

  put(key: string, bytes: Uint8Array): Promise<void> {
    return this.#within(requestKinds.put(key, bytes), (signal) =>
      this.#place.put(key, bytes, signal),
    )
  }

  getVersioned(key: string): ReturnType<ObjectStore['getVersioned']> {
    return this.#within(requestKinds.getVersioned, (signal) =>
      this.#place.getVersioned(key, signal),
    )
  }

  swap(key: string, bytes: Uint8Array, version: string | null): Promise<string | null> {
    return this.#within(requestKinds.swap, (signal) =>
      this.#place.swap(key, bytes, version, signal),
    )
  }

  list(folder: string, maxCount?: number): Promise<StoredObject[]> {
    return this.#within(requestKinds.list(maxCount), (signal) =>
      this.#place.list(folder, maxCount, signal),
    )
  }

  folders(folder: string): Promise<string[]> {
    return this.#within(requestKinds.folders, (signal) => this.#place.folders(folder, signal))
  }

  delete(key: string): Promise<void> {
    return this.#within(requestKinds.delete, (signal) => this.#place.delete(key, signal))
  }

  async deleteFolder(folder: string): Promise<void> {
    await this.#within(requestKinds.deleteFolder, async (signal) =>
      this.#place.deleteFolder?.(folder, signal),
    )
  }

  close(): void {
    this.#isClosed = true
    for (const fail of this.#running) fail(closedError())
    this.#place.close()
  }

  #limitMsOf(kind: RequestKind): number {
    const tookMs = (kind === 'run' || kind === 'swap') && !this.#isSilent ? this.#tookMs[kind] : 0
    const learnedMs = Math.min(2_000 * Math.ceil(tookMs / 1_000), maxCommitMs)
    return Math.max(limitsMs[kind], learnedMs, this.#wakeMs)
  }

  #download<T>(kind: RequestKind, request: Request<T>): Promise<T> {
    const download = (): Promise<T> => this.#within(kind, request, () => true)
    // A connection that has stalled uses up the whole limit.
    return download().catch((error: unknown) => {
      if (error instanceof Unanswered) return download()
      throw error
    })
  }

  /** Rejects at the limit even if the request ignores its signal, as a lookup of credentials or a file system does. */
  #within<T>(
    kind: RequestKind,
    request: Request<T>,
    isTransient = (error: unknown): boolean => error instanceof TransientError,
  ): Promise<T> {
    if (this.#isClosed) return Promise.reject(closedError())
    return new Promise((resolve, reject) => {
      const [ms, sentMs] = [this.#limitMsOf(kind), this.#clock.nowMs()]
      const cancelling = new AbortController()
      const fail = (error: Error): void => {
        release()
        reject(error)
        cancelling.abort(error)
      }
      let advice = this.database ? adviceOnSilentDatabase : 'check the network'
      const cancelTimer = this.#clock.after(ms, () => {
        this.#isSilent = true
        const what = this.database ? ' a statement' : ''
        fail(new Unanswered(`it has not answered${what} within ${ms / 1_000} s: ${advice}`))
      })
      let cancelRetry: CancelTimer | undefined
      const release = (): void => {
        cancelRetry?.()
        cancelTimer()
        if (this.#running.delete(fail) && (kind === 'run' || kind === 'swap'))
          this.#tookMs[kind] = this.#clock.nowMs() - sentMs
      }
      const attempt = (count: number): void => {
        request(cancelling.signal).then(
          (result) => {
            this.#wakeMs = 0
            this.#isSilent = false
            release()
            resolve(result)
          },
          (error: unknown) => {
            advice = `an earlier attempt has failed with: ${messageOf(error)}`
            if (count === maxAttempts || cancelling.signal.aborted || !isTransient(error))
              fail(error as Error)
            else cancelRetry = this.#clock.after(retryMs, () => attempt(count + 1))
          },
        )
      }
      this.#running.add(fail)
      attempt(1)
    })
  }
}

function closedError(): Error {
  return new Error('the peer has closed')
}
