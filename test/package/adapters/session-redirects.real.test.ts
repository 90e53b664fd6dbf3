/** A response of express-session leaves only after its login or logout is stored, because a browser follows a redirect at once. */
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'conclave/recipes'
import { expressSessionStore } from 'conclave/stores'
import { ensemble } from 'conclave/testing'
import express, { type Request } from 'express'
import session from 'express-session'
import { expect, onTestFinished, test } from 'vitest'

const ignore = (): void => undefined

const writes: Record<string, (request: Request) => void> = {
  'a changed session': (request) => Object.assign(request.session, { user: 'bob' }),
  'a save that is not awaited': (request) => Object.assign(request.session, { user: 'bob' }).save(),
  'a session that is unset': (request) => Object.assign(request, { session: null }),
  'a destroy that is not awaited': (request) => request.session.destroy(ignore),
  'a destroy through the store': (request) => request.sessionStore.destroy(request.sessionID),
}

test.each(
  Object.keys(writes)
    .flatMap((name) => [[name, 'keep'] as const, [name, 'destroy'] as const])
    .filter(([name, unset]) => !(name.endsWith('unset') && unset === 'keep')),
)('%s holds the headers back, with unset: %s', async (name, unset) => {
  await using group = await ensemble({ realTime: true })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const store = expressSessionStore(session, app, 'a', { disableTouch: true, timeoutMs: 60_000 })
  const events: string[] = []
  for (const method of ['set', 'destroy'] as const) {
    const write = store[method].bind(store) as (...values: unknown[]) => void
    store[method] = (id: string, ...rest: unknown[]) => {
      const [values, done] = method === 'set' ? [[rest[0]], rest[1]] : [[], rest[0]]
      write(id, ...values, (error: unknown) => {
        events.push('stored')
        if (typeof done === 'function') Reflect.apply(done, undefined, [error])
      })
    }
  }
  const server = express()
  server.use(session({ store, secret: 'a', resave: false, saveUninitialized: true, unset }))
  server.get('/', (_, response) => void response.send('ok'))
  server.get('/write', (request, response) => {
    group.partition([1])
    writes[name]!(request)
    response.redirect('/')
    // Headers that were not held reach the client before those of this later request.
    void headersOf('/late', '', 'HEAD').then(() => group.heal())
  })
  const http = express()
    .head('/late', (_, response) => void response.end())
    .use(server)
    .listen(0, '127.0.0.1')
  onTestFinished(() => void http.close())
  await once(http, 'listening')
  const { port } = http.address() as AddressInfo
  const headersOf = (path: string, cookie: string, method = 'GET'): Promise<IncomingMessage> =>
    new Promise((resolve) => {
      get({ host: '127.0.0.1', port, path, method, headers: { cookie }, agent: false }, resolve)
    })
  const login = await headersOf('/', '')
  await login.toArray()
  events.length = 0
  const redirect = await headersOf('/write', login.headers['set-cookie']?.[0]?.split(';')[0] ?? '')
  events.push('headers')

  expect([events[0], (await redirect.toArray()).join('')]).toEqual([
    'stored',
    'Found. Redirecting to /',
  ])
})
