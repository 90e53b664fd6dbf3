/** Replicas of 0.4.0 or 0.5.0 and of this version share their stores, as during a rollout. */
import { promisify } from 'node:util'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'
import { moveTo } from '../../support/socket-io-moves.ts'
import { nextEvent, socketIoReplicas, untilMet } from '../../support/socket-io-replicas.ts'
import { storedText } from '../../support/stored-text.ts'
import { releasedProgram } from '../../system/acceptance/released-program.ts'
import * as current from './stores-entry.ts'

const program = await releasedProgram('test/compat/released/stores-entry.ts', '108b8216')
const released = (await import(program.href)) as typeof current
const laterProgram = await releasedProgram('test/compat/released/stores-entry.ts', 'e714c01c')
const later = (await import(laterProgram.href)) as typeof current

test('hashKeys takes effect when the last replica of 0.4.0 has left', async () => {
  await using group = await ensemble({ peers: 1 })
  const start = async (version: typeof current, options: object) => {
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
  const [old, next] = [await start(released, {}), await start(current, { hashKeys: true })]
  await next.visit('early')
  expect(await old.visit('early')).toEqual([2, 2, 2])
  await old.app.close()
  await group.advance(100)

  await next.visit('a-credential')
  expect(await next.visit('early')).toEqual([3, 3, 3])
  expect(await storedText(next.app)).not.toContain('a-credential')
})

test.each([
  ['0.4.0', released, current],
  ['this version', current, released],
  ['0.5.0', later, current],
  ['the successor of 0.5.0', current, later],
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

test('a Socket.IO client recovers the broadcasts of a server of 0.4.0, which ignores the new messages', async () => {
  const { start, errors } = await socketIoReplicas()
  const options = { connectionStateRecovery: {} }
  const [old, one, other] = [
    await start({ version: released }),
    await start(options),
    await start(options),
  ]
  await untilMet(old, one, other)
  const [client, ofOld] = [await one.client({ reconnection: false }), await old.client()]
  one.io.emit('first', 1)
  const [plain] = await Promise.all([nextEvent(ofOld, 'first'), nextEvent(client, 'first')])
  await Promise.all([nextEvent(client, 'disconnect'), one.io.close()])
  old.io.emit('missed', 2)
  await old.io.fetchSockets()
  const [missed] = await Promise.all([nextEvent(client, 'missed'), moveTo(other, client)])

  expect([plain, missed[0], client.recovered, errors]).toEqual([[1], 2, true, []])
})
