/** `salvage`, on stores in which deleted znodes are back. */
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { SessionId } from '@conclave/core/internal'
import { plantRecords, session as sessionRecord, znode } from '@conclave/storage/suite'
import { open } from 'conclave'
import { inspectBackup, readDirectory, restore } from 'conclave/backup'
import { expect, onTestFinished, test } from 'vitest'
import { run } from '../../packages/cli/test/captured-screen.ts'
import { folderWith } from '../../packages/cli/test/temporary-folder.ts'

const alone = { id: 1, ensemble: 'standalone', thread: 'inline' } as const

/** Returns a stopped peer with writes before and after its checkpoint. It was restored, so its log is not complete. */
async function storeWith(...revived: string[]) {
  const folder = await folderWith({})
  const [origin, dir, file] = [join(folder, 'origin'), join(folder, 'data'), join(folder, 'file')]
  const first = await open({ ...alone, dir: origin })
  await (await first.session()).create('/old')
  await restore(first.backup(), { id: 1, dir, ensemble: 'standalone' })
  await first.close()
  const peer = await open({ ...alone, dir })
  const session = await peer.session()
  for (const path of ['/before', '/deleted-before', '/deleted-after']) await session.create(path)
  await session.delete('/deleted-before')
  await inspectBackup(peer.backup())
  await session.create('/after')
  await session.delete('/deleted-after')
  await peer.close()
  const { digest } = await readDirectory(dir)
  const database = join(dir, 'snapshot', readdirSync(join(dir, 'snapshot'))[0]!)
  await plantRecords(
    database,
    ...revived.map((path) => ({ type: 'znode' as const, znode: znode(path) })),
  )
  const salvage = (...flags: string[]) => run(['salvage', file, '--dir', dir, ...flags])
  return { origin, dir, file, database, digest, salvage }
}

async function childrenIn(file: string): Promise<string[] | undefined> {
  const dir = await folderWith({})
  await restore(file, { id: 1, dir, ensemble: 'standalone' })
  return (await readDirectory(dir)).children('/')
}

test('a quarantined store is salvaged exactly, while its peer runs', async () => {
  const { dir, file, database, digest, salvage } = await storeWith('/one', '/old/two', '/no/parent')
  await plantRecords(
    database,
    { type: 'session', session: sessionRecord(8) },
    { type: 'znode', znode: { ...znode('/no-owner'), ephemeralOwner: 9 as SessionId } },
  )
  const peer = await open({ ...alone, dir })
  onTestFinished(() => peer.close({ timeoutMs: 1 }))

  const { code, notes } = await salvage()

  expect(code).toBe(0)
  expect(notes).toMatch(/\/old\/two.*verified: this is all the data of \S+damaged-/s)
  expect(await inspectBackup(file)).toMatchObject({ digest })
  expect(await childrenIn(file)).toEqual(['after', 'before', 'old', 'zookeeper'])
})

test('znodes that cannot be identified are reported, and need --allow-incomplete', async () => {
  const unknown = Array.from({ length: 12 }, (_, index) => `/old/${index}`)
  const { file, salvage } = await storeWith(
    ...unknown,
    '/deleted-before',
    '/after',
    '/deleted-after/child',
  )

  const refused = await salvage()

  expect([refused.code, existsSync(file)]).toEqual([1, false])
  expect(refused.notes).toContain('deleted znodes are back, and cannot be identified')
  expect((await salvage('--allow-incomplete')).code).toBe(0)
  expect(await childrenIn(file)).toEqual(['after', 'before', 'old', 'zookeeper'])
})

test('without the log, the snapshot is salvaged, and the loss is reported', async () => {
  const { dir, file, salvage } = await storeWith('/one')
  rmSync(join(dir, 'log'), { recursive: true })

  const { notes } = await salvage('--allow-incomplete')

  expect(notes).toContain('the writes after the snapshot are missing')
  expect(await childrenIn(file)).toEqual(['before', 'deleted-after', 'old', 'zookeeper'])
})

test('without the snapshot, only a complete log is salvaged', async () => {
  const { origin, dir, file, salvage } = await storeWith()
  for (const one of [origin, dir]) rmSync(join(one, 'snapshot'), { recursive: true })

  expect((await salvage('--allow-incomplete')).notes).toContain('cannot be salvaged')
  expect((await run(['salvage', file, '--dir', origin])).code).toBe(0)
  expect(await childrenIn(file)).toEqual(['old', 'zookeeper'])
})

test('a log that has lost its end does not replace the snapshot that is ahead of it', async () => {
  const { origin: dir, file } = await storeWith()
  const [log, earlier] = [join(dir, 'log'), `${dir}-log`]
  cpSync(log, earlier, { recursive: true })
  const peer = await open({ ...alone, dir })
  await (await peer.session()).create('/new')
  await inspectBackup(peer.backup())
  await peer.close()
  rmSync(log, { recursive: true })
  renameSync(earlier, log)

  const { notes } = await run(['salvage', file, '--dir', dir, '--allow-incomplete'])

  expect(await childrenIn(file)).toEqual(['new', 'old', 'zookeeper'])
  expect(notes).toContain('the log does not continue')
})

test('a quarantined store does not pass for all the data once the peer has a newer one', async () => {
  const { origin, dir, salvage } = await storeWith('/one')
  renameSync(origin, join(dir, 'damaged-earlier'))

  const { code, notes } = await salvage()

  expect(code).toBe(1)
  expect(notes).toContain('has another store by now')
})

test('a store that was moved back from its quarantine is found', async () => {
  const { dir, file, digest, salvage } = await storeWith('/one')
  mkdirSync(join(dir, 'damaged-earlier'))

  expect((await salvage()).code).toBe(0)
  expect(await inspectBackup(file)).toMatchObject({ digest })
})
