/**
 * Decides who has each lock, on the leader. It changes the table, logs the locks that last, and tells the sessions.
 * lock-leader.ts calls it only while the leader may serve.
 *
 * Invariants: L1 a lock has one holder, or only readers; L3 waiters are granted in the order of their tokens; L5 a table in
 * doubt grants nothing; L7 a record is deleted before the next grant; L9 so is a revocation logged; L10 znodes go first.
 */
import { lockFlags, lockNotices, type LockLoss } from '../api/lock-line.ts'
import type { SessionId } from '../ids.ts'
import type { OwnWrite } from '../leader/own-writes.ts'
import { parentOf } from '../tree/path.ts'
import type { Tree } from '../tree/tree.ts'
import * as edits from './lock-edits.ts'
import { recordPath, registrationPath, revocationPath, tokenOfRecord } from './lock-paths.ts'
import { isBlockedByZnodes, strangersAt } from './lock-rows.ts'
import type { Entry, EntryFields, LockTable, Queue } from './lock-table.ts'
import type { LockUsers, User } from './lock-users.ts'

export interface ArbiterParts {
  readonly table: LockTable
  /** The applied tree. */
  readonly tree: Tree
  readonly users: LockUsers
  readonly write: (write: OwnWrite) => void
}

/** The flags that an entry keeps from its request. */
export const keptFlags = lockFlags.shared | lockFlags.try | lockFlags.handle

export class Arbiter {
  readonly #table: LockTable
  readonly #tree: Tree
  readonly #users: LockUsers
  readonly #write: ArbiterParts['write']

  /** Takes over the entries of an earlier leader. Only the tree says which of them are logged. */
  constructor({ table, tree, users, write }: ArbiterParts) {
    this.#table = table
    this.#tree = tree
    this.#users = users
    this.#write = write
    for (const entry of table.entries()) {
      users.of(entry.session).entries.set(entry.id, entry)
      entry.generation = 0
      entry.hasRecord = entry.isGranted && this.#isRecorded(entry)
      entry.stage = entry.hasRecord ? 'logged' : 'new'
    }
  }

