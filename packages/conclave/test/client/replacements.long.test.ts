/** What becomes of a client's session and locks when its replicas stop, crash and are replaced. */
import { once } from 'node:events'
import { connect } from 'conclave'
import { expect, test } from 'vitest'
import { atOnce, Replicas, secret } from '../discovery/replicas.ts'
import { joined, newService, portOf } from './service.ts'

test.each([1, 3])(
  'a rollout of %i replicas costs clients no session and no write',
  async (count) => {
    const { client, add } = await newService()
    const peers = await Promise.all(Array.from({ length: count }, () => add()))
    const sessions = await Promise.all(Array.from({ length: 8 }, () => connect(client)))
    const over = new AbortController()
    const writing = sessions.map(async (session, at) => {
      await session.create(`/${at}`, '', { mode: 'ephemeral' })
      let written = 0
      for (; !over.signal.aborted; written += 1) await session.set(`/${at}`, '')
      return (await session.get(`/${at}`)).stat.version - written
    })
    const settled = Promise.allSettled(writing)

    for (const peer of peers) {
      await add()
      await peer.close()
    }
    over.abort()

    expect(await settled).toEqual(sessions.map(() => ({ status: 'fulfilled', value: 0 })))
    await Promise.all(sessions.map((session) => session.close()))
  },
)

test('a client learns of new replicas from its own, and needs no further lookup after a crash', async () => {
  const replicas = new Replicas()
  const [first] = await replicas.add(3)
  let lookupCount = 0
  const discover = (): string[] =>
    ++lookupCount === 1 ? [`127.0.0.1:${first!.options.listen!.port!}`] : []
  await using session = await connect({ ensemble: { discover }, secret })
  await session.create('/held', '', { mode: 'ephemeral' })

  await replicas.remove(first!, atOnce)

  expect((await session.get('/held', { read: 'linearizable' })).stat.ephemeralOwner).toBe(
    session.id,
  )
})

test('after a stop of all replicas, nobody gets a lock before its client knows of the loss', async () => {
  const { client, add } = await newService()
  const first = await add()
  // This client cannot find the next replica, so only its own clock tells it.
  const ensemble = [`127.0.0.1:${portOf(first)}`]
  const cutOff = await joined({ ...client, ensemble })
  const held = await new Promise<AbortSignal>((resolve) => {
    cutOff
      .lock('l', ({ signal }) => (resolve(signal), once(signal, 'abort')))
      .catch(() => undefined)
  })
  const other = await joined(client)

  await first.close()
  await add()

  expect(await other.lock('l', () => held.aborted)).toBe(true)
})
