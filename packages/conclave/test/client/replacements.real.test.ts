/** What becomes of a client's session and locks when its replicas stop, crash and are replaced. */
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { Prober } from '@conclave/net'
import { createFlags } from '@conclave/zookeeper'
import type { Peer } from 'conclave'
import { connectToService } from 'conclave/recipes'
import { expect, test, vi } from 'vitest'
import { Driver } from '../../src/peer/driver/driver.ts'
import { atOnce, Replicas, secret } from '../discovery/replicas.ts'
import { temporaryFolder } from '../workspace.ts'
import { WireClient } from '../zookeeper/wire-client.ts'
import { create, get } from '../zookeeper/wire-requests.ts'
import { joined, newService, portOf } from './service.ts'

const inline = { thread: 'inline' } as const

test.each([1, 3])(
  'a rollout of %i replicas costs clients no session and no write',
  async (count) => {
    const { client, add } = await newService()
    const peers = await Promise.all(Array.from({ length: count }, () => add()))
    const sessions = await Promise.all(Array.from({ length: 8 }, () => connectToService(client)))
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

test('a client learns of a new replica from its own, without a lookup', async () => {
  const { add } = await newService()
  const first = await add()
  const addresses = [`127.0.0.1:${portOf(first)}`]
  await using session = await connectToService({
    ensemble: { discover: () => addresses.splice(0) },
    secret,
  })
  await session.create('/held', '', { mode: 'ephemeral' })
  await add()

  const closing = first.close()
  // The client must not ask the stopping replica for the way either.
  // The close is sent to the peer's thread in a batch, which takes two turns.
  for (let turn = 0; turn < 2; turn += 1) await new Promise((resolve) => setImmediate(resolve))
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_000)
  await closing

  expect((await session.set('/held', '')).version).toBe(1)
})

test('a client keeps its session when its replica crashes', async () => {
  const replicas = new Replicas()
  const [first] = await replicas.add(3)
  await using session = await connectToService({
    ensemble: [`127.0.0.1:${portOf(first!.peer)}`],
    secret,
  })
  await session.create('/held', '', { mode: 'ephemeral' })

  await replicas.remove(first!, atOnce)

  expect((await session.get('/held', { read: 'linearizable' })).stat.ephemeralOwner).toBe(
    session.id,
  )
})

/** Connects a client that creates /asked, and leaves more replies unread than its connection holds. */
async function stalledOn(peer: Peer): Promise<WireClient> {
  const entry = await new Prober({ secret }).enter({ host: '127.0.0.1', port: portOf(peer) })
  const stalled = new WireClient((entry as { socket: Socket }).socket.resume())
  await stalled.greet({ timeoutMs: 40_000 })
  await create(stalled, '/large', { data: new Uint8Array(900_000), flags: createFlags.ephemeral })
  stalled.pause()
  const asked = stalled.inOnePiece(() => [
    create(stalled, '/asked'),
    ...Array.from({ length: 100 }, () => get(stalled, '/large')),
  ])
  void Promise.allSettled(asked)
  return stalled
}

test('a stopping replica does not wait for a client that reads no replies', async () => {
  const { add } = await newService()
  const [first, second] = [await add(), await add()]
  const stalled = await stalledOn(first)
  await using session = await second.session()
  await expect.poll(() => session.exists('/asked')).toBeTruthy()

  await first.close({ timeoutMs: Infinity })

  expect(await session.exists('/large', { read: 'linearizable' })).toBeTruthy()
  stalled.destroy()
})

test('a client that cannot be drained leaves a short close time for its hand-over', async () => {
  const peer = await (await newService(inline)).add()
  const stalled = await stalledOn(peer)
  const session = await peer.session()
  await expect.poll(() => session.exists('/asked')).toBeTruthy()
  await session.close()
  using handOver = vi.spyOn(Driver.prototype, 'handOver')
  using stop = vi.spyOn(Driver.prototype, 'stop')

  await peer.close({ timeoutMs: 900 })

  stalled.destroy()
  expect(handOver).toHaveBeenCalledBefore(stop)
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

test('a client does not leave for another ensemble at a stale address while its own restarts', async () => {
  const [ours, theirs] = [await newService(inline), await newService(inline)]
  const dir = await temporaryFolder()
  const [first, stranger] = await Promise.all([ours.add({ dir }), theirs.add()])
  const listen = { host: '127.0.0.1', port: portOf(first) }
  const discover = vi.fn(() => [`127.0.0.1:${listen.port}`])
  await using session = await connectToService(
    { ensemble: { discover }, secret },
    { sessionTimeoutMs: 40_000 },
  )
  await session.create('/held', '', { mode: 'ephemeral' })

  discover.mockClear().mockReturnValue([`127.0.0.1:${portOf(stranger)}`])
  await first.close(atOnce)
  await expect.poll(() => discover).toHaveBeenCalled()
  await ours.add({ dir, listen })

  expect((await session.set('/held', '', { timeoutMs: 20_000 })).version).toBe(1)
})
