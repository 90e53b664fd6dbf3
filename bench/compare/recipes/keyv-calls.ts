/** The calls of Keyv, on whichever store. */
import { Keyv } from 'keyv'
import type { Calls } from './callers.ts'

const message = 'x'.repeat(100)
const ttlMs = 3_600_000

/** `localStore` has the same keys, and may miss the latest writes. */
export function keyvCallsOf(store: object, localStore: object): Calls {
  const [keyv, local] = [store, localStore].map(
    (one) => new Keyv({ store: one, throwOnErrors: true }),
  ) as [Keyv, Keyv]
  // Only the first call of a key misses.
  const getFrom = (cache: Keyv) => async (name: string) =>
    (await cache.get<string>(name)) ?? cache.set(name, message, ttlMs)
  return {
    'keyv-set': (name) => keyv.set(name, message, ttlMs),
    'keyv-get': getFrom(keyv),
    'keyv-get-local': getFrom(local),
  }
}
