/** The changes of one table that wait in this process. One batch runs at a time, and takes what has come meanwhile. */
import type { Call } from '@conclave/core'
import { inSession } from '../support/sessions.ts'
import { Batch, type Jobs } from './batch.ts'
import type { Change, Job } from './plan.ts'
import type { Store } from './store.ts'

const maxBatchKeys = 256
/** Refusals need no I/O, so a loop of them would keep the event loop from turning. It turns after so many. */
const maxAnswersPerTurn = 500

export class Writer {
  isBusy = false
  readonly #store: Store
  /** host.ts bounds it. */
  #waiting: Jobs = new Map()
  #batch: Batch | undefined
  #answerCount = 0

  constructor(store: Store) {
    this.#store = store
  }

  /** Makes a change of the entry at `path`, after all earlier ones of that entry. Throws `BUSY`. */
  submit<T>(what: string, path: string, change: Change<T>, options?: Call): Promise<T> {
    const { host } = this.#store
    const release = host.admit(what, path.length + (change.adds?.bytes ?? 0))
    const call = host.patience.begin<unknown>(what, options)
    const job = { change, call }
    if (call.isSettled) release()
    else {
      const ofKey = (this.#waiting.get(path) ?? new Set<Job>()).add(job)
      this.#waiting.set(path, ofKey)
      call.over.onRelease(() => {
        release()
        ofKey.delete(job)
        if (this.#waiting.get(path)?.size === 0) this.#waiting.delete(path)
      })
      if (!this.isBusy) void this.#writeAll()
    }
    return call.promise as Promise<T>
  }

  get #hasWork(): boolean {
    return this.#waiting.size > 0 || this.#batch !== undefined
  }

  async #writeAll(): Promise<void> {
    const { host, name } = this.#store
    this.isBusy = true
    while (this.#hasWork) {
      try {
        await host.writing(name, async (signal) => {
          while (this.#hasWork) await this.#writeBatch(signal)
        })
      } catch (error) {
        const jobs = [...(this.#batch?.jobs ?? this.#waiting).values()].flatMap((all) => [...all])
        this.#batch = undefined
        for (const { call } of jobs) call?.fail(error)
      }
    }
    this.isBusy = false
  }

  async #writeBatch(signal: AbortSignal): Promise<void> {
    const { host } = this.#store
    if (this.#answerCount >= maxAnswersPerTurn) {
      this.#answerCount = 0
      await host.clock.sleep(1, signal)
    }
    // It takes its changes only when there is a session, so the calls of one tick share it.
    const batch = await inSession(host.sessions, signal, async (session) => {
      const own = (this.#batch ??= new Batch(this.#store, this.#take()))
      await own.run(session, signal)
      return own
    })
    if (batch.hasWaited) this.#answerCount = 0
    this.#batch = batch.jobs.size > 0 ? new Batch(this.#store, batch.jobs) : undefined
  }

  #take(): Jobs {
    const taken: Jobs = new Map()
    for (const [path, ofKey] of this.#waiting) {
      if (taken.size === maxBatchKeys) break
      taken.set(path, ofKey)
      this.#waiting.delete(path)
      this.#answerCount += ofKey.size
    }
    // A map that lives long keeps its deleted entries from dying young: see `TransientMap`.
    if (this.#waiting.size === 0) this.#waiting = new Map()
    return taken
  }
}
