/**
 * A store for express-session, which is not imported. The store remembers each session as its request loaded it, so
 * that a late save cannot undo a logout.
 */
import type { ServerResponse } from 'node:http'
import { CoordinationError, showType } from '@conclave/core/internal'
import type { App } from '@conclave/recipes'
import { checkHostVersion } from '../host-versions.ts'
import { copyOfCookie, type Cookie, type Session } from './session-format.ts'
import { Sessions, type Callback, type SessionStoreOptions } from './sessions.ts'

/**
 * The methods of `expressSessionStore` without their callbacks. The types of express-session have no promises, so write
 * `store as AwaitableSessionStore<SessionData> & session.Store`.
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
  /** Reads all sessions. With `hashKeys`, `id` is a digest, which only `destroy` accepts. */
  all(): Promise<(Data & Record<'id', string>)[]>
  /** Lists the ids of all sessions, or their digests. */
  ids(): Promise<string[]>
  /** Counts the sessions. */
  length(): Promise<number>
  /** Removes all sessions. */
  clear(): Promise<void>
}

/** A session as a request has last read or saved it. */
interface Loaded {
  readonly id: string
  readonly expiresMs: number
  readonly cookie: Cookie | undefined
}

/** The part of express-session's `Store` class that this adapter uses. */
interface ExpressStore {
  createSession(request: unknown, data: object): object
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
  checkHostVersion('express-session')
  const loaded = new WeakMap<object, Loaded | undefined>()
  const loadedAs = (id: string, session: Session): Loaded | undefined =>
    loaded.get(session)?.id === id ? loaded.get(session) : undefined
  const read = async (id: string): Promise<Session | null> => {
    const found = await sessions.read(id)
    if (found === undefined) return null
    const { session, expiresMs } = found
    loaded.set(session, { id, expiresMs, cookie: copyOfCookie(session) })
    return session
  }
  const save = async (id: string, session: Session): Promise<void> => {
    const before = loadedAs(id, session)
    const cookie = copyOfCookie(session)
    const saving = before
      ? sessions.replace(id, session, before.expiresMs)
      : sessions.write(id, session)
    loaded.set(session, { id, cookie, expiresMs: await saving.finally(holdHeaders(session)) })
  }
  const touch = async (id: string, session: Session): Promise<void> =>
    sessions.touch(id, copyOfCookie(session), loadedAs(id, session))
  const { answer } = sessions
  return Object.assign(store, {
    createSession(request: unknown, data: object): object {
      const session = createSession(request, data)
      loaded.set(session, loaded.get(data))
      return session
    },
    get: (id: string, done?: Callback) => answer(read(id), done),
    set: (id: string, session: Session, done?: Callback) => answer(save(id, session), done),
    touch: (id: string, session: Session, done?: Callback) => answer(touch(id, session), done),
    destroy: (id: string, done?: Callback) => answer(sessions.remove(id), done),
    all: (done?: Callback) => answer(sessions.all(), done),
    ids: (done?: Callback) => answer(sessions.ids(), done),
    length: (done?: Callback) => answer(sessions.count(), done),
    clear: (done?: Callback) => answer(sessions.clear(), done),
  })
}

/**
 * Holds back the response until the session is saved. express-session sends the headers while it saves, and a browser
 * follows a redirect at once, perhaps to another replica. So the socket buffers the response until the returned
 * function is called. The end of a response uncorks its socket by itself.
 */
function holdHeaders(session: object): () => void {
  const response = (session as { req?: { res?: Partial<ServerResponse> } }).req?.res
  // The socket of HTTP/2 carries other requests too.
  const canHold = response?.req?.httpVersionMajor === 1 && response.headersSent === false
  const socket = canHold ? response.socket : undefined
  if (typeof socket?.cork !== 'function') return () => undefined
  socket.cork()
  return () => {
    if (response?.writableEnded !== true) socket.uncork()
  }
}
