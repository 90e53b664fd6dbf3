import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'
import { seededEntropy } from '../seeded-entropy.ts'

test('a worker that commits without a pause keeps no other from adding, or from giving back its share of maxRunning', async () => {
  await using group = await ensemble({ peers: 3, seed: 1 })
  const counts = [0, 0, 0]
  const errors: unknown[] = []
  const options = { clock: group.clock, onError: (error: unknown) => errors.push(error) }
  const apps = await Promise.all(
    [1, 2, 3].map((id) =>
      join(group.peer(id), '/shop', { ...options, entropy: seededEntropy(id) }),
    ),
  )
  const queues = apps.map((app) => app.queue('q', { maxRunning: 3 }))
  await queues[0]!.addAll(Array.from({ length: 1_000 }, (_, data) => ({ data })))
  for (const [at, queue] of queues.entries())
    queue.work(() => (counts[at]! += 1), { concurrency: 1 })

  const waitsMs: number[] = []
  for (let round = 0; round < 10; round += 1) {
    for (const queue of queues) {
      const startMs = group.clock.now()
      await queue.add(0)
      waitsMs.push(group.clock.now() - startMs)
    }
    await group.advance(20)
  }
  expect(Math.max(...waitsMs)).toBeLessThan(100)
  expect(Math.min(...counts)).toBeGreaterThan(10)
  expect(errors).toEqual([])
})

test('a burst of adds that fills the write queue costs the worker of that app no result', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue('q')
  let burst: Promise<unknown> | undefined
  queue.work(() => {
    const adds = Array.from({ length: 100_001 }, () => app.queue('other').add(0, { id: 'same' }))
    burst = Promise.allSettled(adds)
    return 'kept'
  })
  const result = queue.run(1)
  await group.advance(2_000)
  await burst
  expect(await result).toBe('kept')
  expect(errors).toEqual([])
})
