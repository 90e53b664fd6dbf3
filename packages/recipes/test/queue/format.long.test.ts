/** The stored format is for ever. These znodes are written out, so that a change of the code cannot change them too. */
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'
import { QueueLayout } from '../../src/queue/format/layout.ts'
import { memberOf } from '../members-of.ts'

const root = '/shop/queues/q'
const batch = '0hqk3x9a000abcdef012'
const layout = new QueueLayout(root)

test('the names of batches and ids have their buckets', () => {
  expect([layout.batch(batch), layout.id('order-7'), layout.id('a/b')]).toMatchInlineSnapshot(`
    [
      "/shop/queues/q/jobs/61/0hqk3x9a000abcdef012",
      "/shop/queues/q/ids/4/order-7",
      "/shop/queues/q/ids/45/#bffO4kx2J8hRfHO_XxDKZ34QtliqLmucROKASr69VnE",
    ]
  `)
})

test('a queue of format 1 is read, and its jobs continue', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, session, nowMs] = [app.queue('q'), await app.session(), group.clock.now()]
  await queue.pause()
  const jobs = [
    '{"at":0,"size":1,"id":"order-7","key":"k","state":"running","worker":"gone","attempts":1,"dataBytes":1}',
    '{"at":1,"size":1,"key":"k","delayMs":1000,"retry":{"attempts":2,"backoffMs":1,"maxBackoffMs":1}}',
    `{"at":2,"size":1,"state":"failed","attempts":15,"endedMs":${nowMs},"error":{"name":"Error","message":"no"},"progress":"Mg=="}`,
    `{"at":3,"size":1,"state":"done","attempts":1,"endedMs":${nowMs},"keepMs":9000,"resultBytes":1}`,
  ]
  await session
    .txn()
    .set(root, '{"format":1,"maxBytes":9000,"maxRunning":1,"isPaused":false}')
    .set(`${root}/usage`, '{"format":1,"running":{"gone":1},"starts":[],"claimed":0}')
    .create(layout.batch(batch), `{"format":1,"priority":3,"bytes":4,"jobs":[${jobs.join()}]}`)
    .create(layout.data(batch), Uint8Array.of(10, 11, 12, 13))
    .create(`${layout.data(batch)}-0.data`, Uint8Array.of(20))
    .create(`${layout.data(batch)}-3.result`, Uint8Array.of(33))
    .create(layout.id('order-7'), `${batch}-0`)
    .commit()

  expect(await queue.get('order-7')).toMatchObject({ state: 'running', priority: 3, data: 20 })
  expect(await queue.get(`${batch}-2`)).toMatchObject({ data: 12, progress: 50, attempts: 15 })
  expect(await queue.get(`${batch}-3`)).toMatchObject({ state: 'done', result: 33 })
  const seen: unknown[] = []
  queue.work(({ data, attempt }) => void seen.push([data, attempt]))
  await group.advance(19_000)
  expect(seen).toEqual([])
  await group.advance(2_000)
  expect(seen).toEqual([
    [20, 2],
    [11, 1],
  ])
  expect(await queue.counts()).toMatchObject({ failed: 1, done: 0, running: 0, maxBytes: 9_000 })
})

test('a compacted batch of format 1 is read, and its job can be retried', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, session] = [app.queue('q'), await app.session()]
  await queue.pause()
  const job = `{"at":7,"size":1,"state":"failed","endedMs":${group.clock.now()},"dataBytes":1}`
  await session
    .txn()
    .create(layout.batch(batch), `{"format":1,"priority":0,"bytes":0,"jobs":[${job}]}`)
    .create(`${layout.data(batch)}-7.data`, Uint8Array.of(17))
    .commit()

  expect(await queue.retry(`${batch}-7`)).toBe(true)
  expect(await queue.get(`${batch}-7`)).toMatchObject({ state: 'waiting', data: 17 })
})
