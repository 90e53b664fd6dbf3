/** Samples of the recipes that store values: values, counters, maps, direct maps, topics, channels and limiters. */
import assert from 'node:assert/strict'
import type { Session } from 'conclave'
import { isAtLeast } from '../../../support/releases.ts'
import { beyondJson, dayMs, eventually, json, patient, sample } from './sample.ts'

/** What maps and topics keep, beyond JSON. */
const messages = [
  json,
  '',
  null,
  new Date(1_700_000_000_123),
  -(2n ** 63n),
  { at: new Date(0), id: 2n ** 63n - 1n },
  'x'.repeat(200_000),
]
const keys = ['plain', 'a/b%2F.', 'Grüße 😀', 'ada:1', 'ada:2', '..', 'long'.repeat(40)]
const bytes = [0, 128, 255]
/** Needs several znodes. */
const routes = Array.from({ length: 100_000 }, (_, at) => `route ü ${at}`)
const rate = { limit: 10, perMs: 30 * dayMs }

/** Their takes fill more than the 2 MiB of messages after which a limiter stores a checkpoint. */
const crowd = Array.from({ length: 17_000 }, (_, at) => `${at}`.padEnd(96, 'x'))

/** The entry that a limiter writes when a checkpoint is complete. */
const checkpointHead = '/shop/limiters/crowded/checkpoint/keys/170/head'

async function deleteSubtree(session: Session, path: string): Promise<void> {
  const names = await session.children(path)
  await Promise.all(names.map((name) => deleteSubtree(session, `${path}/${name}`)))
  await session.delete(path)
}

