/** `backups restore`. The acceptance test of the registry restores into a running service, which takes a minute. */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { open, type Session } from 'conclave'
import { expect, test } from 'vitest'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { run } from './captured-screen.ts'
import { folderWith } from './temporary-folder.ts'

const thread = 'inline'
const newUrl = async (): Promise<string> => pathToFileURL(await folderWith({})).href
const objectsAt = (url: string): unknown => readdirSync(fileURLToPath(url), { recursive: true })
const restore = (url: string, file: string, ...flags: string[]) =>
  run(['backups', 'restore', url, file, ...flags])

/** Starts the service, creates a znode, and stops it. Returns the znodes that it has found, and the token of its write. */
async function visit(backup: string, name: string, dir?: string) {
  await using peer = await open({
    thread,
    dir: dir ?? (await folderWith({})),
    ensemble: 'standalone',
    backup,
  })
  const session = await peer.session()
  const found = await namesIn(session)
  await session.create(`/${name}`)
  return { found, token: (await session.get(`/${name}`)).stat.czxid }
}

async function namesIn(session: Session): Promise<string[]> {
  return (await session.children('/')).filter((name) => name !== 'zookeeper')
}

/** Returns a stopped service that has /good and /spoilt, and a file that has only /good. */
async function spoiltService() {
  const [url, dir, file] = [await newUrl(), await folderWith({}), join(await folderWith({}), 'f')]
  await visit(url, 'good', dir)
  await run(['backups', 'export', url, file])
  const { token } = await visit(url, 'spoilt', dir)
  return { url, dir, file, token }
}

test('restore replaces the data even in a kept directory, and tokens rise with each restore (B4)', async () => {
  const { url, dir, file, token } = await spoiltService()

  expect((await restore(url, file, '--force')).code).toBe(0)
  const first = await visit(url, 'later', dir)
  const input = readFileSync(file)
  expect((await run(['backups', 'restore', url, '-', '--force'], { input })).code).toBe(0)
  const second = await visit(url, 'last')

  expect([first.found, second.found]).toEqual([['good'], ['good']])
  expect(first.token).toBeGreaterThan(token)
  expect(second.token).toBeGreaterThan(first.token)
  expect((await visit(url, 'again')).found).toEqual(['good', 'last'])
})

test('a rewind to the time that restore prints undoes it', async () => {
  const { url, file } = await spoiltService()
  const [, time = ''] = /rewind to (\S+Z)/.exec((await restore(url, file, '--force')).out) ?? []
  const { token } = await visit(url, 'later')

  expect((await run(['backups', 'rewind', url, time])).code).toBe(0)
  const undone = await visit(url, 'last')

  expect(undone.found).toEqual(['good', 'spoilt'])
  expect(undone.token).toBeGreaterThan(token)
})

test('restore changes nothing without --force, with a wrong file, or if it is interrupted', async () => {
  const [{ url, file }, other] = [await spoiltService(), await spoiltService()]
  const [before, bytes] = [objectsAt(url), readFileSync(file)]
  const flipped = Buffer.from(bytes).fill(7, bytes.length - 80, bytes.length - 76)
  const bad = await folderWith({ short: bytes.subarray(0, -10), flipped, text: 'hello' })

  const preview = await restore(url, file)
  expect(preview.out).toMatch(/replaces +all data of a service that has stopped/)
  expect([preview.code, preview.notes]).toEqual([2, expect.stringContaining('add --force')])
  for (const [wrong, advice] of [
    [other.file, 'belongs to another service'],
    [join(bad, 'short'), 'was cut short'],
    [join(bad, 'flipped'), 'is corrupt'],
    [join(bad, 'text'), 'no backup of Conclave'],
    [join(bad, 'missing'), 'cannot be read'],
  ] as const) {
    const { code, notes } = await restore(url, wrong, '--force')
    expect([code, notes]).toEqual([1, expect.stringContaining(advice)])
  }
  expect((await restore(url, file, '--force', '--min-token', 'x')).notes).toContain(
    '--min-token is',
  )
  const signal = AbortSignal.abort()
  const interrupted = await run(['backups', 'restore', url, file, '--force'], { signal })
  expect(interrupted.notes).toContain('run the command again')
  expect(objectsAt(url)).toEqual(before)
})

test('restore fills a new prefix for the name in its URL, with tokens above --min-token and no old session', async () => {
  const [ensemble, file] = [`${await newUrl()}?name=shop`, join(await folderWith({}), 'f')]
  const [minToken, [port]] = [2 ** 48, await freePorts(1)]
  await using source = await open({ thread, dir: await folderWith({}), ensemble: 'standalone' })
  const holder = await source.session()
  await holder.create('/good')
  await holder.create('/held', '', { mode: 'ephemeral' })
  await writeFile(file, source.backup())

  expect((await restore(ensemble, file, '--force')).out).toContain('--min-token')
  expect((await restore(ensemble, file, '--force', `--min-token=${minToken}`)).code).toBe(0)
  const listen = { host: '127.0.0.1', port }
  await using peer = await open({ thread, dir: await folderWith({}), ensemble, listen })
  const session = await peer.session()

  expect(await namesIn(session)).toEqual(['good'])
  expect((await session.set('/good', '')).mzxid).toBeGreaterThan(minToken)
})

test('restore continues after a part of an earlier upload, and mends a deleted head', async () => {
  const [{ file }, url] = [await spoiltService(), await newUrl()]
  const chain = join(fileURLToPath(url), 'chains', '20200101T000000000Z-g1-0000000a')
  mkdirSync(chain, { recursive: true })
  writeFileSync(join(chain, 'snapshot-00000100000001-000001.gz'), '')
  const restored = async (): Promise<unknown> =>
    JSON.parse((await restore(url, file, '--force', '--json')).out)

  expect(await restored()).toMatchObject({ found: 'broken', restored: true })
  rmSync(join(fileURLToPath(url), 'head'), { recursive: true })
  expect(await restored()).toMatchObject({ found: 'broken', restored: true })

  const exported = await run(['backups', 'export', url, `${file}.again`, '--json'])
  expect(JSON.parse(exported.out)).toMatchObject({ znodeCount: 6 })
})
