/** ZooKeeper clients on an ensemble that changes its leader. */
import { readGetDataResponse } from '@conclave/zookeeper'
import { expect, test } from 'vitest'
import { WireClient } from './wire-client.ts'
import { create, exists, get, set, sync, textOf } from './wire-requests.ts'
import { ensembleOptions, freePorts, openPeer } from '../workspace.ts'

test('a session and its connection survive a change of leader', async () => {
  const ports = await freePorts(3)
  // A peer closes its connections after this long without a leader, and an election waits for several writes to the disk.
  const options = await ensembleOptions(3, { timing: { silentPeerMs: 20_000 } })
  const peers = await Promise.all(
    options.map((one, index) => openPeer({ ...one, zookeeper: { port: ports[index] ?? 0 } })),
  )
  await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
  const leader = peers.findIndex(({ role }) => role === 'leader')
  const [first = 0, second = 0] = [0, 1, 2].filter((index) => index !== leader)
  const { client: a } = await WireClient.open(ports[first] ?? 0)
  const { client: b } = await WireClient.open(ports[second] ?? 0)
  await create(a, '/e', { flags: 1 })
  await sync(b)
  await exists(b, '/e', true)

  const writes = Array.from({ length: 20 }, (_, value) => set(a, '/e', String(value)))
  await peers[leader]!.close()
  const errors = (await Promise.all(writes)).map(({ error }) => error)

  expect(errors).toEqual(Array.from({ length: 20 }, () => 0))
  await sync(b)
  const { data, stat } = readGetDataResponse((await get(b, '/e')).body)
  expect([textOf(data), stat.version]).toEqual(['19', 20])
  expect(a.log).not.toContain('closed')
  // After the replies to `sync` and `exists`. The watch fires once, for the first change.
  expect(b.log.slice(2, 3)).toEqual(['changed /e'])
  expect(b.log.filter((word) => word === 'changed /e')).toHaveLength(1)
})
