/** What operators' tools read of a workflow, and of a queue's groups. */
import { findWorkflow, surveyQueue, type Workflow } from '@conclave/recipes'
import { ensemble } from '@conclave/testing'
import { join } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'

const path = '/shop/queues/orders'
const hourMs = 3_600_000
const secret = 'the-reset-token'

async function shop() {
  const group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  onTestFinished(async () => {
    await app.close()
    await group.close()
  })
  const read = async (id = 'a', at = path): Promise<Workflow> => {
    await group.advance(2_000)
    const asked = { path: at, id, nowMs: group.clock.now() }
    return (await findWorkflow(await app.session(), asked, {}))!
  }
  const states = async (): Promise<string[]> =>
    (await read()).calls.map(({ name = '?', state }) => `${name} ${state}`)
  return { group, app, orders: app.queue('orders'), read, states }
}

test('sleeps and waits that end alone, and so have no entry for that, have their states and times', async () => {
  const { group, orders, read, states } = await shop()
  orders.work(async (job) => {
    await job.step('charge', () => secret)
    await job.sleep('short', hourMs)
    await job.sleep('long', 100 * hourMs)
    await job.waitFor('paid', { timeoutMs: hourMs })
    await job.waitFor('late', { timeoutMs: hourMs })
    await job.waitFor('last', { timeoutMs: 100 * hourMs })
  })
  await orders.add(secret, { id: 'a' })
  expect(await states()).toEqual(['charge done', 'short waiting'])
  await group.advance(hourMs)
  await orders.retry('a')
  expect((await states()).slice(1)).toEqual(['short done', 'long done', 'paid waiting'])
  await orders.signal('a', 'paid', secret)
  await orders.signal('a', 'unwanted', secret)
  await group.advance(hourMs + 1_000)

  const found = await read()

  expect((await states()).slice(3)).toEqual(['paid done', 'late timedOut', 'last waiting'])
  const hours = found.calls.map(
    ({ startedAt, endedAt }) => (Number(endedAt) - Number(startedAt)) / hourMs,
  )
  expect(hours.slice(1, 5).map(Math.round)).toEqual([1, 0, 0, 1])
  expect(found.signals).toMatchObject([{ isTaken: true }, { name: 'unwanted', isTaken: false }])
  expect(JSON.stringify(found)).not.toContain(secret)
})

test('a wait with the option signals names the signal that it has taken', async () => {
  const { orders, read } = await shop()
  orders.work(async (job) => {
    for (const name of ['first', 'second'])
      await job.waitFor(name, { signals: ['deposit', 'close'], timeoutMs: hourMs })
  })
  await orders.add(1, { id: 'a' })
  await orders.signal('a', 'deposit', 20, { id: 'transfer-7' })

  expect(await read()).toMatchObject({
    calls: [
      { state: 'done', signal: 'deposit' },
      { state: 'waiting', hasSignalList: true },
    ],
    signals: [{ name: 'deposit', id: 'transfer-7', isTaken: true }],
  })
})

test('a step is retrying, failed, and running again after a retry by hand', async () => {
  const { group, orders, read, states } = await shop()
  const { promise: mayEnd, resolve } = Promise.withResolvers<undefined>()
  onTestFinished(() => resolve(undefined))
  let isBroken = true
  const charge = () => (isBroken ? Promise.reject(new Error('declined')) : mayEnd)
  orders.work((job) => job.step('charge', charge, { retry: { attempts: 2, backoffMs: hourMs } }))
  await orders.add(1, { id: 'a' })
  expect((await read()).calls).toMatchObject([
    {
      state: 'retrying',
      attempts: 1,
      error: { message: 'declined' },
      dueAt: expect.any(Date) as Date,
    },
  ])

  await group.advance(2 * hourMs)
  expect((await read()).calls).toMatchObject([{ state: 'failed', attempts: 2 }])

  isBroken = false
  await orders.retry('a')
  expect(await states()).toEqual(['charge running'])
})

test('steps that wait for their retries side by side are all there', async () => {
  const { orders, states } = await shop()
  const fail = () => Promise.reject(new Error('down'))
  const retry = { attempts: 2, backoffMs: hourMs }
  orders.work((job) => Promise.all(['x', 'y'].map((name) => job.step(name, fail, { retry }))))
  await orders.add(1, { id: 'a' })

  expect(await states()).toEqual([expect.stringMatching(/^[xy] retrying$/), '? retrying'])
})

test('a parent has its children, also those that are gone, and a child has its parent', async () => {
  const { app, orders, read } = await shop()
  const parcels = app.queue<number>('parcels')
  parcels.work(
    ({ data, fatal, sleep }) => [secret, fatal('lost')][data] ?? sleep('customs', hourMs),
  )
  const jobs = [0, 1, 2].map((data) => ({ data, id: `p${data}` }))
  orders.work((job) => job.runAll('ship', parcels, jobs))
  await orders.add(1, { id: 'a' })

  const found = await read()

  expect(found.calls[0]?.children).toMatchObject({
    path: '/shop/queues/parcels',
    count: 3,
    added: [
      { id: undefined, state: 'done' },
      { id: 'p1', state: 'failed' },
      { id: 'p2', state: 'delayed', endedAt: undefined },
    ],
  })
  expect(JSON.stringify(found)).not.toContain(secret)
  expect((await read('p2', '/shop/queues/parcels')).parent).toEqual({ path, id: 'a' })
})

test('a survey has the 100 largest groups, and beyond them those with a pause or limits', async () => {
  const { group, app } = await shop()
  const orders = app.queue('orders', { perGroup: { maxRunning: 2 } })
  await orders.addAll(Array.from({ length: 300 }, (_, at) => ({ data: 1, group: `g${at % 150}` })))
  await orders.addAll([0, 0, hourMs].map((delayMs) => ({ data: 1, group: 'acme', delayMs })))
  await orders.pause({ group: 'idle' })
  await orders.setLimits({ maxRunning: 9 }, { group: 'vip' })
  await group.advance(30_000)

  const { groups } = (await surveyQueue(await app.session(), path, group.clock.now(), {}))!

  expect(groups).toHaveLength(102)
  expect([groups[0], ...groups.slice(100)]).toMatchObject([
    { name: 'acme', waiting: 2, delayed: 1, oldestWaitingMs: expect.closeTo(30_000, -3) as number },
    { name: 'idle', isPaused: true, limits: { maxRunning: 2 }, hasOwnLimits: false },
    { name: 'vip', isPaused: false, limits: { maxRunning: 9 }, hasOwnLimits: true },
  ])
})
