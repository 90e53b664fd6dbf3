/** Reading, checking and backing up the directory of a stopped peer. */
import { createHash } from 'node:crypto'
import { readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  backupDirectory,
  checkDirectory,
  inspectDirectory,
  readDirectory,
  restore,
} from 'conclave/backup'
import { expect, test } from 'vitest'
import { rejectionOf } from '../local/scripted-host.ts'
import { ensembleOptions, freePorts, openPeer, temporaryFolder } from '../workspace.ts'
import { backupOf, piecesOf, streamOf, treeOf } from './trees.ts'

const alone = { id: 1, ensemble: 'standalone', thread: 'inline' } as const

/** Returns the hash of each file that holds data. */
async function dataIn(dir: string): Promise<Record<string, string>> {
  const found: Record<string, string> = {}
  for (const name of await readdir(dir, { recursive: true })) {
    if (name.startsWith('lock')) continue
    const bytes = await readFile(join(dir, name)).catch(() => null)
    if (bytes !== null) found[name] = createHash('sha256').update(bytes).digest('hex')
  }
  return found
}

async function stoppedPeer(): Promise<{
  readonly dir: string
  readonly tree: Map<string, unknown>
}> {
  const dir = join(await temporaryFolder(), 'peer')
  const peer = await openPeer({ ...alone, dir, limits: { checkpointZnodes: 20 } })
  const session = await peer.session()
  for (let index = 0; index < 50; index += 1) await session.create(`/znode-${index}`, 'x')
  await session.set('/znode-7', 'after the last checkpoint')
  await session.close()
  const tree = await treeOf(await peer.session({ readOnly: true }))
  await peer.close()
  return { dir, tree }
}

test('readDirectory shows the tree of a stopped peer, and changes no data', async () => {
  const { dir, tree } = await stoppedPeer()
  const before = await dataIn(dir)
  const stopped = await readDirectory(dir)
  const found = new Map<string, unknown>()
  for await (const { path, data, stat, acl } of stopped.znodes) {
    if (path === '/zookeeper/config') continue
    found.set(path, { data: Buffer.from(data).toString('hex'), stat, acl })
  }

  expect(stopped.find('/znode-7')?.data).toHaveLength('after the last checkpoint'.length)
  expect(stopped.children('/')).toHaveLength(51)
  expect([stopped.find('/missing'), stopped.children('/missing')]).toEqual([undefined, undefined])
  expect(stopped).toMatchObject({ id: 1, znodeCount: tree.size + 1, sessionCount: 0 })
  expect(found).toEqual(tree)
  expect(await checkDirectory(dir)).toMatchObject({ ok: true, id: 1 })
  expect(await dataIn(dir)).toEqual(before)
})

test('inspectDirectory says the same as readDirectory, from the log alone', async () => {
  const [options] = await ensembleOptions(1, { thread: 'inline' })
  const { dir } = options!
  const peer = await openPeer(options!)
  const [port = 0] = await freePorts(1)
  await peer.reconfigure({ add: [{ id: 2, role: 'observer', host: '127.0.0.1', port }] })
  await (await peer.session()).create('/a')
  await peer.close()
  const { configurationZxid } = peer.status()
  const { id, ensembleId, members, configurationVersion, zxid } = await readDirectory(dir)
  await rm(join(dir, 'snapshot'), { recursive: true })

  expect(members).toHaveLength(2)
  expect(await inspectDirectory(dir)).toEqual({
    ...{ id, ensembleId, members, configurationVersion, configurationZxid, zxid },
  })
  await changeBit(join(dir, 'log'))
  expect(await rejectionOf(inspectDirectory(dir))).toMatchObject({ code: 'STORAGE_FAILED' })
})

test('a restored backup of a directory has the same tree', async () => {
  const { dir, tree } = await stoppedPeer()
  const again = join(await temporaryFolder(), 'again')
  await restore(backupDirectory(dir), { id: 1, dir: again, ensemble: 'standalone' })
  const peer = await openPeer({ ...alone, dir: again })
  await peer.ready()

  expect(await treeOf(await peer.session({ readOnly: true }))).toEqual(tree)
})

