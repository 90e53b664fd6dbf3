// The secondary storage of better-auth: betterAuth({ secondaryStorage: authStorage(app), … }).
// A login takes two keys, and a map holds 100,000 by default. A full one refuses new logins: pass `maxKeys` and `maxBytes`.
import type { App, MapOptions } from 'conclave'

export function authStorage(app: App, name = 'auth', options?: MapOptions) {
  const entries = app.map<string>(name, options)
  // Every request is counted for the rate limit, under a key that its client chooses. So those keys must always find room.
  const counts = app.map<number>(`${name}-counts`, { evict: true })
  const lasting = (seconds?: number) => ({ ttlMs: seconds ? 1_000 * seconds : undefined })
  return {
    get: async (key: string) => (await entries.get(key)) ?? null,
    getAndDelete: async (key: string) => (await entries.take(key)) ?? null,
    increment: (key: string, seconds: number) => counts.increment(key, 1, lasting(seconds)),
    set: (key: string, value: string, seconds?: number) =>
      entries.set(key, value, lasting(seconds)),
    delete: (key: string) => entries.delete(key).then(() => null),
  }
}
