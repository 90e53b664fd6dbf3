// The secondary storage of better-auth: betterAuth({ secondaryStorage: authStorage(app), … }).
import type { App } from 'conclave/recipes'

export function authStorage(app: App, name = 'auth') {
  const entries = app.map<string | number>(name)
  const lasting = (seconds?: number) => ({ ttlMs: seconds ? 1_000 * seconds : undefined })
  return {
    // The previous request may have gone to another replica.
    get: async (key: string) => (await entries.get(key)) ?? null,
    getAndDelete: async (key: string) => (await entries.take(key)) ?? null,
    increment: (key: string, seconds: number) => entries.increment(key, 1, lasting(seconds)),
    set: (key: string, value: string, seconds?: number) =>
      entries.set(key, value, lasting(seconds)),
    delete: (key: string) => entries.delete(key).then(() => null),
  }
}
