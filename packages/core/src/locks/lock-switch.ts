/**
 * Decides which folders have their locks in the table. An app's folder switches with the first lock that asks for it.
 *
 * Invariant L10: the table grants a lock only in a folder that takes no new contenders, and only to a registered session.
 */
import { isAllowed, permissions } from '../access/acl.ts'
import type { LockRefusal } from '../api/lock-line.ts'
import { noSession } from '../ids.ts'
import { parentOf } from '../tree/path.ts'
import type { Tree } from '../tree/tree.ts'
import type { Znode } from '../tree/znode.ts'
import { isSealed, isSwitched, registrationPath, registryPath } from './lock-paths.ts'
import type { LockTable } from './lock-table.ts'
import type { User } from './lock-users.ts'

export class LockSwitch {
  readonly #tree: Tree
  /**
   * The folders with holders or tokens of this epoch. They stay the table's even if somebody deletes or rewrites them: a znode
   * there would ignore those holders, and have a lower token.
   */
  readonly #used = new Set<string>()

  constructor(tree: Tree, table: LockTable) {
    this.#tree = tree
    for (const { path } of table.queues()) this.#used.add(parentOf(path))
  }

  /** True once any folder has switched. */
  get hasBegun(): boolean {
    return this.#tree.get(registryPath) !== undefined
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
    if (folder.dataLength > 0) return false
    const wanted = [permissions.create, permissions.delete]
    return wanted.every((one) => isAllowed(folder.acl, one, identities))
  }
}
