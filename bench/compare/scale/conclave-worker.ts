/** A service with an embedded peer, channels and a map. */
import { open, type OpenOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { serveScale } from './scale-worker.ts'

serveScale(async (options: OpenOptions) => {
  const app = await join(await open(options), '/bench')
  const [channels, map] = [app.channels('users'), app.map('cache')]
  return {
    async subscribe(channel, listener) {
      const subscription = await channels.subscribe(channel, listener)
      return () => subscription.stop()
    },
    publish: (channel, message) => channels.publish(channel, message),
    set: (key, value) => map.set(key, value),
    clear: (prefix) => map.clear({ prefix }),
    keyCount: async () => (await app.stores()).find(({ kind }) => kind === 'map')?.keyCount ?? 0,
  }
})
