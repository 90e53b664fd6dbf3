import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'
import { messagesOf } from './events-of.ts'

test('a topic that skips segments after many elections has no gap, before or after retention', async () => {
  await using group = await ensemble({ peers: 1 })
  const retention = { maxAgeMs: 30_000 }
  let { app } = await memberOf(group)
  const since = await app.topic('orders', retention).publish('first')
  for (let skip = 0; skip < 2; skip += 1) {
    await app.close()
    for (let count = 0; count < 20; count += 1) {
      group.crash(1)
      await (await group.restart(1)).ready()
    }
    app = (await memberOf(group)).app
    await (await app.topic('orders').subscribe()).return()
  }
  const topic = app.topic<string>('orders')
  await group.advance(25_000)

  const offset = await topic.publish('second')

  expect(Number(offset.split('-')[1])).toBeGreaterThan(2_000_000)
  const oldest = await topic.subscribe({ since: 'oldest' })
  expect(await messagesOf(oldest, 2)).toEqual(['first', 'second'])
  await group.advance(20_000)
  for (const from of [since, 'oldest']) {
    expect(await messagesOf(await topic.subscribe({ since: from }), 1)).toEqual(['second'])
  }
})
