/** The examples of docs/recipes/queue-steps.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

interface Order {
  readonly item: string
}

test('an order is shipped if it is approved, and refunded if it is cancelled', async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await join(group.peer(1), '/shop', { clock: group.clock })
  const done: string[] = []
  const order = { item: 'book' }
  const pay = ({ item }: Order, id: string): string => (done.push(`pay ${item}`), `charge of ${id}`)
  const refund = (charge: string): number => done.push(`refund ${charge}`)
  const shipments = app.queue<Order>('shipments')
  shipments.work(({ data }) => done.push(`ship ${data.item}`))

  const orders = app.queue<Order>('orders')
  orders.work(async (job) => {
    const charge = await job.step('charge', () => pay(job.data, job.id), { retry: { attempts: 3 } })
    try {
      await Promise.race([
        job.waitFor('approved', { timeoutMs: 604_800_000 }),
        job.sleep('cool-off', 86_400_000),
      ])
      await job.run('ship', shipments, job.data)
    } catch (error) {
      await job.step('refund', () => refund(charge))
      throw error
    }
  })
  await orders.add(order, { id: 'order-7' })
  await orders.add({ item: 'pen' }, { id: 'order-8' })
  await group.advance(3_600_000)
  await orders.signal('order-7', 'approved', 'ada')
  await orders.cancel('order-8')
  await group.advance(604_800_000)

  expect(done.toSorted()).toEqual(['pay book', 'pay pen', 'refund charge of order-8', 'ship book'])
})

test('a step releases its connection after each attempt', async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await join(group.peer(1), '/shop', {
    clock: group.clock,
    onError: () => undefined,
  })
  let [bookCount, releaseCount] = [0, 0]
  const pool = { connect: () => Promise.resolve({ release: () => (releaseCount += 1) }) }
  const book: (client: unknown, data: unknown) => Promise<void> = () =>
    (bookCount += 1) === 1 ? Promise.reject(new Error('busy')) : Promise.resolve()

  app.queue('trips').work(async (job) => {
    await job.step('book', async () => {
      const client = await pool.connect()
      try {
        return await book(client, job.data)
      } finally {
        client.release()
      }
    })
  })
  await app.queue('trips').run('Oslo')

  expect([bookCount, releaseCount]).toEqual([2, 2])
})

test('an account books each deposit once, through a restart', async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await join(group.peer(1), '/shop', { clock: group.clock })

  const accounts = app.queue<number, number, { deposit: number; close: undefined }>('accounts')
  accounts.work(async (job) => {
    let balance = job.data
    for (let turn = 0; turn < 100; turn++) {
      const got = await job.waitFor(`turn ${turn}`, {
        signals: ['deposit', 'close'],
        timeoutMs: 86_400_000,
      })
      if (got.signal === 'close') return balance
      if (got.signal === 'deposit') balance += got.value
    }
    throw job.restart(balance)
  })
  await accounts.add(0, { id: 'ada', keepMs: 60_000 })
  await accounts.signal('ada', 'deposit', 20, { id: 'transfer-7' })
  for (let at = 0; at < 120; at++)
    await accounts.signal('ada', 'deposit', 1, { id: `transfer-${at}` })
  await accounts.signal('ada', 'close')
  await group.advance(5_000)

  expect((await accounts.get('ada'))?.result).toBe(139)
})
