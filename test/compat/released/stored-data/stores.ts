/** Samples of the stores for frameworks: Keyv, sessions and rate limits, with plain and with hashed keys. */
import assert from 'node:assert/strict'
import { promisify } from 'node:util'
import type { App } from 'conclave/recipes'
import { storedText } from '../../../support/stored-text.ts'
import { dayMs, json, patient, sample, type Sample } from './sample.ts'

const sessionData = { cookie: { originalMaxAge: null }, user: json }
const windowMs = 30 * dayMs

async function keyvOf(app: App) {
  const [{ KeyvConclave }, { Keyv }] = await Promise.all([import('conclave/keyv'), import('keyv')])
  return new Keyv({ store: new KeyvConclave(app, 'keyv'), namespace: 'users' })
}

async function sessionStoresOf(app: App, name: string, options: object) {
  const { expressSessionStore, fastifySessionStore } = await import('conclave/stores')
  const { default: session } = await import('express-session')
  const stores = [
    expressSessionStore(session, app, `express ${name}`, options),
    fastifySessionStore(app, `fastify ${name}`, options),
  ] as unknown as {
    get(id: string, callback: (error: unknown, data: unknown) => void): void
    set(id: string, data: object, callback: (error: unknown) => void): void
  }[]
  return stores.map((store) => ({
    get: promisify(store.get.bind(store)),
    set: promisify(store.set.bind(store)),
  }))
}

/** Counts one hit of the key in the store of each framework, and returns their totals. */
async function hit(app: App, name: string, given: object, key: string): Promise<unknown[]> {
  const stores = await import('conclave/stores')
  const options = { ...given, ...patient, exact: true }
  const express = stores.expressRateLimitStore(app, `express ${name}`, options)
  express.init({ limit: 9, windowMs })
  const FastifyStore = stores.fastifyRateLimitStore(app, `fastify ${name}`, options)
  const nest = stores.nestThrottlerStorage(app, `nest ${name}`, options)
  return [
    (await express.increment(key)).totalHits,
    await new Promise((resolve, reject) => {
      const store = new FastifyStore({})
      store.incr(
        key,
        (error, hits) => (error ? reject(error) : resolve(hits?.current)),
        windowMs,
        9,
      )
    }),
    (await nest.increment(key, windowMs, 9, 0, 'default')).totalHits,
  ]
}

function storesSample(name: 'plain' | 'hashed'): Sample {
  const options = name === 'hashed' ? { hashKeys: true } : {}
  const key = `${name}-credential`
  return sample({
    since: name === 'hashed' ? '0.5.0' : '0.4.0',
    async write({ join }) {
      const app = await join()
      for (const store of await sessionStoresOf(app, name, options))
        await store.set(key, sessionData)
      assert.deepEqual(await hit(app, name, options, key), [1, 1, 1])
      assert.equal((await storedText(app)).includes(key), name === 'plain')
    },
    async check({ join }) {
      const app = await join()
      for (const store of await sessionStoresOf(app, name, options))
        assert.deepEqual(await store.get(key), sessionData)
      assert.deepEqual(await hit(app, name, options, key), [2, 2, 2])
    },
  })
}

export const storeSamples = {
  keyv: sample({
    since: '0.3.0',
    async write({ join }) {
      await (await keyvOf(await join())).set('ada', json, dayMs)
    },
    async check({ join }) {
      assert.deepEqual(await (await keyvOf(await join())).get('ada'), json)
    },
  }),
  'sessions and rate limits': storesSample('plain'),
  'sessions and rate limits with hashKeys': storesSample('hashed'),
}
