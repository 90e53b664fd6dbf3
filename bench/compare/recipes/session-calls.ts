/** Reads of a web session, on whichever store of `@fastify/session`. */
import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { SessionStore } from '@fastify/session'

/** Returns a call that reads the session with the caller's name. Only its first read misses. */
export function sessionReaderOf(store: SessionStore): (name: string) => Promise<unknown> {
  const [get, set] = [promisify(store.get.bind(store)), promisify(store.set.bind(store))]
  const session = { cookie: { originalMaxAge: null }, user: 'x'.repeat(100) }
  let readCount = 0
  return async (name) => {
    // As between requests. Otherwise reads that need no I/O would block the event loop.
    if ((readCount += 1) % 1_000 === 0) await setImmediate()
    return (await get(name)) ?? set(name, session)
  }
}
