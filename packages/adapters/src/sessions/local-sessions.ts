/**
 * The option `read: 'local'` of the session stores: reads that continue without a quorum, and renewals that never fail.
 * sessions.ts makes all writes, and the reads that need a quorum. ADR 0055 has the reasons.
 *
 * Invariants:
 * - Only a quorum says that a session does not exist.
 * - No read is more than `maxStaleMs` behind the ensemble.
 * - A renewal changes only the expiry and the cookie of the entry that exists at its commit.
 */
import type { App } from '@conclave/recipes'
import { badOption, durationOption, wordOption } from '@conclave/runtime'
import { hostOf } from 'conclave/internal-host'
import { PendingWrites } from '../support/pending-writes.ts'
import { ReplicaReader, type View } from './replica-reader.ts'
import { SessionCopies, type Copy } from './session-copies.ts'
import {
  copyOfCookie,
  fieldsOfCookie,
  generationOf,
  haveSameSettings,
  parseSession,
  type Cookie,
  type Session,
} from './session-format.ts'
import type { SessionStoreOptions } from './session-options.ts'
import type { Found, Sessions } from './sessions.ts'

/** A takeover lasts about 40 s, and in rare cases a minute more. */
const defaultMaxStaleMs = 120_000

/** The cookie and the expiry with which a request has found its session. */
type Loaded = Pick<Copy, 'cookie' | 'expiresMs'>

/** Returns `undefined` unless `read` is `local`. Throws `BAD_OPTION`. */
export function localSessionsOf(
  app: App,
  sessions: Sessions,
  { read, maxStaleMs }: SessionStoreOptions = {},
): LocalSessions | undefined {
  if (wordOption(read, 'read', ['local', 'linearizable']) !== 'local') {
    const advice = "it only applies to local reads; add read: 'local', or remove the option"
    if (maxStaleMs !== undefined) throw badOption('maxStaleMs', maxStaleMs, advice)
    return undefined
  }
  const view = sessions.view(durationOption(maxStaleMs ?? defaultMaxStaleMs, 'maxStaleMs', 1_000))
  return new LocalSessions(app, sessions, view)
}

export class LocalSessions {
  readonly #sessions: Sessions
  readonly #view: View
  readonly #replica: ReplicaReader
  readonly #copies = new SessionCopies()
  /** The saves and removals in flight. Reads do not wait for renewals. */
  readonly #pending = new PendingWrites()

  constructor(app: App, sessions: Sessions, view: View) {
    this.#sessions = sessions
    this.#view = view
    this.#replica = new ReplicaReader(view, hostOf(app.peer))
  }

