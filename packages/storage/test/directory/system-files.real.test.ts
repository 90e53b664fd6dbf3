/** Data directories that contain the files of their system, as a new volume does. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { History } from '../suite/history.ts'
import { openTestStore } from '../open-store.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

const folders = ['lost+found', '.snapshot', '.Trash-1000', 'System Volume Information', '@eaDir']
const files = ['.DS_Store', '.nfs000000000a1b2c3d00000001', '.gitkeep', 'aquota.user', 'Thumbs.db']

test('a store opens beside the files of the system, and leaves them as they are', async () => {
  const path = temporaryDirectory()
  // Only root may read `lost+found`.
  for (const name of folders) mkdirSync(join(path, name), { mode: 0o000 })
  for (const name of files) writeFileSync(join(path, name), name)

  const first = await openTestStore(path)
  await first.addPages(...new History().pages(2))
  await first.store.close()
  const second = await openTestStore(path)
  await second.store.close()

  expect(second.store.recovered.damaged).toBeNull()
  expect(readdirSync(path)).toEqual(expect.arrayContaining([...folders, ...files]))
  for (const name of files) expect(readFileSync(join(path, name), 'utf8')).toBe(name)
})

test('DIR_FOREIGN: the files of another program beside those of the system', async () => {
  for (const name of ['log', 'snapshot', 'version-2', 'package.json']) {
    const path = temporaryDirectory()
    mkdirSync(join(path, 'lost+found'))
    writeFileSync(join(path, name), '')

    await expect(openTestStore(path)).rejects.toMatchObject({
      code: 'DIR_FOREIGN',
      message: expect.stringContaining(`it contains ${name}`) as string,
    })
    expect(readdirSync(path).sort()).toEqual(['lost+found', name].sort())
  }
})
