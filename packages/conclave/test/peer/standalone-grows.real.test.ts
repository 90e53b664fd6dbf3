/** Makes a standalone peer the first member of an ensemble, over real sockets. Its data must stay. */
import { rmSync } from 'node:fs'
import type { OpenOptions, Peer } from 'conclave'
import { expect, test } from 'vitest'
import { rejectionOf } from '../local/scripted-host.ts'
import { ensembleOptions, openPeer } from '../workspace.ts'

const text = (data: Uint8Array): string => new TextDecoder().decode(data)
const patience = { timeoutMs: 15_000 }
/** A standalone peer takes no secret. */
const onLoopback = { secret: undefined }

type Listed = Exclude<OpenOptions['ensemble'], 'standalone'>

/** Writes a znode with a standalone peer in the directory of these options. */
async function runAlone(options: OpenOptions, path: string): Promise<void> {
  const peer = await openPeer({ ...options, ensemble: 'standalone' })
  const session = await peer.session(patience)
  await session.create(path, 'of the standalone peer')
  await peer.close()
}

async function read(peer: Peer, path: string): Promise<string> {
  const session = await peer.session(patience)
  return text((await session.get(path, { read: 'linearizable' })).data)
}

test('a standalone peer becomes the first member of an ensemble and keeps its data', async () => {
  const options = await ensembleOptions(3, onLoopback)
  const [first, ...others] = options as [OpenOptions, ...OpenOptions[]]
  const members = first.ensemble as Listed
  await runAlone(first, '/kept')
  const peer = await openPeer({ ...first, ensemble: members.slice(0, 1) })
  await peer.ready(patience)
  const newcomers = await Promise.all(others.map((one) => openPeer(one)))
  await Promise.all(newcomers.map((one) => one.ready(patience)))
  const { version } = await peer.reconfigure({ add: members.slice(1) })
  expect(version).toBe(2)
  // From now on every peer has the same options, and the first one can be missing.
  await peer.close()
  for (const one of newcomers) expect(await read(one, '/kept')).toBe('of the standalone peer')
  const again = await openPeer(first)
  await again.ready(patience)
  expect(again.status().members.map(({ id }) => id)).toEqual([1, 2, 3])
})

test('open refuses a list of several members for a standalone directory, and says how to add them', async () => {
  const [first] = (await ensembleOptions(3, onLoopback)) as [OpenOptions]
  await runAlone(first, '/kept')
  const error = await rejectionOf(openPeer(first))
  expect(error).toMatchObject({
    code: 'CONFIG_MISMATCH',
    message: expect.stringContaining('open it with only this peer in ensemble') as string,
  })
  const peer = await openPeer({ ...first, ensemble: 'standalone' })
  expect(await read(peer, '/kept')).toBe('of the standalone peer')
})

test('two directories of standalone peers are never merged', async () => {
  const [first, second] = (await ensembleOptions(2, onLoopback)) as [OpenOptions, OpenOptions]
  const members = first.ensemble as Listed
  await runAlone(first, '/first')
  await runAlone(second, '/second')
  const peer = await openPeer({ ...first, ensemble: members.slice(0, 1) })
  await peer.ready(patience)
  expect(await rejectionOf(openPeer(second))).toMatchObject({ code: 'CONFIG_MISMATCH' })
  const other = await openPeer({ ...second, ensemble: members.slice(1) })
  await other.ready(patience)
  const error = await rejectionOf(peer.reconfigure({ add: members.slice(1) }))
  expect(error).toMatchObject({ code: 'NEW_CONFIG_NO_QUORUM' })
  expect(await read(peer, '/first')).toBe('of the standalone peer')
  expect(await read(other, '/second')).toBe('of the standalone peer')
  // The remedy: an empty directory.
  await other.close()
  rmSync(second.dir, { recursive: true })
  const emptied = await openPeer(second)
  await emptied.ready(patience)
  expect(await read(emptied, '/first')).toBe('of the standalone peer')
})
