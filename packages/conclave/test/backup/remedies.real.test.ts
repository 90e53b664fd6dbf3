/** Carries out the remedies that the warnings of U11 name. test/simulated/formation/registry has the warnings. */
import { cpSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { open } from 'conclave'
import { dump, exportBackup, load, restore } from 'conclave/backup'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../workspace.ts'

const replicaOf = async (folder: string) =>
  ({
    ensemble: pathToFileURL(folder).href,
    dir: await temporaryFolder(),
    listen: { host: '127.0.0.1' },
    thread: 'inline',
  }) as const

test('a replica on a copied prefix stays out of the original service, and an export opens the copy', async () => {
  const [folder, copy] = [await temporaryFolder(), await temporaryFolder()]
  await using production = await open(await replicaOf(folder))
  const session = await production.session()
  await session.create('/kept')
  await session.saved()
  cpSync(folder, copy, { recursive: true })
  await using staging = await open(await replicaOf(copy))
  await expect.poll(() => staging.status().waitsFor).toContain('so it may be a copy')

  await staging.close()
  const options = { id: 1, dir: await temporaryFolder(), ensemble: 'standalone' } as const
  await restore(exportBackup(pathToFileURL(copy).href), options)
  await using apart = await open({ ...options, thread: 'inline' })
  await (await apart.session()).create('/kept/trial')

  expect(await session.exists('/kept/trial', { read: 'linearizable' })).toBeFalsy()
})

test('a dump into a new prefix keeps the data, and frees the epochs', async () => {
  const half = 2 ** 52
  await using old = await open({ ...(await replicaOf(await temporaryFolder())), minToken: half })
  const from = await old.session()
  expect((await from.create('/kept')).stat.czxid).toBeGreaterThan(half)

  await using fresh = await open(await replicaOf(await temporaryFolder()))
  const into = await fresh.session()
  await load(into, dump(from, '/'))

  expect((await into.create('/kept/later')).stat.czxid).toBeLessThan(half)
})
