/**
 * Predicts what sessions receive. The model applies one request after the other, in the order of the log. The
 * rules for a single request are the simulator's: test/simulated/simulator/src/model. It shares no code with the core.
 *
 * The leader has some free choices, which the model takes from the log: the order of writes of different sessions,
 * the moment of an expiry or a reaping, and the order in which a subtree or the ephemerals of a session are
 * deleted. The model checks that each choice was allowed.
 */
import type {
  Identity,
  Limits,
  OperationResult,
  SessionId,
  TreeRequest,
  TreeTxn,
  WatchDepth,
  Zxid,
} from '@conclave/core/internal'
import { mayDo } from '../../simulator/src/model/access.ts'
import { decide, type ModelLimits } from '../../simulator/src/model/decide.ts'
import { ephemeralsOf } from '../../simulator/src/model/overlay.ts'
import { TreeModel } from '../../simulator/src/model/tree-model.ts'
import { isDue, statOf, type ModelChange } from '../../simulator/src/model/znode.ts'
import type { ModelSession, Told, Wish } from './session.ts'
import { thatSee } from './watches.ts'

type SessionLimits = Pick<Limits, 'maxSessionRequests' | 'maxSessionWatches'>

/** The choices of the leader in one txn. */
export interface Decided {
  readonly zxid: Zxid
  readonly timeMs: number
  readonly what:
    | { readonly type: 'request'; readonly session: number; readonly requestId: number }
    | { readonly type: 'open'; readonly password: string }
    | { readonly type: 'expire'; readonly session: number }
    | { readonly type: 'reap'; readonly path: string }
    | { readonly type: 'configure' }
  /** The paths of a deleted subtree, or of a session's ephemerals, in their order. */
  readonly order: readonly string[]
}

/** Throws unless the leader's choice was allowed. */
function demand(isSo: boolean, what: string): asserts isSo {
  if (!isSo) throw new Error(what)
}

/** Returns the deletes of exactly these paths, in the chosen order. The tree checks that children go first. */
function deletesInOrder(paths: readonly string[], order: readonly string[]): TreeTxn[] {
  const isSame = [...paths].sort().join() === [...order].sort().join()
  demand(isSame, `of ${paths.join(' ')} were deleted ${order.join(' ')}`)
  return order.map((path) => ({ type: 'delete', path }))
}

/** A session may expire this much before its timeout, because its last heartbeat can be older, in ms. */
const slackMs = 1_500

export class Model {
  readonly tree: TreeModel
  readonly sessions = new Map<number, ModelSession>()
  /** What each session receives, in order, until `takeTold`. */
  #told = new Map<number, Told[]>()
  #opened: object[] = []
  #changes: ModelChange[] = []
  zxid: number
  nowMs = 0
  readonly #limits: ModelLimits & SessionLimits
  readonly #wishes: Wish[] = []
  /** All times that the wall clock has shown. */
  readonly #readings: number[] = []

  constructor(limits: ModelLimits & SessionLimits, tree = new TreeModel(), zxid = 0) {
    this.#limits = limits
    this.tree = tree
    this.zxid = zxid
  }

  tick(nowMs: number, wallMs: number): void {
    this.nowMs = nowMs
    this.#readings.push(wallMs)
  }

  wish(call: number, timeoutMs: number, password: string): void {
    this.#wishes.push({ call, timeoutMs, password, isAbandoned: false })
  }

  ask(id: number, call: number, request: TreeRequest): void {
    const session = this.sessions.get(id)
    if (session === undefined) return this.#fail(id, call, 'SESSION_EXPIRED')
    if (this.#isBusy(session) && request.type !== 'close-session') {
      return this.#fail(id, call, 'BUSY')
    }
    const since = this.#readings.length - 1
    const { identities } = session
    session.writes.push({ call, request, identities, since, isAbandoned: false })
  }

