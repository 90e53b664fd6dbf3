/** What a visitor sees if `@fastify/session` cannot save, which Fastify sends past all hooks. */
import fastifyCookie from '@fastify/cookie'
import fastifySession from '@fastify/session'
import { join } from 'conclave'
import { fastifySessionStore } from 'conclave/stores'
import { ensemble } from 'conclave/testing'
import { fastify } from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'

test.each([
  ['production', /^The request has failed$/],
  ['development', /map sessions/],
])('in %s, a failed save has a fitting message, and the log its cause', async (stage, message) => {
  vi.stubEnv('NODE_ENV', stage)
  onTestFinished(() => void vi.unstubAllEnvs())
  await using group = await ensemble({ peers: 1, realTime: true })
  await using app = await join(group.peer(1), '/shop')
  const logged: string[] = []
  const server = fastify({ logger: { stream: { write: (line) => logged.push(line) } } })
  const store = fastifySessionStore(app, 'sessions')
  await server.register(fastifyCookie)
  await server.register(fastifySession, {
    store,
    secret: 's'.repeat(32),
    cookie: { secure: false },
  })
  server.get('/cart', ({ session }) => {
    Object.assign(session, { cart: 'x'.repeat(2 ** 20) })
    return 'ok'
  })
  const failed = await server.inject('/cart')
  await server.close()

  expect(failed.statusCode).toBe(500)
  expect(failed.json<Error>().message).toMatch(message)
  expect(logged.join()).toContain('map sessions')
})
