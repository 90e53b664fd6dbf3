/** A loop that a request happens to start must not stay in its async context, where each of its steps would join that request's trace. */
import { AsyncLocalStorage, createHook } from 'node:async_hooks'
import type { App, Channels, DirectChannels } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { MemoryOutbox } from '../../../../test/support/postgres/memory-outbox.ts'
import { memberOf } from '../members-of.ts'
import { commit, processOn } from '../queue/outbox-helpers.ts'

const request = new AsyncLocalStorage<true>()
const kept: unknown[] = []
const limit = { limit: 1_000, perMs: 1_000 }

/** The request's subscription is the first, and another one outlasts it. */
async function listenBriefly(channels: Channels | DirectChannels): Promise<void> {
  const ending = new AbortController()
  await channels.subscribe('a', () => undefined, { signal: ending.signal })
  await request.exit(() => channels.subscribe('a', () => undefined))
  await channels.publish('a', 1)
  ending.abort()
}

const uses: Record<string, (app: App, table: MemoryOutbox) => Promise<unknown>> = {
  'a job in a transaction': (app, table) => commit(table, app.queue('q'), 1),
  'a job': (app) => app.queue('q').add(1),
  'a lock': (app) => app.lock('l', () => undefined),
  'a map': (app) =>
    app
      .map('m')
      .set('k', 1, { ttlMs: 5_000 })
      .then(() => app.map('m').get('k')),
  'a direct map': (app) => app.map('d', { direct: true }).getOrSet('k', () => 1, { ttlMs: 5_000 }),
  'a value': async (app) => {
    const value = await app.value('v', { initial: 0 })
    kept.push(value)
    await value.update((count) => count + 1)
  },
  'a large value': async (app) =>
    (await app.value('w', { initial: 0, large: true })).update((count) => count + 1),
  'a topic': (app) => app.topic('t').publish(1),
  'a cache': async (app) => {
    kept.push(await app.cache('/shop/values'))
    await app.counter('n').add(1)
  },
  channels: (app) => listenBriefly(app.channels('c')),
  'direct channels': (app) => listenBriefly(app.channels('c', { direct: true })),
  'an exact limiter': (app) => app.limiter('r', { ...limit, exact: true }).take('k'),
  'a local limiter': async (app) => app.limiter('s', { ...limit, exact: false }).take('k'),
}

test.each(Object.keys(uses))('nothing runs on in the request that first uses %s', async (name) => {
  await using group = await ensemble({ peers: 1 })
  const table = new MemoryOutbox()
  const start = () => (name.endsWith('transaction') ? processOn(group, table) : memberOf(group))
  const [{ app }, other] = [await start(), await start()]
  other.app.queue('q').work(() => undefined)
  await request.run(true, uses[name]!, app, table)
  await group.advance(15_000)

  const stacks = new Set<string>()
  const init = (): void => {
    if (request.getStore())
      stacks.add(
        new Error('still in the request').stack!.replace(/.*(async_hooks|AsyncHook).*\n/g, ''),
      )
  }
  const hook = createHook({ init }).enable()
  try {
    for (const one of [app, other.app]) await uses[name]!(one, table)
    await group.advance(70_000)
  } finally {
    hook.disable()
  }
  expect([...stacks].slice(0, 2)).toEqual([])
})
