import { join, Partitioner, Schedule, Value } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'

/** Fails to report an error, as a program does whose own logger is broken. */
const broken: readonly (() => unknown)[] = [
  () => {
    throw new Error('no space left')
  },
  async () => Promise.reject(new Error('no connection')),
]

test.each(broken)('a job and a partition continue if onError fails (%#)', async (onError) => {
  await using group = await ensemble({ peers: 1 })
  const session = await group.peer(1).session()
  const options = { clock: group.clock, onError }
  const counts = { job: 0, partition: 0, leader: 0 }
  const fail = (name: keyof typeof counts): never => {
    counts[name] += 1
    throw new Error('the function has failed')
  }
  const { signal } = new AbortController()
  const job = new Schedule(session, '/job', { everyMs: 5_000 }, options)
  const partitioner = new Partitioner(session, '/shards', { count: 1, ...options })
  job.run(() => fail('job'), signal).catch(() => undefined)
  partitioner.run(async () => fail('partition'), signal).catch(() => undefined)
  const app = await join(group.peer(1), '/app', options)
  app.lead('poller', () => fail('leader'))
  await group.advance(20_000)

  expect(Math.min(...Object.values(counts))).toBeGreaterThan(2)
})

test.each(broken)('a value is followed further if onInvalid fails (%#)', async (onInvalid) => {
  await using group = await ensemble({ peers: 1 })
  const session = await group.peer(1).session()
  const value = new Value(session, '/rate', { initial: 1, clock: group.clock, onInvalid })
  await value.ready()
  await session.create('/rate', 'many')
  await group.advance(50)
  await session.set('/rate', '3')
  await group.advance(50)

  expect(value.current).toBe(3)
  await value.close()
})
