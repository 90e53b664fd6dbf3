/** Socket.IO servers of the last release and of this version hear each other, as during a rollout. */
import { expect, test } from 'vitest'
import { nextEvent, socketIoReplicas, untilMet } from '../../support/socket-io-replicas.ts'
import { releasedProgram } from '../../system/acceptance/released-program.ts'
import type * as Entry from './stores-entry.ts'

type Answer = (value: unknown) => void

test('broadcasts and requests pass in both directions, also beside a new worker', async () => {
  const program = await releasedProgram('test/compat/released/stores-entry.ts')
  const version = (await import(program.href)) as typeof Entry
  const { start, errors } = await socketIoReplicas()
  const [old, current] = [await start({ version }), await start()]
  await untilMet(old, current, await start({ isWorker: true }))

  for (const [from, to] of [
    [old, current],
    [current, old],
  ] as const) {
    const client = await to.client({ auth: { user: 'ada' } })
    client.on('ask', (answer: Answer) => answer('yes'))
    to.io.on('count', (answer: Answer) => answer(1))
    const news = nextEvent(client, 'news')
    from.io.in(client.id ?? '').socketsJoin('room')
    from.io.to('room').emit('news', new Date(0), Buffer.from('ab'))

    expect(await news).toEqual([new Date(0).toJSON(), Buffer.from('ab')])
    expect(await from.io.to('room').timeout(50_000).emitWithAck('ask')).toEqual(['yes'])
    expect(await from.io.serverSideEmitWithAck('count')).toEqual([1])
    expect(await from.io.in('room').fetchSockets()).toMatchObject([
      { id: client.id, handshake: { auth: { user: 'ada' } } },
    ])
    const left = nextEvent(client, 'disconnect')
    from.io.in('room').disconnectSockets()
    await left
  }
  expect(errors).toEqual([])
})

test('a server of the last release gets a burst of paced direct replies', async () => {
  const program = await releasedProgram('test/compat/released/stores-entry.ts')
  const version = (await import(program.href)) as typeof Entry
  const { start, errors } = await socketIoReplicas({ direct: true })
  const [old, current] = [await start({ version }), await start()]
  current.io.on('connection', (socket) => (socket.data = Buffer.alloc(1024 * 1024)))
  await current.client()
  await untilMet(old, current)
  const fetches = Array.from({ length: 5 }, async () => (await old.io.fetchSockets()).length)

  expect([await Promise.all(fetches), errors]).toEqual([[1, 1, 1, 1, 1], []])
})
