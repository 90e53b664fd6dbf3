/** The commands with a bucket's URL as the ensemble. */
import { hostname } from 'node:os'
import { pathToFileURL } from 'node:url'
import { open } from 'conclave'
import { inspectService } from 'conclave/internal'
import { join } from 'conclave/recipes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { run } from './captured-screen.ts'
import { folderWith } from './temporary-folder.ts'

const newUrl = async (): Promise<string> => `${pathToFileURL(await folderWith({})).href}?name=shop`

test('status and doctor need only the URL, and recover takes it too', async () => {
  const [ensemble, dir, [port]] = [await newUrl(), await folderWith({}), await freePorts(1)]
  const state = async (): Promise<unknown> =>
    JSON.parse((await run(['status', '--ensemble', ensemble, '--json'])).out)
  expect(await state()).toMatchObject({ ok: false, state: 'empty' })
  await using peer = await open({ dir, ensemble, listen: { host: '127.0.0.1', port } })
  await peer.ready()
  await expect.poll(state).toHaveProperty('backupAgeMs')

  const { code, out } = await run(['status', ensemble])
  expect(code).toBe(0)
  expect(out).toMatch(new RegExp(`127.0.0.1:${port} +leader +${hostname()}\n`))
  expect(out).toContain(
    `owner: ensemble ${peer.status().ensembleId}\nshared storage: has all writes up to`,
  )
  expect((await run(['doctor', '--ensemble', ensemble])).out).toMatch(
    new RegExp(`127.0.0.1:${port} +[\\d.]+ ms`),
  )
  await peer.close()
  expect(await state()).toMatchObject({ ok: false, state: 'stopped', replicas: [] })
  expect((await run(['recover', '--dir', dir, '--ensemble', ensemble])).code).toBe(0)
})

test('the commands of a client port take the URL and the secret', async () => {
  const [ensemble, secret, [port]] = [await newUrl(), 'the secret of this test', await freePorts(1)]
  const listen = { host: '127.0.0.1', port }
  await using app = await join({ dir: await folderWith({}), ensemble, secret, listen }, '/shop')
  await app.schedule('billing', '0 3 * * *', () => undefined).runNow()
  await app.map('carts').set('ada', 1)
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('SECRET', '')
  expect((await run(['jobs', '--to', ensemble])).notes).toContain('set SECRET')
  vi.stubEnv('SECRET', `the former secret of this test,${secret}`).stubEnv('CONCLAVE_TO', ensemble)

  await app.lock('held', async (held) => {
    // That logs the lock, as a second would.
    await (await app.session()).txn().guard(held).create('/paid').commit()
    const expected = {
      jobs: 'billing',
      maps: 'carts',
      locks: 'held',
      sessions: 'held',
      dump: '/shop',
      members: `127.0.0.1:${port}`,
      status: `127.0.0.1:${port}`,
      health: 'ok',
      'create /new': '/new',
    }
    for (const [line, text] of Object.entries(expected)) {
      expect(await run(line.split(' ')), line).toMatchObject({
        code: 0,
        out: expect.stringContaining(text) as string,
      })
    }
  })
  expect((await run(['doctor'])).out).toContain(`127.0.0.1:${port}`)
})

test('the commands take the address of a replica, a DNS name and a local socket', async () => {
  const [dir, secret, [port]] = [
    await folderWith({}),
    'the secret of this test',
    await freePorts(1),
  ]
  const ports = { listen: { host: '127.0.0.1', port }, zookeeper: { port: 0 } }
  await using peer = await open({ dir, ensemble: await newUrl(), secret, ...ports })
  await using session = await peer.session()
  await session.create('/shop/carts', '', { parents: true })
  onTestFinished(() => void vi.unstubAllEnvs())
  const [address, named] = [`127.0.0.1:${port}`, `dns://localhost:${port}?name=shop`]
  const clientPort = `127.0.0.1:${peer.status().zookeeper?.port}`
  vi.stubEnv('SECRET', '')
  expect((await run(['ls', '/', '--to', address, '--timeout', '0.1'])).notes).toContain('SECRET')

  vi.stubEnv('SECRET', secret)
  for (const to of [address, named, `unix:${dir}`, clientPort]) {
    expect(await run(['ls', '/shop', '--to', to]), to).toEqual({
      code: 0,
      out: 'carts\n',
      notes: '',
    })
    expect(await run(['health', '--to', to]), to).toMatchObject({ code: 0, notes: '' })
  }
  expect((await run(['ls', '/', '--to', `unix:${dir}:/shop`])).out).toBe('carts\n')
  expect((await run(['members', '--to', named])).out).toContain(address)
  expect((await run(['doctor', '--to', named])).out).toContain('write')
  expect((await run(['status', '--to', named])).notes).toContain('needs the URL of')
})

test('with unix:// or a chroot, a command waits for a stopped peer', async () => {
  const options = { dir: await folderWith({}), ensemble: 'standalone' }
  await (await join(options, '/shop')).close()
  const chrooted = await run(['ls', '/', '--to', `unix:${options.dir}:/shop`, '--timeout', '0.1'])
  expect(chrooted).toMatchObject({ code: 3, out: '' })

  const creating = run(['create', '/new', '--to', `unix://${options.dir}`])
  expect((await run(['ls', '/', '--to', `unix://${options.dir}`, '--timeout', '0.5'])).code).toBe(3)
  await using peer = await open(options)
  await peer.ready()
  expect(await creating).toMatchObject({ code: 0, out: '/new\n' })
})

test('once --durable ends only when the bucket has its run', async () => {
  const [ensemble, dir, [port]] = [await newUrl(), await folderWith({}), await freePorts(1)]
  await using peer = await open({ dir, ensemble, listen: { host: '127.0.0.1', port } })
  await using session = await peer.session()
  await session.saved()
  const beganMs = Date.now()

  const { code } = await run(['once', '/migration', '--durable', '--dir', dir, '--', 'true'])

  expect(code).toBe(0)
  expect((await inspectService(ensemble)).backedUpAt?.getTime()).toBeGreaterThanOrEqual(beganMs)
})

test('doctor names a setting that contradicts the bucket', async () => {
  const { code, notes } = await run(['doctor', '--ensemble', `${await newUrl()}&volumes=true`])

  expect(code).not.toBe(0)
  expect(notes).toContain('leave volumes out')
})
