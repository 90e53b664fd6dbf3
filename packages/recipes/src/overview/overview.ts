/**
 * `overview`: summarizes the state of all recipes in the tree, for operators and tools. Normally it reads one
 * consistent snapshot. A tree that is too large for a scan is read znode by znode, and a tree with queues, or large topics,
 * maps or limiters, is read in parts (stores.ts).
 *
 * The locks of apps come from the lock table, just before that.
 *
 * Znodes are recognized by their names and data. Ambiguous znodes are ignored.
 */
import { TextDecoder } from 'node:util'
import type { Call, ReadOptions, ScannedZnode, Session, ZnodeSource, Zxid } from '@conclave/core'
import { tokenOfRecord, zeroZxid, type LockRow } from '@conclave/core/internal'
import { callKeys, checkCallOptions, integerOption } from '@conclave/runtime'
import { decodeMember, type Member } from '../group/member.ts'
import type { StoredRun } from '../scheduling/runs/run-record.ts'
import { detailsName, parseDetails } from '../scheduling/schedule/job-details.ts'
import { survey } from '../lock/table/table-reads.ts'
import { Deadline } from '../support/calls/deadline.ts'
import { systemClock } from '../support/clock.ts'
import { codeOf } from '../support/error-codes.ts'
import { recognize } from './contenders.ts'
import { isRunName, jobAt, maybeRecord, recordAt, type JobRequests, type JobState } from './jobs.ts'
import { contendersIn, lockAt, type FoundContender, type LockState } from './locks.ts'
import { groupOwners, partitionsAt, type PartitionsState } from './partitions.ts'
import { byPath, lastOf, parentOf, placeOf, type Place } from './places.ts'
import { FoundSchedules, type SchedulesState } from './schedules.ts'
import { FoundStores, scanAround, type StoreState } from './stores.ts'
import { canWalk, walk, type Walked } from './walk.ts'

/** Options of `overview`. */
export interface OverviewOptions extends ReadOptions {
  /** Where to look, such as the path that processes have joined. Default: `/`. */
  readonly path?: string | undefined
  /** The number of znodes to read, from 1 to 10,000,000. Default: 200,000. */
  readonly maxZnodes?: number | undefined
}

/** The processes that have joined at one path. */
export interface GroupState {
  /** The path that they have joined. */
  readonly path: string
  /** The parent path of the members' znodes. */
  readonly folder: string
  /** The processes, the oldest first. */
  readonly members: readonly Member[]
}

/** The state of all recipes. All lists are sorted by path. */
export interface Overview {
  /**
   * The zxid at which the tree was read; 0 if there was nothing to read, or if the tree was read in parts: it was too
   * large for one scan, or has `queues` or large `stores`.
   */
  readonly zxid: Zxid
  /** The number of znodes that were read. */
  readonly znodeCount: number
  /** False if there are more znodes than `maxZnodes`. Then any list may be incomplete. */
  readonly isComplete: boolean
  /**
   * The znodes that have children which the session may not read. The other lists omit those children. Empty unless
   * `isComplete`.
   */
  readonly unreadable: readonly {
    /** The path of the parent. */
    readonly path: string
    /** The number of its children that are left out. */
    readonly count: number
  }[]
  /** Locks, read/write locks, semaphores and leaderships that are currently held. */
  readonly locks: readonly LockState[]
  /** Jobs of `schedule` and `once`. */
  readonly jobs: readonly JobState[]
  /** The callbacks of `app.schedules` that have at least one stored schedule. */
  readonly schedules: readonly SchedulesState[]
  /** The partition sets, with their owners. */
  readonly partitions: readonly PartitionsState[]
  /** The groups of joined processes. */
  readonly groups: readonly GroupState[]
  /** Topics, maps and limiters, up to 5,000. Their sizes are read separately, not at `zxid`. */
  readonly stores: readonly StoreState[]
  /** The work queues. `app.queues()` counts their jobs. */
  readonly queues: readonly Place[]
}

const znodeBounds = { min: 1, max: 10_000_000, what: 'a number of znodes' }
/** The scan skips the stores (topics, maps and limiters) if they have more znodes than this in total. */
const maxStoreZnodes = 1_000
const maxTextLength = 1_000
const memberId = /^[0-9a-f]{32}$/
const ownerId = /^([0-9a-f]{32})?$/
const openingBrace = 0x7b
const semaphoreSize = /^[1-9]\d{0,6}$/

