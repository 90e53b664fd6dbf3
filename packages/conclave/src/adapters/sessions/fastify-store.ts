/** A session store for `@fastify/session`. It implements that package's interface without importing it. */
import type { App } from '@conclave/recipes'
import { checkHostVersion } from '../host-versions.ts'
import { Sessions, type SessionStoreOptions } from './sessions.ts'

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

/** Returns a store for \@fastify/session: `server.register(fastifySession, { store: fastifySessionStore(app, 'sessions'), … })`. */
export function fastifySessionStore(
  app: App,
  name: string,
  options?: SessionStoreOptions,
): FastifySessionStore {
  const sessions = new Sessions('fastifySessionStore', app, name, options)
  checkHostVersion('@fastify/session')
  const compareAndSet = async (id: string, generation: string, session: object): Promise<void> => {
    if (await sessions.compareAndSet(id, generation, session)) return
    // The plugin knows this code, and clears the cookie.
    throw Object.assign(new Error('the session was destroyed or regenerated'), { code: 'ENOENT' })
  }
  const { answer } = sessions
  return {
    get: (id, done) =>
      answer(
        sessions.read(id).then((found) => found?.session ?? null),
        done,
      ),
    set: (id, session, done) =>
      answer(
        sessions.write(id, session).then(() => undefined),
        done,
      ),
    compareAndSet: (id, generation, session, done) =>
      answer(compareAndSet(id, generation, session), done),
    destroy: (id, done) => answer(sessions.remove(id), done),
  }
}
