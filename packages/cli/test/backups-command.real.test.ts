/** `backups`, and `doctor --backup`. */
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { open } from 'conclave'
import { expect, test } from 'vitest'
import { run } from './captured-screen.ts'
import { folderWith } from './temporary-folder.ts'

async function backedUp(): Promise<string> {
  const backup = pathToFileURL(await folderWith({})).href
  await using peer = await open({
    dir: await folderWith({}),
    id: 1,
    ensemble: 'standalone',
    backup,
  })
  await (await peer.session()).create('/app')
  return backup
}

test('lists, exports, rewinds and resets a backup', async () => {
  const [url, file] = [await backedUp(), join(await folderWith({}), 'exported')]
  const exported = async (...flags: string[]): Promise<unknown> =>
    JSON.parse((await run(['backups', 'export', url, file, '--json', ...flags])).out)
  const beforeReset = new Date().toISOString()

  expect((await run(['backups', 'list', url])).out).toMatch(
    /^closed: .*\n\nFROM .*\n\S+Z +\S+Z +\d+ +current\n$/,
  )
  expect((await run(['backups', 'reset', url, '--force'])).code).toBe(0)
  expect(await exported()).toMatchObject({ znodeCount: 4 })
  expect(await exported('--at', beforeReset)).toMatchObject({ znodeCount: 6 })
  expect((await run(['backups', 'rewind', url, beforeReset])).out).toContain(
    'The shared storage now ends at',
  )
  expect(await exported()).toMatchObject({ znodeCount: 6 })
})

test('move lets a service continue at another URL and return, but never sets it back', async () => {
  const [first, second] = [await backedUp(), pathToFileURL(await folderWith({})).href]
  const move = (from: string, to: string) => run(['backups', 'move', from, to])
  const createAt = async (backup: string, path: string): Promise<void> => {
    await using peer = await open({
      dir: await folderWith({}),
      id: 1,
      ensemble: 'standalone',
      backup,
    })
    await (await peer.session()).create(path)
  }

  expect((await move(first, second)).out).toContain('The new URL has the data')
  expect((await move(first, second)).code).toBe(0)
  await createAt(second, '/app/moved')
  expect((await move(first, second)).notes).toContain('has already continued there')
  expect((await move(second, first)).code).toBe(0)
  await createAt(first, '/app/moved/back')
})

test('move leaves the data of another service alone', async () => {
  const [own, other] = [await backedUp(), await backedUp()]
  const objects = (): unknown => readdirSync(fileURLToPath(other), { recursive: true })
  const before = objects()

  expect((await run(['backups', 'move', own, other])).notes).toContain('another service uses it')
  expect(objects()).toEqual(before)
})

test.each([
  [['reset'], 'reset URL --force'],
  [['rewind'], 'rewind URL TIME'],
  [['rewind', 'yesterday'], 'yesterday is no time'],
  [['rewind', '2999-01-01T00:00Z'], 'which is in the future'],
  [['rewind', '2999-01-01 00:00'], `local time: ${new Date(2999, 0).toISOString()} in UTC`],
  [['rewind', '2d'], 'it has no data'],
  [['reset', '--force'], 'it has no data: check the prefix'],
  [['move'], 'move URL NEW_URL'],
  [['move', 'file:///unused'], 'it has no data: check the prefix'],
  [['repair'], 'unknown action repair'],
  [['restore'], 'restore URL FILE --force'],
  [['restore-map', '/shop/maps/prices'], 'restore-map URL MAP --at TIME'],
  [['restore-map', 'prices', '--at', '1m'], 'such as /shop/maps/prices'],
  [['rewind', '1m', '--min-token', '7'], '--min-token goes only with restore'],
])('explains the mistake in %j', async ([action = '', ...rest], advice) => {
  const { code, notes } = await run([
    'backups',
    action,
    pathToFileURL(await folderWith({})).href,
    ...rest,
  ])

  expect(code).not.toBe(0)
  expect(notes).toContain(advice)
})

test('list, move and doctor notice a snapshot that was deleted', async () => {
  const url = await backedUp()
  const folder = fileURLToPath(url)
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' }))
    if (name.includes('snapshot')) rmSync(join(folder, name))

  expect((await run(['backups', 'list', url])).out).toMatch(/^incomplete: /)
  const elsewhere = pathToFileURL(await folderWith({})).href
  expect((await run(['backups', 'move', url, elsewhere])).notes).toContain('are missing')
  expect(await run(['doctor', '--backup', url])).toMatchObject({
    code: 1,
    out: expect.stringContaining('were deleted') as string,
  })
})

test('explains how a copy of a bucket becomes a folder', async () => {
  const url = pathToFileURL(await folderWith({ head: '{}' })).href

  expect((await run(['backups', 'list', url])).notes).toContain('move its file head to head/1')
})

test('doctor checks a folder, and fails for one that is missing', async () => {
  const url = pathToFileURL(await folderWith({})).href

  expect((await run(['doctor', '--backup', url])).code).toBe(0)
  expect(await run(['doctor', '--backup', `${url}/unmounted`])).toMatchObject({
    code: 1,
    out: expect.stringContaining('mount its volume') as string,
  })
})
