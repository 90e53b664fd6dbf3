import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { topicAt } from '../../src/topic/inspection.ts'
import { memberOf } from '../members-of.ts'
import { messagesOf, numbers, take } from './events-of.ts'

describe('the retention of a topic', () => {
  test('bounds its bytes, and a subscriber that is behind gets one gap and then the rest', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const topic = app.topic<[number, Uint8Array]>('orders', { maxBytes: 100_000 })
    const since = await topic.publish([-1, new Uint8Array()])
    for (const at of numbers(200)) await topic.publish([at, new Uint8Array(2_000)])
    await group.advance(100)

    // A process that gives no retention leaves it as it is.
    const reader = (await memberOf(group)).app.topic<[number]>('orders')
    const subscription = await reader.subscribe({ since })
    const size = await topicAt(await app.session(), topic.path)
    expect(size).toMatchObject({ maxBytes: 100_000, maxAgeMs: 600_000 })
    expect(size?.bytes).toBeGreaterThan(70_000)
    expect(size?.bytes).toBeLessThan(125_000)
    const count = size?.batchCount ?? 0
    const [gap, ...rest] = await messagesOf(subscription, 1 + count)
    expect(gap).toBe('gap: expired')
    expect((rest as [number][]).map(([at]) => at)).toEqual(numbers(200).slice(-count))
    expect(errors).toEqual([])
  })

  test('deletes by age, which is a gap only for who has missed a message', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const topic = app.topic<string>('orders', { maxAgeMs: 8_000 })
    const [first, last] = await Promise.all([topic.publish('a'), topic.publish('b')])
    await group.advance(7_900)
    expect(await topicAt(await app.session(), topic.path)).toMatchObject({ batchCount: 1 })
    await group.advance(7_000)
    expect(await topicAt(await app.session(), topic.path)).toMatchObject({ batchCount: 0 })
    await topic.publish('c')

    expect(await messagesOf(await topic.subscribe({ since: last }), 1)).toEqual(['c'])
    const [gap] = await take(await topic.subscribe({ since: first }), 1)
    expect(gap).toMatchObject({ type: 'gap', reason: 'expired' })
    expect(await messagesOf(await topic.subscribe({ since: gap?.offset }), 1)).toEqual(['c'])
  })

  test('deletes the topics of a process that has gone, and keeps one that has a subscriber', async () => {
    await using group = await ensemble({ peers: 1 })
    const [gone, { app, errors }] = [await memberOf(group), await memberOf(group)]
    await Promise.all(numbers(5).map((at) => gone.app.topic(`request/${at}`).publish(at)))
    await gone.app.close()
    const subscription = await app.topic('quiet').subscribe()
    await group.advance(25 * 60_000)

    expect(await (await app.session()).children('/shop/topics')).toEqual(['quiet'])
    await app.topic('quiet').publish('at last')
    expect(await messagesOf(subscription, 1)).toEqual(['at last'])
    expect(errors).toEqual([])
  })

  test('takes from the largest topic when all together are too large', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const session = await app.session()
    const sizes = { large: 200_000_000, small: 100_000_000 }
    for (const [name, bytes] of Object.entries(sizes)) {
      const topic = app.topic(name, { maxBytes: 250_000_000 })
      for (const at of numbers(9)) await topic.publish([at, new Uint8Array(at === 7 ? 300_000 : 0)])
      await group.advance(100)
      // The size that is noted in the sealed segment, in place of so many messages.
      const [sealed] = await session.children(topic.path)
      await session.set(`${topic.path}/${sealed}`, String(bytes))
    }
    await group.advance(61_000)

    expect(await topicAt(session, '/shop/topics/large')).toMatchObject({ batchCount: 1 })
    expect(await topicAt(session, '/shop/topics/small')).toMatchObject({ batchCount: 9 })
  })

  test('refuses a topic beyond the limit, and serves the others', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    await app.topic('first').publish(1)
    const txn = (await app.session()).txn()
    for (const at of numbers(4_095)) txn.create(`/shop/topics/${at}`)
    await txn.commit()

    await expect(app.topic('more').publish(1)).rejects.toThrow(/4096 topics, and the limit is 4096/)
    await expect(app.topic('more').subscribe()).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
    await expect(app.topic('first').publish(2)).resolves.toBeTypeOf('string')
  })
})