  /** The fast path of `read`: returns a session that has not changed since the last read, or `undefined`. */
  known(id: string): Found | undefined {
    const copy = this.#copies.get(id)
    if (copy?.source === undefined) return undefined
    if (this.#pending.lastOf(id) !== undefined) return undefined
    const view = this.#view
    if (!view.isFresh() || copy.expiresMs <= view.nowMs) return undefined
    if (!this.#replica.isUnchanged(copy.source.path, copy.source.mzxid)) return undefined
    copy.currentMs = view.confirmedMs
    return foundOf(copy)
  }

  async read(id: string): Promise<Found | undefined> {
    // A write that has failed must not fail the requests that only read.
    await this.#pending.lastOf(id)?.catch(() => undefined)
    const { removalCount } = this.#copies
    const copy = await this.#find(id)
    if (copy === undefined) return undefined
    if (removalCount === this.#copies.removalCount) this.#copies.set(id, copy)
    return foundOf(copy)
  }

  write(id: string, session: Session): Promise<number> {
    return this.#save(id, session, this.#sessions.write(id, session), () => true)
  }

  replace(id: string, session: Session, expiresMs: number): Promise<number> {
    // The expiry stays the same if the save was dropped after a logout.
    const saving = this.#sessions.replace(id, session, expiresMs)
    return this.#save(id, session, saving, (nextMs) => nextMs !== expiresMs)
  }

  compareAndSet(id: string, generation: string, session: Session): Promise<boolean> {
    return this.#save(id, session, this.#sessions.compareAndSet(id, generation, session), Boolean)
  }

  async remove(id: string): Promise<void> {
    const removing = this.#sessions.remove(id)
    await this.#pending.track(
      id,
      removing.finally(() => this.#onRemoved(id)),
    )
  }

  async clear(): Promise<void> {
    await this.#sessions.clear().finally(() => this.#onRemoved())
  }

  /**
   * Renews a session, and never fails. Returns a promise only if the request should wait, because it may have changed
   * its cookie's settings. That wait is brief.
   */
  renew(id: string, session: Session, loaded: Loaded | undefined): Promise<void> | undefined {
    const fields = fieldsOfCookie(session)
    const isSame = (cookie: Cookie | undefined): boolean => haveSameSettings(cookie, loaded?.cookie)
    // A field that is no JSON value is equal only in the copy.
    if (loaded === undefined || !(isSame(fields) || isSame(copyOfCookie(session)))) {
      const { onRenewalFailed } = this.#sessions
      const renewing = this.#sessions
        .renew(id, copyOfCookie(session), loaded)
        .catch(onRenewalFailed)
      return this.#view.answeredSession && this.#awaitRenewal(renewing)
    }
    const leftMs = loaded.expiresMs - this.#view.nowMs
    if (!this.#sessions.lastsAsAsked(fields, leftMs))
      this.#sessions.renewAside(id, copyOfCookie(session), loaded)
    return undefined
  }

  /** Returns this process's copy of a session of `@fastify/session`, if it has this generation. */
  loadedAs(id: string, generation: string): Loaded | undefined {
    const copy = this.#copies.get(id)
    return copy?.generation === generation ? copy : undefined
  }

  /** Returns true if the session is known to be destroyed or regenerated. Waits only briefly for that answer. */
  async isReplaced(id: string, generation: string): Promise<boolean> {
    const found = await this.#view.briefly(this.read(id))
    if (found === 'unanswered') return false
    if (found !== undefined && generationOf(found.session, id) === generation) return false
    // The replica may not have applied the regeneration that this request continues.
    const latest = found && (await this.#view.briefly(this.#sessions.read(id)))
    return latest !== 'unanswered' && (latest && generationOf(latest.session, id)) !== generation
  }

  async #find(id: string): Promise<Copy | undefined> {
    const view = this.#view
    const local = view.isFresh() ? await this.#findOnReplica(id) : undefined
    return local ?? this.#findOnQuorum(id)
  }

  async #findOnReplica(id: string): Promise<Copy | undefined> {
    const view = this.#view
    const currentMs = view.confirmedMs
    for (const key of this.#sessions.keysOf(id)) {
      const path = view.pathOf(key)
      let znode = await this.#replica.find(path)
      if (znode === 'unanswered') {
        const copy = this.#copies.get(id)
        if (copy && view.isFresh(copy.currentMs) && copy.expiresMs > view.nowMs) return copy
        znode = await this.#replica.findAgain(path)
        if (znode === 'unanswered') return undefined
      }
      const entry = view.decode(znode)
      if (znode === undefined || entry === undefined) continue
      this.#sessions.noteUse(id, entry.value)
      const { mzxid } = znode.stat
      const last = this.#copies.get(id)
      if (last?.source?.mzxid === mzxid) return Object.assign(last, { currentMs })
      const session = parseSession(entry.value, id)
      return { ...this.#copyOf(id, session, entry.expiresMs, currentMs), source: { path, mzxid } }
    }
    this.#copies.drop(id)
    return undefined
  }

  async #findOnQuorum(id: string): Promise<Copy | undefined> {
    const currentMs = this.#view.localMs
    const found = await this.#sessions.read(id)
    if (found === undefined) this.#copies.drop(id)
    return found && this.#copyOf(id, found.session, found.expiresMs, currentMs)
  }

  /** Keeps a copy of what a write has stored. It is made before the write ends, because the request may go on. */
  async #save<T>(
    id: string,
    session: Session,
    saving: Promise<T>,
    isStored: (result: T) => boolean,
  ): Promise<T> {
    const tracked = this.#pending.track(id, saving)
    // Making the copy can throw, as for a session that is not JSON.
    tracked.catch(() => undefined)
    const { removalCount } = this.#copies
    const expiresMs = this.#view.nowMs + this.#sessions.ttlOf(session.cookie)
    const copy = this.#copyOf(id, session, expiresMs, this.#view.localMs)
    const result = await tracked
    const isCurrent = isStored(result) && removalCount === this.#copies.removalCount
    if (isCurrent) this.#copies.set(id, copy)
    else this.#copies.drop(id)
    return result
  }

  #copyOf(id: string, session: Session, expiresMs: number, currentMs: number): Copy {
    return {
      text: JSON.stringify(session),
      cookie: copyOfCookie(session),
      generation: generationOf(session, id),
      expiresMs,
      currentMs,
    }
  }

  #onRemoved(key?: string): void {
    this.#copies.remove(key)
    // A peer that reopens must catch up with this removal before it is read.
    this.#view.confirm()
  }

  async #awaitRenewal(renewing: Promise<void>): Promise<void> {
    await this.#view.briefly(renewing)
  }
}

/** Each request gets its own objects, because it may change them. */
function foundOf({ text, cookie, expiresMs }: Copy): Found {
  return { session: JSON.parse(text) as Session, expiresMs, text, cookie }
}
