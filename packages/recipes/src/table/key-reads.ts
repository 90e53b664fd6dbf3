/**
 * Reads the entry of one key of a table. A read is linearizable, and keeps its place among the app's writes of its key, but
 * waits for no write of another key. With `read: 'local'` it tries that for a second, and then takes what the replica has.
 */
import type { Call, Consistency, ReadOptions, ReadResult, Session } from '@conclave/core'
import { decodeEntry, expiryOf, type Entry, type Mutation } from '@conclave/core/internal'
import { after } from '../support/abort-signals.ts'
import type { PendingCall } from '../support/calls/call-timeouts.ts'
import { Pacer } from '../support/calls/pacer.ts'
import { localWaitMs } from './contact.ts'
import { KeyLists, type Listed } from './key-lists.ts'
import { readInSession } from './session-read.ts'
import type { TableReader } from './table-reader.ts'
import type { UnsettledWrites } from './unsettled-writes.ts'
import { submit } from './writer.ts'

/**
 * Limits of the key-to-path cache. Without it, a fifth of each read's time would go to building a new path string and
 * to the first lookup of that string. Once it has overflowed, it is not used for `pauseCount` reads.
 */
const pathCache = { maxCount: 10_000, maxKeyLength: 256, pauseCount: 50_000 }

/** How many reads of each kind a table has in flight. The others of a burst are held back. */
const maxInFlight = 256
/**
 * This many more may wait for the leader, so that the reads of a key that is being written hold back no other key. Without a lease
 * every read waits, so those of different keys get fewer places.
 */
const maxWaiting = { ofOneKey: 8_192, ofAnyKeys: 512 }

/** A read as a member of a batch. An entry that the same batch writes has no expiry yet, so it gets the earliest one. */
const peek: Mutation<Entry | undefined> = {
  isStrict: true,
  isRead: true,
  apply: (entry, { earliestMs, provenMs }) => ({
    entry,
    result: entry && { ...entry, expiresMs: expiryOf(entry, Math.max(earliestMs, provenMs)) },
  }),
}

/** `in-order` reads what the replica has, in the order of the session. */
type ReadKind = Consistency | 'in-order'

/**
 * Makes the result of a read. A further promise for that would add half to the memory of a burst. `stored` is the entry even if it
 * has expired.
 */
export type ResultOf<T> = (entry: Entry | undefined, stored: Entry | undefined) => T

const asEntry: ResultOf<Entry | undefined> = (entry) => entry

/** A read that has not settled. */
class KeyRead implements Listed<KeyRead> {
  readonly path: string
  readonly kind: ReadKind
  readonly call: PendingCall<unknown>
  readonly resultOf: ResultOf<unknown>
  earlier: KeyRead | undefined
  later: KeyRead | undefined
  /** True while it is among the open reads of its key. */
  isListed = false
  /** True once a later write has put it into the queue before itself. What it reads otherwise could show that write. */
  isQueued = false
  /** True while it has a place at the pacer of its kind. */
  hasPlace = false
  /** True once it has left that place to wait for the leader. */
  isWaiting = false
  /** How long a local read still tries for the latest entry, once it has begun to. */
  patienceMs: number | undefined

  constructor(
    path: string,
    kind: ReadKind,
    resultOf: ResultOf<unknown>,
    begin: (read: KeyRead) => KeyRead['call'],
  ) {
    this.path = path
    this.kind = kind
    this.resultOf = resultOf
    this.call = begin(this)
  }

  get isSettled(): boolean {
    return this.call.isSettled
  }

  resolve(entry: Entry | undefined, stored: Entry | undefined): void {
    try {
      if (!this.isSettled) this.call.resolve(this.resultOf(entry, stored))
    } catch (error) {
      this.call.reject(error)
    }
  }
}

export class KeyReads {
  readonly #reader: TableReader
  readonly #unsettled: UnsettledWrites
  #waitingCount = 0
  readonly #paths = new Map<string, string>()
  #uncachedCount = 0
  /** The reads that have begun since the last write of their key was queued. */
  readonly #open = new KeyLists<KeyRead>()
  /** One for each kind, so that a local read never waits behind those that wait for a quorum. */
  readonly #pacers: Readonly<Record<ReadKind, Pacer<KeyRead>>>
  readonly #progress = { linearizable: { tick: 0 }, local: { tick: 0 }, 'in-order': { tick: 0 } }

