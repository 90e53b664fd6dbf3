/**
 * A *table* is the replicated key-value store behind one map or limiter. `Table` offers reads, exactly-once mutations
 * and iteration. `Tables` holds the tables that an app is using.
 */
import { CoordinationError, type Call, type ReadOptions, type Session } from '@conclave/core'
import { integerOption, withCaller } from '@conclave/runtime'
import { orAborted } from '../support/abort-signals.ts'
import { certainty } from '../support/ownership/ownership.ts'
import type { PendingCall } from '../support/calls/call-timeouts.ts'
import { inSession } from '../support/calls/sessions.ts'
import { Cursor, type Chunk } from './cursor.ts'
import { ExpiryIndex } from './expiry-index.ts'
import { TableContext, type TableSessions } from './table-context.ts'
import { decodeEntry, expiryOf, type Entry } from './layout.ts'
import type { Mutation, Capacity } from './write-set.ts'
import { TableReader } from './table-reader.ts'
import { Sweeper } from './sweeper.ts'
import { UnsettledWrites } from './unsettled-writes.ts'
import { submit } from './writer.ts'

const maxOpenTables = 1_000
/**
 * Limits of the key-to-path cache. Without it, a fifth of each read's time would go to building a new path string and
 * to the first lookup of that string.
 */
const pathCache = { maxCount: 10_000, maxKeyLength: 256 }

/** A read as a member of a batch. An entry that the same batch writes has no expiry yet, so it gets the earliest one. */
const peek: Mutation<Entry | undefined> = {
  isStrict: true,
  isRead: true,
  apply: (entry, { earliestMs, provenMs }) => ({
    entry,
    result: entry && { ...entry, expiresMs: expiryOf(entry, Math.max(earliestMs, provenMs)) },
  }),
}

/** The size limits of a map or a limiter. Every peer holds all its data in memory. */
export interface SizeLimits {
  /**
   * Maximum number of keys, from 1 to 1,000,000. A new key beyond it rejects with `LIMIT_EXCEEDED`. Default: 100,000.
   */
  readonly maxKeys?: number | undefined
  /** Maximum size of all keys and values together, in bytes, up to 1 GiB. Default: 67,108,864. */
  readonly maxBytes?: number | undefined
}

export const highestLimits = { maxKeys: 1e6, maxBytes: 2 ** 30 }

/** Checks the limits. Throws `BAD_OPTION`. */
export function capacityOf({ maxKeys = 100_000, maxBytes = 2 ** 26 }: SizeLimits): Capacity {
  return {
    maxKeys: integerOption(maxKeys, 'maxKeys', {
      min: 1,
      max: highestLimits.maxKeys,
      what: 'a number of keys',
    }),
    maxBytes: integerOption(maxBytes, 'maxBytes', {
      min: 1,
      max: highestLimits.maxBytes,
      what: 'a size',
    }),
  }
}

export class Table {
  readonly reader: TableReader
  readonly sweeper: Sweeper
  readonly #paths = new Map<string, string>()
  readonly #unsettled = new UnsettledWrites()
  /** The reads that wait for the last queued write of each path. The write queue bounds the size of this map. */
  readonly #waitingReads = new Map<string, PendingCall<Entry | undefined>[]>()

  constructor(reader: TableReader) {
    this.reader = reader
    this.sweeper = new Sweeper(reader)
  }

  /** See `WriteQueue.checkMemory`. */
  checkMemory(what: string): void {
    const { context, layout } = this.reader
    context.queue.checkMemory(layout.root, what)
  }

  /** Mutates the entry at `path`, exactly once. */
  change<T>(what: string, path: string, change: Mutation<T>, options?: Call): Promise<T> {
    return withCaller(submit(this.reader, what, path, change, options))
  }

  /** Like `change`, and later linearizable reads of the key wait for it. */
  write<T>(what: string, key: string, change: Mutation<T>, options?: Call): Promise<T> {
    const path = this.reader.layout.pathOf(key)
    this.#queueWaitingReads(path)
    const written = submit(this.reader, what, path, change, options)
    this.#unsettled.add(path, written)
    return withCaller(written)
  }

  /** Reads the entry of a key, unless it may have expired. */
  find(what: string, key: string, options: ReadOptions | undefined): Promise<Entry | undefined> {
    const path = this.#paths.get(key) ?? this.#cachePath(key)
    const call = this.reader.context.timeouts.begin<Entry | undefined>(what, options)
    const read = options?.read
    const earlier = read === 'linearizable' ? this.#unsettled.of(path) : undefined
    if (earlier === undefined) this.#findFor(call, path, read)
    else this.#findAfter(earlier, call, path)
    return call.promise
  }

