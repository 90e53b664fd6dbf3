/** The counts of a limiter with `exact: false` outlast the retention of its topic. Times are virtual. */
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'

test('a new process counts each take of a long window once, after short windows have filled the topic', async () => {
  await using group = await ensemble({ peers: 1 })
  const errors: unknown[] = []
  const start = async () => {
    const app = await join(group.peer(1), '/shop', {
      clock: group.clock,
      onError: (error) => errors.push(error),
    })
    const limiterOf = (limit: number, perMs: number) =>
      app.limiterOfAdapter('l', { limit, perMs, exact: false })
    const daily = limiterOf(200, 86_400_000)
    await daily.ready()
    return { app, daily, brief: limiterOf(5, 12_000) }
  }
  const old = [await start(), await start()]
  for (let round = 0; round < 65; round += 1) {
    for (const [index, { daily, brief }] of old.entries()) {
      const keyOf = (at: number): string => `${round}-${index}-${at}`.padEnd(96, 'x')
      const takes = Array.from({ length: 1_000 }, (_, at) => brief.take(keyOf(at)))
      await Promise.all([daily.take('ada'), ...takes])
    }
    await group.advance(250)
  }
  for (const { app } of old) await app.close()
  const { app, daily } = await start()

  expect((await daily.peek('ada')).remaining).toBe(70)
  const oldest = await (await app.topic('limiter:l').subscribe({ since: 'oldest' })).next()
  expect(oldest.value, 'the first messages are gone').not.toHaveProperty('message.1', 1)
  expect(errors).toEqual([])
})
