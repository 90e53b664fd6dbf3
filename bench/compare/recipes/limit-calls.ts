/** The calls of a limit in front of every request, on whichever store: by itself, and in a route of Fastify. */
import { once } from 'node:events'
import { connect, type AddressInfo, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import type { RateLimitPluginOptions } from '@fastify/rate-limit'
import type { Calls } from './callers.ts'

/** All keys together may take 10 million a second. A process tells the others of a key after each 500 takes within a window. */
export const rate = { limit: 10_000, perMs: 10_000 }
const keys = Array.from({ length: 10_000 }, (_, at) => `10.0.${at >> 8}.${at & 255}`)
let keyCount = 0

function nextKey(): string {
  return keys[(keyCount += 1) % keys.length] as string
}

/** `take` returns true if the key is allowed. `storeOf` returns the option of `@fastify/rate-limit` that names its store. */
export function limitCallsOf(
  take: (key: string) => Promise<boolean>,
  storeOf: () => RateLimitPluginOptions,
): Calls {
  let port: Promise<number> | undefined
  const sockets = new Map<string, Socket>()
  // Each caller has a connection to the server in its own process. An answer is one packet.
  const get = (path: string) => async (name: string) => {
    const socket = sockets.get(name) ?? connect(await (port ??= serve(storeOf())), '127.0.0.1')
    sockets.set(name, socket)
    socket.write(`GET ${path} HTTP/1.1\r\nHost: bench\r\nX-Key: ${nextKey()}\r\n\r\n`)
    const [answer] = (await once(socket, 'data')) as [Buffer]
    if (answer.toString('latin1', 9, 12) !== '200') throw new Error(answer.toString())
  }
  return {
    async 'limit-keys'() {
      const isPausing = keyCount % 1_000 === 0
      if (!(await take(nextKey()))) throw new Error('a take was refused')
      // As between requests. Otherwise a limiter that needs no I/O would never get to tell the others.
      if (isPausing) await setImmediate()
    },
    'route-limited': get('/limited'),
    'route-plain': get('/plain'),
  }
}

/** Loads Fastify only now, so that it is no part of the other lines' heaps. */
async function serve(store: RateLimitPluginOptions): Promise<number> {
  const { default: Fastify } = await import('fastify')
  const { default: rateLimit } = await import('@fastify/rate-limit')
  const server = Fastify({ keepAliveTimeout: 3_600_000 })
  await server.register(rateLimit, {
    max: rate.limit,
    timeWindow: rate.perMs,
    keyGenerator: ({ headers }) => String(headers['x-key']),
    ...store,
  })
  server.get('/limited', () => 'ok')
  server.get('/plain', { config: { rateLimit: false } }, () => 'ok')
  await server.listen({ port: 0, host: '127.0.0.1' })
  return (server.server.address() as AddressInfo).port
}
