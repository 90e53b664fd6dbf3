/** Types of `join` and of the adapters that typed programs rely on. The type checker does the work. */
import {
  join,
  type App,
  type JoinSource,
  type OpeningOptions,
  type Peer,
  type SharedPeer,
} from 'conclave'
import { dashboard } from '@conclave/dashboard'
import type { ConclavePluginOptions, HostedAppOptions } from '@conclave/adapters/fastify'
import { httpHandler } from 'conclave/http'
import type { NestThrottlerStorage, nestThrottlerStorage } from '@conclave/adapters/stores'
import type { FastifyInstance } from 'fastify'
import { expect, expectTypeOf, test } from 'vitest'

const peer = { dir: 'data', ensemble: 'standalone' }

test('join knows the type of the peer only if it knows that of its source', () => {
  expectTypeOf(() => join(peer, '/shop')).returns.resolves.toEqualTypeOf<App<SharedPeer>>()
  // oxlint-disable-next-line typescript/no-unsafe-argument
  const untyped = () => join(JSON.parse('"zk://a"'), '/shop')
  expectTypeOf<Promise<App<unknown>>>().toExtend<ReturnType<typeof untyped>>()
})

test('join and the adapters take variables that may be unset, and need no directory', () => {
  const source = { ensemble: process.env.ENSEMBLE, secret: process.env.SECRET }
  const client = { ...source, replica: false }
  const alone = { ensemble: 'standalone', id: 1 } as const

  expectTypeOf(() => join(source, '/shop')).returns.resolves.toEqualTypeOf<App<SharedPeer>>()
  expectTypeOf(() => join(alone, '/shop')).returns.resolves.toEqualTypeOf<App<SharedPeer>>()
  expectTypeOf(() => join(client, '/shop')).returns.resolves.toEqualTypeOf<
    App<SharedPeer | undefined>
  >()
  expectTypeOf({ path: '/shop', source: client }).toExtend<HostedAppOptions>()
  expectTypeOf({ path: '/shop', peer: source }).toExtend<HostedAppOptions>()
})

test('the source of an adapter takes the options of a peer', () => {
  expectTypeOf<HostedAppOptions['source']>().toEqualTypeOf<JoinSource | undefined>()
  expectTypeOf({ path: '/shop', source: peer }).toExtend<HostedAppOptions>()
  expectTypeOf({ path: '/shop', source: 7 }).not.toExtend<HostedAppOptions>()
  const options: HostedAppOptions = {
    path: '/shop',
    source: (given) => {
      expectTypeOf(given).toEqualTypeOf<OpeningOptions>()
      throw new Error('never called')
    },
  }
  expectTypeOf(options.path).toBeString()
})

test('a type that is derived from the options of the plugin keeps the type of a source', () => {
  const options: Omit<ConclavePluginOptions, 'path'> = {
    source: (given) => {
      expectTypeOf(given).toEqualTypeOf<OpeningOptions>()
      throw new Error('never called')
    },
  }
  expectTypeOf({ ...options, path: '/shop' }).toExtend<HostedAppOptions>()
})

test('a wrapper of the storage of the throttler passes its arguments on, and versions 4 and 5 omit some', () => {
  type Storage = ReturnType<typeof nestThrottlerStorage>
  const wrap = (inner: NestThrottlerStorage): Storage => ({
    // oxlint-disable-next-line typescript/no-unsafe-argument
    increment: (key, ttl, limit, block, name) => inner.increment(key, ttl, limit, block, name),
  })
  expectTypeOf(wrap).returns.toExtend<NestThrottlerStorage>()
  expectTypeOf<[string, number]>().toExtend<Parameters<Storage['increment']>>()
})

test('the probes and the dashboard take the peer of a Fastify service, and say so if it has none', () => {
  const none = undefined as FastifyInstance['conclave']['peer']

  expect(() => httpHandler(none)).toThrow('the peer is undefined')
  expect(() => dashboard(none)).toThrow('the peer is undefined')
  expectTypeOf<Parameters<typeof httpHandler>[0]>().toEqualTypeOf<Peer | SharedPeer>()
  expectTypeOf<Parameters<typeof dashboard>[0]>().toEqualTypeOf<Peer | SharedPeer>()
})
