/**
 * Reads the entry of one key of a table. A read is linearizable, and keeps its place among the app's writes of its key, but
 * waits for no write of another key. With `read: 'local'` it tries that for a second, and then takes what the replica has.
 */
import type { Call, Consistency, ReadOptions, ReadResult, Session } from '@conclave/core'
import {
  decodeEntry,
  expiryOf,
  TransientMap,
  type Entry,
  type Mutation,
} from '@conclave/core/internal'
import { after } from '../support/abort-signals.ts'
import type { PendingCall } from '../support/calls/call-timeouts.ts'
import { Gate, type Leave } from '../support/gate.ts'
import { localWaitMs } from './contact.ts'
import { readInSession } from './session-read.ts'
import type { TableReader } from './table-reader.ts'
import type { UnsettledWrites } from './unsettled-writes.ts'
import { submit } from './writer.ts'

/**
 * Limits of the key-to-path cache. Without it, a fifth of each read's time would go to building a new path string and
 * to the first lookup of that string.
 */
const pathCache = { maxCount: 10_000, maxKeyLength: 256 }

/** How many reads are repeated in the session's order at a time. Such a read takes several times the memory. */
const maxRepeated = 256

/** A read as a member of a batch. An entry that the same batch writes has no expiry yet, so it gets the earliest one. */
const peek: Mutation<Entry | undefined> = {
  isStrict: true,
  isRead: true,
  apply: (entry, { earliestMs, provenMs }) => ({
    entry,
    result: entry && { ...entry, expiresMs: expiryOf(entry, Math.max(earliestMs, provenMs)) },
  }),
}

type ReadCall = PendingCall<Entry | undefined>

export class KeyReads {
  readonly #reader: TableReader
  readonly #unsettled: UnsettledWrites
  readonly #repeated = new Gate(maxRepeated)
  readonly #paths = new Map<string, string>()
  /** By path: the reads that have begun since its last write was queued, until they settle. */
  readonly #open = new TransientMap<string, Set<ReadCall>>()
  /** The reads that a later write has put into the queue before it. What they read otherwise could show that write. */
  readonly #queued = new WeakSet<ReadCall>()

  constructor(reader: TableReader, unsettled: UnsettledWrites) {
    this.#reader = reader
    this.#unsettled = unsettled
  }