test('the directory of a running peer is refused with its holder', async () => {
  const dir = join(await temporaryFolder(), 'peer')
  await openPeer({ ...alone, dir })
  const holder = expect.stringContaining(`process ${process.pid} on `) as string

  for (const read of [readDirectory, checkDirectory]) {
    expect(await rejectionOf(read(dir))).toMatchObject({ code: 'DIR_LOCKED', message: holder })
  }
  expect(await rejectionOf(readDirectory(join(dir, 'log')))).toMatchObject({ code: 'DIR_FOREIGN' })
})

/** Changes a bit in the first segment of a log. */
async function changeBit(folder: string): Promise<void> {
  const path = join(folder, (await readdir(folder)).sort()[0]!)
  const bytes = await readFile(path)
  bytes[200] = (bytes[200] as number) ^ 1
  await writeFile(path, bytes)
}

test.each(['log', 'snapshot'] as const)('checkDirectory finds a corrupt %s', async (part) => {
  const { dir } = await stoppedPeer()
  if (part === 'snapshot') await rm(join(dir, 'snapshot', '1', 'CURRENT'))
  else await changeBit(join(dir, 'log'))
  const before = await dataIn(dir)

  const check = await checkDirectory(dir)
  expect(check.ok).toBe(false)
  expect(check.parts.find(({ ok }) => !ok)?.part).toBe(part)
  expect(await rejectionOf(readDirectory(dir))).toMatchObject({ code: 'STORAGE_FAILED' })
  expect(await dataIn(dir)).toEqual(before)
})

test('a directory that lacks its log is never read as an empty one', async () => {
  // Without a checkpoint, everything was in the log, and the snapshot is as in a new directory.
  const dir = join(await temporaryFolder(), 'peer')
  const peer = await openPeer({ ...alone, dir })
  await (await peer.session()).create('/a')
  await peer.close()
  await rm(join(dir, 'log'), { recursive: true })

  const detail = 'there is no log, but there was one'
  expect(await checkDirectory(dir)).toMatchObject({ ok: false, parts: [{ part: 'log', detail }] })
  const lost = { code: 'STORAGE_FAILED', message: expect.stringContaining(detail) as string }
  expect(await rejectionOf(readDirectory(dir))).toMatchObject(lost)
  expect(await rejectionOf(piecesOf(backupDirectory(dir)))).toMatchObject(lost)
})

test('a store that replaces a corrupt one is neither sound nor backed up', async () => {
  const { dir } = await stoppedPeer()
  await changeBit(join(dir, 'log'))
  // A single voter cannot heal it, so it stays without data.
  const peer = await openPeer({ ...alone, dir })
  await peer.close()

  expect(await checkDirectory(dir)).toMatchObject({ ok: false })
  expect(await rejectionOf(piecesOf(backupDirectory(dir)))).toMatchObject({
    code: 'STORAGE_FAILED',
    message: expect.stringContaining('it replaces a corrupt store') as string,
  })
})

test('a peer that was opened without a quorum gives no old backup, but its directory has everything', async () => {
  const options = await ensembleOptions(3, { thread: 'inline' })
  const peers = await Promise.all(options.map(openPeer))
  const session = await peers[0]!.session()
  await session.create('/early')
  expect((await backupOf(peers[0]!)).length).toBeGreaterThan(0)
  await session.create('/late')
  for (const peer of peers.slice(1)) await peer.close()
  // Without a quorum, but it has run with one.
  const kept = await backupOf(peers[0]!)
  await peers[0]!.close({ timeoutMs: 1 })

  const alone = await openPeer(options[0]!)
  const waiting = piecesOf(alone.backup({ timeoutMs: 500 }))
  expect(await rejectionOf(waiting)).toMatchObject({ code: 'TIMEOUT' })
  await alone.close({ timeoutMs: 1 })
  const last = Buffer.concat(await piecesOf(backupDirectory(options[0]!.dir)))
  for (const backup of [kept, last]) {
    const dir = join(await temporaryFolder(), 'new')
    await restore(streamOf(backup), { id: 1, dir, ensemble: 'standalone' })
    const paths = []
    for await (const { path } of (await readDirectory(dir)).znodes) paths.push(path)
    expect(paths).toContain('/late')
  }
})
