/** A service whose ensemble is a real PostgreSQL: replicas, clients and commands work, and nothing shows the password. */
import { readdir, readFile } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { inspect } from 'node:util'
import { join } from 'conclave/recipes'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { startPostgres } from '../../../test/support/postgres/postgres-server.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { run } from './captured-screen.ts'
import { conclave } from './serve-from-sources.ts'
import { folderWith } from './temporary-folder.ts'

const server = await startPostgres({ access: ['host all all 127.0.0.1/32 scram-sha-256'] })
afterAll(() => server.close())
await server.query("CREATE ROLE ada LOGIN PASSWORD 'hush@hush='")
await server.query('CREATE DATABASE shop OWNER ada')
const place = `127.0.0.1:${server.port}/shop`
const url = `postgresql://ada:hush@hush=@${place}?schema=public`
const secret = 'the secret of this test'

/** Returns the settings of a replica on free ports. */
async function replicaAt(database: string) {
  const [dir, [port = 0, httpPort = 0]] = [await folderWith({}), await freePorts(2)]
  const secretFile = joinPath(await folderWith({ secret }), 'secret')
  const ensemble = `${database}?conclave.port=${port}`
  const flags = ['--dir', dir, '--ensemble', ensemble, '--secret-file', secretFile, '--port', '0']
  flags.push('--address', `127.0.0.1:${port}`, '--http-port', String(httpPort))
  return { dir, ensemble, httpPort, flags }
}

/** Returns the output of a command that succeeds. */
async function outputOf(...args: readonly string[]): Promise<string> {
  const { code, out, notes } = await run(args)
  expect(code, out + notes).toBe(0)
  expect(out + notes).not.toContain('hush')
  return out
}

test('serve, clients and the commands take the URL', async () => {
  const { dir, ensemble, httpPort, flags } = await replicaAt(url)
  vi.stubEnv('SECRET', secret)
  onTestFinished(() => void vi.unstubAllEnvs())
  const check = conclave('serve', ...flags, '--backup', ensemble, '--check')
  expect(await check.ended, check.text).toBe(0)
  expect(check.text).toContain(`discovers the others at postgresql://${place}\n`)
  const replica = conclave('serve', ...flags)
  await expect.poll(async () => (await run(['status', ensemble])).code).toBe(0)

  await using client = await join({ ensemble, secret, replica: false }, '/shop')
  await client.map('carts').set('ada', 1)
  await server.query('REVOKE INSERT ON conclave.objects FROM ada', 'shop')
  await expect(client.counter('a').add(1, { timeoutMs: 3_000 })).rejects.toThrow(
    'its shared storage',
  )
  await expect.poll(() => replica.text).toContain(`cannot use postgres://${place}`)
  // A client hears of the outage with its next heartbeat, which could otherwise come after the write below.
  await expect.poll(() => client.storageTrouble?.isOutage).toBe(true)
  await server.query('GRANT INSERT ON conclave.objects TO ada', 'shop')
  // Until the client hears that the outage is over, it refuses the writes of maps.
  await vi.waitFor(() => client.map('carts').set('ada', 1), 30_000)
  expect(await outputOf('maps', '--to', ensemble)).toContain('carts')
  expect(await outputOf('backups', 'list', ensemble)).toContain('current')
  expect(await outputOf('status', '--dir', dir, '--json')).toContain(`postgres://${place}`)
  expect((await run(['doctor', '--ensemble', ensemble])).out).toMatch(/WARN.*\n.*verify-full/)
  expect(await outputOf('doctor', '--backup', `${url}&sslmode=disable`)).not.toContain('WARN')

  const beforeClear = new Date().toISOString()
  await client.map('carts').clear()
  const map = ['/shop/maps/carts', '--at', beforeClear, '--force']
  expect(await outputOf('backups', 'restore-map', ensemble, ...map)).toMatch(/added +1 /)
  expect(await client.map('carts').get('ada')).toBe(1)

  const pages = ['', 'metrics', 'v1/status', 'commands/conf', 'commands/envi'].map(async (path) => {
    const response = await fetch(`http://127.0.0.1:${httpPort}/${path}`)
    expect(response.status, path).toBe(200)
    return response.text()
  })
  const shown = [check.text, inspect(client, { depth: 9 }), ...(await Promise.all(pages))]
  await client.close()
  replica.signal('SIGTERM')
  expect(await replica.ended).toBe(0)
  for (const entry of await readdir(dir, { recursive: true, withFileTypes: true }))
    if (entry.isFile()) shown.push(await readFile(joinPath(entry.parentPath, entry.name), 'latin1'))
  expect(shown.join() + replica.text).not.toContain('hush')

  expect((await run(['status', ensemble])).out).toContain('the shared storage has all its writes')
  await outputOf('backups', 'export', ensemble, joinPath(dir, 'exported'))
  expect(await outputOf('backups', 'rewind', ensemble, '0s')).toContain('now ends at')
  expect(await outputOf('backups', 'reset', ensemble, '--force')).toContain('an empty tree')

  await server.query('CREATE DATABASE spare OWNER ada')
  for (const target of [url, url.replace('/shop?', '/spare?')]) {
    await outputOf('backups', 'restore', target, joinPath(dir, 'exported'), '--force')
    const standalone = {
      dir: await folderWith({}),
      ensemble: 'standalone',
      backup: target,
      secret,
    } as const
    await using restored = await join({ ...standalone, thread: 'inline' }, '/shop')
    expect(await restored.map('carts').get('ada')).toBe(1)
  }
})

test('a refused login is reported without the password', async () => {
  const wrong = url.replace('hush=', 'hush')
  const replica = conclave('serve', ...(await replicaAt(wrong)).flags)
  const commands = [['status'], ['backups', 'list'], ['doctor', '--backup']]
  await expect.poll(() => replica.text).toContain('the login is refused')

  for (const command of commands) {
    const { out, notes } = await run([...command, wrong])
    expect(out + notes).toContain('the login is refused')
    expect(out + notes + replica.text).not.toContain('hush')
  }
})
