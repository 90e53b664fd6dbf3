/** The stored format is for ever. These znodes are written out, so that a change of the code cannot change them too. */
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { QueueLayout } from '../../src/queue/format/layout.ts'
import { memberOf } from '../members-of.ts'
import { createInFormat1 } from './helpers.ts'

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

test('the fence and the window of a group are read', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, session] = [app.queue('q'), await app.session()]
  await queue.add(1, { group: 'a' })
  const perGroup = '{"maxRunning":2,"rate":{"limit":2,"windowMs":5000}}'
  const starts = `[[${group.clock.now()},1]]`
  await session
    .txn()
    .set(root, `{"format":2,"maxBytes":9000,"perGroup":${perGroup},"isPaused":false}`)
    .create(`${root}/jobs/lane-1`)
    .create(`${root}/jobs/lane-1/fence-7`)
    .create(
      `${root}/jobs/lane-1/starts-a`,
      `{"format":1,"group":"a","starts":${starts},"claimed":1,"withinMs":79}`,
    )
    .commit()

  const seen: unknown[] = []
  queue.work((job) => void seen.push(job.group))
  await group.advance(4_900)
  expect(seen).toEqual([])
  await group.advance(200)
  expect(seen).toEqual(['a'])
  expect(await session.children(`${root}/jobs/lane-1`)).toEqual(['fence-8', 'starts-a'])
})

test('a queue of format 1 is read, and its jobs continue', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, session, nowMs] = [app.queue('q'), await app.session(), group.clock.now()]
  await createInFormat1(app)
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
    [20, 1],
    [11, 1],
  ])
  expect(await queue.counts()).toMatchObject({ failed: 1, done: 0, running: 0, maxBytes: 9_000 })
})

test.each(['add', 'pause', 'remove'] as const)(
  '%s() raises format 1, but no read does',
  async (call) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const [queue, session] = [app.queue('q'), await app.session()]
    const rootText = async () => new TextDecoder().decode((await session.get(root)).data)
    await createInFormat1(app)
    await Promise.all([queue.counts(), queue.list(), queue.get('a')])
    expect(await rootText()).toContain('"format":1')
    await (call === 'pause' ? queue.pause() : queue[call]('a'))
    expect(await rootText()).toContain('"format":2')
  },
)

test('a compacted batch of format 1 is read, and its job can be retried', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, session] = [app.queue('q'), await app.session()]
  await createInFormat1(app)
  const job = `{"at":7,"size":1,"state":"failed","endedMs":${group.clock.now()},"dataBytes":1}`
  await session
    .txn()
    .create(layout.batch(batch), `{"format":1,"priority":0,"bytes":0,"jobs":[${job}]}`)
    .create(`${layout.data(batch)}-7.data`, Uint8Array.of(17))
    .commit()

  expect(await queue.retry(`${batch}-7`)).toBe(true)
  expect(await queue.get(`${batch}-7`)).toMatchObject({ state: 'waiting', data: 17 })
})

test('a queue of format 2 is read, with its history, its hooks and its stopped workers', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, session, nowMs] = [app.queue('q'), await app.session(), group.clock.now()]
  await queue.pause()
  const failure = `"state":"failed","attempts":2,"endedMs":${nowMs},"error":{"name":"Error","message":"no"}`
  const jobs = [
    '{"at":0,"size":1,"state":"running","worker":"w","attempts":1,"gone":{"worker":"w","sinceMs":0}}',
    `{"at":1,"size":1,"formerId":"order-6",${failure},"hook":"due","dueMs":0,"hookAttempts":1}`,
    `{"at":2,"size":1,${failure},"hook":"done","expiryMs":${nowMs + 5_000}}`,
    '{"at":3,"size":1,"id":"order-7","state":"running","worker":"w","attempts":1,"fate":"removed","keepsId":true}',
  ]
  const text = `{"format":1,"priority":0,"bytes":4,"jobs":[${jobs.join()}]}`
  await session.set(
    root,
    '{"format":2,"maxBytes":9000,"keep":{"ms":9000},"isPaused":false,"lifted":["rate"]}',
  )
  await session.create(layout.batch(batch), text, { parents: true })
  await session.create(layout.data(batch), Uint8Array.of(10, 11, 12, 13), { parents: true })
  await session.create(layout.id('order-7'), `${batch}-3`, { parents: true })

  const seen: unknown[] = []
  queue.work(({ data, attempt }) => void seen.push([data, attempt]), {
    onFailed: ({ id, attempt }, { message }) => seen.push([id, attempt, message]),
  })
  await group.advance(6_000)
  expect(seen).toHaveLength(2)
  expect(seen).toEqual(
    expect.arrayContaining([
      [10, 1],
      ['order-6', 2, 'no'],
    ]),
  )
  expect(await queue.counts()).toMatchObject({ failed: 1, done: 1, running: 0 })
  expect(await session.exists(layout.id('order-7'))).toBeUndefined()
})
