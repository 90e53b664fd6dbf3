/**
 * A *table* is the replicated key-value store behind one map or limiter. `Table` offers reads, exactly-once mutations
 * and iteration. `Tables` holds the tables that an app is using.
 */
import { CoordinationError, type Call, type ReadOptions } from '@conclave/core'
import type { Entry, Mutation, Capacity } from '@conclave/core/internal'
import { integerOption, withCaller } from '@conclave/runtime'
import { codeOf } from '../support/error-codes.ts'
import { housekeeping } from '../support/calls/binding.ts'
import { localWaitMs } from './contact.ts'
import { Cursor, type Chunk } from './cursor.ts'
import { ExpiryIndex } from './expiry-index.ts'
import { TableContext, type TableSessions } from './table-context.ts'
import { KeyReads } from './key-reads.ts'
import { readInSession, type SessionRead } from './session-read.ts'
import { TableReader } from './table-reader.ts'
import { Sweeper } from './sweeper.ts'
import { UnsettledWrites } from './unsettled-writes.ts'
import { submit } from './writer.ts'

const maxOpenTables = 1_000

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
  readonly reads: KeyReads
  readonly #unsettled = new UnsettledWrites()

  constructor(reader: TableReader) {
    this.reader = reader
    this.sweeper = new Sweeper(reader)
    this.reads = new KeyReads(reader, this.#unsettled)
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

  /** Like `change`, and later reads of the key wait for it. */
  write<T>(what: string, key: string, change: Mutation<T>, options?: Call): Promise<T> {
    const path = this.reader.layout.pathOf(key)
    this.reads.beforeWrite(path)
    const unsettled = this.#unsettled.add(path)
    try {
      return withCaller(submit(this.reader, what, path, change, options, unsettled))
    } catch (error) {
      unsettled.onSettled()
      throw error
    }
  }

  /**
   * Waits until `chunks` shows every write that was acknowledged before, and this app's own earlier ones. With `read: 'local'`,
   * it waits as long as a read of a key would.
   */
  async catchUp(what: string, options: ReadOptions | undefined): Promise<void> {
    const { contact } = this.reader.context
    const isLocal = options?.read === 'local'
    if (isLocal && contact.isLost) return
    const timeoutMs = isLocal ? localWaitMs(options.timeoutMs) : options?.timeoutMs
    const earlier = this.#unsettled.ofAll()
    // The size limits the batches of a `clear`, which may be this process's first write.
    await this.#timedRead(what, { signal: options?.signal, timeoutMs }, async (session, signal) => {
      if (earlier) await earlier
      await session.sync({ signal })
      await this.reader.measure(session)
    }).catch((error: unknown) => {
      if (!isLocal || codeOf(error) !== 'TIMEOUT') throw error
      contact.onLost()
    })
  }

  /**
   * Lists the entries whose keys begin with `prefix`, including expired ones, and reads at least those that `mustRead`
   * selects. `options` limit each read.
   */
  async *chunks(
    what: string,
    options: Call | undefined,
    mustRead: (path: string) => boolean,
    prefix = '',
  ): AsyncGenerator<Chunk> {
    const { context, layout } = this.reader
    // A search by prefix reads values that nobody has asked for, so it takes large ones a few at a time.
    const size = prefix === '' ? undefined : this.reader.chunkSize
    for (const cursor = new Cursor(layout, { prefix, isWhole: true }); ;) {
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
      await this.#timedRead(what, options, (session) => clock.learnFor(session, entry))
    }
    return entry.expiresMs > clock.latestMs
  }

  #timedRead<T>(what: string, options: ReadOptions | undefined, read: SessionRead<T>): Promise<T> {
    const need = options?.read === 'local' ? 'replica' : 'quorum'
    const call = this.reader.context.timeouts.begin<T>(what, need, options)
    readInSession(this.reader, call, read)
    return call.promise
  }
}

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
    const { sessions } = this.context
    if (sessions.isGuest === true) return table
    sessions
      .detached(() => housekeeping(() => table.sweeper.run()))
      .then(
        () => this.#open.delete(path),
        // The app is closing. Keep the table for callbacks that are still running.
        () => undefined,
      )
    return table
  }
}
