/**
 * Tells whether the applied state is *current* for a read: no peer has committed a change of what it reads. That is so if
 * this peer holds a read lease (zab/held-lease.ts), and none of the pages that it has received but not applied has such a change.
 *
 * Invariant C12: a read that is current is linearizable.
 */
import type { Page } from '../state/page.ts'
import type { Txn } from '../state/txn.ts'
import { parentOf } from '../tree/path.ts'
import type { TreeTxn } from '../tree/tree-txn.ts'
import type { LeaseEnd } from '../zab/held-lease.ts'
import type { ZabState } from '../zab/state.ts'

export class CurrentReads {
  readonly #state: ZabState
  readonly #txnsOf: (page: Page) => readonly Txn[]
  readonly #changedPaths = new WeakMap<Page, ReadonlySet<string>>()

  constructor(state: ZabState, txnsOf: (page: Page) => readonly Txn[]) {
    this.#state = state
    this.#txnsOf = txnsOf
  }

  get leaseEnd(): LeaseEnd {
    return this.#state.heldLease.end
  }

  /** The pages that this peer has received and not applied. They need not be committed. */
  get pendingPages(): readonly Page[] {
    const { history, machine } = this.#state
    return history.pagesAfter(machine.end.last) ?? []
  }

  /** `path` is the znode whose data, stat, ACL or children are read. Without it, the read may depend on the whole tree. */
  isCurrent(path: string | undefined, nowMs: number, wallMs: number): boolean {
    const { history, machine } = this.#state
    if (nowMs >= this.leaseEnd.nowMs || wallMs >= this.leaseEnd.wallMs) return false
    if (history.end.last === machine.end.last) return true
    return isTracked(path) && !this.pendingPages.some((page) => this.#changes(page, path))
  }

  /** Returns the znodes that one of `pendingPages` changes, some of them twice. */
  pathsChangedBy(page: Page): string[] {
    const paths: string[] = []
    for (const txn of this.#txnsOf(page)) {
      if ('txns' in txn) for (const one of txn.txns) addPaths(paths, one)
      else if (txn.type === 'close-session')
        for (const path of txn.paths) paths.push(path, parentOf(path))
      else addPaths(paths, txn)
    }
    return paths
  }

  #changes(page: Page, path: string): boolean {
    const paths = this.#changedPaths.get(page) ?? new Set(this.pathsChangedBy(page))
    this.#changedPaths.set(page, paths)
    return paths.has(path)
  }
}

/** Returns true if `pathsChangedBy` names every change of this path. Configurations and quotas change znodes that no txn names. */
export function isTracked(path: string | undefined): path is string {
  return path !== undefined && !path.startsWith('/zookeeper')
}

function addPaths(paths: string[], txn: Txn | TreeTxn): void {
  if (txn.type === 'set' || txn.type === 'set-acl') paths.push(txn.path)
  else if (txn.type === 'create' || txn.type === 'delete') paths.push(txn.path, parentOf(txn.path))
}
