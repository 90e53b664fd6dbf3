/** Lets virtual time pass while a test session holds or awaits a lock of the table. */
import type { LockBatch, LockLine, LockListener } from '@conclave/core/internal'
import type { VirtualTime } from './virtual-time.ts'

export class TimedLockLine implements LockLine {
  readonly clock: LockLine['clock']
  readonly root: string
  readonly leaseMs: number
  readonly #line: LockLine
  readonly #time: VirtualTime
  /** Names an unanswered batch in the report of a standstill. */
  readonly #what: string
  #onAnswered: (() => void) | undefined
  #onUnused: (() => void) | undefined

  constructor(line: LockLine, time: VirtualTime, session: string) {
    this.clock = line.clock
    this.root = line.root
    this.leaseMs = line.leaseMs
    this.#line = line
    this.#time = time
    this.#what = `a lock of session ${session}`
  }

  get writeCount(): number {
    return this.#line.writeCount
  }

  listen(listener: LockListener): void {
    this.#line.listen({
      onConnected: () => listener.onConnected(),
      onNotices: (notices) => {
        this.#endWait()
        this.#time.flow()
        listener.onNotices(notices)
      },
    })
  }

  send(batch: LockBatch): void {
    if (this.#onUnused !== undefined) this.#onAnswered ??= this.#await(this.#what)
    this.#line.send(batch)
  }

  settleWrites(): Promise<unknown> | undefined {
    return this.#line.settleWrites()
  }

  expire(message: string): void {
    this.#line.expire(message)
  }

  setInUse(isInUse: boolean): void {
    if (isInUse) return void (this.#onUnused ??= this.#await(null))
    this.#endWait()
    this.#onUnused?.()
    this.#onUnused = undefined
  }

  #endWait(): void {
    this.#onAnswered?.()
    this.#onAnswered = undefined
  }

  /** Returns the function that ends the wait. */
  #await(what: string | null): () => void {
    let end = (): void => undefined
    void this.#time.whileAwaited(what, new Promise<void>((resolve) => (end = resolve)))
    return end
  }
}
