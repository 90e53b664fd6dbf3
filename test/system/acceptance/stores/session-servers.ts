/**
 * A server of each framework with sessions. `/login` and `/logout` do that, and `/visit` counts the visits of a session.
 * `/user` only reads that count, and `/save` answers after a write.
 */
import { once } from 'node:events'
import { promisify } from 'node:util'
import type { App } from 'conclave/recipes'
import { expressSessionStore, fastifySessionStore, type SessionStoreOptions } from 'conclave/stores'

const host = '127.0.0.1'
const options = {
  secret: 'a secret of at least thirty-two characters',
  saveUninitialized: false,
  cookie: { secure: false },
}

/** Answers with the number of visits, which is 0 without a login. */
async function answer(route: string, request: { readonly session: object }): Promise<string> {
  const call = (method: 'destroy' | 'save'): Promise<void> => {
    const session = request.session as Record<
      typeof method,
      (done: (error?: Error) => void) => void
    >
    return promisify(session[method].bind(session))()
  }
  const data = request.session as { visits?: number; cart?: number }
  if (route === 'user') return String(data.visits ?? 0)
  if (route === 'save') data.cart = 1
  if (route === 'save') await call('save')
  if (route === 'login') data.visits = 0
  if (route === 'logout') await call('destroy')
  if (route === 'logout' || data.visits === undefined) return '0'
  return String((data.visits += 1))
}

export const sessionServers = {
  async 'express-session'(app: App, port: number, ofStore?: SessionStoreOptions) {
    const { default: express } = await import('express')
    const { default: session } = await import('express-session')
    const store = expressSessionStore(session, app, 'sessions', ofStore)
    const server = express().set('env', 'test')
    server.use(session({ ...options, store, resave: false }))
    server.get('/:route', async (request, response) => {
      response.send(await answer(request.params.route, request))
    })
    await once(server.listen(port, host), 'listening')
  },

  async 'fastify-session'(app: App, port: number, ofStore?: SessionStoreOptions) {
    const { default: Fastify } = await import('fastify')
    const { default: cookie } = await import('@fastify/cookie')
    const { default: session } = await import('@fastify/session')
    const server = Fastify()
    await server.register(cookie)
    await server.register(session, {
      ...options,
      store: fastifySessionStore(app, 'sessions', ofStore),
    })
    server.get<{ Params: { route: string } }>('/:route', (request) =>
      answer(request.params.route, request),
    )
    await server.listen({ port, host })
  },
}
