/** A database's URL in the place of a path: no error of the library shows its password. */
import { inspect } from 'node:util'
import * as backup from 'conclave/backup'
import { expect, test } from 'vitest'
import { checkPath } from '../../src/options/call-arguments.ts'
import { resolveOptions } from '../../src/options/options.ts'

const calls: Record<string, (url: string) => unknown> = {
  restore: (url) => backup.restore(url, { dir: 'data', id: 1, ensemble: 'standalone' }),
  restoreService: (url) => backup.restoreService('monday.backup', url),
  inspectBackup: (url) => backup.inspectBackup(url),
  inspectDirectory: (url) => backup.inspectDirectory(url),
  readDirectory: (url) => backup.readDirectory(url),
  checkDirectory: (url) => backup.checkDirectory(url),
  backupDirectory: (url) => backup.backupDirectory(url).next(),
  salvageDirectory: (url) => backup.salvageDirectory(url),
  recover: (dir) => backup.recover({ dir }),
  orderRecovery: (dir) => backup.orderRecovery({ dir }),
  importZooKeeper: (dataDir) => backup.importZooKeeper({ dataDir }).next(),
  open: (dir) => resolveOptions({ dir, ensemble: 'standalone' }),
  'a znode': (url) =>
    checkPath(url, resolveOptions({ dir: 'data', ensemble: 'standalone' }).limits),
  "a znode below an app's path": (url) =>
    checkPath(`/shop/${url}`, resolveOptions({ dir: 'data', ensemble: 'standalone' }).limits),
}

test.each(Object.entries(calls))('%s fails without the password', async (_, call) => {
  for (const url of ['postgres://ada:hush@db/shop', 'postgresql://db/shop?password=hush']) {
    const error: unknown = await Promise.resolve()
      .then(() => call(url))
      .catch((thrown: unknown) => thrown)

    expect(error).toMatchObject({ code: expect.stringMatching(/^BAD_/) as string })
    expect(inspect(error)).toContain('postgres')
    expect(inspect(error)).not.toContain('hush')
  }
})