  /** Grants what a doubt or a change of leader has held back. */
  resume(): void {
    const entries = [...this.#table.entries()]
    for (const entry of entries) if (this.#isRevoked(entry)) this.#lose(entry, 'revoked')
    for (const queue of this.#table.queues()) this.#advance(queue)
    if (this.#table.isInDoubt) return
    for (const entry of entries) {
      if (entry.isGranted || entry.stage === 'ending') continue
      if ((entry.flags & lockFlags.try) === 0) this.#restate(entry)
      else {
        this.#users.noticesFor(entry)?.push(lockNotices.refused, entry.id, 'taken')
        this.#remove(entry)
      }
    }
  }

  /** Adds a new holder or waiter. Refuses a try that would have to wait for another owner. */
  enter(user: User, fields: EntryFields & { flags: number }): void {
    const queue = this.#table.queueAt(fields.path)
    const isFree = (queue?.firstWaiting ?? null) === null && this.#admits(queue, fields)
    if (!isFree && (fields.flags & lockFlags.try) !== 0) {
      this.#users.noticesOf(user).push(lockNotices.refused, fields.id, 'taken')
      return
    }
    if (isFree && !this.#table.isInDoubt) fields.flags |= lockFlags.granted
    this.keep(user, this.#add(user, fields))
  }

  /** Carries an entry into the user's generation, and tells the session where it stands. */
  keep(user: User, entry: Entry): void {
    entry.generation = user.generation
    if (entry.stage !== 'ending') this.#restate(entry)
  }

  /**
   * Handles a claim: the session says that it was granted this lock. `isBelieved` is true while the table waits for the
   * session's claims, and so has granted nothing in its place. Returns why the session does not have the lock, or `null`.
   */
  claim(user: User, fields: EntryFields, isBelieved: boolean): LockLoss | null {
    const { flags, token } = fields
    const isLeaving = (flags & lockFlags.leaving) !== 0
    const needsRecord = (flags & lockFlags.logged) !== 0 && !isLeaving
    const known = user.entries.get(fields.id)
    if (known?.token === token && known.isGranted) {
      this.keep(user, known)
      // Somebody has deleted its record while there was no leader to notice.
      if (needsRecord && !known.hasRecord) this.#revoke(known)
      return null
    }
    if (this.#isRevoked(fields)) return 'revoked'
    const hasRecord = this.#isRecorded(fields)
    if (!hasRecord && needsRecord) return 'revoked'
    // The lost table may have had its `leave`, and a next holder.
    if (!hasRecord && (!isBelieved || isLeaving)) return 'missing'
    const holder = this.#table.queueAt(fields.path)?.first
    const conflicts = holder?.isGranted === true && (holder.flags & flags & lockFlags.shared) === 0
    if (conflicts || known !== undefined || this.#table.get(token) !== undefined) return 'missing'
    const entry = this.#add(user, { ...fields, flags: (flags & keptFlags) | lockFlags.granted })
    entry.hasRecord = hasRecord
    if (hasRecord) entry.stage = 'logged'
    this.keep(user, entry)
    return null
  }

  /** Removes an entry of the user. Without one, the session confirms the loss of `token`. */
  leave(user: User, id: number, token: number): void {
    const entry = user.entries.get(id)
    if (entry !== undefined) {
      // A cancelled waiter is in no list, but still awaits the notice.
      entry.generation = user.generation
      return this.#release(entry)
    }
    this.#users.noticesOf(user).push(lockNotices.left, id)
    // A session may hear of the loss without having heard of the grant.
    const lost = user.unconfirmed.get(id) ?? token
    user.unconfirmed.delete(id)
    if (this.#isRevoked({ session: user.session, token: lost }))
      this.#erase(revocationPath(user.session, lost))
  }

  /** Removes all that the session has not named in its list. `ephemerals` are its znodes. */
  prune(user: User, claimed: ReadonlySet<number>, ephemerals: Iterable<string>): void {
    for (const entry of [...user.entries.values()].reverse())
      if (entry.generation !== user.generation) this.#release(entry)
    const revocations = `${registrationPath(user.session)}-`
    for (const path of ephemerals) {
      const isLeftOver = path.startsWith(revocations)
        ? !claimed.has(Number(path.slice(revocations.length)))
        : this.#isLeftOverRecord(path)
      if (isLeftOver) this.#erase(path)
    }
  }

  /** Takes a lock from its holders up to a token. Calls back once it has. */
  revokeUpTo(path: string, token: number, onApplied: () => void): void {
    for (const entry of this.#table.queueAt(path) ?? []) {
      if (!entry.isGranted) break
      if (entry.token <= token) this.#revoke(entry)
    }
    for (const { znode, ...stranger } of strangersAt(
      { table: this.#table, tree: this.#tree },
      path,
    )) {
      if (stranger.token > token || (stranger.flags & lockFlags.granted) === 0) continue
      const holder = { ...stranger, path, session: znode.ephemeralOwner }
      if (tokenOfRecord(znode.path) === undefined) this.#erase(znode.path)
      else this.#revokeUnclaimed(holder)
    }
    this.#write({ edit: edits.nothing, onApplied })
  }

  /** Removes the entries of a session whose end is applied. Waiters first, so that none of them is granted. */
  endSession(session: SessionId): void {
    const entries = [...(this.#users.get(session)?.entries.values() ?? [])]
    this.#users.delete(session)
    for (const entry of entries) if (!entry.isGranted) this.#remove(entry)
    for (const entry of entries) this.#remove(entry)
  }

  /** Notes an applied deletion of a folder, or below a lock. The deletion of a record revokes its lock. */
  onDeleted(path: string): void {
    if (path.endsWith('/locks')) this.#onFolderDeleted(path)
    const entry = this.#table.get(tokenOfRecord(path) ?? 0)
    if (entry?.hasRecord === true && !this.#isRecorded(entry)) this.#revoke(entry)
    const queue = this.#table.queueAt(parentOf(path))
    if (queue !== undefined) this.#advance(queue)
  }

  /** Logs the holders that the previous sweep has seen too. */
  sweep(): void {
    for (const entry of this.#table.entries()) {
      if (!entry.isGranted) continue
      if (entry.stage === 'aged') this.#write(this.logging(entry))
      else if (entry.stage === 'new') entry.stage = 'aged'
    }
  }

  /** Returns the write that logs a holder. */
  logging(entry: Entry): Required<OwnWrite> {
    entry.stage = 'logging'
    const onApplied = (): void => {
      if (entry.stage !== 'logging') return
      if (!entry.hasRecord) entry.stage = 'new'
      else if (!this.#isRecorded(entry)) this.#revoke(entry)
      else {
        entry.stage = 'logged'
        this.#users.noticesFor(entry)?.push(lockNotices.logged, entry.id)
      }
    }
    return { edit: (editor) => edits.record(editor, entry), onApplied }
  }

  /** Its waiters enter again, and so create it. Its holders could not be logged. */
  #onFolderDeleted(folder: string): void {
    const entries = [...this.#table.entries()].filter(({ path }) => parentOf(path) === folder)
    for (const entry of entries.reverse()) {
      if (entry.isGranted) this.#revoke(entry)
      else this.#lose(entry, 'revoked')
    }
  }

  #add(user: User, fields: EntryFields): Entry {
    const entry = this.#table.add(fields)
    user.entries.set(entry.id, entry)
    return entry
  }

  #restate(entry: Entry): void {
    const notices = this.#users.noticesFor(entry)
    if (entry.isGranted) notices?.push(lockNotices.granted, entry.id, entry.token)
    else notices?.push(lockNotices.queued, entry.id, Number(this.#table.isInDoubt))
    if (entry.stage === 'logged') notices?.push(lockNotices.logged, entry.id)
  }

  /** Returns true if the holders and the znodes of a lock leave room for one more holder. */
  #admits(queue: Queue | undefined, { path, flags }: EntryFields): boolean {
    const holder = queue?.first
    if (holder?.isGranted === true) return (holder.flags & flags & lockFlags.shared) !== 0
    return !isBlockedByZnodes(this.#tree, path, flags)
  }

  #advance(queue: Queue): void {
    if (this.#table.isInDoubt) return
    for (let next = queue.firstWaiting; next !== null; next = queue.firstWaiting) {
      if (!this.#admits(queue, next)) return
      this.#table.grant(next)
      this.#restate(next)
    }
  }

  #release(entry: Entry): void {
    if (entry.stage === 'ending') return
    entry.stage = 'ending'
    if (!entry.hasRecord) return this.#onReleased(entry)
    const path = recordPath(entry.path, entry.flags, entry.token)
    this.#erase(path, () => this.#onReleased(entry))
  }

  #onReleased(entry: Entry): void {
    this.#users.noticesFor(entry)?.push(lockNotices.left, entry.id)
    this.#remove(entry)
  }

  #revoke(entry: Entry): void {
    if (entry.stage === 'ending') return
    entry.stage = 'ending'
    const onApplied = (): void => this.#lose(entry, 'revoked')
    this.#write({ edit: (editor) => edits.revoke(editor, entry), onApplied })
  }

  /** Revokes a record without an entry. If its session turns out not to hold it, nobody would confirm that. */
  #revokeUnclaimed(holder: Parameters<typeof edits.revoke>[1]): void {
    const { session, token } = holder
    const onApplied = (): void => {
      if (this.#users.get(session)?.hasListed === true && this.#table.get(token) === undefined)
        this.#erase(revocationPath(session, token))
    }
    this.#write({ edit: (editor) => edits.revoke(editor, holder), onApplied })
  }

  #lose(entry: Entry, loss: LockLoss): void {
    const [user, notices] = [this.#users.get(entry.session), this.#users.noticesFor(entry)]
    notices?.push(lockNotices.lost, entry.id, loss)
    if (notices !== undefined) user?.unconfirmed.set(entry.id, entry.token)
    else if (user?.hasListed === true) this.#erase(revocationPath(entry.session, entry.token))
    this.#remove(entry)
  }

  #remove(entry: Entry): void {
    if (this.#table.get(entry.token) !== entry) return
    entry.stage = 'ending'
    this.#users.get(entry.session)?.entries.delete(entry.id)
    this.#table.remove(entry)
    this.#advance(entry.queue)
  }

  #erase(path: string, onApplied?: () => void): void {
    this.#write({ edit: (editor) => edits.erase(editor, path), ...(onApplied && { onApplied }) })
  }

  #isRecorded({ session, path, flags, token }: EntryFields): boolean {
    return this.#tree.get(recordPath(path, flags, token))?.ephemeralOwner === session
  }

  #isLeftOverRecord(path: string): boolean {
    const token = tokenOfRecord(path)
    return token !== undefined && this.#table.get(token)?.hasRecord !== true
  }

  #isRevoked({ session, token }: Pick<EntryFields, 'session' | 'token'>): boolean {
    return this.#tree.get(revocationPath(session, token)) !== undefined
  }
}
