/**
 * Decides whether the locks of a folder are in the table. A folder switches once every peer has the table: at once if it
 * never had a lock, and otherwise after `lockSwitchMs`, which leaves time for a rollback.
 *
 * Invariant L10: the table grants a lock only in a folder that takes no new contenders, and only to a registered session.
 */
import { isAllowed, permissions } from '../access/acl.ts'
import type { LockRefusal } from '../api/lock-line.ts'
import { noSession } from '../ids.ts'
import { parentOf } from '../tree/path.ts'
import type { Tree } from '../tree/tree.ts'
import type { Znode } from '../tree/znode.ts'
import type { ZabState } from '../zab/state.ts'
import { isSealed, isSwitched, registrationPath, registryPath } from './lock-paths.ts'
import type { Learners } from './lock-rounds.ts'
import type { LockTable } from './lock-table.ts'
import type { User } from './lock-users.ts'

export class LockSwitch {
  readonly #state: ZabState
  readonly #tree: Tree
  /** Since when all peers have had the table; `undefined` while one of 0.11.0 takes part. */
  #readySinceMs: number | undefined
  #observeAtMs = 0
  /**
   * The folders with holders or tokens of this epoch. They stay the table's even if somebody deletes or rewrites them: a znode
   * there would ignore those holders, and have a lower token.
   */
  readonly #used = new Set<string>()

  constructor(state: ZabState, tree: Tree, table: LockTable) {
    this.#state = state
    this.#tree = tree
    for (const { path } of table.queues()) this.#used.add(parentOf(path))
  }

  /** True once any folder has switched. */
  get hasBegun(): boolean {
    return this.#tree.get(registryPath) !== undefined
  }

  /** False while a peer of 0.11.0 could not do its part. */
  get hasTable(): boolean {
    return this.#readySinceMs !== undefined || this.hasBegun
  }

  /**
   * Looks at the versions of the peers: at intervals, and at once if a request may need the first switch. An observer
   * without a link is no obstacle, because every replica begins as one.
   */
  observe(learners: Learners, hasRequests: boolean): void {
    const state = this.#state
    if (state.nowMs < this.#observeAtMs && !(hasRequests && !this.hasBegun)) return
    this.#observeAtMs = state.nowMs + state.options.timing.heartbeatMs
    const peers = [...state.voters, ...learners.keys()]
    const isReady = peers.every((peer) => peer === state.id || state.speaksLatest(peer))
    this.#readySinceMs = isReady ? (this.#readySinceMs ?? state.nowMs) : undefined
  }

  /**
   * Says whether the user may take locks in the folder now, after `admit` of lock-edits.ts, or not at all. Everybody who
   * could delete a contender's znode may.
   */
  check(path: string, user: User, switches: boolean): 'open' | 'admit' | LockRefusal {
    const folder = this.#tree.get(path)
    if (folder === undefined) return switches || this.#used.has(path) ? 'no-folder' : 'znodes'
    if (!this.isOfTable(path) && !(switches && this.#maySwitch(folder, user))) return 'znodes'
    if (!isAllowed(folder.acl, permissions.delete, user.identities)) return 'forbidden'
    this.#used.add(path)
    const isRegistered = this.#tree.get(registrationPath(user.session)) !== undefined
    return isRegistered && this.isIntact(path) ? 'open' : 'admit'
  }

  /** Returns true if the locks of this folder are in the table. */
  isOfTable(path: string): boolean {
    const folder = this.#tree.get(path)
    return this.#used.has(path) || (folder !== undefined && isSwitched(folder))
  }

  /** Returns true if the folder has both marks of a switch. */
  isIntact(path: string): boolean {
    const folder = this.#tree.get(path)
    return folder !== undefined && isSwitched(folder) && isSealed(folder.acl)
  }

  #maySwitch(folder: Znode, { identities }: User): boolean {
    if (!folder.path.endsWith('/locks') || folder.ephemeralOwner !== noSession) return false
    // Somebody has overwritten the data of a switched folder.
    if (this.hasBegun && isSealed(folder.acl)) return true
    // Other data is somebody else's, and stays.
    if (folder.dataLength > 0 || this.#readySinceMs === undefined) return false
    const wanted = [permissions.create, permissions.delete]
    if (!wanted.every((one) => isAllowed(folder.acl, one, identities))) return false
    const { nowMs, options } = this.#state
    return folder.createCount === 0 || nowMs >= this.#readySinceMs + options.timing.lockSwitchMs
  }
}
