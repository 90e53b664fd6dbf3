/** `restore`, `inspect`, `check`, and the reading of a stopped peer's directory. */
import { createWriteStream } from 'node:fs'
import { lstat, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { beforeAll, describe, expect, test } from 'vitest'
import { run, type Output } from './captured-screen.ts'
import { sharedPeer } from './shared-peer.ts'
import { folderWith } from './temporary-folder.ts'

const shared = sharedPeer()
const jsonOf = ({ out }: Output): unknown => JSON.parse(out) as unknown

beforeAll(async () => {
  const { session } = shared()
  await session.create('/app', 'hello')
  await session.create('/app/icon', new Uint8Array([0xff, 0]))
  await session.create('/app/held', '', { mode: 'ephemeral' })
})

/** Returns the file of a backup, in a folder that the test can use. */
async function backedUp(): Promise<{ readonly folder: string; readonly file: string }> {
  const folder = await folderWith({})
  const file = join(folder, 'monday.backup')
  await pipeline(shared().peer().backup(), createWriteStream(file))
  return { folder, file }
}

test('restore takes a zoo.cfg without the files that only the port for clients needs', async () => {
  const { file } = await backedUp()
  const lines = ['dataDir=.', 'sessionRequireClientSASLAuth=true', 'secureClientPort=2281']
  const folder = await folderWith({ 'zoo.cfg': lines.join('\n') })

  expect(await run(['restore', file, '--config', join(folder, 'zoo.cfg')])).toMatchObject({
    code: 0,
    out: expect.stringContaining(`restored peer 1 in ${join(folder, 'conclave')}`) as string,
  })
})

describe('inspect', () => {
  test('shows what a backup contains', async () => {
    const { file } = await backedUp()
    const { code, out } = await run(['inspect', file])

    expect(code).toBe(0)
    expect(out).toMatch(
      /^taken    \S+Z, by peer 1\nzxid     \d+:\d+\nznodes   \d+, of 1 sessions\n/,
    )
    expect(jsonOf(await run(['inspect', file, '--json']))).toMatchObject({
      peerId: 1,
      zxid: expect.stringMatching(/^\d+:\d+$/) as string,
      sha256: expect.stringMatching(/^[\da-f]{64}$/) as string,
    })
    expect((await run(['inspect', '-'], { input: await readFile(file) })).out).toBe(out)
  })

  test('refuses a backup that was cut short', async () => {
    const { folder, file } = await backedUp()
    const short = join(folder, 'short.backup')
    await writeFile(short, (await readFile(file)).subarray(0, -100))
    const { code, out, notes } = await run(['inspect', short])

    expect([code, out]).toEqual([1, ''])
    expect(notes).toMatch(/^conclave: the backup/)
  })
})

describe('restore', () => {
  test('makes a directory that check accepts, and that can be read before its peer runs', async () => {
    const { folder, file } = await backedUp()
    const dir = join(folder, 'data')
    const restored = await run(['restore', file, '--dir', dir])

    expect(restored).toMatchObject({ code: 0, notes: '' })
    expect(restored.out).toMatch(/^restored peer 1 in \S+data, at zxid \d+:\d+\n$/)
    const checked = await run(['check', '--dir', dir])
    expect(checked.code).toBe(0)
    expect(checked.out).toMatch(/^PASS {2}log .*\nPASS {2}snapshot .*\n$/)
    expect(jsonOf(await run(['check', '--dir', dir, '--json']))).toMatchObject({ ok: true, id: 1 })
    expect((await run(['get', '/app', '--dir', dir])).out).toBe('hello')
    expect((await run(['--dir', dir, 'tree', '/app'])).out).toBe('/app\n  icon\n')
    expect((await run(['ls', '/', '--dir', dir])).out).toBe('app\nzookeeper\n')
    expect((await run(['find', '--text', 'hell', '--dir', dir])).out).toBe('/app\n')
    expect((await run(['du', '/app', '--dir', dir])).out).toContain('    7       2  /app\n')
    expect((await run(['stat', '/app', '--dir', dir])).out).toMatch(/^size {6}5 bytes\n/)
  })

  test('JSON names the new ensemble; the flags are those of serve', async () => {
    const { folder, file } = await backedUp()
    const ensemble = '1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003'
    const place = ['--dir', join(folder, 'two'), '--id', '2', '--ensemble', ensemble]
    const restored = await run(['restore', file, ...place, '--json'])
    const missing = await run(['restore', file])

    expect(jsonOf(restored)).toMatchObject({ id: 2, ensembleId: expect.any(Number) as number })
    expect([missing.code, missing.notes]).toEqual([2, expect.stringContaining('--dir')])
  })

  test('--min-token lifts the zxids, unless no zxid can exceed it', async () => {
    const { folder, file } = await backedUp()
    const args = ['restore', file, '--dir', join(folder, 'data'), '--json', '--min-token']
    const refused = await run([...args, '9223372036854775807'])
    const restored = await run([...args, String(50_000n << 32n)])

    expect([refused.code, refused.notes]).toEqual([2, expect.stringContaining('--min-token is')])
    expect(jsonOf(restored)).toMatchObject({ zxid: expect.stringMatching(/^60000:/) as string })
  })

  test('never overwrites data', async () => {
    const { folder, file } = await backedUp()
    const { code, notes } = await run(['restore', file, '--dir', folder])

    expect([code, notes]).toEqual([1, expect.stringContaining('never overwrites data')])
  })
})

describe('backup', () => {
  async function stopped(): Promise<{ readonly folder: string; readonly dir: string }> {
    const { folder, file } = await backedUp()
    const dir = join(folder, 'data')
    await run(['restore', file, '--dir', dir])
    return { folder, dir }
  }

  test('writes to the target of a link, and refuses what is no file', async () => {
    const { folder, dir } = await stopped()
    const link = join(folder, 'latest')
    await symlink('not-there-yet', link)

    expect((await run(['backup', link, '--dir', dir])).code).toBe(0)
    expect((await lstat(link)).isSymbolicLink()).toBe(true)
    expect((await run(['inspect', join(folder, 'not-there-yet')])).code).toBe(0)
    expect((await run(['backup', folder, '--dir', dir])).notes).toContain('is no regular file')
  })

  test('fails if the reader of stdout ends early', async () => {
    const { dir } = await stopped()
    const onOutput = (): never => {
      throw Object.assign(new Error('write EPIPE'), { code: 'EPIPE' })
    }
    const { code, notes } = await run(['backup', '-', '--dir', dir], { onOutput })

    expect([code, notes]).toEqual([1, expect.stringContaining('the backup is incomplete')])
  })
})

describe('--dir', () => {
  test('a stopped peer cannot be written, and a missing znode is refused', async () => {
    const { folder, file } = await backedUp()
    const dir = join(folder, 'data')
    await run(['restore', file, '--dir', dir])
    const written = await run(['set', '/app', 'x', '--dir', dir])

    expect([written.code, written.notes]).toEqual([
      3,
      expect.stringContaining('No peer answers in'),
    ])
    expect((await run(['get', '/none', '--dir', dir])).code).toBe(1)
    expect((await run(['get', 'none', '--dir', dir])).code).toBe(2)
    expect((await run(['get', '/', '--dir', dir, '--to', 'a'])).code).toBe(2)
    expect((await run(['get', '/', '--dir', folder])).notes).toContain(
      'not the directory of a peer',
    )
  })

  test('is found by the dataDir of its zoo.cfg', async () => {
    const { folder, file } = await backedUp()
    await run(['restore', file, '--dir', join(folder, 'conclave')])

    expect((await run(['get', '/app', '--dir', folder])).code).toBe(0)
    expect((await run(['check', '--dir', folder])).code).toBe(0)
  })
})
