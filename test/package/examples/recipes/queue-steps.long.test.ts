/** The examples of docs/recipes/queue-steps.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

interface Order {
  readonly item: string
}

test.each([
  { isApproved: true, last: 'ship book for ada' },
  { isApproved: false, last: 'refund charge of order-7' },
])('an order is charged once, and ends with: $last', async ({ isApproved, last }) => {
  await using group = await ensemble({ peers: 1 })
  await using app = await join(group.peer(1), '/shop', { clock: group.clock })
  const done: string[] = []
  const order = { item: 'book' }
  const pay = ({ item }: Order, id: string): string => (done.push(`pay ${item}`), `charge of ${id}`)
  const refund = (charge: string): number => done.push(`refund ${charge}`)
  const ship = ({ item }: Order, by: string): number => done.push(`ship ${item} for ${by}`)

  const orders = app.queue<Order>('orders')
  orders.work(async (job) => {
    const charge = await job.step('charge', () => pay(job.data, job.id))
    await job.sleep('cool-off', 3_600_000)
    const approval = await job.waitFor<string>('approved', { timeoutMs: 604_800_000 })
    if (approval.timedOut) await job.step('refund', () => refund(charge))
    else await job.step('ship', () => ship(job.data, approval.value))
  })
  await orders.add(order, { id: 'order-7' })
  await group.advance(7_200_000)
  expect(done).toEqual(['pay book'])
  if (isApproved) {
    await orders.signal('order-7', 'approved', 'ada')
  }
  await group.advance(604_800_000)

  expect(done).toEqual(['pay book', last])
})
