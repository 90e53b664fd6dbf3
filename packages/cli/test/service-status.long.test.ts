/** The commands with a bucket's URL as the ensemble. */
import { hostname } from 'node:os'
import { pathToFileURL } from 'node:url'
import { open } from 'conclave'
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
  expect(out).toContain(`owner: ensemble ${peer.status().ensembleId}\nbackup: has all writes up to`)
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

  await app.lock('held', async () => {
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

test('doctor names a setting that contradicts the bucket', async () => {
  const { code, notes } = await run(['doctor', '--ensemble', `${await newUrl()}&volumes=true`])

  expect(code).not.toBe(0)
  expect(notes).toContain('means volumes=false')
})
