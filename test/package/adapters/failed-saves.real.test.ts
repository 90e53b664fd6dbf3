/** A response of express-session does not tell of success if its session was not stored. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { join } from 'conclave/recipes'
import { expressSessionStore } from 'conclave/stores'
import { ensemble } from 'conclave/testing'
import express, { type Request, type Response } from 'express'
import session from 'express-session'
import { expect, onTestFinished, test } from 'vitest'

type Handler = (request: Request, response: Response, heal: () => Promise<void>) => unknown

const change = (request: Request) => Object.assign(request.session, { cart: 'book' })

test.each<[string, string, Handler]>([
  ['a change', 'broken', (request, response) => response.send(change(request).cart)],
  ['a change without a body', 'broken', (request, response) => (change(request), response.end())],
  [
    'a change of a stream',
    'broken',
    (request, response) => response.write('a', () => response.end(change(request).cart)),
  ],
  [
    'a save that is not awaited',
    'broken',
    (request, response) => (change(request).save(), response.send('ok')),
  ],
  [
    'a save whose error is ignored',
    'broken',
    (request, response) => change(request).save(() => response.send('ok')),
  ],
  [
    'a logout whose error is ignored',
    'broken',
    (request, response) => request.session.destroy(() => response.send('ok')),
  ],
  [
    'a save whose error is answered',
    '503 later',
    (request, response) => change(request).save(() => response.status(503).send('later')),
  ],
  [
    'a save that is repeated',
    '200 ok',
    (request, response, heal) =>
      change(request).save(() => {
        void heal().then(() => request.session.save(() => response.send('ok')))
      }),
  ],
])('without a quorum, the response to %s is %s', async (_, expected, handle) => {
  await using group = await ensemble({ realTime: true })
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  const store = expressSessionStore(session, app, 'a', { disableTouch: true, timeoutMs: 500 })
  const heal = async (): Promise<void> => {
    group.heal()
    await app.map('b').set('a', 1, { timeoutMs: 20_000 })
  }
  const server = express()
    .set('env', 'test')
    .use(session({ store, secret: 'a', resave: false, saveUninitialized: true }))
    .get('/', (_request, response) => void response.send('ok'))
    .get('/write', (request, response) => {
      group.partition([1])
      handle(request, response, heal)
    })
    .listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const cookie = (await fetch(url)).headers.get('set-cookie')?.split(';')[0] ?? ''
  const answer = await fetch(`${url}/write`, { headers: { cookie } })
    .then(async (response) => `${response.status} ${await response.text()}`)
    .catch(() => 'broken')

  expect(answer).toBe(expected)
})
