/** Backups of running peers, and ensembles that are restored from them. */
import { join } from 'node:path'
import { inspectBackup, readDirectory, restore } from 'conclave/backup'
import { expect, test } from 'vitest'
import { rejectionOf } from '../local/scripted-host.ts'
import { ensembleOptions, openPeer, temporaryFolder } from '../workspace.ts'
import { backupOf, streamOf, treeOf } from './trees.ts'

test('a restored standalone peer has the same tree', async () => {
  const folder = await temporaryFolder()
  const peer = await openPeer({ id: 1, dir: join(folder, 'old'), ensemble: 'standalone' })
  const session = await peer.session()
  await session.create('/a', 'one')
  await session.set('/a', 'two')
  await session.create('/a/b', new Uint8Array([0, 255]))
  await session.setQuota('/a', { hard: { count: 10 } })
  await session.setAcl('/a/b', [{ permissions: 'rw', scheme: 'world', id: 'anyone' }])
  await session.close()
  const reader = await peer.session({ readOnly: true })
  const before = await treeOf(reader)

  const backup = await backupOf(peer)
  const info = await inspectBackup(streamOf(backup))
  expect(info).toMatchObject({ peerId: 1, digest: peer.status().digest, bytes: backup.length })
  const dir = join(folder, 'new')
  const restored = await restore(streamOf(backup), { id: 1, dir, ensemble: 'standalone' })

  const again = await openPeer({ id: 1, dir, ensemble: 'standalone' })
  await again.ready()
  expect(again.lastApplied).toBeGreaterThanOrEqual(restored.zxid)
  expect(restored.zxid).toBeGreaterThan(peer.lastApplied)
  expect(await treeOf(await again.session({ readOnly: true }))).toEqual(before)
})

test('three peers that are restored from one file form an ensemble without the old sessions', async () => {
  const old = await Promise.all((await ensembleOptions(3)).map(openPeer))
  const session = await old[1]!.session()
  await session.create('/kept', 'x')
  await session.create('/lock', 'x', { mode: 'ephemeral' })
  const backup = await backupOf(old[2]!)
  expect(await inspectBackup(streamOf(backup))).toMatchObject({ sessionCount: 1 })

  const options = await ensembleOptions(3)
  const ids = []
  for (const { id, dir, ensemble } of options) {
    ids.push((await restore(streamOf(backup), { id, dir, ensemble })).ensembleId)
  }
  expect(new Set(ids).size).toBe(1)
  const peers = await Promise.all(options.map(openPeer))
  await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))

  const reader = await peers[0]!.session()
  await reader.sync()
  expect(await reader.children('/')).toEqual(['kept', 'zookeeper'])
  expect(peers[0]!.lastApplied).toBeGreaterThan(old[0]!.lastApplied)
})

test('a backup that is taken during writes is the tree at its zxid', async () => {
  const folder = await temporaryFolder()
  const peer = await openPeer({ id: 1, dir: join(folder, 'old'), ensemble: 'standalone' })
  const session = await peer.session()
  await session.create('/counter')
  await session.create('/copy')
  const over = new AbortController()
  /** The digest of the state after each write, which only this writer makes. */
  const digests = new Map<number, string>()
  const writing = (async (): Promise<void> => {
    for (let index = 0; !over.signal.aborted; index += 1) {
      const data = `${index} ${'x'.repeat(500)}`
      const txn = session.txn().create(`/counter/${index}`, data).set('/copy', data)
      const { zxid } = await txn.commit()
      const { lastApplied, digest } = peer.status()
      if (lastApplied === zxid) digests.set(zxid, digest)
    }
  })()
  const infos = []
  for (let round = 0; round < 2; round += 1) infos.push(await backupOf(peer))
  over.abort()
  await writing

  for (const [round, backup] of infos.entries()) {
    const { zxid, digest } = await inspectBackup(streamOf(backup))
    expect(digests.get(zxid) ?? digest).toBe(digest)
    const dir = join(folder, `new-${round}`)
    await restore(streamOf(backup), { id: 1, dir, ensemble: 'standalone' })
    const { znodes } = await readDirectory(dir)
    let last = -1
    let copy = ''
    for await (const { path, data } of znodes) {
      if (path.startsWith('/counter/')) last = Math.max(last, Number(path.slice(9)))
      if (path === '/copy') copy = Buffer.from(data).toString().split(' ')[0]!
    }
    expect(copy).toBe(last < 0 ? '' : String(last))
  }
  expect(digests.size).toBeGreaterThan(0)
})

test('breaking off a backup frees it, and the peer continues', async () => {
  const folder = await temporaryFolder()
  const peer = await openPeer({ id: 1, dir: join(folder, 'peer'), ensemble: 'standalone' })
  const session = await peer.session()
  for (let index = 0; index < 20; index += 1) await session.create(`/${index}`, 'x'.repeat(90_000))
  for (let round = 0; round < 3; round += 1) {
    for await (const piece of peer.backup()) {
      expect(piece.length).toBeGreaterThan(0)
      break
    }
  }
  const stop = new AbortController()
  const reading = (async (): Promise<void> => {
    for await (const piece of peer.backup({ signal: stop.signal }))
      if (piece.length > 0) stop.abort()
  })()

  expect(await rejectionOf(reading)).toMatchObject({ code: 'ABORTED' })
  const pieces = peer.backup()[Symbol.asyncIterator]()
  await pieces.next()
  await peer.close()
  expect(await rejectionOf(pieces.next())).toMatchObject({ code: 'PEER_CLOSED' })
})
