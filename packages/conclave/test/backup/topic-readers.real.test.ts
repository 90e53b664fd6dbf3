/** Reading a topic needs no right to write, even when opening it would normally repair or refresh its znodes. */
import { join as joinPaths } from 'node:path'
import type { Peer } from 'conclave'
import { dump, load, restore } from 'conclave/backup'
import { followTopic } from 'conclave/internal'
import { join } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'
import { backupOf, streamOf } from './trees.ts'

const alone = { id: 1, ensemble: 'standalone', thread: 'inline' } as const
const access = {
  auth: [{ scheme: 'digest', proof: 'shop:the password of the shop' }],
  acl: [
    { scheme: 'auth', id: '', permissions: 'all' },
    { scheme: 'world', id: 'anyone', permissions: 'r' },
  ],
} as const
/** Seals a segment after eight batches. */
const retention = { maxBytes: 1_048_576 }

async function publish(peer: Peer, numbers: readonly number[]): Promise<void> {
  await using app = await join(peer, '/shop', access)
  for (const number of numbers)
    await app.topic('orders', retention).publish([number, 'x'.repeat(20_000)])
}

async function readerOf(peer: Peer): Promise<(count: number) => Promise<unknown[]>> {
  const session = await peer.session()
  onTestFinished(() => session.close())
  const events = await followTopic<[number]>(session, '/shop/topics/orders', { since: 'oldest' })
  return async (count) => {
    const seen: unknown[] = []
    while (seen.length < count) {
      const { value } = await events.next()
      seen.push(value?.type === 'message' ? value.message[0] : value)
    }
    return seen
  }
}

test.each(['a restore', 'a load'])('a reader gets all messages after %s', async (move) => {
  const folder = await temporaryFolder()
  const [former, dir] = [
    await openPeer({ ...alone, dir: joinPaths(folder, 'a') }),
    joinPaths(folder, 'b'),
  ]
  const numbers = Array.from({ length: 20 }, (_, at) => at)
  await publish(former, numbers)
  if (move === 'a restore')
    await restore(streamOf(await backupOf(former)), { id: 1, ensemble: 'standalone', dir })
  const peer = await openPeer({ ...alone, dir })
  if (move === 'a load') {
    const [from, to] = [await former.session(), await peer.session()]
    for (const session of [from, to]) await session.authenticate('digest', access.auth[0].proof)
    await load(to, dump(from, '/shop'))
  }

  const read = await readerOf(peer)
  expect(await read(20)).toEqual(numbers)
  await publish(peer, [20])
  expect(await read(1)).toEqual([20])
})

test('a reader follows a topic whose newest segment is empty', async () => {
  const peer = await openPeer({ ...alone, dir: await temporaryFolder() })
  await using app = await join(peer, '/shop', access)
  await app.topic('orders').subscribe()

  const read = await readerOf(peer)
  await publish(peer, [1])
  expect(await read(1)).toEqual([1])
})
