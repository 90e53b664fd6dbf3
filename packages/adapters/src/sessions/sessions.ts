/**
 * Stores the web sessions of express-session and `@fastify/session` in a replicated map. Each session expires with its
 * cookie. local-sessions.ts adds `read: 'local'` on top. ADR 0055 has the reasons.
 *
 * Invariant: a login and a logout take effect at once on every replica. Each read is linearizable, and a session that a
 * request has loaded is only saved while its entry exists.
 */
import { CoordinationError } from '@conclave/core/internal'
import { systemClock, type App, type SharedMap } from '@conclave/recipes'
import { badOption, checkCallOptions, checkOptions, flagOption } from '@conclave/runtime'
import { requireApp } from 'conclave/internal-host'
import { PendingWrites } from '../support/pending-writes.ts'
import {
  copyOfCookie,
  digestOf,
  fieldsOfCookie,
  generationOf,
  hasData,
  haveSameSettings,
  isDigest,
  parseSession,
  renewedText,
  storedText,
  type Cookie,
  type Session,
} from './session-format.ts'
import { mapOptionsOf, optionKeys, type SessionStoreOptions } from './session-options.ts'
import { awaitsLogin, markIfRegenerated } from './regenerated-sessions.ts'
import { FirstSaves, isUnused, withoutMark } from './unused-sessions.ts'

const dayMs = 86_400_000
/**
 * A touch may extend a session by up to 1 % of its TTL more than asked, at most a minute, so that the next touches need
 * no write.
 */
const slack = { part: 1 / 100, maxMs: 60_000 }

/** A request waits for the renewal of a session that expires within this time. */
const urgentRenewalMs = 60_000
/** The errors of a renewal during an outage or a shutdown. */
const unreported: readonly unknown[] = ['TIMEOUT', 'SESSION_CLOSED']

export type Callback = (error: unknown, result?: unknown) => void

/** A session that was read, with its expiry by the leader's clock. */
export interface Found {
  readonly session: Session
  readonly expiresMs: number
  /** The session's JSON. */
  readonly text: string
  /** Local reads add a cookie that no request changes. */
  readonly cookie?: Cookie | undefined
}

/** An entry of the map. It has expired if `leftMs` is not above 0. */
interface Stored {
  readonly key: string
  readonly text: string
  readonly leftMs: number
}

/** What to do with an entry: write this value, succeed without a write (`keep`), or fail (`refuse`). */
type Decision = { readonly value: string; readonly ttlMs: number } | 'keep' | 'refuse'

/** `nowMs` is the leader's time. */
interface Revised {
  readonly isDone: boolean
  readonly nowMs: number
}

export class Sessions {
  /** False with `disableTouch`. */
  readonly touches: boolean
  /** Absent with `isLoggedIn`, which alone decides what a full store may end. */
  readonly firstSaves: FirstSaves | undefined
  readonly #app: App
  readonly #name: string
  readonly #map: SharedMap<string>
  readonly #ttlMs: number
  readonly #call: { readonly timeoutMs: number | undefined }
  readonly #hashesKeys: boolean
  /** The calls of `#revise` in flight, which can take two attempts. The map orders reads after all other writes. */
  readonly #pending = new PendingWrites()
  /** The ids with a renewal in the background. The app's write queue bounds the size of this set. */
  readonly #renewing = new Set<string>()
  /** The same for the ids whose first use is being stored. */
  readonly #firstUses = new Set<string>()

