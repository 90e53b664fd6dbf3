/**
 * A store for express-session, which is not imported. The store remembers each session as its request loaded it, so
 * that a late save cannot undo a logout.
 */
import { CoordinationError, showType } from '@conclave/core/internal'
import type { App } from '@conclave/recipes'
import { checkHostVersion } from 'conclave/internal-host'
import { registerStore } from './destroy-sessions.ts'
import { HeldResponses } from './held-responses.ts'
import { localSessionsOf, type LocalSessions } from './local-sessions.ts'
import {
  copyOfCookie,
  hasSameData,
  isSameSession,
  type Cookie,
  type Session,
} from './session-format.ts'
import type { SessionStoreOptions } from './session-options.ts'
import { Sessions, type Callback, type Found } from './sessions.ts'

/**
 * The methods of `expressSessionStore` without their callbacks. The types of express-session have no promises, so write
 * `store as ExpressSessionStore<SessionData> & session.Store`.
 */
export interface AwaitableSessionStore<Data> {
  /** Reads a session; `null` if there is none. */
  get(id: string): Promise<Data | null>
  /** Stores a session. */
  set(id: string, session: Data): Promise<void>
  /** Renews the expiry of a session. */
  touch(id: string, session: Data): Promise<void>
  /** Removes a session. */
  destroy(id: string): Promise<void>
  /** Reads all sessions. With `hashKeys`, `id` is a digest, which only `destroy` and `isSameSession` accept. */
  all(): Promise<(Data & Record<'id', string>)[]>
  /** Lists the ids of all sessions, or their digests. */
  ids(): Promise<string[]>
  /** Counts the sessions. */
  length(): Promise<number>
  /** Removes all sessions. */
  clear(): Promise<void>
}

/** An `AwaitableSessionStore` that also compares the ids which it lists. */
export interface ExpressSessionStore<Data> extends AwaitableSessionStore<Data> {
  /**
   * Returns true if `listedId`, from `all` or `ids`, names the session `sessionId`, such as `request.sessionID`. With
   * `hashKeys` the two differ.
   */
  isSameSession(listedId: string, sessionId: string): boolean
}

/** A session as a request has last read or saved it. */
interface Loaded {
  readonly id: string
  readonly expiresMs: number
  readonly cookie: Cookie | undefined
  /** Its JSON, until the first save. */
  readonly text?: string | undefined
}

/** The part of express-session's `Store` class that this adapter uses. */
interface ExpressStore {
  createSession(request: unknown, data: object): object
  regenerate(request: { readonly session: Session }, done: Callback): void
}

/**
 * Returns a store for express-session: `session({ store: expressSessionStore(session, app, 'sessions'), … })`. It takes
 * the module, because a store must be of its class `Store`.
 */
export function expressSessionStore<Store extends object>(
  expressSession: { readonly Store: abstract new () => Store },
  app: App,
  name: string,
  options?: SessionStoreOptions,
): Store {
  const Base: unknown = (expressSession as Partial<typeof expressSession> | undefined)?.Store
  if (typeof Base !== 'function') {
    const message = `expressSessionStore got ${showType(expressSession)}: expected the module express-session as its first argument`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  const sessions = new Sessions('expressSessionStore', app, name, options)
  const store = new (Base as new () => Store & ExpressStore)()
  const createSession = store.createSession.bind(store)
  const regenerate = store.regenerate.bind(store)
  checkHostVersion('express-session')
  const local = localSessionsOf(app, sessions, options)
  const loaded = new WeakMap<object, Loaded | undefined>()
  const responses = new HeldResponses()
  const { answer } = sessions
  const writer = local ?? sessions
  registerStore(store, sessions, writer)
  return Object.assign(store, requestMethods(sessions, local, loaded, responses), {
    createSession(request: unknown, data: object): object {
      const session = createSession(request, data)
      loaded.set(session, loaded.get(data))
      responses.track(session)
      return session
    },
    regenerate(request: { readonly session: Session }, done: Callback): void {
      regenerate(request, (error) => {
        sessions.firstSaves?.exempt(request.session)
        done(error)
      })
    },
    destroy: (id: string, done?: Callback) =>
      answer(responses.whileDestroying(id, writer.remove(id)), done),
    all: (done?: Callback) => answer(sessions.all(), done),
    ids: (done?: Callback) => answer(sessions.ids(), done),
    length: (done?: Callback) => answer(sessions.count(), done),
    clear: (done?: Callback) => answer(writer.clear(), done),
    isSameSession,
  })
}

/** Returns `get`, `set` and `touch`, which depend on how a request has loaded its session. */
function requestMethods(
  sessions: Sessions,
  local: LocalSessions | undefined,
  loaded: WeakMap<object, Loaded | undefined>,
  responses: HeldResponses,
): object {
  const { answer } = sessions
  const entries = local ?? sessions
  const loadedAs = (id: string, session: Session): Loaded | undefined =>
    loaded.get(session)?.id === id ? loaded.get(session) : undefined
  const load = (id: string, found: Found | undefined): Session | null => {
    if (found === undefined) return null
    const { session, expiresMs, text, cookie = copyOfCookie(session) } = found
    loaded.set(session, { id, expiresMs, cookie, text })
    return session
  }
  const read = async (id: string): Promise<Session | null> => load(id, await entries.read(id))
  const save = async (id: string, session: Session): Promise<void> => {
    const before = loadedAs(id, session)
    // With `resave: true`, each request saves. One that changes nothing is a renewal, and must not write a stale read back.
    if (before?.text !== undefined && hasSameData(session, before.text)) {
      if (local !== undefined) return local.renew(id, session, before)
      if (sessions.renewsAside(id, session, before)) return
    }
    if (before?.text !== undefined) loaded.set(session, { ...before, text: undefined })
    const cookie = copyOfCookie(session)
    // Such a save stores nothing. express-session takes a number in `cookie.expires` for a date until it answers.
    const isVoid = before === undefined && sessions.ttlOf(cookie) <= 0
    const saving = before
      ? entries.replace(id, session, before.expiresMs)
      : entries.write(id, session)
    const expiresMs = await responses.whileSaving(session, saving)
    if (!isVoid) loaded.set(session, { id, cookie, expiresMs })
  }
  /** Returns a promise only if the request must wait. */
  const touch = (id: string, session: Session): Promise<void> | undefined => {
    if (!sessions.touches) return undefined
    const before = loadedAs(id, session)
    if (local !== undefined) return local.renew(id, session, before)
    if (before !== undefined && sessions.renewsAside(id, session, before)) return undefined
    return sessions.renew(id, copyOfCookie(session), before)
  }
  return {
    get(id: string, done?: Callback): unknown {
      const known = done && entries.known(id)
      if (!known) return answer(read(id), done)
      done(null, load(id, known))
      return undefined
    },
    set: (id: string, session: Session, done?: Callback) => answer(save(id, session), done),
    touch(id: string, session: Session, done?: Callback): unknown {
      const waiting = touch(id, session)
      if (waiting || !done) return answer(Promise.resolve(waiting), done)
      done(null)
      return undefined
    },
  }
}