  /** Reads once the key's writes have settled. Outside the queue, the read need not wait for other keys. */
  #findAfter(earlier: Promise<unknown>, call: PendingCall<Entry | undefined>, path: string): void {
    if (this.#waitingReads.get(path)?.push(call) !== undefined) return
    const calls = [call]
    this.#waitingReads.set(path, calls)
    void earlier.then(() => {
      if (this.#waitingReads.get(path) !== calls) return
      this.#waitingReads.delete(path)
      for (const one of calls) this.#findFor(one, path, 'linearizable')
    })
  }

  /** Gives the waiting reads a place before the key's next write, which could share a batch with the earlier ones. */
  #queueWaitingReads(path: string): void {
    const calls = this.#waitingReads.get(path)
    if (calls === undefined) return
    // Each read keeps its own timeout, and the place in the queue ends with the last of them.
    const over = new AbortController()
    void Promise.allSettled(calls.map(({ promise }) => promise)).then(() => over.abort())
    const peeked = submit(this.reader, `a read of ${this.reader.name}`, path, peek, {
      timeoutMs: Infinity,
      signal: over.signal,
    })
    this.#waitingReads.delete(path)
    peeked.then(
      (entry) => {
        const isLive =
          entry !== undefined &&
          (entry.expiresMs === Infinity || entry.expiresMs > this.reader.clock.latestMs)
        for (const call of calls) call.resolve(isLive ? entry : undefined)
      },
      // A quota or an ACL that refuses the batch does not refuse a read.
      () => {
        for (const call of calls) this.#findFor(call, path, 'linearizable')
      },
    )
  }

