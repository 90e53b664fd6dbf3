/**
 * What the contenders of one session share about a queue. Of those that wait, only the first reads and watches it: the
 * others cannot have their turn before that one. So many waiters in a process cost no more each than a few.
 *
 * Nothing here decides who is an owner. It only saves requests.
 */
import type { Session } from '@conclave/core'
import { TransientMap } from '@conclave/core/internal'
import { Listing } from './listing.ts'
import type { Contender, ContenderQueue, QueuedName } from './queue.ts'

/** Number of queues without a contender of the session of which it remembers that their znode was there. */
const maxRemembered = 1_024

/** The queues of one session, by layout and path. */
interface SessionQueues {
  readonly used: TransientMap<string, LocalQueue>
  /** The least recently used first. */
  readonly remembered: Set<string>
}

/** The place of a contender among the waiting ones of its session. */
export interface QueuePosition {
  /** Resolves when all before it have passed. */
  readonly reached: Promise<void>
  /** Lets the next one look at the queue. Calling it again has no effect. */
  readonly pass: () => void
}

const bySession = new WeakMap<Session, SessionQueues>()
const noPosition: QueuePosition = { reached: Promise.resolve(), pass: () => undefined }

export class LocalQueue {
  /** True if the queue's znode is believed to exist. A wrong guess costs a refused write. */
  hasZnode: boolean
  /** The latest list of the contenders. */
  listing: Listing | undefined
  /** Set while the contenders are being listed. Never rejects. */
  listed: Promise<void> | undefined
  readonly #queues: SessionQueues
  readonly #key: string
  #count = 0
  /** Set while a contender creates the queue's znode: the others that want to enter. */
  #entering: (() => void)[] | undefined
  /** Wakes each waiting contender, in their order. */
  #waiting: Set<() => void> | undefined
  #lastCzxid = 0
  /** The contender that was first when `holder` listed the queue. It stays first for as long as it exists. */
  #first: QueuedName | undefined
  #readingHolder: Promise<Contender | undefined> | undefined

  /** Returns the one for this queue's session. Call `hold` at once. */
  static of({ session, layout, path }: ContenderQueue): LocalQueue {
    let queues = bySession.get(session)
    if (queues === undefined) {
      queues = { used: new TransientMap(), remembered: new Set() }
      bySession.set(session, queues)
    }
    const key = layout === 'native' ? path : `${layout}:${path}`
    return queues.used.get(key) ?? new LocalQueue(queues, key)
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

  get isOpening(): boolean {
    return this.#entering !== undefined
  }

  /** Counts a contender until `release`. */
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

  /** Adds a waiting contender, whose znode has this czxid. One that is ahead of an earlier caller waits by itself. */
  lineUp(czxid: number): QueuePosition {
    if (czxid <= this.#lastCzxid) return noPosition
    this.#lastCzxid = czxid
    const waiting = (this.#waiting ??= new Set())
    let wake = (): void => undefined
    const reached = new Promise<void>((resolve) => (wake = resolve))
    waiting.add(wake)
    if (waiting.size === 1) wake()
    const pass = (): void => {
      if (waiting.delete(wake)) waiting.values().next().value?.()
    }
    return { reached, pass }
  }

  /** Reads the first contender. Waiters that give up share the reading. Never rejects. */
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