/**
 * Reads who has which lock, which jobs have run, who has which partitions, and which members are present. It costs one
 * scan of the znodes below `path`, without the contents of queues and of large topics, maps and limiters. Rejects with `NO_NODE` if
 * `path` does not exist. `timeoutMs` limits each of its reads.
 */
export async function overview(
  session: ZnodeSource,
  options: OverviewOptions = {},
): Promise<Overview> {
  checkCallOptions(options, ['path', 'maxZnodes', 'read', ...callKeys])
  const { path = '/', maxZnodes = 200_000, read, signal, timeoutMs } = options
  integerOption(maxZnodes, 'maxZnodes', znodeBounds)
  const call = { signal, timeoutMs }
  // Apply the `read` mode only once: all later reads of the session are at least as fresh.
  if (read !== undefined) await session.exists(path, { ...call, read })
  const stores = new FoundStores(session, call)
  await stores.search(path)
  const skipped = new Set([
    ...stores.queues,
    ...(stores.znodeCount > maxStoreZnodes ? stores.paths : []),
  ])
  const rows = await tableRowsOf(session, path, call)
  const scan = scanAround(session, path, skipped, call)
  const found = await overviewOf(scan, stores, rows, maxZnodes).catch((error: unknown) => {
    if (codeOf(error) !== 'LIMIT_EXCEEDED' || !canWalk(session)) throw error
    return overviewOf(walk(session, path, skipped, call), stores, rows, maxZnodes)
  })
  const measured = await stores.read()
  const queues = Array.from(stores.queues, placeOf).sort(byPath)
  return { ...found, zxid: skipped.size > 0 ? zeroZxid : found.zxid, stores: measured, queues }
}

/** Reads the lock table, unless the source is only a tree. */
async function tableRowsOf(source: ZnodeSource, path: string, call: Call): Promise<LockRow[]> {
  if (!('locks' in source)) return []
  const deadline = new Deadline(call, systemClock, `reading the locks below ${path}`)
  return [...((await deadline.during((signal) => survey(source as Session, path, signal))) ?? [])]
}

async function overviewOf(
  znodes: AsyncIterable<ScannedZnode | Walked>,
  stores: FoundStores,
  rows: readonly LockRow[],
  maxZnodes: number,
): Promise<Omit<Overview, 'stores' | 'queues'>> {
  const found = new FoundZnodes()
  /**
   * The number of children not seen yet, by parent. A scan silently skips unreadable znodes; only `numChildren` reveals
   * them.
   */
  const unseen = new Map<string, number>()
  const count = (path: string, more: number): void => {
    const sum = (unseen.get(path) ?? 0) + more
    if (sum > 0) unseen.set(path, sum)
    else unseen.delete(path)
  }
  let zxid: Zxid = zeroZxid
  let znodeCount = 0
  for await (const znode of znodes) {
    if (znodeCount === maxZnodes) {
      return { zxid, znodeCount, isComplete: false, unreadable: [], ...found.describe(rows) }
    }
    // A walk yields only the path of a znode that it may not read.
    if (typeof znode === 'string') {
      count(parentOf(znode), 1)
      continue
    }
    if ('zxid' in znode) {
      zxid = znode.zxid
      count(parentOf(znode.path), -1)
      count(znode.path, znode.stat.numChildren)
    }
    znodeCount += 1
    found.add(znode)
    stores.add(znode.path)
  }
  const unreadable = Array.from(unseen, ([path, count]) => ({ path, count })).sort(byPath)
  return { zxid, znodeCount, isComplete: true, unreadable, ...found.describe(rows) }
}

type Znode = Parameters<typeof decodeMember>[1] & { readonly path: string }

