/** A server of each framework with sessions. `/login` and `/logout` do that, and `/visit` counts the visits of a session. */
import { once } from 'node:events'
import { promisify } from 'node:util'
import type { App } from 'conclave/recipes'
import { expressSessionStore, fastifySessionStore } from 'conclave/stores'

const host = '127.0.0.1'
const options = {
  secret: 'a secret of at least thirty-two characters',
  saveUninitialized: false,
  cookie: { secure: false },
}

/** Answers with the number of visits, which is 0 without a login. */
async function answer(route: string, session: object, end: () => Promise<void>): Promise<string> {
  const data = session as { visits?: number }
  if (route === 'login') data.visits = 0
  if (route === 'logout') await end()
  if (route === 'logout' || data.visits === undefined) return '0'
  return String((data.visits += 1))
}

export const sessionServers = {
  async 'express-session'(app: App, port: number) {
    const { default: express } = await import('express')
    const { default: session } = await import('express-session')
    const store = expressSessionStore(session, app, 'sessions')
    const server = express().set('env', 'test')
    server.use(session({ ...options, store, resave: false }))
    server.get('/:route', async ({ params, session: own }, response) => {
      response.send(await answer(params.route, own, promisify(own.destroy.bind(own))))
    })
    await once(server.listen(port, host), 'listening')
  },

  async 'fastify-session'(app: App, port: number) {
    const { default: Fastify } = await import('fastify')
    const { default: cookie } = await import('@fastify/cookie')
    const { default: session } = await import('@fastify/session')
    const server = Fastify()
    await server.register(cookie)
    await server.register(session, { ...options, store: fastifySessionStore(app, 'sessions') })
    server.get<{ Params: { route: string } }>('/:route', ({ params, session: own }) =>
      answer(params.route, own, () => own.destroy()),
    )
    await server.listen({ port, host })
  },
}
