/**
 * Decides whether the locks of a folder are in the table. A folder switches once every peer has the table: at once if it
 * never had a lock, and otherwise after `lockSwitchMs`, which leaves time for a rollback.
 *
 * Invariant L10: the table grants a lock only in a folder that takes no new contenders, and only to a registered session.
 */
import { isAllowed, permissions } from '../access/acl.ts'
import type { LockRefusal } from '../api/lock-line.ts'
import { noSession } from '../ids.ts'
import type { Tree } from '../tree/tree.ts'
import type { Znode } from '../tree/znode.ts'
import type { ZabState } from '../zab/state.ts'
import { isSealed, isSwitched, registrationPath, registryPath } from './lock-paths.ts'
import type { Learners } from './lock-rounds.ts'
import type { User } from './lock-users.ts'

export class LockSwitch {
  readonly #state: ZabState
  readonly #tree: Tree
  /** Since when all peers have had the table; `undefined` while one of 0.11.0 takes part. */
  #readySinceMs: number | undefined
  #observeAtMs = 0

  constructor(state: ZabState, tree: Tree) {
    this.#state = state
    this.#tree = tree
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
    if (folder === undefined) return switches ? 'no-folder' : 'znodes'
    if (!isSwitched(folder)) return switches && this.#maySwitch(folder, user) ? 'admit' : 'znodes'
    if (!isAllowed(folder.acl, permissions.delete, user.identities)) return 'forbidden'
    const isRegistered = this.#tree.get(registrationPath(user.session)) !== undefined
    return isRegistered && isSealed(folder.acl) ? 'open' : 'admit'
  }

  #maySwitch(folder: Znode, { identities }: User): boolean {
    // Data in the folder is somebody else's, and stays.
    if (folder.dataLength > 0 || folder.ephemeralOwner !== noSession) return false
    if (!folder.path.endsWith('/locks') || this.#readySinceMs === undefined) return false
    const wanted = [permissions.create, permissions.delete]
    if (!wanted.every((one) => isAllowed(folder.acl, one, identities))) return false
    const { nowMs, options } = this.#state
    return folder.createCount === 0 || nowMs >= this.#readySinceMs + options.timing.lockSwitchMs
  }
}