  constructor(reader: TableReader, unsettled: UnsettledWrites) {
    this.#reader = reader
    this.#unsettled = unsettled
    const pacer = () => new Pacer<KeyRead>(maxInFlight, (read) => this.#start(read))
    this.#pacers = { linearizable: pacer(), local: pacer(), 'in-order': pacer() }
  }

  /** Reads the entry of a key, unless it may have expired. Throws `BUSY`. */
  find<T>(
    what: string,
    key: string,
    options: ReadOptions | undefined,
    resultOf: ResultOf<T>,
  ): Promise<T> {
    const path = this.#pathOf(key)
    const known = options?.signal?.aborted === true ? 'unknown' : this.#knownAt(path)
    if (known !== 'unknown') return Promise.resolve(resultOf(this.#unlessExpired(known), known))
    const read = this.#begin(what, path, options?.read ?? 'linearizable', options, resultOf)
    const promise = read.call.promise as Promise<T>
    if (read.isSettled) return promise
    read.isListed = true
    this.#open.add(read)
    if (read.kind === 'local') read.patienceMs = localWaitMs(options?.timeoutMs)
    const earlier = this.#isCutOff(read) ? undefined : this.#unsettled.of(path)
    if (earlier === undefined) this.#pace(read)
    else {
      this.#readLocallyLater(read)
      void earlier.settled.then(() => this.#pace(read))
    }
    return promise
  }

  /** The same without waiting, if this thread has the latest entry. */
  known(key: string): Entry | undefined | 'unknown' {
    const known = this.#knownAt(this.#pathOf(key))
    return known === 'unknown' ? known : this.#unlessExpired(known)
  }

  /** Reads the entry as the replica has it. Such reads end in the order of their calls. Throws `BUSY`. */
  findInOrder(what: string, key: string, options: Call | undefined): Promise<Entry | undefined> {
    const read = this.#begin(what, this.#reader.layout.pathOf(key), 'in-order', options, asEntry)
    this.#pace(read)
    return read.call.promise as Promise<Entry | undefined>
  }

  /** Gives the open reads of a key a place in the queue before its next write. */
  beforeWrite(path: string): void {
    if (this.#open.lastOf(path) === undefined) return
    const reader = this.#reader
    // Each read keeps its own timeout, and the place in the queue ends with the last of them.
    const over = new AbortController()
    const peeked = submit(reader, `a read of ${reader.name}`, path, peek, {
      timeoutMs: Infinity,
      signal: over.signal,
    })
    const reads: KeyRead[] = []
    for (let read = this.#open.lastOf(path); read; read = this.#open.lastOf(path)) {
      this.#unlist(read)
      read.isQueued = true
      reads.push(read)
    }
    reads.reverse()
    void Promise.allSettled(reads.map(({ call }) => call.promise)).then(() => over.abort())
    for (const read of reads) {
      this.#readLocallyLater(read)
      this.#leave(read)
    }
    peeked.then(
      (entry) => {
        for (const read of reads) read.resolve(this.#unlessExpired(entry), entry)
      },
      // A quota or an ACL that refuses the batch does not refuse a read.
      () => {
        for (const read of reads) {
          read.isQueued = false
          this.#pace(read)
        }
      },
    )
  }

  /** The fast path, which needs no timeout. The entry may have expired. */
  #knownAt(path: string): Entry | undefined | 'unknown' {
    if (this.#unsettled.of(path) !== undefined) return 'unknown'
    const { sessions, timeouts } = this.#reader.context
    const session = sessions.currentSession
    const known = session?.unordered?.known(path)
    if (session === undefined || known === undefined) return 'unknown'
    timeouts.onImmediateAnswer()
    const entry = decodeEntry(known.value)
    return this.#canJudge(entry, session) ? entry : 'unknown'
  }

  #begin(
    what: string,
    path: string,
    kind: ReadKind,
    options: Call | undefined,
    resultOf: ResultOf<unknown>,
  ): KeyRead {
    const { context } = this.#reader
    context.checkReadRoom(what)
    context.pendingReadCount += 1
    const need = kind === 'local' ? 'replica' : 'quorum'
    return new KeyRead(path, kind, resultOf, (read) =>
      context.timeouts.begin(what, need, options, undefined, this.#onSettled.bind(this, read)),
    )
  }

  #onSettled(read: KeyRead): void {
    this.#reader.context.pendingReadCount -= 1
    if (read.isWaiting) this.#waitingCount -= 1
    this.#unlist(read)
    this.#leave(read)
  }

  #unlist(read: KeyRead): void {
    if (read.isListed) this.#open.remove(read)
    read.isListed = false
  }

  #leave(read: KeyRead): void {
    if (!read.hasPlace) return
    read.hasPlace = false
    this.#pacers[read.kind].leave()
  }

  #pace(read: KeyRead): void {
    const pacer = this.#pacers[read.kind]
    if (pacer.isFull) read.call.behind = this.#progress[read.kind]
    pacer.add(read)
  }

  #start(read: KeyRead): void {
    const { call, path, kind } = read
    // A read that a write has queued and given back can be at the pacer twice.
    if (read.hasPlace) return this.#pacers[kind].leave()
    read.hasPlace = true
    this.#reader.context.timeouts.onStarted(call)
    if (read.isQueued) this.#leave(read)
    else if (kind === 'in-order') {
      readInSession(this.#reader, call, async (session) =>
        this.#resultOf(read, await session.find(path), session),
      )
    } else if (this.#isCutOff(read)) this.#read(read, 'local')
    else {
      this.#readLocallyLater(read)
      this.#read(read, 'linearizable')
    }
  }

  #isCutOff({ kind }: KeyRead): boolean {
    return kind === 'local' && this.#reader.context.contact.isLost
  }

  /** Does nothing unless the read is local, and has no timer yet. */
  #readLocallyLater(read: KeyRead): void {
    const { call, patienceMs } = read
    if (call.isSettled || patienceMs === undefined) return
    read.patienceMs = undefined
    const { clock, contact } = this.#reader.context
    after(clock, patienceMs, call.over, () => {
      contact.onLost()
      this.#read(read, 'local')
    })
  }

