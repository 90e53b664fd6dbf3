/**
 * A pull-based async iterator over changing state. Nothing is buffered: each `next()` takes an item from the source, so
 * a slow consumer skips stale states, but always sees the latest.
 */
import { link } from './abort-signals.ts'
import { codeOf } from './error-codes.ts'

/** Where the items of a feed come from. */
export interface FeedSource<Item> {
  /** Returns the next item, or `undefined` if there is none before the next change. */
  take(): { readonly item: Item } | undefined
  /** Calls `onChange` when there may be another item, until the signal aborts. If it rejects, so does the iterator. */
  follow(signal: AbortSignal, onChange: () => void): Promise<void>
}

type Result<Item> = IteratorResult<Item, undefined>

/** Starts following the source at the first `next()`, and stops when the consumer leaves its loop. */
export class Feed<Item> implements AsyncIterableIterator<Item>, AsyncDisposable {
  readonly #source: FeedSource<Item>
  readonly #stop: ReturnType<typeof link>
  #following: Promise<void> | undefined
  #isOver = false
  #failure: { readonly error: unknown } | undefined
  /** The resolvers of pending `next()` calls. */
  #waiting: (() => void)[] = []

  /** Ends without an error when the signal aborts. */
  constructor(source: FeedSource<Item>, signal?: AbortSignal) {
    this.#source = source
    this.#stop = signal === undefined ? link() : link(signal)
  }

  async next(): Promise<Result<Item>> {
    this.#following ??= this.#follow()
    for (;;) {
      if (this.#stop.signal.aborted) return { done: true, value: undefined }
      const taken = this.#source.take()
      if (taken !== undefined) return { done: false, value: taken.item }
      if (this.#isOver) return this.#end()
      await new Promise<void>((resolve) => this.#waiting.push(resolve))
    }
  }

  return(): Promise<Result<Item>> {
    this.#stop.abort(undefined)
    this.#wake()
    return Promise.resolve({ done: true, value: undefined })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  async #follow(): Promise<void> {
    const { signal } = this.#stop
    signal.addEventListener('abort', this.#wake, { once: true })
    try {
      if (!signal.aborted) await this.#source.follow(signal, this.#wake)
    } catch (error) {
      // As with a watch, a session that the application closed ends the iteration without an error.
      if (codeOf(error) !== 'SESSION_CLOSED') this.#failure = { error }
    }
    this.#isOver = true
    // Detach from the caller's signal, which may be long-lived. The remaining items can still be read.
    this.#stop.release()
    this.#wake()
  }

  /** Rejects once if the source has failed. */
  #end(): Result<Item> {
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) throw failure.error
    return { done: true, value: undefined }
  }

  readonly #wake = (): void => {
    const waiting = this.#waiting
    this.#waiting = []
    for (const resolve of waiting) resolve()
  }
}
