/** One durable call of a job's function. */
import type { QueueStep } from '../format/step-log.ts'

/** What a call settles with. */
export interface Outcome {
  /** Its place in the log; -1 if it needs none. */
  readonly index: number
  readonly isError: boolean
  /** Returns a new copy of the value or of the error. */
  readonly read: () => unknown
}

export interface Surroundings {
  /** Names what the call was made in, and that waits for it: a step, a lock, or the function of an update. */
  readonly holder: string | undefined
  /** True inside a step. */
  readonly isInner: boolean
}

/** Notes whether anybody waits for it. That tells the loser of a race from a call whose `await` is missing. */
class CallPromise extends Promise<unknown> {
  static override get [Symbol.species](): PromiseConstructor {
    return Promise
  }

  isAwaited = false
  onAwaited: (() => void) | undefined

  override then<A = unknown, B = never>(
    onValue?: ((value: unknown) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isAwaited = true
    this.onAwaited?.()
    return super.then(onValue, onError)
  }
}

export class Call implements Surroundings {
  readonly step: QueueStep
  readonly holder: string | undefined
  readonly isInner: boolean
  /** The number of outcomes that the function had got before it. */
  readonly turn: number
  readonly promise: CallPromise
  resolve!: (value: unknown) => void
  /** Set once its name is checked. */
  key = ''
  isBusy = false
  outcome: Outcome | undefined
  /** True once its outcome has reached the function. That of the loser of a race does not. */
  isHeeded = false
  /** True if its result was read as it came. That alone does not tell a branch that has lost from one that is awaited. */
  wasReadAtOnce = false
  #reject!: (error: unknown) => void

  constructor(step: QueueStep, { holder, isInner }: Surroundings, turn: number) {
    this.step = step
    this.holder = holder
    this.isInner = isInner
    this.turn = turn
    this.promise = new CallPromise((resolve, reject) => {
      this.resolve = resolve
      this.#reject = reject
    })
  }

  get isAwaited(): boolean {
    return this.promise.isAwaited
  }

  /** That is no unhandled rejection, because the function may await this call only after another. */
  reject(error: unknown): void {
    void Promise.prototype.then.call(this.promise, undefined, () => undefined)
    this.#reject(error)
  }
}
