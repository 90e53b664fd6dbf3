/** The calls of a limit in front of every request, on whichever store. */
import { setImmediate } from 'node:timers/promises'
import type { Calls } from './callers.ts'

/** All keys together may take 10 million a second. */
export const rate = { limit: 10_000, perMs: 10_000 }
/** What most limiters for Redis run. */
export const countScript = `local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], 60000) end
return {count, redis.call('PTTL', KEYS[1])}`
const keys = Array.from({ length: 10_000 }, (_, at) => `10.0.${at >> 8}.${at & 255}`)
let keyCount = 0

export function nextKey(): string {
  return keys[(keyCount += 1) % keys.length] as string
}

/** `take` returns true if the key is allowed. */
export function limitCallsOf(take: (key: string) => Promise<boolean>): Calls {
  return {
    async 'limit-keys'() {
      const isPausing = keyCount % 1_000 === 0
      if (!(await take(nextKey()))) throw new Error('a take was refused')
      // As between requests. Otherwise a limiter that needs no I/O would never get to tell the others.
      if (isPausing) await setImmediate()
    },
  }
}