  sync(id: number, call: number): void {
    const session = this.sessions.get(id)
    if (session === undefined) return this.#fail(id, call, 'SESSION_EXPIRED')
    if (this.#isBusy(session)) return this.#fail(id, call, 'BUSY')
    session.syncs.push(call)
  }

  /** The caller cancels. Its request was sent, so it may still be applied. */
  abort(call: number): void {
    const wish = this.#wishes.find((one) => one.call === call && !one.isAbandoned)
    if (wish !== undefined) {
      wish.isAbandoned = true
      this.#opened.push({ type: 'fail-session', call, code: 'ABORTED', outcome: 'unknown' })
    }
    for (const { id, writes, syncs } of this.sessions.values()) {
      const write = writes.find((one) => one.call === call && !one.isAbandoned)
      if (write !== undefined) {
        write.isAbandoned = true
        this.#fail(id, call, 'ABORTED', 'unknown')
      }
      if (syncs.includes(call)) {
        syncs.splice(syncs.indexOf(call), 1)
        this.#fail(id, call, 'ABORTED')
      }
    }
  }

  /** Removes an answered sync. Returns false if no session waits for it. */
  synced(id: number, call: number): boolean {
    const syncs = this.sessions.get(id)?.syncs ?? []
    const index = syncs.indexOf(call)
    if (index >= 0) syncs.splice(index, 1)
    return index >= 0
  }

  abandon(id: number): void {
    const session = this.sessions.get(id)
    if (session !== undefined) session.abandonedMs ??= this.nowMs
  }

  authenticate(id: number, identities: readonly Identity[]): void {
    const session = this.sessions.get(id)
    if (session !== undefined) session.identities = identities
  }

  /** The number of calls without an answer. */
  get unansweredCount(): number {
    let count = this.#wishes.length
    for (const { writes, syncs } of this.sessions.values()) count += writes.length + syncs.length
    return count
  }

  watch(id: number, watch: number, path: string, depth: WatchDepth): void {
    const session = this.sessions.get(id)
    if (session === undefined) return
    if (session.watches.length < this.#limits.maxSessionWatches) {
      session.watches.push({ watch, path, depth })
    } else {
      this.#tell(id, { type: 'watch-refused', watch, limit: 'maxSessionWatches' })
    }
  }

  unwatch(id: number, watch: number): void {
    const watches = this.sessions.get(id)?.watches ?? []
    const index = watches.findIndex((one) => one.watch === watch)
    if (index >= 0) watches.splice(index, 1)
  }

  /** Applies the next txn of the log. */
  apply(decided: Decided): void {
    const { zxid, timeMs, what } = decided
    const isNext = zxid === this.zxid + 1 || (zxid - 1) % 2 ** 32 === 0
    demand(isNext && zxid > this.zxid, `zxid ${zxid} behind ${this.zxid}`)
    this.zxid = zxid
    switch (what.type) {
      case 'request':
        return this.#answer(decided, what.session, what.requestId)
      case 'open':
        return this.#open(zxid, what.password)
      case 'expire': {
        const session = this.sessions.get(what.session)
        demand(session !== undefined, 'who expires is a session')
        this.#demandExpiry(session)
        return this.#end(session, decided, 'expired')
      }
      case 'reap': {
        demand(this.#readings.includes(timeMs), 'a txn has the time of some reading')
        const znode = this.tree.get(what.path)
        demand(znode !== null && isDue(znode, timeMs), `${what.path} is reaped before its time`)
        this.#change({ type: 'delete', path: what.path }, decided)
        return
      }
      case 'configure': {
        // A standalone peer founds itself.
        const members = [{ id: 1, role: 'voter' }] as const
        return this.#show(this.tree.configure({ members }, zxid, timeMs))
      }
    }
  }

  takeTold(): ReadonlyMap<number, readonly Told[]> {
    const told = this.#told
    this.#told = new Map()
    return told
  }

  takeOpened(): readonly object[] {
    const opened = this.#opened
    this.#opened = []
    return opened
  }

  /** Returns the changes of the tree since the last call. */
  takeChanges(): readonly ModelChange[] {
    const changes = this.#changes
    this.#changes = []
    return changes
  }

  /** Returns the sessions and znodes whose time is over but that still exist. */
  overdue(nowMs: number, wallMs: number): string[] {
    const silent = [...this.sessions.values()].filter(
      ({ abandonedMs, timeoutMs }) => abandonedMs !== null && nowMs >= abandonedMs + timeoutMs,
    )
    const due = [...this.tree.znodes()].filter((znode) => isDue(znode, wallMs))
    return [...silent.map(({ id }) => `session ${id}`), ...due.map(({ path }) => path)]
  }

  #answer(decided: Decided, id: number, requestId: number): void {
    const session = this.sessions.get(id)
    const write = session?.writes.shift()
    demand(session !== undefined && write !== undefined, `nobody asked for ${decided.zxid}`)
    demand(requestId === session.lastRequestId + 1, 'requests of a session keep their order')
    session.lastRequestId = requestId
    const isInTime = this.#readings.slice(write.since).includes(decided.timeMs)
    demand(isInTime, `${decided.zxid} has the time ${decided.timeMs}, which nobody read`)

    const { request, call, identities } = write
    const { zxid } = decided
    const tell = (answer: Told): void => {
      if (!write.isAbandoned) this.#tell(id, answer)
    }
    const asker = { session: id as SessionId, identities }
    const outcome = decide(request, asker, this.tree, this.#limits)
    if (outcome.type === 'refuse') {
      const { code, path, operation, limit } = outcome
      const refusal = { code, path, operation, limit }
      const version = this.tree.get(path)?.version ?? null
      tell({ type: 'refused', call, zxid, refusal, version })
      return
    }
    if (outcome.type === 'close-session') {
      return this.#end(session, decided, 'closed', () => {
        tell({ type: 'reply', call, zxid, result: { type: 'close-session' } })
      })
    }
    const txns = 'txns' in outcome ? outcome.txns : [outcome]
    const paths = txns.map(({ path }) => path)
    const isSubtree = outcome.type === 'delete-subtree'
    const chosen = isSubtree ? deletesInOrder(paths, decided.order) : txns
    const results = chosen.map((txn) => this.#change(txn, decided))
    const isTransaction = outcome.type === 'transaction'
    const result = isTransaction ? ({ type: 'transaction', results } as const) : results.at(-1)!
    tell({ type: 'reply', call, zxid, result })
  }

  #open(zxid: number, password: string): void {
    const index = this.#wishes.findIndex((wish) => wish.password === password)
    demand(index >= 0, 'a session is opened that nobody wished for')
    const [{ call, timeoutMs, isAbandoned }] = this.#wishes.splice(index, 1) as [Wish]
    // The caller has cancelled, so no application has the session, and it will expire.
    const abandonedMs = isAbandoned ? this.nowMs : null
    this.sessions.set(zxid, {
      ...{ id: zxid, timeoutMs, identities: [], lastRequestId: 0, abandonedMs },
      ...{ isHosted: !isAbandoned, watches: [], writes: [], syncs: [] },
    })
    if (isAbandoned) return
    this.#opened.push({ type: 'open-session', call, session: zxid, timeoutMs })
  }

