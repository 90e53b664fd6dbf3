/** A server of each framework. `/exact` and `/local` have a store of each kind, and the header `x-user` is the key. */
import { once } from 'node:events'
import type { IncomingHttpHeaders } from 'node:http'
import type { App } from 'conclave/recipes'
import { expressRateLimitStore, fastifyRateLimitStore, nestThrottlerStorage } from 'conclave/stores'
import { rate } from './rate.ts'

const host = '127.0.0.1'
const kinds = ['exact', 'local'] as const
const optionsOf = (kind: string) => ({ exact: kind === 'exact' })
const userOf = ({ headers }: { headers?: IncomingHttpHeaders }): string =>
  String(headers?.['x-user'])

/** Each loads its framework itself, because together they take seconds. */
export const rateLimitServers = {
  async 'express-rate-limit'(app: App, port: number) {
    const { default: express } = await import('express')
    const { rateLimit } = await import('express-rate-limit')
    const server = express().set('env', 'test')
    for (const kind of kinds) {
      const store = expressRateLimitStore(app, kind, optionsOf(kind))
      const limit = rateLimit({
        limit: rate.limit,
        windowMs: rate.perMs,
        keyGenerator: userOf,
        store,
      })
      server.get(`/${kind}`, limit, (_, response) => void response.end())
    }
    await once(server.listen(port, host), 'listening')
  },

  async 'fastify-rate-limit'(app: App, port: number) {
    const { default: Fastify } = await import('fastify')
    const { default: rateLimit } = await import('@fastify/rate-limit')
    const server = Fastify()
    for (const kind of kinds) {
      const store = fastifyRateLimitStore(app, kind, optionsOf(kind))
      await server.register(async (scope) => {
        const options = { max: rate.limit, timeWindow: rate.perMs, keyGenerator: userOf, store }
        await scope.register(rateLimit, options)
        scope.get(`/${kind}`, () => '')
      })
    }
    await server.listen({ port, host })
  },

  async 'nestjs-throttler'(app: App, port: number) {
    const { Controller, Get, Module } = await import('@nestjs/common')
    const { APP_GUARD, NestFactory } = await import('@nestjs/core')
    const { ThrottlerGuard, ThrottlerModule } = await import('@nestjs/throttler')
    const { default: express } = await import('express')
    const server = express()
    // A service has one storage, so each kind is a service of its own.
    for (const kind of kinds) {
      @Controller()
      class Pages {
        @Get()
        page(): string {
          return ''
        }
      }
      const throttlers = [{ limit: rate.limit, ttl: rate.perMs, getTracker: userOf }]
      const storage = nestThrottlerStorage(app, kind, optionsOf(kind))
      @Module({
        imports: [ThrottlerModule.forRoot({ throttlers, storage })],
        controllers: [Pages],
        providers: [{ provide: APP_GUARD, useClass: ThrottlerGuard }],
      })
      class Shop {}
      const service = await NestFactory.create(Shop, { logger: false })
      await service.init()
      server.use(`/${kind}`, service.getHttpAdapter().getInstance() as typeof server)
    }
    await once(server.listen(port, host), 'listening')
  },
}
