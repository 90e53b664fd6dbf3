/** Reads of a web session, on whichever store of `@fastify/session`. */
import { promisify } from 'node:util'
import type { SessionStore } from '@fastify/session'

/** Returns a call that reads the session with the caller's name. Only its first read misses. */
export function sessionReaderOf(store: SessionStore): (name: string) => Promise<unknown> {
  const [get, set] = [promisify(store.get.bind(store)), promisify(store.set.bind(store))]
  const session = { cookie: { originalMaxAge: null }, user: 'x'.repeat(100) }
  return async (name) => (await get(name)) ?? set(name, session)
}
