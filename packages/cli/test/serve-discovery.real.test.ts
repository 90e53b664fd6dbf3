/** `conclave serve` with discovery, and `conclave recover`, as an operator uses them. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { open } from 'conclave'
import { expect, test, vi } from 'vitest'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import type { ServiceProcess } from '../../../test/support/processes/service-process.ts'
import { run } from './captured-screen.ts'
import { conclave } from './serve-from-sources.ts'
import { portOf } from './serve-output.ts'
import { folderWith } from './temporary-folder.ts'

const patience = { timeout: 60_000, interval: 50 }
const secret = 'the secret of this test'

function logged(server: ServiceProcess, line: RegExp): Promise<void> {
  return vi.waitFor(() => expect(server.text).toMatch(line), patience)
}

/** Returns the directory of a stopped standalone peer that has `/a`. */
async function standaloneDirectory(): Promise<string> {
  const dir = join(await folderWith({}), 'data')
  await using peer = await open({ dir, ensemble: 'standalone', thread: 'inline' })
  await (await peer.session()).create('/a', 'kept')
  return dir
}

test('replicas bootstrap, one leaves, and the last one is recovered after the loss of its quorum', async () => {
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`)
  const ensemble = `${addresses.join(',')}?volumes=true`
  const json = { dir: '0', secretFile: 'secret', ensemble: { discover: ensemble, zone: 'z0' } }
  const folder = await folderWith({ secret, 'peer.json': JSON.stringify(json) })
  const config = ['--config', join(folder, 'peer.json')]
  const flags = ['--ensemble', ensemble, '--secret-file', join(folder, 'secret')]
  const start = (index: number, ...how: readonly string[]): ServiceProcess =>
    conclave('serve', '--port', '0', '--address', addresses[index]!, ...how)
  const first = start(0, ...config)
  await logged(first, / info not ready: /)
  const others = [1, 2].map((index) => start(index, ...flags, '--dir', join(folder, `${index}`)))
  for (const one of [first, ...others]) await logged(one, / info ready\n/)
  expect(first.text).toContain(' info configuration 1: bootstrap\n')
  expect(first.text).toMatch(/ info this replica is peer \d of ensemble \d+\n/)
  await run(['create', '/a', 'kept', '--to', `127.0.0.1:${portOf(first)}`])

  others[0]!.signal('SIGTERM')
  expect(await others[0]!.ended).toBe(0)
  await logged(first, / info configuration 2: voter \d has left without a successor\n/)
  const early = await run(['recover', '--dir', join(folder, '1'), ...flags])
  const blind = await run(['recover', '--dir', join(folder, '1')])
  const running = await run(['recover', ...config])
  expect([early.code, early.notes]).toEqual([1, expect.stringContaining('just start this peer')])
  expect([blind.code, blind.notes]).toEqual([1, expect.stringContaining('Pass --secret-file')])
  expect([running.code, running.notes]).toEqual([1, expect.stringContaining('has a leader')])

  for (const one of [first, others[1]!]) one.signal('SIGKILL')
  await Promise.all([first.ended, others[1]!.ended])
  const { code, out } = await run(['recover', ...config])
  expect(code).toBe(0)
  expect(out).toMatch(/^may be lost +all writes after zxid \d+:\d+/m)
  expect(out).toMatch(new RegExp(`^no answer .*${addresses[2]}`, 'm'))
  expect(out).not.toContain(addresses[0])
  expect(existsSync(/^old files +(\S+);/m.exec(out)?.[1] ?? '')).toBe(true)
  const seed = start(0, ...config)
  await logged(seed, / info ready\n/)
  expect((await run(['get', '/a', '--to', `127.0.0.1:${portOf(seed)}`])).out).toBe('kept')
})

test('a replica that serves without a quorum is recovered while it runs, and its log says so', async () => {
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`)
  const folder = await folderWith({ secret })
  const flags = [
    '--ensemble',
    `${addresses.join(',')}?volumes=true`,
    '--secret-file',
    join(folder, 'secret'),
  ]
  const [survivor, ...lost] = addresses.map((address, index) =>
    conclave('serve', '--port', '0', '--address', address, ...flags, '--dir', `${folder}/${index}`),
  )
  const dir = ['--dir', join(folder, '0')]
  for (const one of [survivor!, ...lost]) await logged(one, / info ready\n/)
  await run(['create', '/a', 'kept', ...dir])
  for (const one of lost) one.signal('SIGKILL')
  await logged(survivor!, / info ready\n.* info not ready: /s)

  const { code, out } = await run(['recover', ...dir])

  expect([code, out]).toEqual([0, expect.stringContaining('Leave this replica running')])
  await logged(survivor!, / warning this replica has started ensemble \d+ again.* info ready\n/s)
  expect((await run(['get', '/a', ...dir])).out).toBe('kept')
  survivor!.signal('SIGTERM')
  expect(await survivor!.ended).toBe(0)
})

test('recover --next-start lets the next start turn standalone data into a seed', async () => {
  const dir = await standaloneDirectory()
  const [port] = await freePorts(1)
  const ordered = await run(['recover', '--dir', dir, '--next-start', '--json'])
  const seed = conclave(
    'serve',
    '--dir',
    dir,
    '--port',
    '0',
    '--ensemble',
    `127.0.0.1:${port}?volumes=true`,
  )
  await logged(seed, / info ready\n/)

  expect(JSON.parse(ordered.out)).toEqual({ dir, ordered: true })
  expect((await run(['get', '/a', '--dir', dir])).out).toBe('kept')
})

test('restore with discovery names the steps, and they work', async () => {
  const folder = await folderWith({})
  const [file, dir] = [join(folder, 'backup'), join(folder, 'data')]
  await run(['backup', file, '--dir', await standaloneDirectory()])
  const refused = await run(['restore', file, '--dir', dir, '--ensemble', 'dns://shop.test:7000'])
  expect([refused.code, existsSync(dir)]).toEqual([2, false])
  expect(refused.notes).toContain(`conclave recover --dir ${dir}`)

  await run(['restore', file, '--dir', dir])
  const { out } = await run(['recover', '--dir', dir, '--force', '--min-token', '7', '--json'])
  expect(JSON.parse(out)).toMatchObject({ dir, forced: true, silent: [], sessionCount: 0 })
  expect((await run(['get', '/a', '--dir', dir])).out).toBe('kept')
  expect((await run(['recover'])).code).toBe(2)
})

test('serve --check shows the flags of discovery, and refuses those that do not fit', async () => {
  const check = async (flags: string): Promise<[unknown, string]> => {
    const server = conclave('serve', '--check', '--insecure', ...flags.split(' '))
    return [await server.ended, server.text]
  }
  const bare = '--ensemble dns://shop.test:7000'
  const dns = `${bare} --volumes true`
  const [code, plan] = await check(`${dns} --no-bootstrap --zone a --replace-after 30`)

  expect(code).toBe(0)
  expect(plan).toMatch(
    /at dns:\/\/shop.test:7000\n.*never bootstraps one\nin zone a\n.* 30000 ms\n/s,
  )
  for (const flags of [bare, `${bare} --volumes false`])
    expect(await check(flags)).toEqual([2, expect.stringMatching(/volumes=true, or make shared/)])
  expect(await check(`${bare} --volumes no`)).toEqual([2, expect.stringContaining('true or false')])
  expect(await check(`${dns} --voters 4`)).toEqual([2, expect.stringContaining('odd number')])
  expect(await check(`${dns} --id 1`)).toEqual([2, expect.stringContaining('leave id out')])
  expect(await check('--zone a')).toEqual([2, expect.stringContaining('need discovery')])
})
