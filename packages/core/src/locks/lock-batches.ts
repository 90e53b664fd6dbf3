/** Carries out the operations in a session's batch, on the leader: checks each, and passes it to the arbiter. */
import { isAllowed, permissions } from '../access/acl.ts'
import { lockFlags, lockNotices, lockOps, type LockRefusal } from '../api/lock-line.ts'
import type { OwnWrite } from '../leader/own-writes.ts'
import type { Limits } from '../limits.ts'
import type { Replica } from '../state/replica.ts'
import { isChild, parentOf, pathFault } from '../tree/path.ts'
import { keptFlags, type Arbiter } from './arbiter.ts'
import type { Doubt } from './doubt.ts'
import type { FlatList } from './flat-lists.ts'
import { admit } from './lock-edits.ts'
import { recordNameLength } from './lock-paths.ts'
import { look, maxAnswersLength, maxNameLength } from './lock-rows.ts'
import type { LockSwitch } from './lock-switch.ts'
import { bytesOf, type LockTable } from './lock-table.ts'
import type { LockUsers, User } from './lock-users.ts'

/** The limit of the table on every peer: about 140,000 entries with short names. */
export const maxTableBytes = 64 * 1024 * 1024

export interface BatchParts {
  readonly table: LockTable
  readonly replica: Replica
  readonly limits: Limits
  readonly users: LockUsers
  readonly arbiter: Arbiter
  readonly doubt: Doubt
  readonly lockSwitch: LockSwitch
  readonly write: (write: OwnWrite) => void
  readonly nextToken: () => number
  /** Begins a new generation of the user. */
  readonly ask: (user: User) => void
}

export class LockBatches {
  /** The leader's wall clock. */
  wallMs = 0
  readonly #parts: BatchParts
  /** The tokens that each user has claimed in the list that it is sending. */
  readonly #claimed = new WeakMap<User, Set<number>>()
  /** The folder of the last `enter` of this batch, if it is open. Most have the same. */
  #openFolder: string | undefined
  #answersLength = 0

  constructor(parts: BatchParts) {
    this.#parts = parts
  }

  /** Stops early if an operation has ended the user's generation. */
  run(user: User, ops: FlatList): void {
    this.#openFolder = undefined
    this.#answersLength = 0
    while (ops.hasMore && user.generation !== 0) this.#runOne(user, ops)
  }