  /** `what` names the public function, for error messages. */
  constructor(what: string, app: App, name: string, options: SessionStoreOptions = {}) {
    requireApp(app, what)
    checkOptions(options, optionKeys, what)
    const { timeoutMs, hashKeys, disableTouch, isLoggedIn } = options
    const ofMap = mapOptionsOf(options)
    this.#call = { timeoutMs }
    checkCallOptions(this.#call)
    this.#app = app
    this.#name = `map ${name}`
    this.#map = app.mapOfStore(name, ofMap)
    // A session keeps a finite expiry, so that `touch` can tell when it needs no write.
    this.#ttlMs = ofMap.ttlMs === Infinity ? 10_000 * dayMs : (ofMap.ttlMs ?? dayMs)
    this.touches = !flagOption(disableTouch, 'disableTouch')
    this.#hashesKeys = flagOption(hashKeys, 'hashKeys')
    this.firstSaves = isLoggedIn === undefined ? new FirstSaves() : undefined
    this.#protectLogins(isLoggedIn === undefined ? hasData : isLoggedIn)
  }

  /**
   * Passes the outcome of `work` to `done`. Without a callback, returns `work`, and also reports its error to the app's
   * `onError`.
   */
  readonly answer = (work: Promise<unknown>, done: Callback | undefined): unknown => {
    void work.then(
      (result) => done?.(null, result),
      (error: unknown) => (done ? done(error) : this.report(error)),
    )
    return done ? undefined : work
  }

  /** Passes an error that no caller can receive to the app's `onError`. */
  report(error: unknown): void {
    this.#app.reportError(error, this.#name)
  }

  view(maxStaleMs: number): ReturnType<SharedMap<string>['view']> {
    return this.#map.view(maxStaleMs)
  }

  /** Lets a full store make room: it ends the sessions of visitors, and then those that were never used. */
  #protectLogins(isLoggedIn: (session: Session) => unknown): void {
    if (typeof isLoggedIn !== 'function') {
      const advice = 'expected a function, such as (session) => session.user !== undefined'
      throw badOption('isLoggedIn', isLoggedIn, advice)
    }
    this.#map.expend((text, ageMs) => {
      if (awaitsLogin(text, ageMs)) return 0
      try {
        if (!isLoggedIn(JSON.parse(text) as Session)) return 2
        return this.firstSaves !== undefined && isUnused(text) ? 1 : 0
      } catch {
        // A session that cannot be judged may have a user. Its own requests report the error.
        return 0
      }
    })
  }

  /** The fast path of `read`: returns a session if that needs no wait, or else `undefined`. */
  known(id: string): Found | undefined {
    if (isDigest(id) || this.#pending.lastOf(id) !== undefined) return undefined
    try {
      const found = this.#map.knownExpiring(this.#hashesKeys ? digestOf(id) : id)
      return found && this.#use(id, found)
    } catch {
      // `read` passes the error to the callback.
      return undefined
    }
  }

  async read(id: string): Promise<Found | undefined> {
    return this.#pending.after(id, async () => {
      for (const key of this.keysOf(id)) {
        const found = await this.#map.getExpiring(key, this.#call)
        if (found) return this.#use(id, found)
      }
      return undefined
    })
  }

  #use(id: string, { value, expiresMs }: { value: string; expiresMs: number }): Found {
    this.noteUse(id, value)
    return { session: parseSession(value, id), expiresMs, text: value }
  }

  /** Stores in the background that a session with this text has been used. A later read repeats a write that fails. */
  noteUse(id: string, text: string): void {
    if (!isUnused(text) || this.#firstUses.has(id)) return
    this.#firstUses.add(id)
    const decide = ({ text, leftMs }: Stored): Decision =>
      isUnused(text) && leftMs > 0 ? { value: withoutMark(text), ttlMs: leftMs } : 'keep'
    void this.#attempt(id, decide, 'local', true)
      .catch(this.onRenewalFailed)
      .finally(() => this.#firstUses.delete(id))
  }

  /**
   * Stores a session, whether it exists or not, and returns its expiry. The key is either the id or its digest
   * (`hashKeys`); a copy under the other key is removed.
   */
  async write(id: string, session: Session): Promise<number> {
    const [text, ttlMs] = [JSON.stringify(session), this.ttlOf(session.cookie)]
    const [key, other] = this.keysOf(id)
    if (key === undefined || other === undefined) {
      const message = `${this.#name} got a digest as the id of a session: only destroy accepts that`
      throw new CoordinationError('BAD_ARGUMENT', message)
    }
    const stored = markIfRegenerated(session, storedText(text, key, id))
    const next = { value: this.firstSaves?.textOf(session, stored) ?? stored, ttlMs }
    const [expiresMs] = await Promise.all([
      this.#map.revise(key, (_, nowMs) => ({ next, result: nowMs + ttlMs }), {
        ...this.#call,
        read: 'linearizable',
      }),
      this.#map.revise(other, () => ({ next: { ...next, ttlMs: 0 }, result: 0 }), this.#call),
    ])
    return expiresMs
  }

  /**
   * Saves a session that a request loaded with the expiry `expiresMs`, and returns its new expiry.
   * - The entry exists, even if expired: saves it, since a logout would have deleted it.
   * - The entry is missing before `expiresMs`: the user has logged out, so saves nothing.
   * - The entry is missing after `expiresMs`: rejects, because a logout and the cleanup of expired entries look the
   *   same.
   */
  async replace(id: string, session: Session, expiresMs: number): Promise<number> {
    const [text, ttlMs] = [JSON.stringify(session), this.ttlOf(session.cookie)]
    const { isDone, nowMs } = await this.#revise(id, ({ key }) => ({
      value: storedText(text, key, id),
      ttlMs,
    }))
    if (isDone) return nowMs + ttlMs
    if (nowMs < expiresMs || ttlMs <= 0) return expiresMs
    const message = `a session in ${this.#name} was not saved, because it has expired during its request: before long work, call session.touch() and session.save()`
    throw new CoordinationError('NO_NODE', message)
  }

  /**
   * Saves a session only if the stored one has this `generation`, the version tag of `@fastify/session`. Returns
   * whether it was saved.
   */
  async compareAndSet(id: string, generation: string, session: Session): Promise<boolean> {
    const [next, ttlMs] = [JSON.stringify(session), this.ttlOf(session.cookie)]
    const { isDone } = await this.#revise(id, ({ key, text, leftMs }) => {
      const stored = generationOf(parseSession(text, id), id)
      return leftMs > 0 && stored === generation
        ? { value: markIfRegenerated(session, storedText(next, key, id)), ttlMs }
        : 'refuse'
    })
    return isDone
  }

  /**
   * Renews the expiry and the stored cookie, from which a later `save()` takes its expiry. Keeps the data. `loaded` is
   * the session as this request read it. Writes nothing in two cases:
   * - The cookie has the stored settings, and the expiry is still within the slack.
   * - Another request has changed the settings, and this request has not.
   */
  async renew(id: string, cookie: Cookie | undefined, loaded: Session | undefined): Promise<void> {
    await this.#revise(id, this.#renewal(cookie, loaded))
  }

  /** The same in the background, unless one is running. No read waits for it, and a later request repeats one that fails. */
  renewAside(id: string, cookie: Cookie | undefined, loaded: Session | undefined): void {
    if (this.#renewing.has(id)) return
    this.#renewing.add(id)
    void this.#attempt(id, this.#renewal(cookie, loaded), 'local', true)
      .catch(this.onRenewalFailed)
      .finally(() => this.#renewing.delete(id))
  }

  readonly onRenewalFailed = (error: unknown): void => {
    if (!unreported.includes((error as { code?: unknown }).code)) this.report(error)
  }

  /**
   * Renews a session whose data a request has not changed, without making that request wait. Returns false, and does nothing, if
   * the request must wait: it has changed the cookie's settings or shortened its life, or the session is about to expire.
   */
  renewsAside(id: string, session: Session, loaded: Pick<Found, 'cookie' | 'expiresMs'>): boolean {
    const fields = fieldsOfCookie(session)
    // A field that is no JSON value is equal only in the copy.
    const isSame =
      haveSameSettings(fields, loaded.cookie) ||
      haveSameSettings(copyOfCookie(session), loaded.cookie)
    if (!isSame) return false
    const [leftMs, ttlMs] = [loaded.expiresMs - this.#map.nowMs, this.ttlOf(fields)]
    if (isWithinSlack(leftMs, ttlMs)) return true
    if (leftMs < urgentRenewalMs || leftMs > ttlMs) return false
    this.renewAside(id, copyOfCookie(session), loaded)
    return true
  }

  #renewal(cookie: Cookie | undefined, loaded: Session | undefined): (stored: Stored) => Decision {
    return ({ text, leftMs }) => {
      if (leftMs <= 0) return 'refuse'
      const stored = JSON.parse(text) as Session
      const ttlMs = this.ttlOf(cookie)
      const needsNoWrite = haveSameSettings(cookie, stored.cookie)
        ? isWithinSlack(leftMs, ttlMs)
        : loaded !== undefined && haveSameSettings(cookie, loaded.cookie)
      // Add only half the slack, so that a slow commit cannot push the expiry beyond the full slack.
      const aheadMs = slackMsOf(ttlMs) / 2
      return needsNoWrite
        ? 'keep'
        : { value: renewedText(stored, cookie, aheadMs), ttlMs: ttlMs + aheadMs }
    }
  }

  /** Returns true if a session with this cookie, which expires in `leftMs`, needs no renewal. */
  lastsAsAsked(cookie: Cookie | undefined, leftMs: number): boolean {
    return isWithinSlack(leftMs, this.ttlOf(cookie))
  }

  async remove(id: string): Promise<void> {
    const keys = isDigest(id) ? [id] : this.keysOf(id)
    await Promise.all(keys.map((key) => this.#map.delete(key, this.#call)))
  }

  async all(): Promise<object[]> {
    const sessions: object[] = []
    for await (const [id, session] of this.entries()) sessions.push({ ...session, id })
    return sessions
  }

  /** Reads all sessions, a few hundred at a time. Each comes with its id, or with the digest of that. */
  async *entries(): AsyncGenerator<[string, Session]> {
    await this.#pending.settled()
    for await (const [key, text] of this.#map.entries(this.#call))
      yield [key, JSON.parse(text) as Session]
  }

  ids(): Promise<string[]> {
    return this.#pending.settled().then(() => this.#map.keys(this.#call))
  }

  count(): Promise<number> {
    return this.#pending.settled().then(() => this.#map.count(this.#call))
  }

  clear(): Promise<void> {
    return this.#pending.settled().then(() => this.#map.clear(this.#call))
  }

  /**
   * Returns the keys under which a session may be stored, starting with the key for new sessions. Returns no keys for a
   * digest, which must not work as a credential.
   */
  keysOf(id: string): string[] {
    if (isDigest(id)) return []
    return this.#hashesKeys ? [digestOf(id), id] : [id, digestOf(id)]
  }

  ttlOf(cookie: Cookie | undefined): number {
    return cookie?.expires ? new Date(cookie.expires).getTime() - systemClock.now() : this.#ttlMs
  }

  /** Changes a session under whichever key it has. */
  #revise(id: string, decide: (stored: Stored) => Decision): Promise<Revised> {
    // Try local reads first: one of the two keys is always absent, and only a refusal needs a quorum to confirm it.
    const revising = this.#attempt(id, decide, 'local').then((first) =>
      first.isDone ? first : this.#attempt(id, decide, 'linearizable'),
    )
    return this.#pending.track(id, revising)
  }

  async #attempt(
    id: string,
    decide: (stored: Stored) => Decision,
    read: 'local' | 'linearizable',
    isAside = false,
  ): Promise<Revised> {
    const at = (key: string): Promise<Revised> =>
      this.#map.revise(
        key,
        (old, nowMs) => {
          const next = old
            ? decide({ key, text: old.value, leftMs: old.expiresMs - nowMs })
            : 'refuse'
          const result = { isDone: next !== 'refuse', nowMs }
          return typeof next === 'string' ? { result } : { next, result }
        },
        { ...this.#call, read },
        isAside,
      )
    const results = await Promise.all(this.keysOf(id).map(at))
    return results.find(({ isDone }) => isDone) ?? { isDone: false, nowMs: results[0]?.nowMs ?? 0 }
  }
}

function slackMsOf(ttlMs: number): number {
  return Math.min(ttlMs * slack.part, slack.maxMs)
}

function isWithinSlack(leftMs: number, ttlMs: number): boolean {
  return leftMs >= ttlMs && leftMs <= ttlMs + slackMsOf(ttlMs)
}
