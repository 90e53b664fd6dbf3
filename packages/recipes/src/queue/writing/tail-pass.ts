/**
 * What one pass of the writer knows of the queue's tail, and its part of that transaction.
 *
 * Small adds become *arrivals*: ordinary batches in a folder of their own, so producers do not conflict. Now and then a pass
 * *files* them: it deletes their znodes, and has them in its change of the table. A transaction that goes by the table checks the
 * tail record, and one that changes rows replaces it.
 */
import type { Session } from '@conclave/core'
import { findEach } from '../../support/calls/find-each.ts'
import { scanned } from '../../support/calls/scanned.ts'
import { ignoring } from '../../support/error-codes.ts'
import {
  batchWeightOf,
  holdsId,
  jobOverheadBytes,
  parseBatch,
  type JobBatch,
} from '../format/job-batch.ts'
import type { JobPlace } from '../format/layout.ts'
import { isSetUp } from '../format/settings.ts'
import type { QueueState } from '../queue-state.ts'
import { batchesPerRead, readIds, type Batches } from '../reading/batches.ts'
import { groupWeightOf } from '../reading/group-directory.ts'
import { markOf } from '../tail/rows.ts'
import { parseTailRecord, type TailRecord } from '../tail/tail-record.ts'
import { isOpen } from '../tail/tail.ts'
import type { Change, TailContext } from './change.ts'
import type { Draft } from './draft.ts'

/** A pass with adds files the arrivals if there are so many, or if it adds so much itself. It takes at most `maxBytes` of them. */
const filing = { batchCount: 64, jobCount: 256, bytes: 128 * 1024, maxBytes: 384 * 1024 }

/** What the writer has read from the queue's memory. */
interface InMemory {
  readonly places: Map<string, JobPlace>
  readonly batches: Batches
}

type InBatch = Pick<JobPlace, 'batch'>

/** The changes of a pass, and whether the last one has met a conflict that no version explains. */
interface Occasion {
  readonly changes: readonly Change[]
  readonly hasMetZnode: boolean
}

export class TailPass {
  readonly record: TailRecord
  /** The batches of the tail that it has read. */
  readonly batches = new Map<string, JobBatch>()
  /** True if the record has changed during the reads. The writer must then begin again. */
  isOutdated = false
  /** True if it goes by a batch or an id that the table has, or lacks. */
  hasLookedUp = false
  /** False if the arrivals need the whole transaction. */
  admitsCalls = true
  /** True if the draft takes all arrivals, so that its own batches need not follow them. */
  hasTakenAll = false
  readonly #state: QueueState
  readonly #session: Session
  readonly #changes: readonly Change[]
  readonly #hasMetZnode: boolean
  /** The data of the rows that the calls move. */
  readonly #rowData = new Map<string, Uint8Array>()
  /** The oldest arrivals, if it is to take them. */
  #arrivals: readonly { readonly name: string; readonly data: Uint8Array }[] | undefined
  #hasReadAll = false

  /** Call `begin`. */
  constructor(
    state: QueueState,
    session: Session,
    record: TailRecord,
    { changes, hasMetZnode }: Occasion,
  ) {
    this.#changes = changes
    this.#hasMetZnode = hasMetZnode
    this.#state = state
    this.#session = session
    this.record = record
  }

  /** Returns `undefined` if the queue has no tail any more. */
  static async begin(
    state: QueueState,
    session: Session,
    occasion: Occasion,
  ): Promise<TailPass | undefined> {
    const { layout } = state
    const znodes = await scanned(session, layout.root, 'children', { read: 'linearizable' })
    if (!isSetUp(znodes[0])) return undefined
    // Writers can now defeat each other without a common batch, so producers must see the tickets too.
    for (const znode of znodes.toSorted((a, b) => a.stat.czxid - b.stat.czxid))
      state.onRead(znode.path, znode)
    const [stored, arrivals] = [layout.tail, layout.arrivals].map((path) =>
      znodes.find((znode) => znode.path === path),
    )
    if (stored === undefined || !state.settings.value.hasTail) return undefined
    const pass = new TailPass(state, session, parseTailRecord(stored, layout.tail), occasion)
    if (!isOpen(pass.record) || isFilingDue(arrivals?.stat.numChildren ?? 0, occasion.changes))
      await pass.#readArrivals()
    return pass
  }