  /** Reads the entry of a key, unless it may have expired. */
  find(what: string, key: string, options: ReadOptions | undefined): Promise<Entry | undefined> {
    const path = this.#pathOf(key)
    const known = options?.signal?.aborted === true ? 'unknown' : this.#knownAt(path)
    if (known !== 'unknown') return Promise.resolve(known)
    const earlier = this.#unsettled.of(path)
    const call = this.#begin(what, path, options)
    const isLocal = options?.read === 'local'
    if (isLocal && this.#reader.context.contact.isLost) this.#read(call, path, 'local')
    else {
      if (isLocal) this.#readLocallyLater(call, path, options.timeoutMs)
      if (earlier === undefined) this.#read(call, path, 'linearizable')
      else void earlier.then(() => this.#read(call, path, 'linearizable'))
    }
    return call.promise
  }

  /** The same without waiting, if this thread has the latest entry. */
  known(key: string): Entry | undefined | 'unknown' {
    return this.#knownAt(this.#pathOf(key))
  }

  /** Reads the entry as the replica has it. Such reads end in the order of their calls. */
  findInOrder(what: string, key: string, options: Call | undefined): Promise<Entry | undefined> {
    const { context, layout } = this.#reader
    const call = context.timeouts.begin<Entry | undefined>(what, 'quorum', options)
    readInSession(this.#reader, call, async (session) =>
      this.#entryOf(await session.find(layout.pathOf(key)), session),
    )
    return call.promise
  }

  /** Gives the open reads of a key a place in the queue before its next write. */
  beforeWrite(path: string): void {
    const open = this.#open.get(path)
    if (open === undefined) return
    this.#open.delete(path)
    const calls = [...open]
    for (const call of calls) this.#queued.add(call)
    const reader = this.#reader
    // Each read keeps its own timeout, and the place in the queue ends with the last of them.
    const over = new AbortController()
    void Promise.allSettled(calls.map(({ promise }) => promise)).then(() => over.abort())
    const peeked = submit(reader, `a read of ${reader.name}`, path, peek, {
      timeoutMs: Infinity,
      signal: over.signal,
    })
    peeked.then(
      (entry) => {
        for (const call of calls) call.resolve(this.#unlessExpired(entry))
      },
      // A quota or an ACL that refuses the batch does not refuse a read.
      () => {
        for (const call of calls) {
          this.#queued.delete(call)
          this.#read(call, path, 'linearizable')
        }
      },
    )
  }

  /** The fast path, which needs no timeout. */
  #knownAt(path: string): Entry | undefined | 'unknown' {
    if (this.#unsettled.of(path) !== undefined) return 'unknown'
    const { sessions, timeouts } = this.#reader.context
    const session = sessions.currentSession
    const known = session?.unordered?.known(path)
    if (session === undefined || known === undefined) return 'unknown'
    timeouts.onImmediateAnswer()
    const entry = decodeEntry(known.value)
    return this.#canJudge(entry, session) ? this.#unlessExpired(entry) : 'unknown'
  }

  #begin(what: string, path: string, options: ReadOptions | undefined): ReadCall {
    const { timeouts } = this.#reader.context
    const need = options?.read === 'local' ? 'replica' : 'quorum'
    if (options?.signal?.aborted === true) return timeouts.begin(what, need, options)
    const open = this.#open.get(path) ?? new Set()
    const call: ReadCall = timeouts.begin(what, need, options, undefined, () => {
      open.delete(call)
      if (open.size === 0 && this.#open.get(path) === open) this.#open.delete(path)
    })
    this.#open.set(path, open.add(call))
    return call
  }

  #readLocallyLater(call: ReadCall, path: string, timeoutMs: number | undefined): void {
    if (call.isSettled) return
    const { clock, contact } = this.#reader.context
    after(clock, localWaitMs(timeoutMs), call.over, () => {
      contact.onLost()
      this.#read(call, path, 'local')
    })
  }

  #read(call: ReadCall, path: string, read: Consistency): void {
    const isOver = (): boolean => call.isSettled || (read !== 'local' && this.#queued.has(call))
    if (isOver()) return
    const inOrder = (): void =>
      readInSession(this.#reader, call, async (session, signal) => {
        const znode = await session.find(path, { read, signal })
        return isOver() ? call.promise : this.#entryOf(znode, session)
      })
    const session = this.#reader.context.sessions.currentSession
    if (session?.unordered === undefined || session.state !== 'connected') return inOrder()
    const repeat = (leave: Leave): void => {
      if (isOver()) return leave()
      call.over.onRelease(leave)
      inOrder()
    }
    void session.unordered.find(path, read).then((znode) => {
      if (isOver()) return
      if (znode === 'unavailable') {
        // That happens to the tail of a large burst. A local read waits behind none of them.
        if (read === 'local') return inOrder()
        return void this.#repeated.enter(1, call.over).then(repeat, () => undefined)
      }
      const entry = decodeEntry(znode)
      if (this.#canJudge(entry, session)) call.resolve(this.#unlessExpired(entry))
      else readInSession(this.#reader, call, (current) => this.#entryOf(znode, current))
    })
  }

  async #entryOf(znode: ReadResult | undefined, session: Session): Promise<Entry | undefined> {
    const entry = decodeEntry(znode)
    if (entry && !this.#canJudge(entry, session)) await this.#reader.clock.learnFor(session, entry)
    return this.#unlessExpired(entry)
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
    return this.#paths.get(key) ?? this.#cachePath(key)
  }

  #cachePath(key: string): string {
    const path = this.#reader.layout.pathOf(key)
    if (this.#paths.size >= pathCache.maxCount) this.#paths.clear()
    if (key.length <= pathCache.maxKeyLength) this.#paths.set(key, path)
    return path
  }
}
