/** The store of docs/recipes/limiters.md, in two servers of Express. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import express from 'express'
import { expect, onTestFinished, test } from 'vitest'
import { sharedRateLimit } from '../../../examples/rate-limit-store.ts'

test('two servers share the limit of express-rate-limit', async () => {
  await using group = await ensemble({ realTime: true })
  const serve = async (id: number) => {
    const app = await join(group.peer(id), '/shop', { clock: group.clock })
    const limit = sharedRateLimit(app, 'api', { limit: 3, windowMs: 3_600_000 })
    const server = express()
      .use(limit)
      .get('/', (_, response) => void response.end())
      .listen(0, '127.0.0.1')
    onTestFinished(() => server.close().closeAllConnections())
    await once(server, 'listening')
    return { limit, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` }
  }
  const [one, other] = [await serve(1), await serve(2)]
  const answers: Response[] = []
  for (const { url } of [one, other, one, other]) answers.push(await fetch(url))

  expect(answers.map(({ status }) => status)).toEqual([200, 200, 200, 429])
  expect(answers.map(({ headers }) => headers.get('x-ratelimit-remaining')).join()).toBe('2,1,0,0')
  expect(Number(answers[3]!.headers.get('retry-after'))).toBeGreaterThan(3_000)
  await one.limit.resetKey('127.0.0.1')
  expect((await fetch(one.url)).status).toBe(200)
})

test('options that it cannot keep stop the start, also with passOnStoreError', async () => {
  await using group = await ensemble()
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const mount = (options: object) => () =>
    sharedRateLimit(app, 'login', { limit: 3, windowMs: 1_000, passOnStoreError: true, ...options })

  expect(mount({ skipSuccessfulRequests: true })).toThrow('cannot skip requests')
  expect(mount({ limit: () => 3 })).toThrow('option limit is a function')
})