  #read(read: KeyRead, consistency: Consistency): void {
    const session = this.#reader.context.sessions.currentSession
    if (session?.unordered === undefined || session.state !== 'connected')
      return this.#repeat(read, consistency)
    const onWait = (): void => this.#onWait(read)
    void session.unordered.find(read.path, consistency, onWait).then((znode) => {
      if (isOver(read, consistency)) return
      if (znode === 'unavailable') return this.#repeat(read, consistency)
      this.#reader.context.timeouts.onRead(this.#progress[read.kind])
      const entry = decodeEntry(znode)
      if (this.#canJudge(entry, session)) read.resolve(this.#unlessExpired(entry), entry)
      else readInSession(this.#reader, read.call, (current) => this.#resultOf(read, znode, current))
    })
  }

  /** Reads in the session's order, as every read does on Apache ZooKeeper. */
  #repeat(read: KeyRead, consistency: Consistency): void {
    const { call, path } = read
    if (isOver(read, consistency)) return
    readInSession(this.#reader, call, async (session, signal) => {
      const znode = await session.find(path, { read: consistency, signal })
      return isOver(read, consistency) ? call.promise : this.#resultOf(read, znode, session)
    })
  }

  #onWait(read: KeyRead): void {
    const maxCount = read.earlier?.isWaiting === true ? maxWaiting.ofOneKey : maxWaiting.ofAnyKeys
    if (!read.hasPlace || read.isWaiting || this.#waitingCount >= maxCount) return
    read.isWaiting = true
    this.#waitingCount += 1
    this.#leave(read)
  }

  async #resultOf(
    read: KeyRead,
    znode: ReadResult | undefined,
    session: Session,
  ): Promise<unknown> {
    this.#reader.context.timeouts.onRead(this.#progress[read.kind])
    const entry = decodeEntry(znode)
    if (entry && !this.#canJudge(entry, session)) await this.#reader.clock.learnFor(session, entry)
    return read.resultOf(this.#unlessExpired(entry), entry)
  }

  /** Returns false if the entry's expiry needs a new sample of the leader's clock. */
  #canJudge(entry: Entry | undefined, session: Session): boolean {
    if (entry === undefined || entry.expiresMs === Infinity) return true
    return this.#reader.clock.isKnown(session, entry.writtenMs)
  }

  #unlessExpired(entry: Entry | undefined): Entry | undefined {
    if (entry === undefined || entry.expiresMs === Infinity) return entry
    return entry.expiresMs > this.#reader.clock.latestMs ? entry : undefined
  }

  #pathOf(key: string): string {
    // Even a lookup costs more than it saves while the keys are too many.
    if (this.#uncachedCount > 0) {
      this.#uncachedCount -= 1
      return this.#reader.layout.pathOf(key)
    }
    return this.#paths.get(key) ?? this.#cachePath(key)
  }

  #cachePath(key: string): string {
    const path = this.#reader.layout.pathOf(key)
    if (this.#paths.size >= pathCache.maxCount) {
      this.#paths.clear()
      this.#uncachedCount = pathCache.pauseCount
    }
    if (key.length <= pathCache.maxKeyLength) this.#paths.set(key, path)
    return path
  }
}

function isOver({ isSettled, isQueued }: KeyRead, consistency: Consistency): boolean {
  return isSettled || (isQueued && consistency !== 'local')
}
