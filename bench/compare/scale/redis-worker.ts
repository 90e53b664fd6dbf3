/** A client of Redis, with a second connection for its subscriptions. */
import { Redis } from 'ioredis'
import { serveScale } from './scale-worker.ts'

serveScale(async (address: { host: string; port: number }) => {
  const redis = new Redis({ ...address, enableAutoPipelining: true })
  await redis.ping()
  const listeners = new Map<string, () => void>()
  const subscriber = new Redis(address).on('message', (channel: string) =>
    listeners.get(channel)?.(),
  )
  return {
    async subscribe(channel, listener) {
      listeners.set(channel, listener)
      await subscriber.subscribe(channel)
      return () => listeners.delete(channel) && subscriber.unsubscribe(channel)
    },
    publish: (channel, message) => redis.publish(channel, message),
    set: (key, value) => redis.set(key, value),
    async clear(prefix) {
      const keys: string[] = []
      for await (const some of redis.scanStream({ match: `${prefix}*`, count: 1_000 }))
        keys.push(...(some as string[]))
      if (keys.length > 0) await redis.del(keys)
    },
    keyCount: () => redis.dbsize(),
  }
})
