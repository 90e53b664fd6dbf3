/**
 * The lock table: for each lock, its holders and then its waiters, in memory only. It decides nothing. The leader's copy
 * notes each change, and the other peers repeat those changes on theirs (table-copies.ts).
 */
import { lockFlags, type LockValue } from '../api/lock-line.ts'
import type { EnsembleId, SessionId } from '../ids.ts'
import { TransientMap } from '../transient.ts'
import { FlatList, type Shapes } from './flat-lists.ts'

const changeCodes = { add: 0, grant: 1, remove: 2, doubt: 3 } as const
const changeShapes: Shapes = ['nnnsnsn', 'n', 'n', 'n']

/** About the memory of an entry with a queue of its own, without its texts. */
const entryBytes = 400
/** The size of the entries in one part of a table that is sent. */
const partBytes = 1024 * 1024

export interface EntryFields {
  /** Unique, and the order of the waiters. */
  readonly token: number
  readonly session: SessionId
  /** What the session calls it. */
  readonly id: number
  readonly path: string
  readonly flags: number
  readonly name: string
  readonly sinceMs: number
}

/** One holder or waiter. */
export class Entry implements EntryFields {
  readonly token: number
  readonly session: SessionId
  readonly id: number
  readonly queue: Queue
  flags: number
  readonly name: string
  readonly sinceMs: number
  before: Entry | null = null
  after: Entry | null = null
  /** The rest belongs to a leader. The last generation in which the session has named the entry. */
  generation = 0
  /** A holder is `aged` at the first sweep, and `logging` at the second. It is `ending` while its znodes are changed. */
  stage: 'new' | 'aged' | 'logging' | 'logged' | 'ending' = 'new'
  /** True once a txn creates its record. */
  hasRecord = false

  constructor(fields: EntryFields, queue: Queue) {
    this.token = fields.token
    this.session = fields.session
    this.id = fields.id
    this.queue = queue
    this.flags = fields.flags
    this.name = fields.name
    this.sinceMs = fields.sinceMs
  }

  get path(): string {
    return this.queue.path
  }

  get isGranted(): boolean {
    return (this.flags & lockFlags.granted) !== 0
  }
}

/** The entries of one lock, as a linked list: any of 100,000 waiters can leave in constant time. */
export class Queue {
  readonly path: string
  first: Entry | null = null
  last: Entry | null = null
  firstWaiting: Entry | null = null

  constructor(path: string) {
    this.path = path
  }

  *[Symbol.iterator](): Generator<Entry, undefined, undefined> {
    for (let entry = this.first; entry !== null; entry = entry.after) yield entry
  }
}

/** Which changes a table has: those of the leader of `epoch`, up to the batch `seq`. */
export interface TableVersion {
  readonly ensembleId: EnsembleId
  readonly epoch: number
  readonly seq: number
}

export class LockTable implements TableVersion {
  ensembleId: EnsembleId = 0
  epoch = 0
  seq = 0
  /** The changes since they were last taken; `null` unless this is a leader's table. */
  changes: LockValue[] | null = null
  readonly #entries = new TransientMap<number, Entry>()
  readonly #queues = new TransientMap<string, Queue>()
  #isInDoubt = true
  #bytes = 0

  get size(): number {
    return this.#entries.size
  }

  get bytes(): number {
    return this.#bytes
  }

  /** True while the table may lack holders, because it was lost (L5). A new table is. */
  get isInDoubt(): boolean {
    return this.#isInDoubt
  }

  set isInDoubt(isInDoubt: boolean) {
    if (isInDoubt !== this.#isInDoubt) this.changes?.push(changeCodes.doubt, Number(isInDoubt))
    this.#isInDoubt = isInDoubt
  }

  get(token: number): Entry | undefined {
    return this.#entries.get(token)
  }

  queueAt(path: string): Queue | undefined {
    return this.#queues.get(path)
  }

  entries(): IterableIterator<Entry> {
    return this.#entries.values()
  }

  queues(): IterableIterator<Queue> {
    return this.#queues.values()
  }

  /** Adds a holder behind the other holders, or a waiter at the end. */
  add(fields: EntryFields): Entry {
    const { path } = fields
    let queue = this.#queues.get(path)
    if (queue === undefined) this.#queues.set(path, (queue = new Queue(path)))
    const entry = new Entry(fields, queue)
    const after = entry.isGranted ? queue.firstWaiting : null
    const before = after === null ? queue.last : after.before
    join(queue, before, entry)
    join(queue, entry, after)
    if (!entry.isGranted) queue.firstWaiting ??= entry
    this.#entries.set(entry.token, entry)
    this.#bytes += bytesOf(entry)
    if (this.changes !== null) writeEntry(this.changes, entry)
    return entry
  }

  /** Grants the first waiter of its queue. */
  grant(entry: Entry): void {
    entry.flags |= lockFlags.granted
    entry.queue.firstWaiting = entry.after
    this.changes?.push(changeCodes.grant, entry.token)
  }

  remove(entry: Entry): void {
    const { queue, before, after } = entry
    if (queue.firstWaiting === entry) queue.firstWaiting = after
    join(queue, before, after)
    // An entry that has reached the old generation would keep all later ones alive.
    entry.before = entry.after = null
    if (queue.first === null) this.#queues.delete(queue.path)
    this.#entries.delete(entry.token)
    this.#bytes -= bytesOf(entry)
    this.changes?.push(changeCodes.remove, entry.token)
  }

  /** Repeats the changes of another table. Returns false if they do not fit, and the table is then of no use. */
  apply(text: string): boolean {
    const list = FlatList.parse(text, changeShapes)
    while (list?.hasMore === true) if (!this.#applyOne(list)) return false
    return list !== null
  }

  /** Returns the changes that turn a new table into this one, in at least one part. */
  toParts(): string[] {
    const parts: string[] = []
    let part: LockValue[] = [changeCodes.doubt, Number(this.#isInDoubt)]
    let bytes = 0
    for (const queue of this.queues()) {
      for (const entry of queue) {
        writeEntry(part, entry)
        bytes += bytesOf(entry)
        if (bytes < partBytes) continue
        parts.push(JSON.stringify(part))
        part = []
        bytes = 0
      }
    }
    return [...parts, JSON.stringify(part)]
  }

  #applyOne(list: FlatList): boolean {
    const code = list.number()
    const value = list.number()
    if (code === changeCodes.doubt) {
      this.isInDoubt = value === 1
      return true
    }
    const entry = this.#entries.get(value)
    if (code === changeCodes.add) {
      if (entry === undefined) this.add(readEntry(value, list))
      return entry === undefined
    }
    if (entry === undefined) return false
    if (code === changeCodes.remove) this.remove(entry)
    else if (entry === entry.queue.firstWaiting) this.grant(entry)
    else return false
    return true
  }
}

export function bytesOf({ path, name }: Pick<EntryFields, 'path' | 'name'>): number {
  return entryBytes + 2 * (path.length + name.length)
}

function join(queue: Queue, before: Entry | null, after: Entry | null): void {
  if (before === null) queue.first = after
  else before.after = after
  if (after === null) queue.last = before
  else after.before = before
}

function writeEntry(changes: LockValue[], entry: Entry): void {
  const { token, session, id, path, flags, name, sinceMs } = entry
  changes.push(changeCodes.add, token, session, id, path, flags, name, sinceMs)
}

function readEntry(token: number, list: FlatList): EntryFields {
  return {
    token,
    session: list.number() as SessionId,
    id: list.number(),
    path: list.string(),
    flags: list.number(),
    name: list.string(),
    sinceMs: list.number(),
  }
}
