/** Types of `join` and of the adapters that typed programs rely on. The type checker does the work. */
import type { OpenOptions, Peer, ReplicaOptions, SharedPeer } from 'conclave'
import { dashboard } from 'conclave/dashboard'
import type { ConclavePluginOptions, HostedAppOptions } from 'conclave/fastify'
import { httpHandler } from 'conclave/http'
import {
  join,
  type App,
  type JoinSource,
  type OpeningOptions,
  type SessionSource,
} from 'conclave/recipes'
import type { NestThrottlerStorage, nestThrottlerStorage } from 'conclave/stores'
import type { FastifyInstance } from 'fastify'
import { expect, expectTypeOf, test } from 'vitest'

const peer = { dir: 'data', ensemble: 'standalone' }

test('join knows the type of the peer only if it knows that of its source', () => {
  expectTypeOf(() => join(peer, '/shop')).returns.resolves.toEqualTypeOf<App<SharedPeer>>()
  // oxlint-disable-next-line typescript/no-unsafe-argument
  const untyped = () => join(JSON.parse('"zk://a"'), '/shop')
  expectTypeOf<Promise<App<unknown>>>().toExtend<ReturnType<typeof untyped>>()
})

test('the options among the sources of join can be passed to share, and can name a client', () => {
  type Options = Exclude<JoinSource, SessionSource | string>
  expectTypeOf<Options>().toExtend<OpenOptions | ReplicaOptions>()
  expectTypeOf({ ...peer, replica: false } satisfies JoinSource).toExtend<Options>()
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
