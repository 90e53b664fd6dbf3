/** Replicas of the last release and of this version share their stores, as during a rollout. */
import { promisify } from 'node:util'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'
import { moveTo } from '../../support/socket-io-moves.ts'
import { nextEvent, socketIoReplicas, untilMet } from '../../support/socket-io-replicas.ts'
import { storedText } from '../../support/stored-text.ts'
import { releasedProgram } from '../../system/acceptance/released-program.ts'
import * as current from './stores-entry.ts'

const program = await releasedProgram('test/compat/released/stores-entry.ts')
const released = (await import(program.href)) as typeof current

test('with hashKeys, both versions share sessions and limits, and neither stores a key in plain', async () => {
  await using group = await ensemble({ peers: 1 })
  const start = async (version: typeof current) => {
    const options = { hashKeys: true }
    const app = await version.join(group.peer(1), '/shop', { clock: group.clock })
    const store = version.fastifySessionStore(app, 'sessions', options)
    const limits = [true, false].map((exact) =>
      version.expressRateLimitStore(app, `${exact}`, { ...options, exact }),
    )
    for (const limit of limits) limit.init({ limit: 9, windowMs: 60_000 })
    await group.advance(100)
    const visit = async (id: string): Promise<number[]> => {
      const before = (await promisify(store.get.bind(store))(id)) as { count: number } | null
      const count = (before?.count ?? 0) + 1
      await promisify(store.set.bind(store))(id, { count })
      const hits = await Promise.all(limits.map((limit) => limit.increment(id)))
      await group.advance(100)
      return [count, ...hits.map(({ totalHits }) => totalHits)]
    }
    return { app, visit }
  }
  const [old, next] = [await start(released), await start(current)]
  expect(await old.visit('a-credential')).toEqual([1, 1, 1])
  expect(await next.visit('a-credential')).toEqual([2, 2, 2])
  expect(await old.visit('a-credential')).toEqual([3, 3, 3])
  expect(await storedText(next.app)).not.toContain('a-credential')
})

test.each([
  ['the last release', released, current],
  ['this version', current, released],
])('the other version sweeps and counts what %s has written', async (_, writer, sweeper) => {
  await using group = await ensemble({ peers: 1 })
  const options = { clock: group.clock }
  const [gone, app] = [
    await writer.join(group.peer(1), '/shop', options),
    await sweeper.join(group.peer(1), '/shop', options),
  ]
  await app.map('m').set('lasting', 1, { ttlMs: 3_600_000 })
  await gone.map('m').set('brief', 1, { ttlMs: 1_000 })
  await gone.close()
  await group.advance(35_000)

  expect(await app.stores()).toMatchObject([{ keyCount: 1 }])
})

test.each([
  ['the last release', released, current],
  ['this version', current, released],
])('a Socket.IO client of %s recovers at the other version', async (_, first, second) => {
  const { start, errors } = await socketIoReplicas()
  const options = { connectionStateRecovery: {} }
  const [one, other] = [
    await start({ ...options, version: first }),
    await start({ ...options, version: second }),
  ]
  await untilMet(one, other)
  const client = await one.client({ reconnection: false })
  one.io.emit('first', 1)
  await nextEvent(client, 'first')
  await Promise.all([nextEvent(client, 'disconnect'), one.io.close()])
  other.io.emit('missed', 2)
  await other.io.fetchSockets()
  const [missed] = await Promise.all([nextEvent(client, 'missed'), moveTo(other, client)])

  expect([missed[0], client.recovered, errors]).toEqual([2, true, []])
})
