/**
 * The replicated state of a peer: the tree, the sessions and the configuration, at the end of a page (a batch of txns).
 * It only changes by applying a committed page as a whole.
 *
 * Zab decides which pages are committed. An `ApplyObserver` (host/notify-sessions.ts) sends the
 * watch events and replies.
 *
 * Invariants: D4 `end` moves after the last txn of a page, never earlier; S2 every ephemeral has a live
 * owner; S3 the end of a session deletes exactly its ephemerals; R2 each request of a session is in the
 * log once, in order.
 */
import { assert } from '../assert.ts'
import { footprintOf } from '../budgets.ts'
import type { Configuration } from '../ensemble/configuration.ts'
import { noSession, sessionIdAt, type RequestId, type SessionId } from '../ids.ts'
import { SessionTable } from '../session/session-table.ts'
import { FrozenCheckpoint } from '../tree/checkpoint.ts'
import type { Checkpoint, SessionRecord } from '../tree/snapshot.ts'
import { Tree } from '../tree/tree.ts'
import { statOf, type Znode } from '../tree/znode.ts'
import { type Page } from './page.ts'
import { noPage, type PageEnd } from '../zxid.ts'
import { advanceZxid, type Zxid } from '../zxid.ts'
import type { OperationResult, WriteResult } from './request.ts'
import type { Txn } from './txn.ts'
import type { TreeTxn } from '../tree/tree-txn.ts'

/** Receives the effects of each txn while a page is applied. Called synchronously and in order. */
export interface ApplyObserver {
  /**
   * Called before a request of a session is applied. Returns true if the session needs the result, or `batch` if its
   * request was one. Other results are not built.
   */
  onApplying(session: SessionId, requestId: RequestId, zxid: Zxid): boolean | 'batch'
  /** Called after each change of a znode. A deleted znode has its last stat. Do not keep or change it. */
  onChanged(type: 'created' | 'changed' | 'deleted', znode: Znode, zxid: Zxid): void
  /**
   * Called after each txn and all its changes. `result` is `null` if it was not wanted or does not
   * exist.
   */
  onApplied(txn: Txn, zxid: Zxid, result: WriteResult | null): void
  /** Called before a session ends, while its record is still there. */
  onClosing?(session: SessionRecord, txn: Txn & { readonly type: 'close-session' }): void
}

export class Replica {
  readonly tree: Tree
  readonly sessions: SessionTable
  /** The time of the last txn that was applied. A snapshot does not store it. */
  lastTxnMs: number | undefined
  #end: PageEnd
  #configuration: Configuration | null

  constructor(
    tree: Tree,
    sessions: SessionTable,
    end: PageEnd,
    configuration: Configuration | null,
  ) {
    this.tree = tree
    this.sessions = sessions
    this.#end = end
    this.#configuration = configuration
  }

  /**
   * Returns the state before the first page, with only the system znodes. The first checkpoint contains
   * them.
   */
  static empty(): Replica {
    return new Replica(Tree.empty(), new SessionTable(), noPage, null)
  }

  /** The end of the last applied page. */
  get end(): PageEnd {
    return this.#end
  }

  get lastApplied(): Zxid {
    return this.#end.last
  }

  /** The last applied configuration; `null` until the ensemble's first one is applied. */
  get configuration(): Configuration | null {
    return this.#configuration
  }

  /** The digest of all znodes and sessions at `end`: 16 hexadecimal digits, equal on every peer (D1). */
  get digest(): string {
    return this.tree.digest.hexWith(this.sessions.digest)
  }

  /** Number of records that the next checkpoint will have. */
  get dirtyCount(): number {
    return this.tree.dirty.size + this.sessions.dirty.size
  }

  /** Size of the data that the next checkpoint will have. */
  get dirtyBytes(): number {
    return this.tree.dirty.bytes
  }

  /**
   * Applies the next page. If this throws, the page is applied in part: do not use the replica again.
   */
  apply(page: Page, txns: readonly Txn[], observer: ApplyObserver): void {
    assert(
      page.previousLast === this.#end.last && page.previousCrc === this.#end.crc,
      'Z5: a page follows the last applied page',
    )
    assert(
      txns.length > 0 && advanceZxid(page.first, txns.length - 1) === page.last,
      'Z5: a page has one txn for each of its zxids',
    )
    for (let index = 0; index < txns.length; index += 1) {
      this.#applyTxn(txns[index] as Txn, advanceZxid(page.first, index), observer)
    }
    this.lastTxnMs = txns.at(-1)?.timeMs
    this.tree.endPage()
    this.sessions.settle()
    // Only now, for the whole page: a checkpoint must never contain half a page (D4, ZOOKEEPER-3127).
    this.#end = { last: page.last, crc: page.crc }
  }

  /**
   * Returns a checkpoint of everything that changed since the last one. Throws if records of the last
   * one were not taken yet. With `isFull`, it has every record instead, and the last one is given up.
   */
  freeze(isFull = false): Checkpoint {
    if (isFull) {
      this.tree.dirty.markAll(this.tree.znodes())
      this.sessions.markAll()
    }
    const summary = {
      end: this.#end,
      digest: this.digest,
      znodeCount: this.tree.size,
      sessionCount: this.sessions.size,
      configuration: this.#configuration,
    }
    const liveBytes = footprintOf(this.tree.size, this.tree.bytes)
    return new FrozenCheckpoint(
      { summary, liveBytes, isFull },
      this.tree.dirty,
      this.sessions.dirty,
    )
  }

