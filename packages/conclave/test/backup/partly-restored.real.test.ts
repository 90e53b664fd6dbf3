/** Ensembles of which only some peers were restored, or each from another file or with other options. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { restore } from 'conclave/backup'
import type { OpenOptions, Peer } from 'conclave'
import { expect, test, vi } from 'vitest'
import { rejectionOf } from '../local/scripted-host.ts'
import { ensembleOptions, openPeer, temporaryFolder } from '../workspace.ts'
import { backupOf, streamOf } from './trees.ts'

/** Returns a backup whose only znode of an application is `/<name>`. */
async function backupWith(name: string): Promise<Buffer> {
  const dir = join(await temporaryFolder(), 'old')
  const peer = await openPeer({ id: 1, dir, ensemble: 'standalone', thread: 'inline' })
  const session = await peer.session()
  await session.create(`/${name}`, 'x')
  const backup = await backupOf(peer)
  await peer.close()
  return backup
}

async function restoreAll(
  backup: Buffer,
  all: readonly OpenOptions[],
  attempt = 1,
): Promise<readonly number[]> {
  const zxids: number[] = []
  for (const { id, dir, ensemble } of all) {
    zxids.push((await restore(streamOf(backup), { id, dir, ensemble, attempt })).zxid)
  }
  return zxids
}

async function openAll(all: readonly OpenOptions[]): Promise<readonly Peer[]> {
  const peers = await Promise.all(all.map(openPeer))
  await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
  return peers
}

/** Returns the names at the root, as the peer reads them after a round of its quorum. */
async function namesAt(peer: Peer): Promise<readonly string[]> {
  const session = await peer.session()
  await session.sync()
  return session.children('/')
}

test('one restored peer and two empty ones wait, and say that one backup belongs on every peer', async () => {
  const options = await ensembleOptions(3, { thread: 'inline' })
  const backup = await backupWith('kept')
  await restoreAll(backup, options.slice(0, 1))
  const peers = await Promise.all(options.map(openPeer))
  const remedy =
    /voters 2, 3 are corrupt, empty or newly restored.*: close all peers, back up the directory of a peer/
  await vi.waitFor(() => {
    for (const peer of peers) expect(peer.status().reason).toMatch(remedy)
  }, 60_000)

  await Promise.all(peers.map((peer) => peer.close()))
  const folder = await temporaryFolder()
  const others = options.slice(1).map((one) => ({ ...one, dir: join(folder, String(one.id)) }))
  await restoreAll(backup, others)
  const [first] = await openAll([options[0]!, ...others])
  expect(await namesAt(first!)).toEqual(['kept', 'zookeeper'])
})

test('two restored peers give their data to an empty one, and then it is a member like them', async () => {
  const options = await ensembleOptions(3, { thread: 'inline' })
  await restoreAll(await backupWith('kept'), options.slice(0, 2))
  const peers = await openAll(options)
  expect(await namesAt(peers[2]!)).toEqual(['kept', 'zookeeper'])

  await peers[0]!.close()
  const session = await peers[2]!.session()
  await session.create('/later')
  const config = Buffer.from((await session.get('/zookeeper/config')).data).toString()
  const { ensemble } = options[0]!
  for (const { port } of ensemble as readonly { readonly port: number }[]) {
    expect(config).toContain(`=127.0.0.1:${port}:`)
  }
})

test('peers that were restored from different files refuse each other', async () => {
  const options = await ensembleOptions(3, { thread: 'inline' })
  await restoreAll(await backupWith('monday'), options.slice(0, 2))
  await restoreAll(await backupWith('tuesday'), options.slice(2))
  const peers = await Promise.all(options.map(openPeer))

  for (const peer of peers) {
    await vi.waitFor(() => expect(peer.status().refusals.length).toBeGreaterThan(0), 60_000)
    expect(await rejectionOf(peer.ready({ timeoutMs: 1 }))).toMatchObject({
      message: expect.stringContaining('another ensemble') as string,
    })
  }
})

test('peers that were restored with different lists of members never form two quorums', async () => {
  const options = await ensembleOptions(5, { thread: 'inline' })
  const backup = await backupWith('kept')
  const [three, five] = [options[0]!.ensemble.slice(0, 3), options[0]!.ensemble]
  const ids = []
  for (const ensemble of [three, five] as const) {
    const dir = join(await temporaryFolder(), 'peer')
    ids.push(
      (await restore(streamOf(backup), { id: 1, dir, ensemble: ensemble as never })).ensembleId,
    )
  }
  expect(ids[0]).not.toBe(ids[1])
})

test('a second attempt continues above everything that the first one gave', async () => {
  const options = await ensembleOptions(3, { thread: 'inline' })
  const backup = await backupWith('kept')
  const [first] = await restoreAll(backup, options)
  const peers = await openAll(options)
  const session = await peers[0]!.session()
  await session.create('/after-the-restore')
  const last = peers[0]!.lastApplied
  await Promise.all(peers.slice(0, 2).map((peer) => peer.close()))

  const folder = await temporaryFolder()
  const again = options.map((one) => ({ ...one, dir: join(folder, String(one.id)) }))
  const [second] = await restoreAll(backup, again, 2)
  expect(second).toBeGreaterThan(last)
  expect(second! - last).toBeGreaterThan(first! / 2)
  const restored = await Promise.all(again.slice(0, 2).map(openPeer))
  // The third peer still has the data of the first attempt.
  const waits = /^founding: voters 3 do not answer yet/
  await vi.waitFor(() => expect(restored[0]!.status().reason).toMatch(waits), 60_000)
  await peers[2]!.close()
  restored.push(await openPeer(again[2]!))
  for (const peer of restored) await peer.ready({ timeoutMs: 60_000 })
  expect(await namesAt(restored[0]!)).toEqual(['kept', 'zookeeper'])
})

test('Z19: a peer that is restored again does not outvote later writes with a peer that lacks them', async () => {
  const options = await ensembleOptions(3, { thread: 'inline' })
  const backup = await backupWith('kept')
  await restoreAll(backup, options)
  const [first, second, third] = await openAll(options)
  await third!.close()
  const session = await first!.session()
  await session.create('/later')
  await Promise.all([first!.close(), second!.close()])

  const again = { ...options[1]!, dir: join(await temporaryFolder(), 'again') }
  await restoreAll(backup, [again])
  const peers = await Promise.all([again, options[2]!].map(openPeer))
  const waits = /^joining: waits for an established leader/
  await vi.waitFor(() => expect(peers[0]!.status().reason).toMatch(waits), 60_000)
  expect(peers.map((peer) => peer.status().ready)).toEqual([false, false])

  peers.push(await openPeer(options[0]!))
  for (const peer of peers) {
    await peer.ready({ timeoutMs: 60_000 })
    expect(await namesAt(peer)).toEqual(['kept', 'later', 'zookeeper'])
    expect(peer.status().damaged).toBeUndefined()
  }
})

test('a restored directory belongs to the peer with its id', async () => {
  const options = await ensembleOptions(3, { thread: 'inline' })
  await restoreAll(await backupWith('kept'), options.slice(0, 1))
  const { dir } = options[0]!

  expect(await rejectionOf(openPeer({ ...options[1]!, dir }))).toMatchObject({
    code: 'DIR_FOREIGN',
  })
  expect(JSON.parse(await readFile(join(dir, 'conclave.json'), 'utf8'))).toMatchObject({
    peerId: 1,
  })
})
