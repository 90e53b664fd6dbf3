/** Services with a rate limit. The header `x-user` is the key, and the path is the status of an allowed request. */
import type { RequestListener } from 'node:http'
import type fastifyRateLimit from '@fastify/rate-limit'
import type * as Common from '@nestjs/common'
import type * as Core from '@nestjs/core'
import type * as Throttler from '@nestjs/throttler'
import { expressRateLimitStore, fastifyRateLimitStore, nestThrottlerStorage } from 'conclave/stores'
import type express from 'express'
import type Fastify from 'fastify'
import { exportOf, load, userOf, type Backend, type Service } from './backend.ts'

const windowMs = 36_000_000
const limit = 5
const limitOf = (request: object): number => 3 + Number(userOf(request).at(-1))
const optionsOf = ({ kind, hashing }: Backend) => ({
  exact: kind === 'strict',
  timeoutMs: 60_000,
  ...hashing,
})

function withExpress(
  options: object,
  [host, factory] = ['express-rate-limit', 'rateLimit'],
): Service {
  return (backend) => {
    const { kind, app, name, redis } = backend
    const RedisStore = exportOf('rate-limit-redis', 'RedisStore') as new (options: object) => object
    const sendCommand = (command: string, ...values: string[]) => redis.call(command, ...values)
    const store =
      kind === 'redis'
        ? new RedisStore({ sendCommand, prefix: name })
        : expressRateLimitStore(app, name, optionsOf(backend))
    const middleware = exportOf(host, factory) as (options: object) => express.RequestHandler
    const headers = { legacyHeaders: false, standardHeaders: true }
    return (load('express') as typeof express)()
      .use(middleware({ windowMs, keyGenerator: userOf, store, ...headers, ...options }))
      .get('/:status', (request, response) => {
        const { slowDown } = request as { slowDown?: { delay: number } }
        response.status(Number(request.params.status)).json(slowDown?.delay)
      })
  }
}

function withFastify(options: object): Service {
  return async (backend) => {
    const { kind, app, name, redis } = backend
    const server = (load('fastify') as typeof Fastify)()
    await server.register(load('@fastify/rate-limit') as typeof fastifyRateLimit, {
      max: limit,
      timeWindow: windowMs,
      keyGenerator: userOf,
      ...(kind === 'redis'
        ? { redis, nameSpace: name }
        : { store: fastifyRateLimitStore(app, name, optionsOf(backend)) }),
      ...options,
    })
    server.get('/200', () => '')
    server.get('/400', { config: { rateLimit: { max: 2, timeWindow: 2 * windowMs } } }, () => '')
    await server.ready()
    return (request, response) => server.routing(request, response)
  }
}

const withNest: Service = async (backend) => {
  const { kind, app, name, redisUrl } = backend
  const { Controller, Get, Module } = load('@nestjs/common') as typeof Common
  const { APP_GUARD, NestFactory } = load('@nestjs/core') as typeof Core
  const { ThrottlerGuard, ThrottlerModule, seconds } = load('@nestjs/throttler') as typeof Throttler
  const RedisStorage = exportOf('throttler-redis', 'ThrottlerStorageRedisService') as new (
    url: string,
  ) => Throttler.ThrottlerStorage
  const storage =
    kind === 'redis'
      ? new RedisStorage(redisUrl)
      : nestThrottlerStorage(app, name, optionsOf(backend))
  @Controller()
  class Pages {
    @Get(':status')
    page(): string {
      return ''
    }
  }
  // Version 4 has one limit, in seconds. Not every version has the option `getTracker`.
  const limits =
    typeof seconds === 'function'
      ? { throttlers: [{ limit, ttl: windowMs }] }
      : { limit, ttl: windowMs / 1_000 }
  Object.assign(ThrottlerGuard.prototype, { getTracker: userOf })
  @Module({
    imports: [ThrottlerModule.forRoot({ ...limits, storage } as Throttler.ThrottlerModuleOptions)],
    controllers: [Pages],
    providers: [{ provide: APP_GUARD, useClass: ThrottlerGuard }],
  })
  class Shop {}
  const service = await NestFactory.create(Shop, { logger: ['error'] })
  await service.init()
  return service.getHttpAdapter().getInstance() as RequestListener
}

export const limitServices = {
  express: withExpress({ max: limit }),
  'express-skip-successful': withExpress({ max: 3, skipSuccessfulRequests: true }),
  'express-skip-failed': withExpress({ max: limit, skipFailedRequests: true }),
  'express-function': withExpress({ max: limitOf }),
  'express-slow-down': withExpress(
    { delayAfter: 2, delayMs: (used: number) => used, standardHeaders: false },
    ['express-slow-down', 'slowDown'],
  ),
  'express-brief': withExpress({ max: 2, windowMs: 24_000 }),
  fastify: withFastify({}),
  'fastify-function': withFastify({ max: limitOf }),
  'fastify-continue': withFastify({ continueExceeding: true, ban: 2 }),
  'fastify-backoff': withFastify({ exponentialBackoff: true }),
  'fastify-ban': withFastify({ max: 1, ban: 1 }),
  nest: withNest,
}