  #findFor(call: PendingCall<Entry | undefined>, path: string, read: ReadOptions['read']): void {
    const { context, layout } = this.reader
    const inAnySession = (): void =>
      this.#read(call, (session, signal) => this.#find(session, path, { read, signal }))
    const { currentSession } = context.sessions
    if (currentSession?.state === 'connected' && !call.isSettled) {
      // Creating a signal costs more than a local read does. So only a read that waits for a quorum gets a signal.
      const waiting = read === 'linearizable' ? { read, signal: call.over.signal } : undefined
      this.#find(currentSession, path, waiting).then(
        (entry) => call.resolve(entry),
        (error: unknown) =>
          waiting || currentSession.alive.aborted
            ? inAnySession()
            : call.fail(layout.redact(error)),
      )
    } else inAnySession()
  }

  /**
   * Lists the entries whose keys begin with `prefix`, including expired ones, and reads at least those that `mustRead`
   * selects. `options` limit each read.
   */
  async *chunks(
    what: string,
    options: ReadOptions | undefined,
    mustRead: (path: string) => boolean,
    prefix = '',
  ): AsyncGenerator<Chunk> {
    const { context, layout } = this.reader
    if (options?.read === 'linearizable') {
      const earlier = this.#unsettled.ofAll()
      // The size limits the batches of a `clear`, which may be this process's first write.
      await this.#timedRead(what, options, async (session, signal) => {
        if (earlier) await earlier
        await session.sync({ signal })
        await this.reader.measure(session)
      })
    }
    // A search by prefix reads values that nobody has asked for, so it takes large ones a few at a time.
    const size = prefix === '' ? undefined : this.reader.chunkSize
    for (const cursor = new Cursor(layout, { prefix }); ;) {
      yield await this.#timedRead(what, options, (session) =>
        cursor.nextChunk(session, mustRead, size),
      )
      if (cursor.isDone) return
      // Yield to the event loop: reads from a peer in this thread never do.
      await context.clock.sleep(0)
    }
  }

  /**
   * Like `chunks`, but linearizable and without expired entries. To filter these, it also reads entries that may have
   * expired.
   */
  async *liveChunks(
    what: string,
    call: Call,
    mustRead: (path: string) => boolean,
    prefix = '',
  ): AsyncGenerator<Chunk> {
    const { clock } = this.reader
    const earlier = this.#unsettled.ofAll()
    const { session, ledger } = await this.#timedRead(what, call, async (current, signal) => {
      if (earlier) await earlier
      await current.sync({ signal })
      // The ledger is the set of znodes that count the table's keys, including how many can expire.
      const read = await this.reader.measure(current)
      if (read.size.expiringCount > 0 && !clock.isKnown(current)) await clock.learn(current)
      return { session: current, ledger: read }
    })
    const nowMs = ledger.size.expiringCount > 0 ? clock.latestMs : -Infinity
    // `due` has the paths that may have expired. If the expiry index cannot tell, read all entries, and rebuild it.
    const due = this.reader.indexOf(session).due(ledger, nowMs)
    // An index of only some keys would hide the expiry of the others.
    const index = due || prefix !== '' ? undefined : new ExpiryIndex(ledger)
    const isRead = (path: string): boolean => due?.has(path) !== false || mustRead(path)
    for await (const { found, unread } of this.chunks(what, call, isRead, prefix)) {
      for (const { path, entry } of found) index?.set(path, entry.expiresMs)
      yield { found: found.filter(({ entry }) => entry.expiresMs > nowMs), unread }
    }
    if (index) this.reader.onScanned(session, index)
  }

  /** Returns true if the entry has certainly not expired. */
  async isLive(what: string, entry: Entry, options: Call | undefined): Promise<boolean> {
    if (entry.expiresMs === Infinity) return true
    const { clock, context } = this.reader
    const { currentSession } = context.sessions
    if (currentSession === undefined || !clock.isKnown(currentSession)) {
      await this.#timedRead(what, options, (session) => clock.learn(session))
    }
    return entry.expiresMs > clock.latestMs
  }

  #cachePath(key: string): string {
    const path = this.reader.layout.pathOf(key)
    if (this.#paths.size >= pathCache.maxCount) this.#paths.clear()
    if (key.length <= pathCache.maxKeyLength) this.#paths.set(key, path)
    return path
  }

  async #find(session: Session, path: string, options?: ReadOptions): Promise<Entry | undefined> {
    const entry = decodeEntry(await session.find(path, options))
    if (entry === undefined || entry.expiresMs === Infinity) return entry
    const { clock } = this.reader
    if (!clock.isKnown(session, entry.writtenMs)) await clock.learn(session)
    return entry.expiresMs > clock.latestMs ? entry : undefined
  }

  #timedRead<T>(what: string, options: Call | undefined, read: SessionRead<T>): Promise<T> {
    const call = this.reader.context.timeouts.begin<T>(what, options)
    this.#read(call, read)
    return call.promise
  }

  /** Runs `read` in a session with a valid lease, retrying across sessions, and settles the call with the result. */
  #read<T>(call: PendingCall<T>, read: SessionRead<T>): void {
    if (call.isSettled) return
    const { sessions } = this.reader.context
    const options = { signal: call.over.signal }
    sessions
      .during(call.what, options, (signal) =>
        inSession(sessions, signal, async (session) => {
          await certainty(session, signal)
          return orAborted(read(session, signal), signal)
        }),
      )
      .then(
        (result) => call.resolve(result),
        (error: unknown) => call.reject(this.reader.layout.redact(error)),
      )
  }
}

type SessionRead<T> = (session: Session, signal: AbortSignal) => Promise<T>

/** The open tables of an app. A table is dropped once it is unused and has nothing left to sweep. */
export class Tables {
  readonly context: TableContext
  readonly #open = new Map<string, Table>()

  constructor(sessions: TableSessions) {
    this.context = new TableContext(sessions)
  }

  /** The tables that are full, with the error that they refuse with. */
  get full(): { readonly name: string; readonly error: CoordinationError }[] {
    return [...this.#open.values()].flatMap(({ reader: { name, fullness } }) =>
      fullness.refusal === undefined ? [] : [{ name, error: fullness.refusal }],
    )
  }

  /** Returns the table at `path`, for one call. `name` is for errors, such as `map codes`. */
  use(name: string, path: string): Table {
    const table = this.#open.get(path) ?? this.#begin(name, path)
    table.sweeper.onUsed()
    return table
  }

  #begin(name: string, path: string): Table {
    if (this.#open.size >= maxOpenTables) {
      const message = `${name} cannot be used: this process uses ${maxOpenTables} maps and limiters already; put what varies into the key, not into the name`
      throw new CoordinationError('LIMIT_EXCEEDED', message, { path })
    }
    const table = new Table(new TableReader(this.context, name, path))
    this.#open.set(path, table)
    if (this.context.sessions.isGuest === true) return table
    table.sweeper.run().then(
      () => this.#open.delete(path),
      // The app is closing. Keep the table for callbacks that are still running.
      () => undefined,
    )
    return table
  }
}
