/**
 * The state that one session's contenders (holders and waiters) for the same lock share. Only the first local waiter
 * reads and watches the queue, since the others cannot acquire before it. So the cost per waiter does not grow with
 * their number.
 *
 * This is only an optimization. It never decides who owns the lock.
 */
import type { Session } from '@conclave/core'
import { TransientMap } from '@conclave/core/internal'
import { Listing } from './listing.ts'
import type { Contender, ContenderQueue, QueuedName } from './queue.ts'

/** For how many idle queues a session remembers that their znode exists. */
const maxRemembered = 1_024

/** The queues of one session, by layout and path. */
interface SessionQueues {
  readonly used: TransientMap<string, LocalQueue>
  /** The idle queues whose znode is believed to exist, least recently used first. */
  readonly remembered: Set<string>
}

/** A contender's position among the waiters of its session. */
export interface QueuePosition {
  /** Resolves when all earlier waiters have called `pass`. */
  readonly reached: Promise<void>
  /** Lets the next waiter check the queue. Idempotent. */
  readonly pass: () => void
}

const bySession = new WeakMap<Session, SessionQueues>()
const noPosition: QueuePosition = { reached: Promise.resolve(), pass: () => undefined }

export class LocalQueue {
  /** True if the queue's znode is believed to exist. A wrong guess costs a refused write. */
  hasZnode: boolean
  /** The latest list of the contenders. */
  listing: Listing | undefined
  /** Resolves when the `list` in progress ends; `undefined` if there is none. Never rejects. */
  listed: Promise<void> | undefined
  readonly #queues: SessionQueues
  readonly #key: string
  #count = 0
  /** The contenders that wait while another contender creates the queue's znode; `undefined` at other times. */
  #entering: (() => void)[] | undefined
  /** Wakes each waiting contender, in their order. */
  #waiting: Set<() => void> | undefined
  #lastCzxid = 0
  /** The contender that was first when `holder` listed the queue. It stays first for as long as it exists. */
  #first: QueuedName | undefined
  #readingHolder: Promise<Contender | undefined> | undefined

  /** Returns the shared instance for this queue and session. Call `hold` synchronously afterwards. */
  static of(queue: ContenderQueue): LocalQueue {
    const { session } = queue
    let queues = bySession.get(session)
    if (queues === undefined) {
      queues = { used: new TransientMap(), remembered: new Set() }
      bySession.set(session, queues)
    }
    const key = keyOf(queue)
    return queues.used.get(key) ?? new LocalQueue(queues, key)
  }

  /** Returns the latest list that the session's contenders have of this queue, if there are any. */
  static listingOf(queue: ContenderQueue): Listing | undefined {
    return bySession.get(queue.session)?.used.get(keyOf(queue))?.listing
  }

  /** Use `of`. */
  constructor(queues: SessionQueues, key: string) {
    this.#queues = queues
    this.#key = key
    this.hasZnode = queues.remembered.delete(key)
    queues.used.set(key, this)
  }

  /** True if the session has no other contender than the caller. */
  get isAlone(): boolean {
    return this.#count === 1
  }

  /** True while a contender of this session is creating the queue's znode (*opening* the queue). */
  get isOpening(): boolean {
    return this.#entering !== undefined
  }

  /** Adds a reference for one contender. `release` removes it, and the last release drops this instance. */
  hold(): void {
    this.#count += 1
  }

  release(): void {
    this.#count -= 1
    if (this.#count > 0) return
    const { used, remembered } = this.#queues
    used.delete(this.#key)
    if (!this.hasZnode) return
    remembered.add(this.#key)
    if (remembered.size > maxRemembered) remembered.delete(remembered.values().next().value ?? '')
  }

  beginOpening(): void {
    this.#entering = []
  }

  /** Resolves after `endOpening`, in the order of the calls. */
  opened(): Promise<void> {
    return new Promise((resolve) => this.#entering?.push(resolve))
  }

  endOpening(): void {
    for (const resolve of this.#entering ?? []) resolve()
    this.#entering = undefined
  }

  /**
   * Queues a waiter whose znode has this czxid. A waiter that arrives out of czxid order bypasses the local queue, and
   * watches on its own.
   */
  lineUp(czxid: number): QueuePosition {
    if (czxid <= this.#lastCzxid) return noPosition
    this.#lastCzxid = czxid
    const waiting = (this.#waiting ??= new Set())
    const { promise: reached, resolve: wake } = Promise.withResolvers<void>()
    waiting.add(wake)
    if (waiting.size === 1) wake()
    const pass = (): void => {
      if (waiting.delete(wake)) waiting.values().next().value?.()
    }
    return { reached, pass }
  }

  /** Reads the current holder, for timeout errors. Concurrent callers share one read. Never rejects. */
  holder(queue: ContenderQueue): Promise<Contender | undefined> {
    const read = async (): Promise<Contender | undefined> => {
      for (;;) {
        this.#first ??= (await queue.names())[0]
        if (this.#first === undefined) return undefined
        const [first] = await queue.describe([this.#first])
        if (first !== undefined) return first
        this.#first = undefined
      }
    }
    this.#readingHolder ??= read()
      .catch(() => undefined)
      .finally(() => (this.#readingHolder = undefined))
    return this.#readingHolder
  }

  /** Lists the contenders, and keeps the result as `listing`. */
  list(queue: ContenderQueue): Promise<Listing> {
    const listing = queue.names().then((names) => (this.listing = new Listing(queue.layout, names)))
    const onEnd = (): void => {
      if (this.listed === listed) this.listed = undefined
    }
    const listed = listing.then(onEnd, onEnd)
    this.listed = listed
    return listing
  }
}

function keyOf({ layout, path }: ContenderQueue): string {
  return layout === 'native' ? path : `${layout}:${path}`
}
