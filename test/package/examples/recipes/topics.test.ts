/** The examples of docs/recipes/topics.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

interface RoomEvent {
  readonly room: string
  readonly text: string
}
interface Order {
  readonly id: number
}

test('a subscriber gets what is published after it has begun', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const stopping = new AbortController()
  const { signal } = stopping
  const show = (event: RoomEvent): void => stopping.abort(event)
  const reload = (): Promise<void> => Promise.reject(new Error('a gap'))

  const rooms = app.topic<RoomEvent>('rooms')
  const events = await rooms.subscribe({ signal })
  await rooms.publish({ room: 'lobby', text: 'Hello' })

  for await (const event of events) {
    if (event.type === 'message') show(event.message)
    else await reload() // a gap: messages may be missing
  }

  expect(signal.reason).toEqual({ room: 'lobby', text: 'Hello' })
})

test('a topic with a longer retention has its messages after the default age', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })

  const orders = app.topic<Order>('orders', { maxAgeMs: 86_400_000, maxBytes: 100_000_000 })

  await orders.publish({ id: 7 })
  await group.advance(20 * 60_000)
  const events = await orders.subscribe({ since: 'oldest' })
  expect((await events.next()).value).toMatchObject({ message: { id: 7 } })
})