/** Collects the recipes' znodes during a scan, and discards all others. */
class FoundZnodes {
  readonly #decoder = new TextDecoder()
  /** Contenders by the path of their lock. */
  readonly #contenders = new Map<string, FoundContender[]>()
  /** Numbers in znodes, by path: some are sizes of semaphores. */
  readonly #sizes = new Map<string, number>()
  readonly #records = new Map<string, StoredRun>()
  /** The pause and `runNow` requests, by the path of their job. */
  readonly #requests = new Map<string, JobRequests>()
  readonly #schedules = new FoundSchedules()
  readonly #runs = new Set<string>()
  /** Members by the path of the znode above them. */
  readonly #members = new Map<string, Member[]>()
  /**
   * Candidate owner ids of partitions, by path. They count only if the partition set also has an `assignment` znode.
   */
  readonly #owners = new Map<string, string>()
  readonly #assignments = new Set<string>()

  add(znode: Znode): void {
    const { path, data, stat } = znode
    if (this.#schedules.add(path, znode)) return
    const name = lastOf(path)
    if (stat.ephemeralOwner !== undefined) this.#addEphemeral(znode, name, stat.ephemeralOwner)
    else if (maybeRecord(data)) {
      const record = recordAt(path, data)
      if (record !== undefined) this.#records.set(path, record)
    } else if (name === detailsName && data[0] === openingBrace) {
      const { pausedMs, requestedMs, skipped } = parseDetails(data) ?? {}
      this.#requests.set(parentOf(path), { pausedMs, requestedMs, skipped })
    } else if (name === 'assignment' && data[0] === openingBrace) {
      this.#assignments.add(parentOf(path))
    } else if (data.length <= 32) {
      const text = this.#decoder.decode(data)
      if (semaphoreSize.test(text)) this.#sizes.set(path, Number(text))
      if (ownerId.test(text) && lastOf(parentOf(path)) === 'owners') this.#owners.set(path, text)
    }
  }

  /** The rows of the lock table include the znodes of their locks. */
  describe(
    rows: readonly LockRow[],
  ): Pick<Overview, 'locks' | 'jobs' | 'schedules' | 'partitions' | 'groups'> {
    const owners = groupOwners(this.#owners, this.#assignments)
    const partitions: PartitionsState[] = []
    const groups: GroupState[] = []
    const names = new Map<string, string>()
    for (const members of this.#members.values()) {
      members.sort((a, b) => a.joinedAt - b.joinedAt)
      for (const { session, name } of members) if (name !== undefined) names.set(session, name)
    }
    const nameOf = (session: string): string | undefined => names.get(session)
    for (const [folder, members] of this.#members) {
      const isMembersFolder = lastOf(folder) === 'members'
      const path = isMembersFolder ? parentOf(folder) : folder
      // Skip the members of a partition set. Unlike the members of an app, they have no names.
      if (isMembersFolder && owners.has(path) && members.every((one) => one.name === undefined))
        continue
      groups.push({ path, folder, members })
    }
    for (const [path, owned] of owners) {
      const members = this.#members.get(`${path}/members`) ?? []
      partitions.push(partitionsAt(path, members, owned, nameOf))
    }
    const locks = [...new Map([...this.#contenders, ...contendersIn(rows)])].map(([path, found]) =>
      lockAt(path, found, this.#sizes.get(path), nameOf),
    )
    const jobs = [...this.#records].map(([path, stored]) =>
      jobAt(path, stored, this.#runs.has(`${path}/${stored.run ?? ''}`), this.#requests.get(path)),
    )
    const lists = { locks, jobs, schedules: this.#schedules.describe(), partitions, groups }
    for (const list of Object.values(lists)) list.sort(byPath)
    return lists
  }

  #addEphemeral(znode: Znode, name: string, session: string): void {
    const { path, data, stat } = znode
    if (isRunName(name)) {
      this.#runs.add(path)
    } else if (memberId.test(name)) {
      const member = decodeMember(name, znode, 'json')
      if (member !== undefined) push(this.#members, parentOf(path), member)
    } else {
      const recognized = recognize(name)
      if (recognized === undefined) return
      const text = this.#decoder.decode(data).slice(0, maxTextLength)
      const [token, sinceMs] = [tokenOfRecord(path) ?? stat.czxid, stat.ctime]
      push(this.#contenders, parentOf(path), { ...recognized, data: text, session, token, sinceMs })
    }
  }
}

function push<T>(lists: Map<string, T[]>, key: string, item: T): void {
  const list = lists.get(key)
  if (list === undefined) lists.set(key, [item])
  else list.push(item)
}
