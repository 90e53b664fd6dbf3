/** Fencing tokens rise when an ensemble is restored, or replaced by a new one. */
import { join } from 'node:path'
import { open, share, type Peer } from 'conclave'
import { restore, type RestoreOptions } from 'conclave/backup'
import { Lock } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { minEpochOption } from '../../src/options/min-token.ts'
import { ensembleOptions, openPeer, temporaryFolder } from '../workspace.ts'
import { backupOf, streamOf } from './trees.ts'

const alone = { id: 1, ensemble: 'standalone' } as const
const fence = (700_000n << 32n) + 5n
const newDir = async (): Promise<string> => join(await temporaryFolder(), 'peer')

async function tokenAt(peer: Pick<Peer, 'session'>): Promise<bigint> {
  return new Lock(await peer.session(), '/lock').run(({ token }) => token)
}

/** Runs a new or a restored peer, and returns a token and a backup of it. */
async function lifeOf(backup?: Buffer, options?: Partial<RestoreOptions>) {
  const dir = await newDir()
  if (backup !== undefined) await restore(streamOf(backup), { ...alone, dir, ...options })
  const peer = await openPeer({ ...alone, dir, thread: 'inline' })
  const life = { token: await tokenAt(peer), backup: await backupOf(peer) }
  await peer.close()
  return life
}

test('a higher attempt gives higher tokens, also with an older file', async () => {
  const monday = await lifeOf()
  const first = await lifeOf(monday.backup)
  const second = await lifeOf(first.backup, { attempt: 2 })
  const third = await lifeOf(monday.backup, { attempt: 3 })

  expect(second.token).toBeGreaterThan(first.token)
  expect(third.token).toBeGreaterThan(second.token)
  expect((await lifeOf(monday.backup, { attempt: 100 })).token).toBeGreaterThan(third.token)
})

test('a restore continues above minToken, as another ensemble than one without it', async () => {
  const { backup } = await lifeOf()
  const idWith = async (minToken?: bigint): Promise<number> =>
    (await restore(streamOf(backup), { ...alone, dir: await newDir(), minToken })).ensembleId

  expect((await lifeOf(backup, { minToken: String(fence) })).token).toBeGreaterThan(fence)
  expect(await idWith(fence)).not.toBe(await idWith())
})

test('a standalone peer with minToken gives higher tokens, and the option can stay', async () => {
  const options = { ...alone, dir: await newDir(), minToken: fence }
  const shared = await share(options)
  onTestFinished(() => shared.close())
  const first = await new Lock(await shared.session(), '/lock').run(({ token }) => token)
  await shared.close()
  const second = await tokenAt(await openPeer({ ...options, thread: 'inline' }))

  expect(first).toBeGreaterThan(fence)
  expect(second >> 32n).toBe((first >> 32n) + 1n)
})

test('a peer that has data rises to minToken at its next election', async () => {
  const options = { ...alone, dir: await newDir(), thread: 'inline' } as const
  const before = await openPeer(options)
  expect(await tokenAt(before)).toBeLessThan(fence)
  await before.close()

  expect(await tokenAt(await openPeer({ ...options, minToken: fence }))).toBeGreaterThan(fence)
})

test.each([1, 3])('a new ensemble obeys a minToken that only peer %s has', async (id) => {
  const all = await ensembleOptions(3, { thread: 'inline' })
  const peers = await Promise.all(
    all.map((one) => openPeer(one.id === id ? { ...one, minToken: fence } : one)),
  )

  expect(await tokenAt(peers[1]!)).toBeGreaterThan(fence)
})

test.each([4_294_967_301, '4294967301', ' 4294967301\n', '4,294,967,301', '4294967301n'])(
  'minToken can be %j',
  (value) => expect(minEpochOption(value)).toBe(minEpochOption(4_294_967_301n)),
)

test.each([2n ** 53n, 2 ** 53 - 1, '9223372036854775807', -1, 1.5, '', '1:5', '4,29', '1e9', null])(
  'open and restore refuse the minToken %s',
  async (value) => {
    const options = { ...alone, dir: await newDir(), minToken: value as string }
    const refusal = {
      code: 'BAD_OPTION',
      message: expect.stringContaining('from 0 to 8921299908820991') as string,
    }

    await expect(open(options)).rejects.toMatchObject(refusal)
    await expect(restore('unread.backup', options)).rejects.toMatchObject(refusal)
  },
)
