/**
 * An async iterator over something that changes. It has no queue: it asks for the next item when the loop does, so a
 * slow loop misses what is out of date already, and never the last state.
 */
import { link } from './abort-signals.ts'
import { codeOf } from './error-codes.ts'

/** Where the items of a feed come from. */
export interface FeedSource<Item> {
  /** Returns the next item, or `undefined` if there is none before the next change. */
  take(): { readonly item: Item } | undefined
  /** Calls `onChange` when there may be another item, until the signal aborts. If it rejects, so does the loop. */
  follow(signal: AbortSignal, onChange: () => void): Promise<void>
}

type Result<Item> = IteratorResult<Item, undefined>

/** Begins with the first `next()`. Leaving the loop ends it. */
export class Feed<Item> implements AsyncIterableIterator<Item>, AsyncDisposable {
  readonly #source: FeedSource<Item>
  readonly #stop: ReturnType<typeof link>
  #following: Promise<void> | undefined
  #isOver = false
  #failure: { readonly error: unknown } | undefined
  /** Those who wait for a change. */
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
      // As for a watch: what the application has closed itself is no error.
      if (codeOf(error) !== 'SESSION_CLOSED') this.#failure = { error }
    }
    this.#isOver = true
    // The caller's signal can live for long. Only the rest of the items is left.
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