  /** Reads what the calls need of the tail. `named` has the places that their ids name. */
  async readForCalls(inMemory: InMemory, named: readonly InBatch[]): Promise<void> {
    if (!this.admitsCalls) return
    const all = this.#changes.map(({ reads }) => reads)
    await this.#readRows(
      inMemory,
      all.flatMap(({ rows = [] }) => rows),
    )
    // No conflict would show that a row has an id which was taken to be free.
    const ids = all.flatMap(({ ids: known = [], freeIds = [] }) => [...known, ...freeIds])
    const others = all
      .flatMap(({ batches = [], rows }) => (rows === undefined ? batches : []))
      .flatMap(({ name, zxid }) => (zxid === undefined ? { batch: name } : []))
    await this.lookUp(inMemory, ids, [...named, ...others])
  }

  /** Adds what the tail has of these ids and batches, as far as the memory lacks them. */
  async lookUp(
    { places, batches }: InMemory,
    ids: readonly string[],
    named: readonly InBatch[],
  ): Promise<void> {
    const names = [...new Set(named.map(({ batch }) => batch))]
    const isMissing = (name: string): boolean => !batches.get(name) && !this.batches.has(name)
    await this.#findArrivals(names.filter(isMissing))
    const missingIds = new Set(ids.filter((id) => !places.has(id)))
    for (const batch of await this.#findRows([...missingIds], names.filter(isMissing), false)) {
      this.batches.getOrInsert(batch.name, batch)
      for (const job of batch.jobs)
        if (holdsId(job) && missingIds.has(job.id))
          places.set(job.id, { batch: batch.name, at: job.at })
    }
  }

  /** What the changes get; `undefined` while the tail is closing. */
  get context(): TailContext | undefined {
    const { number, open } = this.record
    const dataOf = (name: string): Uint8Array | undefined => this.#rowData.get(name)
    return open && { number, token: open.token, bytes: open.bytes, dataOf }
  }

  /** Returns what each of these groups has in the tail. A size beyond `upToBytes` can be too low. */
  async measure(groups: readonly string[], upToBytes: number): Promise<Map<string, number>> {
    const [session, { record }, { tail }] = [this.#session, this, this.#state]
    if (groups.length === 0 || !isOpen(record)) return new Map()
    tail.refuseIfFailing()
    const arrivals = await tail.readArrivals(session, session.alive)
    const limit = Math.ceil(upToBytes / jobOverheadBytes) + 1
    const sizes = await tail.measure(session, record, { groups, limit }, session.alive)
    for (const job of arrivals.flatMap(({ jobs }) => jobs)) {
      const { group = '' } = job
      if (sizes.has(group)) sizes.set(group, (sizes.get(group) ?? 0) + groupWeightOf(job))
    }
    return sizes
  }

  /** Files the arrivals that it has read. A tail that is closing takes them into memory instead. */
  takeArrivals(draft: Draft): void {
    if (this.#arrivals === undefined) return
    const { record } = this
    draft.writesTail ||= !isOpen(record)
    for (const { name, data } of this.#arrivals) {
      if (isOpen(record)) draft.file(name, data)
      else if (!draft.moveIn(name, data, { number: record.number + 1 })) return
    }
    this.hasTakenAll = this.#hasReadAll
  }

  /** Lets the draft's own batches skip the arrivals, if no earlier one is left there. */
  fileNewBatches(draft: Draft): void {
    if (!this.hasTakenAll) return
    for (const { name, stage, stored } of draft.batches.values())
      if (stage === 'arriving' && stored === undefined) draft.file(name)
  }

  /** Reads the rows that the calls move. Their ids have znodes only if the database has lost commits, which shows as a conflict. */
  async #readRows({ places }: InMemory, names: readonly string[]): Promise<void> {
    const rows = await this.#findRows([], names, true)
    for (const row of rows) {
      this.batches.getOrInsert(row.name, row)
      this.#rowData.set(row.name, row.data as Uint8Array)
    }
    if (!this.#hasMetZnode) return
    const ids = rows.flatMap(({ jobs }) => jobs.flatMap(({ id }) => id ?? []))
    for (const [id, place] of await readIds(this.#session, this.#state.layout, ids))
      places.set(id, place)
  }

  /** Reads the oldest arrivals, as many as suit one transaction. */
  async #readArrivals(): Promise<void> {
    const [session, { record }, { layout, tail }] = [this.#session, this, this.#state]
    if (isOpen(record)) tail.refuseIfFailing()
    // The transaction will overwrite the last change, which a failover may have taken from the table again.
    if (isOpen(record)) await tail.verify(session, record, session.alive)
    // Unlike a scan, this list is a snapshot. So no arrival overtakes an earlier one of its key.
    const names = (await session.children(layout.arrivals).catch(ignoring('NO_NODE'))) ?? []
    await this.#findArrivals(names)
    let bytes = 0
    const oldest = [...this.batches.values()]
      .sort((a, b) => a.czxid - b.czxid || (a.name < b.name ? -1 : 1))
      .filter(
        (one, at) => (bytes += batchWeightOf(one) + one.textBytes) <= filing.maxBytes || at === 0,
      )
    const paths = oldest.map(({ name }) => layout.data(name))
    const found = paths.length === 0 ? [] : await findEach(session, paths)
    this.isOutdated ||= found.includes(undefined)
    this.#arrivals = oldest.flatMap(({ name }, at) =>
      found[at] ? { name, data: found[at].data } : [],
    )
    this.#hasReadAll = oldest.length === this.batches.size
    this.admitsCalls = this.#hasReadAll && isOpen(record)
  }

  async #findArrivals(names: readonly string[]): Promise<void> {
    const { layout } = this.#state
    for (let from = 0; from < names.length; from += batchesPerRead) {
      const some = names.slice(from, from + batchesPerRead)
      const paths = some.map((name) => layout.arrival(name))
      for (const [at, znode] of (await findEach(this.#session, paths)).entries()) {
        const [name = '', path = ''] = [some[at], paths[at]]
        if (znode !== undefined) this.batches.set(name, parseBatch(name, path, znode, 'arriving'))
      }
    }
  }

  /** An answer that writes nothing has no version check. So the record must be the same before and after the reads of the znodes. */
  async #findRows(ids: readonly string[], names: readonly string[], withData: boolean) {
    const [session, { record }, { tail, layout }] = [this.#session, this, this.#state]
    if (ids.length + names.length === 0 || this.isOutdated || !isOpen(record)) return []
    tail.refuseIfFailing()
    this.hasLookedUp = true
    const idMarks = ids.map((id) => markOf(record.open, 'id', id))
    const query = { names, idMarks, withData }
    const [stat, { batches, isExact }] = await Promise.all([
      session.exists(layout.tail),
      tail.find(session, record, query, session.alive),
    ])
    this.isOutdated = !isExact || stat?.version !== record.version
    return batches
  }
}

function isFilingDue(arrivalCount: number, changes: readonly Change[]): boolean {
  let [jobCount, bytes] = [0, 0]
  for (const change of changes) {
    if (change.reads.tail === 'arrivals') return true
    if (change.reads.tail !== 'adds') continue
    jobCount += change.jobCount ?? 1
    bytes += change.bytes
  }
  if (jobCount === 0) return false
  return arrivalCount >= filing.batchCount || jobCount >= filing.jobCount || bytes >= filing.bytes
}