  #runOne(user: User, ops: FlatList): void {
    switch (ops.number()) {
      case lockOps.enter:
        return this.#enter(user, ops.number(), ops.string(), ops.number())
      case lockOps.leave:
        return this.#parts.arbiter.leave(user, ops.number(), ops.number())
      case lockOps.claim:
        return this.#claim(user, ops.number(), ops.string(), ops.number(), ops.number())
      case lockOps.listed:
        return this.#onListed(user)
      case lockOps.name:
        user.name = ops.string().slice(0, maxNameLength)
        return
      case lockOps.look:
        return this.#look(user, ops.number(), ops.string(), ops.number())
      case lockOps.survey:
        // Only a host answers that.
        this.#refuse(user, ops.number(), 'forbidden')
        return void ops.string()
      case lockOps.revoke:
        return this.#revoke(user, ops.number(), ops.string(), ops.number())
    }
  }

  #enter(user: User, id: number, path: string, flags: number): void {
    const { arbiter, lockSwitch, users, write, ask, nextToken } = this.#parts
    const known = user.entries.get(id)
    if (known !== undefined) return arbiter.keep(user, known)
    const access = this.#accessTo(user, path, flags)
    if (access === 'admit') {
      // A token from before the switch could be lower than that of a contender's znode, so the session lists again.
      users.interrupt(user)
      const isIntact = lockSwitch.isIntact(parentOf(path))
      const edit: OwnWrite['edit'] = (editor) =>
        admit(editor, parentOf(path), user.session, isIntact)
      return write({ edit, onApplied: () => ask(user) })
    }
    const refusal = access === 'open' ? this.#lackOfRoom(user, path) : access
    if (refusal !== null) return this.#refuse(user, id, refusal)
    const { session, name } = user
    const [token, sinceMs] = [nextToken(), this.wallMs]
    arbiter.enter(user, { token, session, id, path, flags: flags & keptFlags, name, sinceMs })
  }

  #claim(user: User, id: number, path: string, flags: number, token: number): void {
    const { arbiter, doubt, users } = this.#parts
    const { session, name } = user
    const claimed = this.#claimed.get(user) ?? new Set()
    this.#claimed.set(user, claimed.add(token))
    const fields = { token, session, id, path, flags, name, sinceMs: this.wallMs }
    const isBelieved =
      doubt.awaits(session) &&
      !doubt.hasMissed(session) &&
      this.#accessTo(user, path, 0) === 'open' &&
      this.#lackOfRoom(user, path) !== 'session-full'
    const loss = arbiter.claim(user, fields, isBelieved)
    if (loss === null) return
    const isFatal = loss === 'missing' && (flags & lockFlags.leaving) === 0
    user.hasLost ||= isFatal
    users.noticesOf(user).push(lockNotices.lost, id, isFatal ? 'fatal' : loss)
  }

  #onListed(user: User): void {
    const { arbiter, doubt, replica } = this.#parts
    if (user.hasListed) return
    user.hasListed = true
    const claimed = this.#claimed.get(user) ?? new Set()
    this.#claimed.delete(user)
    arbiter.prune(user, claimed, replica.sessions.ephemeralsOf(user.session))
    if (!user.hasLost) doubt.trust(user.session)
  }

  #look(user: User, id: number, path: string, count: number): void {
    const { table, replica, users } = this.#parts
    const isSpent = this.#answersLength > maxAnswersLength
    const rows = isSpent ? null : look({ table, tree: replica.tree }, user.identities, path, count)
    if (typeof rows === 'string') return this.#refuse(user, id, rows)
    // An unlisted session may be the holder. The user asks again in the generation that the end of the doubt begins.
    if (table.isInDoubt && rows !== null && !((rows[0]?.[4] ?? 0) & lockFlags.granted)) {
      user.hasOpenQuestion = true
      return
    }
    const text = rows === null ? '' : JSON.stringify(rows)
    this.#answersLength += text.length
    users.noticesOf(user).push(lockNotices.answer, id, text)
  }

  #revoke(user: User, id: number, path: string, token: number): void {
    const { arbiter, lockSwitch, replica, users } = this.#parts
    const folder = this.#isValid(path) ? replica.tree.get(parentOf(path)) : undefined
    if (folder === undefined || !lockSwitch.isOfTable(folder.path))
      return this.#refuse(user, id, 'znodes')
    if (!isAllowed(folder.acl, permissions.delete, user.identities))
      return this.#refuse(user, id, 'forbidden')
    const { generation } = user
    arbiter.revokeUpTo(path, token, () => {
      if (user.generation === generation) users.noticesOf(user).push(lockNotices.answer, id, '[]')
    })
  }

  #accessTo(user: User, path: string, flags: number): ReturnType<LockSwitch['check']> {
    if (!this.#isValid(path)) return 'bad-path'
    if (this.#openFolder !== undefined && isChild(this.#openFolder, path)) return 'open'
    const folder = parentOf(path)
    const access = this.#parts.lockSwitch.check(folder, user, (flags & lockFlags.switches) !== 0)
    if (access === 'open') this.#openFolder = folder
    return access
  }

  #isValid(path: string): boolean {
    const fits = path.length + recordNameLength <= this.#parts.limits.maxPathLength
    return fits && path !== '/' && pathFault(path) === null
  }

  #lackOfRoom({ entries, name }: User, path: string): LockRefusal | null {
    const { limits, table } = this.#parts
    if (entries.size >= limits.maxSessionEphemerals) return 'session-full'
    return table.bytes + bytesOf({ path, name }) > maxTableBytes ? 'table-full' : null
  }

  #refuse(user: User, id: number, refusal: LockRefusal): void {
    this.#parts.users.noticesOf(user).push(lockNotices.refused, id, refusal)
  }
}
