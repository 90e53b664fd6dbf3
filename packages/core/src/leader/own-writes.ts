/**
 * Writes that the leader makes for the lock table, in the order of the sessions' requests. No ACL and no limit of the tree
 * can refuse them.
 */
import type { Acl } from '../access/acl.ts'
import { Fifo } from '../fifo.ts'
import { noSession, type SessionId } from '../ids.ts'
import type { Limits } from '../limits.ts'
import type { Txn } from '../state/txn.ts'
import { parentOf } from '../tree/path.ts'
import { reapOf } from '../tree/reapables.ts'
import type { TreeTxn } from '../tree/tree-txn.ts'
import { zeroZxid, type Zxid } from '../zxid.ts'
import { exceededEphemeralLimit } from '../state/txn-bytes.ts'
import type { OutstandingChanges } from './outstanding-changes.ts'
import type { PendingSessions } from './pending-sessions.ts'
import type { PendingZnode } from './pending-znode.ts'
import { txnOf } from './txn-of.ts'
import { Validator } from './validator.ts'

/** Yields the changes of one txn after the other. No request comes between them. */
export type Edits = Generator<readonly TreeTxn[], undefined, undefined>

export interface OwnWrite {
  readonly edit: (editor: OwnWrites) => Edits
  /** Called once its txns, and all before them, are applied. */
  readonly onApplied?: () => void
}

export class OwnWrites {
  readonly #validator: Validator
  readonly #sessions: PendingSessions
  #current: { readonly edits: Edits; readonly write: OwnWrite } | null = null
  readonly #unapplied = new Fifo<{ readonly upTo: Zxid; readonly onApplied: () => void }>()
  /** The zxid of this leadership's last txn. */
  lastZxid = zeroZxid

  constructor(changes: OutstandingChanges, sessions: PendingSessions, limits: Limits) {
    this.#validator = new Validator(changes, limits)
    this.#sessions = sessions
  }

  begin(write: OwnWrite): void {
    this.#current = { edits: write.edit(this), write }
  }

  /** Returns the next txn of the current write, or `null` once that has no more. */
  nextTxn(zxid: Zxid, timeMs: number): Txn | null {
    if (this.#current === null) return null
    const { edits, write } = this.#current
    this.#validator.begin(zxid, timeMs)
    const { value: txns } = edits.next()
    if (txns?.length === 1) return txnOf(timeMs, noSession, 0, txns[0] as TreeTxn)
    if (txns !== undefined)
      return { timeMs, session: noSession, requestId: 0, type: 'transaction', txns }
    this.#current = null
    const { onApplied } = write
    if (onApplied !== undefined) this.#unapplied.push({ upTo: this.lastZxid, onApplied })
    return null
  }

  /** Calls back the writes that are applied. */
  complete(applied: Zxid): void {
    while ((this.#unapplied.first?.upTo ?? Infinity) <= applied)
      this.#unapplied.shift()?.onApplied()
  }

  /** This method and the following are for `edit`, and see the tree as it will be. */
  get(path: string): PendingZnode | undefined {
    return this.#validator.changes.get(path)
  }

  childrenOf(path: string): string[] {
    const subtree = this.#validator.changes.subtreeOf(path, Infinity) ?? []
    return subtree.filter((one) => one !== path && parentOf(one) === path)
  }

  isLive(session: SessionId): boolean {
    return this.#sessions.get(session)?.isClosing === false
  }

  /** Returns true if a live session may own one more ephemeral. */
  hasRoomFor(session: SessionId, path: string): boolean {
    const owner = this.#sessions.get(session)
    return (
      owner !== undefined && exceededEphemeralLimit(this.#validator.limits, owner, path) === null
    )
  }

  /** Creates an ephemeral of a live session, or a znode of another mode. Its parent must exist. */
  create(
    path: string,
    mode: SessionId | 'persistent' | 'container',
    acl: Acl,
    data: Uint8Array | null = null,
  ): TreeTxn {
    const { changes, zxid } = this.#validator
    const isEphemeral = typeof mode === 'number'
    const owner = (isEphemeral ? this.#sessions.get(mode) : null) ?? null
    const parent = this.#validator.parentOf(path)
    return {
      type: 'create',
      path,
      data,
      ephemeralOwner: owner?.id ?? noSession,
      reap: reapOf(isEphemeral ? 'ephemeral' : mode),
      parentCreateCount: changes.create(path, parent, { owner, acl, data }, zxid),
      acl,
    }
  }

  set(znode: PendingZnode, data: Uint8Array | null): TreeTxn {
    const { changes, zxid } = this.#validator
    return { type: 'set', path: znode.path, data, version: changes.set(znode, data, zxid) }
  }

  setAcl(znode: PendingZnode, acl: Acl): TreeTxn {
    const { changes, zxid } = this.#validator
    return { type: 'set-acl', path: znode.path, acl, aversion: changes.setAcl(znode, acl, zxid) }
  }

  /** Deletes the znode if it exists, and has no children. */
  delete(path: string): TreeTxn[] {
    const { changes, zxid } = this.#validator
    const znode = changes.get(path)
    if (znode?.childCount !== 0) return []
    changes.delete(znode, this.#validator.parentOf(path), zxid)
    return [{ type: 'delete', path }]
  }
}