  #applyTxn(txn: Txn, zxid: Zxid, observer: ApplyObserver): void {
    const { session } = txn
    let wanted: boolean | 'batch' = false
    if (session !== noSession && txn.requestId !== 0) {
      // The session of a refused request may have ended, and then it has no request ids to count.
      if (txn.type !== 'refuse' || this.sessions.has(session)) {
        this.sessions.noteRequest(session, txn.requestId)
      }
      wanted = observer.onApplying(session, txn.requestId, zxid)
    }
    const result =
      wanted === 'batch' && txn.type === 'transaction'
        ? this.#applyBatch(txn.txns, zxid, txn.timeMs, observer)
        : this.#change(txn, zxid, wanted !== false, observer)
    observer.onApplied(txn, zxid, result)
  }

  /** Applies the transaction that the leader has made of a batch. Its last step writes the results. */
  #applyBatch(
    steps: readonly TreeTxn[],
    zxid: Zxid,
    timeMs: number,
    observer: ApplyObserver,
  ): WriteResult {
    let last: Znode | undefined
    for (const step of steps) last = this.#changeTree(step, zxid, timeMs, observer)
    assert(last !== undefined, 'T1: a batch records its number')
    return { type: 'batch', data: last.data ?? new Uint8Array(0), stat: statOf(last) }
  }

  #change(txn: Txn, zxid: Zxid, wanted: boolean, observer: ApplyObserver): WriteResult | null {
    switch (txn.type) {
      case 'create':
      case 'set':
      case 'delete':
      case 'set-acl':
      case 'check': {
        const znode = this.#changeTree(txn, zxid, txn.timeMs, observer)
        return wanted ? resultOf(txn, znode) : null
      }
      case 'transaction': {
        const results: OperationResult[] = []
        for (const step of txn.txns) {
          const znode = this.#changeTree(step, zxid, txn.timeMs, observer)
          if (wanted) results.push(resultOf(step, znode))
        }
        return wanted ? { type: 'transaction', results } : null
      }
      case 'create-with-parents':
      case 'delete-subtree': {
        let result: WriteResult | null = null
        for (const step of txn.txns) {
          const znode = this.#changeTree(step, zxid, txn.timeMs, observer)
          if (wanted && step === txn.txns.at(-1)) result = resultOf(step, znode)
        }
        return result
      }
      case 'create-session':
        this.sessions.create({
          id: sessionIdAt(zxid),
          timeoutMs: txn.timeoutMs,
          password: txn.password,
          host: txn.host,
          hostedSince: zxid,
          lastRequestId: 0,
        })
        return null
      case 'move-session':
        this.sessions.move(txn.moved, txn.host, zxid)
        return null
      case 'close-session':
        this.#closeSession(txn, zxid, observer)
        return wanted ? { type: 'close-session' } : null
      case 'configure':
        assert(
          txn.configuration.version > (this.#configuration?.version ?? 0),
          'Z18: configuration versions increase',
        )
        this.#configuration = txn.configuration
        observer.onChanged(
          'changed',
          this.tree.configure(txn.configuration, zxid, txn.timeMs),
          zxid,
        )
        return wanted ? { type: 'reconfigure', configuration: txn.configuration } : null
      case 'refuse':
        return null
    }
  }

  #changeTree(txn: TreeTxn, zxid: Zxid, timeMs: number, observer: ApplyObserver): Znode {
    const znode = this.tree.apply(txn, zxid, timeMs)
    const owner = znode.ephemeralOwner
    switch (txn.type) {
      case 'create':
        if (owner !== noSession) this.sessions.addEphemeral(owner, znode.path)
        observer.onChanged('created', znode, zxid)
        break
      case 'set':
        observer.onChanged('changed', znode, zxid)
        break
      case 'delete':
        if (owner !== noSession) this.sessions.removeEphemeral(owner, znode.path)
        observer.onChanged('deleted', znode, zxid)
        break
      case 'set-acl':
      case 'check':
        break
    }
    return znode
  }

  #closeSession(
    txn: Txn & { readonly type: 'close-session' },
    zxid: Zxid,
    observer: ApplyObserver,
  ): void {
    const { closed, paths } = txn
    const session = this.sessions.get(closed)
    if (session !== undefined) observer.onClosing?.(session, txn)
    for (const path of paths) {
      const znode = this.tree.delete(path, zxid)
      assert(
        znode.ephemeralOwner === closed,
        'S3: a closed session deletes only its own ephemerals',
      )
      this.sessions.removeEphemeral(closed, path)
      observer.onChanged('deleted', znode, zxid)
    }
    this.sessions.close(closed)
  }
}

/** Returns the result of one operation, with the stat right after it. */
function resultOf(txn: TreeTxn, znode: Znode): OperationResult {
  switch (txn.type) {
    case 'create':
      return { type: 'create', path: znode.path, stat: statOf(znode) }
    case 'set':
    case 'set-acl':
      return { type: txn.type, stat: statOf(znode) }
    case 'delete':
      return { type: 'delete' }
    case 'check':
      return { type: 'check' }
  }
}
