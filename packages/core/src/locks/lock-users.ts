/**
 * The leader's side of its conversation with each session that uses the lock table. A conversation is a *generation*: it
 * begins with the notice `list`, upon which the session names all its entries.
 *
 * Invariant L6: operations and notices of an earlier generation have no effect.
 */
import type { Identity } from '../access/acl.ts'
import type { LockValue } from '../api/lock-line.ts'
import type { PeerId, SessionId } from '../ids.ts'
import { TransientMap } from '../transient.ts'
import type { Entry } from './lock-table.ts'

export class User {
  readonly session: SessionId
  /** By their ids. */
  readonly entries = new TransientMap<number, Entry>()
  /** The tokens of the entries whose loss it was told in this generation, and has not confirmed, by their ids. */
  readonly unconfirmed = new Map<number, number>()
  host: PeerId = 0
  identities: readonly Identity[] = []
  name = ''
  /** 0 between two generations. */
  generation = 0
  /** True once the session has named all its entries in this generation. */
  hasListed = false
  /** True if the table lacks a lock of this list whose owner may still write. */
  hasLost = false
  /** True if a question of this generation waits for the end of a doubt. */
  hasOpenQuestion = false
  /** The last batch that has no answer yet, or 0. */
  answered = 0
  /** `null` while there is nothing to send. */
  notices: LockValue[] | null = null

  constructor(session: SessionId) {
    this.session = session
  }
}

export class LockUsers {
  readonly #users = new Map<SessionId, User>()
  #told: User[] = []

  get size(): number {
    return this.#users.size
  }

  get(session: SessionId): User | undefined {
    return this.#users.get(session)
  }

  /** Returns the session's user, which is new if it had none. */
  of(session: SessionId): User {
    let user = this.#users.get(session)
    if (user === undefined) this.#users.set(session, (user = new User(session)))
    return user
  }

  all(): IterableIterator<User> {
    return this.#users.values()
  }

  delete(session: SessionId): void {
    this.#users.delete(session)
  }

  /** Returns the list that collects the user's next notices. */
  noticesOf(user: User): LockValue[] {
    if (user.notices !== null) return user.notices
    this.#told.push(user)
    return (user.notices = [])
  }

  /** The same for an entry; `undefined` if the session has not named it in this generation, and will still ask. */
  noticesFor({ session, generation }: Entry): LockValue[] | undefined {
    const user = this.#users.get(session)
    return generation !== 0 && generation === user?.generation ? this.noticesOf(user) : undefined
  }

  /** Ends the user's generation, and drops what it was to be told. */
  interrupt(user: User): void {
    user.generation = user.answered = 0
    user.unconfirmed.clear()
    user.hasListed = user.hasLost = user.hasOpenQuestion = false
    if (user.notices !== null) user.notices = []
  }

  get hasNotices(): boolean {
    return this.#told.length > 0
  }

  /** Returns the users that have notices. The caller resets those. */
  takeTold(): readonly User[] {
    const told = this.#told
    this.#told = []
    return told
  }
}