  #end(
    session: ModelSession,
    decided: Decided,
    reason: 'closed' | 'expired',
    answer?: () => void,
  ): void {
    const { id, writes, syncs } = session
    const paths = ephemeralsOf(this.tree, id as SessionId)
    for (const txn of deletesInOrder(paths, decided.order)) this.#change(txn, decided)
    answer?.()
    for (const { call, isAbandoned } of writes) {
      if (!isAbandoned) this.#fail(id, call, 'SESSION_EXPIRED')
    }
    for (const call of syncs) this.#fail(id, call, 'SESSION_EXPIRED')
    this.#tell(id, { type: 'ended', reason })
    this.sessions.delete(id)
  }

  #demandExpiry({ id, abandonedMs, timeoutMs }: ModelSession): void {
    const isSilent = abandonedMs !== null && this.nowMs >= abandonedMs + timeoutMs - slackMs
    demand(isSilent, `session ${id} expires at ${this.nowMs}, silent since ${abandonedMs}`)
  }

  #change(txn: TreeTxn, { zxid, timeMs }: Decided): OperationResult {
    const change = this.tree.apply(txn, zxid, timeMs)
    if (change !== null) this.#show(change)
    const { type, path } = txn
    if (type === 'delete' || type === 'check') return { type }
    const stat = statOf(this.tree.get(path)!)
    return type === 'create' ? { type, path, stat } : { type, stat }
  }

  /** A watch reports only znodes that its session may read, by their list at the time of the change. */
  #show(change: ModelChange): void {
    const { type, path, zxid, znode } = change
    this.#changes.push(change)
    const isGone = type === 'deleted'
    const shown = isGone ? { data: null, stat: null } : { data: znode.data, stat: statOf(znode) }
    for (const { id, watches, identities } of this.sessions.values()) {
      if (!mayDo('read', znode.acl, identities)) continue
      for (const { watch } of thatSee(watches, path)) {
        this.#tell(id, { type: 'watch-event', watch, event: { type, path, zxid, ...shown } })
      }
    }
  }

  #isBusy({ writes, syncs }: ModelSession): boolean {
    return writes.length + syncs.length >= this.#limits.maxSessionRequests
  }

  #fail(id: number, call: number, code: string, outcome = 'not-applied'): void {
    this.#tell(id, { type: 'failed', call, code, outcome })
  }

  #tell(id: number, item: Told): void {
    if (this.sessions.get(id)?.isHosted === false) return
    const told = this.#told.get(id)
    if (told === undefined) this.#told.set(id, [item])
    else told.push(item)
  }
}
