/** A session store for `@fastify/session`. It implements that package's interface without importing it. */
import { badOption } from '@conclave/runtime'
import type { App } from '@conclave/recipes'
import { checkHostVersion, isInstalledFrom } from 'conclave/internal-host'
import { publicError } from '../fastify/fastify-errors.ts'
import { registerStore } from './destroy-sessions.ts'
import { localSessionsOf, type LocalSessions } from './local-sessions.ts'
import { copyOfCookie, generationOf, type Session } from './session-format.ts'
import type { SessionStoreOptions } from './session-options.ts'
import { Sessions, type Callback, type Found } from './sessions.ts'

/** What \@fastify/session calls. */
export interface FastifySessionStore {
  /** Reads a session; `null` if there is none. */
  // The type of a session is the application's.
  // oxlint-disable-next-line typescript/no-explicit-any
  get(id: string, callback: (error: unknown, session?: any) => void): void
  /** Stores a new session. */
  set(id: string, session: object, callback: (error?: unknown) => void): void
  /**
   * Replaces a session if `generation` matches the marker that the plugin stored in it. Fails with the code `ENOENT` if
   * the session was destroyed or regenerated.
   */
  compareAndSet(
    id: string,
    generation: string,
    session: object,
    callback: (error?: unknown) => void,
  ): void
  /** Removes a session. */
  destroy(id: string, callback: (error?: unknown) => void): void
}

/** A session of the plugin. `isPersisted` exists from 11.2. */
interface PluginSession extends Session {
  readonly isModified?: () => boolean
  readonly isPersisted?: () => boolean
  /**
   * Marks a session that was read from the store, for a plugin without `compareAndSet`. It is a function with a string
   * as its key, because the plugin copies only such keys, and JSON omits functions.
   */
  readonly __conclaveLoaded?: () => { readonly id: string } & Pick<Found, 'cookie' | 'expiresMs'>
}

/** Returns a store for \@fastify/session: `server.register(fastifySession, { store: fastifySessionStore(app, 'sessions'), … })`. */
export function fastifySessionStore(
  app: App,
  name: string,
  options?: SessionStoreOptions,
): FastifySessionStore {
  const sessions = new Sessions('fastifySessionStore', app, name, options)
  checkHostVersion('@fastify/session')
  const local = localSessionsOf(app, sessions, options)
  const entries = local ?? sessions
  // Before 11.2 the plugin saves every session with `set`, which must not undo a logout. A bundle hides its version.
  let marksLoaded = !local && !isInstalledFrom('@fastify/session', '11.2.0')
  const load = (id: string, found: Found | undefined): PluginSession | null => {
    if (found === undefined) return null
    const { session, expiresMs } = found
    if (!marksLoaded) return session
    const cookie = copyOfCookie(session)
    return { ...session, __conclaveLoaded: () => ({ id, expiresMs, cookie }) }
  }
  const read = async (id: string): Promise<PluginSession | null> => load(id, await entries.read(id))
  const write = async (id: string, session: PluginSession): Promise<void> => {
    if (local && session.isModified && !session.isPersisted) {
      const advice =
        'it needs @fastify/session 11.2 or later, because older versions would save a stale session after its logout; upgrade the plugin'
      throw badOption('read', 'local', advice)
    }
    if (session.isPersisted) marksLoaded = false
    const loaded = session.__conclaveLoaded?.()
    if (loaded?.id !== id) await entries.write(id, session)
    else if (session.isModified?.() !== false || !sessions.renewsAside(id, session, loaded))
      await sessions.replace(id, session, loaded.expiresMs)
  }
  const compareAndSet = async (id: string, generation: string, session: object): Promise<void> => {
    if (!(await entries.compareAndSet(id, generation, session))) throw goneError()
  }
  const { answer } = sessions
  const answerSave = (saving: Promise<void>, done: Callback | undefined): unknown =>
    answer(saving, done && ((error) => done(publicError(error, app.peer))))
  const store: FastifySessionStore = {
    get(id, done?: Callback) {
      const known = done && entries.known(id)
      if (!known) return answer(read(id), done)
      done(null, load(id, known))
      return undefined
    },
    set: (id, session, done) => answerSave(write(id, session), done),
    compareAndSet(id, generation, session, done?: Callback) {
      marksLoaded = false
      const waiting = !isRolling(id, generation, session)
        ? compareAndSet(id, generation, session)
        : local
          ? renewLocally(local, id, generation, session)
          : renew(sessions, id, generation, session)
      if (waiting || !done) return answerSave(Promise.resolve(waiting), done)
      done(null)
      return undefined
    },
    destroy: (id, done) => answer(entries.remove(id), done),
  }
  registerStore(store, sessions, entries)
  return store
}

/** Returns true for the save that the plugin makes at each request, even if the session has not changed. */
function isRolling(id: string, generation: string, session: PluginSession): boolean {
  return generationOf(session, id) === generation && session.isModified?.() === false
}

/** Renews an unchanged session, which rarely takes a write. Returns a promise only if the request must wait. */
function renew(
  sessions: Sessions,
  id: string,
  generation: string,
  session: Session,
): Promise<void> | undefined {
  const renewFound = (found: Found | undefined): Promise<void> | undefined => {
    if (found === undefined || generationOf(found.session, id) !== generation)
      return Promise.reject(goneError())
    const loaded = { cookie: found.session.cookie, expiresMs: found.expiresMs }
    if (sessions.renewsAside(id, session, loaded)) return undefined
    return sessions.renew(id, copyOfCookie(session), undefined)
  }
  const known = sessions.known(id)
  return known ? renewFound(known) : sessions.read(id).then(renewFound)
}

/** The same with `read: 'local'`. */
function renewLocally(
  local: LocalSessions,
  id: string,
  generation: string,
  session: Session,
): Promise<void> | undefined {
  const loaded = local.loadedAs(id, generation)
  if (loaded !== undefined) return local.renew(id, session, loaded)
  return local.isReplaced(id, generation).then((isReplaced) => {
    if (isReplaced) throw goneError()
    return local.renew(id, session, local.loadedAs(id, generation))
  })
}

/** The plugin knows this code, and clears the cookie. */
function goneError(): Error {
  return Object.assign(new Error('the session was destroyed or regenerated'), { code: 'ENOENT' })
}
