/** The rate limiters of docs/frameworks/stores.md, each in two servers of its framework. */
import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import fastifyRateLimit from '@fastify/rate-limit'
import { Controller, Get, Module, type INestApplication } from '@nestjs/common'
import { APP_GUARD, NestFactory } from '@nestjs/core'
import { Throttle, ThrottlerGuard, ThrottlerModule } from '@nestjs/throttler'
import { ConclaveModule } from 'conclave/nest'
import { App, join } from 'conclave/recipes'
import { expressRateLimitStore, fastifyRateLimitStore, nestThrottlerStorage } from 'conclave/stores'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import express, { type RequestHandler } from 'express'
import { rateLimit } from 'express-rate-limit'
import Fastify from 'fastify'
import { expect, onTestFinished, test } from 'vitest'

const hourMs = 3_600_000
const exact = { exact: true }

function appOf(group: TestEnsemble): Promise<App> {
  return join(group.peer(1), '/shop', { clock: group.clock })
}

function urlOf(server: Server): string {
  onTestFinished(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Answers with the status in the path. */
async function serve(limit: RequestHandler): Promise<string> {
  const server = express()
    .use(limit)
    .get('/:status', ({ params }, response) => void response.sendStatus(Number(params.status)))
    .listen(0, '127.0.0.1')
  await once(server, 'listening')
  return urlOf(server)
}

/** Returns the status and these headers of each answer. Times are rounded to minutes. */
async function ask(urls: readonly string[], ...names: string[]): Promise<string[]> {
  const answers: string[] = []
  for (const url of urls) {
    const { status, headers } = await fetch(url)
    const shown = (name: string): string | number => {
      const text = headers.get(name) ?? '-'
      return text !== '-' && /reset|retry/.test(name) ? Math.round(Number(text) / 60) : text
    }
    answers.push([status, ...names.map(shown)].join(' '))
  }
  return answers
}

test('two servers share the limit of express-rate-limit, with its headers', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const limitOf = async () => {
    const store = expressRateLimitStore(await appOf(group), 'api', exact)
    return rateLimit({ limit: 3, windowMs: hourMs, standardHeaders: 'draft-6', store })
  }
  const limit = await limitOf()
  const [one, other] = [`${await serve(limit)}/200`, `${await serve(await limitOf())}/200`]
  const headers = ['ratelimit-remaining', 'ratelimit-reset', 'retry-after']

  expect(await ask([one, other, one, other], ...headers)).toEqual([
    '200 2 60 -',
    '200 1 60 -',
    '200 0 60 -',
    '429 0 60 60',
  ])
  expect(await limit.getKey('127.0.0.1')).toMatchObject({ totalHits: 3 })
  await limit.resetKey('127.0.0.1')
  expect(await limit.getKey('127.0.0.1')).toBeUndefined()
  expect(await ask([one])).toEqual(['200'])
})

test('express-rate-limit gives a failed request back, but a refused one makes no room', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const store = expressRateLimitStore(await appOf(group), 'api')
  const url = await serve(
    rateLimit({ limit: 2, windowMs: hourMs, skipFailedRequests: true, store }),
  )
  const statuses = [500, 500, 500, 200, 200, 200, 200, 200]

  expect((await ask(statuses.map((status) => `${url}/${status}`))).join()).toBe(
    '500,500,500,200,200,429,429,429',
  )
})

test('express-rate-limit limits a key of any length, and a limit of 0 refuses all', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const app = await appOf(group)
  const server = express()

  // import { expressRateLimitStore } from 'conclave/stores'
  // Redis: store: new RedisStore({ sendCommand: (...command) => client.sendCommand(command) })
  server.use(rateLimit({ limit: 100, windowMs: 60_000, store: expressRateLimitStore(app, 'api') }))

  const keyGenerator = (): string => 'x'.repeat(5_000)
  const limited = (limit: number) =>
    serve(
      rateLimit({
        limit,
        keyGenerator,
        validate: false,
        store: expressRateLimitStore(app, `of-${limit}`),
      }),
    )
  const urls = [await serve(server), await limited(1), await limited(1), await limited(0)]
  expect((await ask(urls.map((url) => `${url}/200`))).join()).toBe('200,200,429,429')
})

test('two servers share the limits of @fastify/rate-limit, each route its own', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const start = async (): Promise<string> => {
    const server = Fastify()
    const store = fastifyRateLimitStore(await appOf(group), 'api', exact)
    await server.register(fastifyRateLimit, { max: 2, timeWindow: '1 hour', ban: 1, store })
    server.get('/', () => 'ok')
    server.get(
      '/login',
      { config: { rateLimit: { max: () => 1, timeWindow: '2 hours' } } },
      () => 'ok',
    )
    await server.listen({ port: 0, host: '127.0.0.1' })
    return urlOf(server.server)
  }
  const [one, other] = [await start(), await start()]
  const urls = [one, other, one, one, `${one}/login`, `${other}/login`]

  expect(await ask(urls, 'x-ratelimit-remaining', 'x-ratelimit-reset', 'retry-after')).toEqual([
    '200 1 60 -',
    '200 0 60 -',
    '429 0 60 60',
    '403 0 60 60',
    '200 0 120 -',
    '429 0 120 120',
  ])
})

test('@fastify/rate-limit reads without counting, and refunds', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const app = await appOf(group)
  const server = Fastify()

  // import { fastifyRateLimitStore } from 'conclave/stores'
  // Redis: redis: new Redis(url)
  const store = fastifyRateLimitStore(app, 'api')
  await server.register(fastifyRateLimit, { max: 100, timeWindow: '1 minute', store })

  const check = server.createRateLimit({ max: 5 })
  server.get('/', async (request) => {
    const left: unknown[] = []
    for (const call of [{}, {}, { increment: false }, { refund: true }]) {
      left.push(Reflect.get(await check(request, call), 'remaining'))
    }
    return left
  })
  expect((await server.inject('/')).json()).toEqual([4, 3, 3, 4])
})