export const sharedDataSamples = {
  values: sample({
    since: '0.1.0',
    async write({ join }) {
      const app = await join()
      await (await app.value<unknown>('settings', { initial: 0 })).update(() => json)
      const format = (count: number): string => `0x${count.toString(16)}`
      await (await app.value('rate', { initial: 0, parse: Number, format })).update(() => 255)
    },
    async check({ join }) {
      const app = await join()
      assert.deepEqual((await app.value<unknown>('settings', { initial: 0 })).current, json)
      const stored = await app.value('rate', { initial: 0, parse: Number, format: String })
      assert.equal(await stored.update((count) => count + 1), 256)
    },
  }),

  'large values': sample({
    since: '0.2.0',
    async write({ join }) {
      const value = await (await join()).value<string[]>('routes', { initial: [], large: true })
      await value.update(() => routes)
    },
    async check({ join }) {
      const value = await (await join()).value<string[]>('routes', { initial: [], large: true })
      assert.deepEqual(value.current, routes)
      assert.equal((await value.update((all) => [...all, 'new'])).length, routes.length + 1)
    },
  }),

  counters: sample({
    since: '0.1.0',
    async write({ join }) {
      const counter = (await join()).counter('invoices/2027')
      for (const by of [40, -1, 2]) await counter.add(by)
    },
    async check({ join }) {
      assert.equal(await (await join()).counter('invoices/2027').add(1), 42)
    },
  }),

  maps: sample({
    since: '0.3.0',
    async write({ join, version }) {
      const app = await join()
      const map = app.map('things')
      for (const [at, key] of keys.entries()) await map.set(key, messages[at], patient)
      await map.set('bytes', Buffer.from(bytes), patient)
      await map.set('deleted', 1, patient)
      await map.delete('deleted', patient)
      await app.map('codes').set('ada', 7, { ttlMs: dayMs, ...patient })
      if (isAtLeast(version, '0.10.0')) await app.map('codes').increment('ada', 1, patient)
      else await app.map<number>('codes').update('ada', (count = 0) => count + 1)
      const cache = app.map('cache', isAtLeast(version, '0.4.0') ? { evict: true } : {})
      await Promise.all(Array.from({ length: 300 }, (_, at) => cache.set(`key ${at}`, at, patient)))
    },
    async check({ join }) {
      const app = await join()
      const map = app.map('things')
      assert.deepEqual(await Promise.all(keys.map((key) => map.get(key))), messages)
      assert.deepEqual([...((await map.take('bytes')) as Uint8Array)], bytes)
      assert.deepEqual((await map.keys()).toSorted(), keys.toSorted())
      assert.equal(await map.add('plain', 'again'), false)
      assert.equal(await app.map('codes').increment('ada'), 9)
      const ttlMs = (await app.map('codes').ttl('ada')) ?? 0
      assert.ok(ttlMs > dayMs * 0.9 && ttlMs <= dayMs, `the key expires in ${ttlMs} ms`)
      let count = 0
      for await (const [key, value] of app.map<number>('cache').entries()) {
        assert.equal(key, `key ${value}`)
        count += 1
      }
      assert.equal(count, 300)
      const stores = await app.stores()
      assert.ok(stores.some((store) => 'keyCount' in store && store.keyCount === 300))
    },
  }),

  // The values have ended with their process. The keys are stored, and so is the kind of the map.
  'direct maps': sample({
    since: '0.11.0',
    async write({ join }) {
      const pages = (await join()).map('pages', { direct: true, ttlMs: dayMs })
      for (const key of [...keys, 'deleted']) await pages.set(key, json, patient)
      await pages.delete('deleted', patient)
    },
    async check({ join }) {
      const [app, other] = [await join(), await join()]
      const pages = app.map('pages', { direct: true })
      assert.deepEqual((await pages.keys()).toSorted(), keys.toSorted())
      assert.equal(await pages.get('plain'), undefined)
      await pages.set('plain', 'new')
      // The other samples can keep this process so busy that a fetch is a miss.
      const read = (): Promise<unknown> => other.map('pages', { direct: true }).get('plain')
      await eventually(read)
      assert.equal(await read(), 'new')
      assert.equal(await pages.delete('ada:1'), true)
      assert.ok((await app.stores()).some(({ kind }) => kind === 'direct-map'))
      const third = await join()
      await assert.rejects(async () => third.map('pages').set('plain', 1), /direct/)
    },
  }),

  'values beyond JSON in maps and topics': sample({
    since: '0.11.0',
    async write({ join }) {
      const app = await join()
      await app.map('exact').set('all', beyondJson, patient)
      await app.topic('exact', { maxAgeMs: dayMs }).publish(beyondJson, patient)
    },
    async check({ join }) {
      const app = await join()
      assert.deepEqual(await app.map('exact').get('all'), beyondJson)
      const subscription = await app.topic('exact').subscribe({ since: 'oldest' })
      const { value } = await subscription.next()
      assert.deepEqual(value?.type === 'message' && value.message, beyondJson)
      await subscription.return()
    },
  }),

  topics: sample({
    since: '0.3.0',
    async write({ join }) {
      const topic = (await join()).topic('orders', { maxAgeMs: dayMs })
      const offsets: string[] = []
      for (const message of messages) offsets.push(await topic.publish(message, patient))
      return offsets
    },
    async check({ join }, offsets) {
      const topic = (await join()).topic('orders')
      const all = [...offsets, await topic.publish('new')].map((offset, at) => ({
        type: 'message',
        message: [...messages, 'new'][at],
        offset,
      }))
      for (const [since, events] of [
        ['oldest', all],
        [offsets[2], all.slice(3)],
      ] as const) {
        const subscription = await topic.subscribe({ since })
        for (const event of events) assert.deepEqual((await subscription.next()).value, event)
        await subscription.return()
      }
    },
  }),

  // Nobody can read the old messages of channels, but new ones go into the same topic.
  channels: sample({
    since: '0.7.0',
    async write({ join }) {
      await (await join()).channels('users').publish('ada', 'old')
    },
    async check({ join }) {
      const users = (await join()).channels('users')
      const heard: unknown[] = []
      await users.subscribe('ada', (message) => void heard.push(message))
      await users.publish('ada', 'new')
      assert.equal(await eventually(() => heard[0]), 'new')
    },
  }),

  limiters: sample({
    since: '0.3.0',
    async write({ join }) {
      const limiter = (await join()).limiter('logins', rate)
      await limiter.take('ada', { cost: 3, ...patient })
      await limiter.take('eve', { cost: 10, ...patient })
    },
    async check({ join }) {
      const limiter = (await join()).limiter('logins', rate)
      assert.equal((await limiter.take('ada', patient)).remaining, 6)
      assert.equal((await limiter.take('eve', patient)).isAllowed, false)
    },
  }),

  'limiters that decide in the process': sample({
    since: '0.4.0',
    async write({ join }) {
      const options = { ...rate, exact: false }
      const [own, other] = [await join(), await join()].map((app) => app.limiter('local', options))
      await Promise.all([own!.ready(patient), other!.ready(patient)])
      await own!.take('ada', { cost: 3 })
      await eventually(async () => (await other!.peek('ada')).remaining === 7 || undefined)
    },
    async check({ join }) {
      const limiter = (await join()).limiter('local', { ...rate, exact: false })
      await limiter.ready(patient)
      assert.equal((await limiter.peek('ada')).remaining, 7)
    },
  }),

  'checkpoints of limiters': sample({
    since: '0.11.0',
    async write({ join, session }) {
      const limiter = (await join()).limiter('crowded', { ...rate, exact: false })
      await limiter.ready(patient)
      await limiter.take('ada', { cost: 3 })
      for (let at = 0; at < crowd.length; at += 1_000)
        await Promise.all(crowd.slice(at, at + 1_000).map((key) => limiter.take(key)))
      await eventually(() => session.exists(checkpointHead))
    },
    async check({ join, session }) {
      const app = await join()
      // Without the messages, which the topic drops in time, only the checkpoint has the counts.
      await deleteSubtree(session, app.topic('limiter:crowded').path)
      const limiter = app.limiter('crowded', { ...rate, exact: false })
      await limiter.ready(patient)
      assert.equal((await limiter.peek('ada')).remaining, 7)
      assert.equal((await limiter.peek(crowd[0]!)).remaining, 9)
    },
  }),
}