test('two servers share the limits and the blocks of @nestjs/throttler', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  @Controller()
  class Pages {
    @Get('search')
    @Throttle({ default: { limit: 2, ttl: hourMs, blockDuration: 2 * hourMs } })
    search(): void {
      // The guard does all that is tested.
    }
  }
  const start = async (): Promise<string> => {
    // import { nestThrottlerStorage } from 'conclave/stores'
    const throttler = ThrottlerModule.forRootAsync({
      inject: [App],
      useFactory: (app: App) => ({
        throttlers: [{ limit: 100, ttl: 60_000 }],
        // Redis: storage: new ThrottlerStorageRedisService(url)
        storage: nestThrottlerStorage(app, 'api'),
      }),
    })

    @Module({
      imports: [ConclaveModule.forRoot({ path: '/shop', source: group.peer(1) }), throttler],
      controllers: [Pages],
      providers: [{ provide: APP_GUARD, useClass: ThrottlerGuard }],
    })
    class Shop {}
    const service = await NestFactory.create(Shop, { logger: false, abortOnError: false })
    services.push(service)
    return `${urlOf((await service.listen(0, '127.0.0.1')) as Server)}/search`
  }
  const services: INestApplication[] = []
  const one = await start()
  const headers = ['x-ratelimit-remaining', 'x-ratelimit-reset', 'retry-after']

  expect(await ask([one, one, one], ...headers)).toEqual([
    '200 1 60 -',
    '200 0 60 -',
    '429 - - 120',
  ])
  const other = await start()
  await services[1]!.get(App).limiter('api', { limit: 1, perMs: 1, exact: false }).ready()
  await expect.poll(() => ask([other], ...headers)).toEqual(['429 - - 120'])
  await Promise.all(services.map((service) => service.close()))
})

test('after a short block of @nestjs/throttler the count begins anew, and without one it slides', async () => {
  await using group = await ensemble({ peers: 1 })
  const storage = nestThrottlerStorage(await appOf(group), 'api', exact)
  const hit = (key: string, blockMs: number) =>
    storage.increment(key, 60_000, 1, blockMs, 'default')
  await Promise.all([hit('short', 5_000), hit('none', 0)])

  expect(await hit('short', 5_000)).toMatchObject({ isBlocked: true, timeToBlockExpire: 5 })
  await group.advance(5_500)
  expect(await hit('short', 5_000)).toMatchObject({ isBlocked: false, totalHits: 1 })
  expect(await hit('none', 0)).toMatchObject({ isBlocked: true, timeToBlockExpire: 55 })
})

test('a new limiter and a new store begin with what another store has counted', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = expressRateLimitStore(await appOf(group), 'requests')
  store.init({ limit: 100, windowMs: 60_000 })
  for (let count = 0; count < 5; count += 1) await store.increment('k')
  await group.advance(100)
  const app = await appOf(group)

  const requests = app.limiter('requests', { limit: 100, perMs: 60_000, exact: false })
  await requests.ready()

  expect((await requests.peek('k')).remaining).toBe(95)
  const next = expressRateLimitStore(await appOf(group), 'requests')
  next.init({ limit: 100, windowMs: 60_000 })
  expect(await next.increment('k')).toMatchObject({ totalHits: 6 })
})

test('a replica that is slow to join holds requests from then on, and none without a quorum', async () => {
  await using group = await ensemble()
  const storeOf = (app: App) => {
    const store = expressRateLimitStore(app, 'requests')
    store.init({ limit: '2', windowMs: hourMs })
    return store
  }
  const first = storeOf(await appOf(group))
  for (let count = 0; count < 2; count += 1) await first.increment('k')
  await group.advance(100)
  group.partition([2])
  await group.advance(10_000)
  const options = { clock: group.clock, waitForSession: false, onWait: () => undefined }
  const late = storeOf(await join(group.peer(2), '/shop', options))
  await group.advance(5_000)
  const beforeMs = group.clock.now()
  expect(await late.increment('other')).toMatchObject({ totalHits: 1 })
  expect(group.clock.now()).toBe(beforeMs)

  group.heal()
  await group.peer(2).ready()
  await group.advance(0)
  expect(await late.increment('k')).toMatchObject({ totalHits: 3 })
})

test('two limits of @fastify/rate-limit without a route count separately', async () => {
  await using group = await ensemble({ peers: 1, realTime: true })
  const server = Fastify()
  const store = fastifyRateLimitStore(await appOf(group), 'api')
  await server.register(fastifyRateLimit, { global: false, store })
  for (const max of [1, 10]) {
    server.get(`/${max}`, { preHandler: server.rateLimit({ max }) }, () => 'ok')
  }

  const statuses: number[] = []
  for (const url of ['/10', '/10', '/1', '/1']) statuses.push((await server.inject(url)).statusCode)
  expect(statuses).toEqual([200, 200, 200, 429])
})

test('bad options are refused', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const init = () => expressRateLimitStore(app, 'a').init({ limit: 'many', windowMs: 1_000 })

  expect(init).toThrow('expected a number or a function')
  expect(() => nestThrottlerStorage(app, 'c', { maxKeys: 0 })).toThrow('option maxKeys is 0')
  expect(() => nestThrottlerStorage({} as never, 'c')).toThrow('expected the app')
})
