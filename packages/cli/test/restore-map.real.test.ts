/** `backups restore-map`, beside a service whose ensemble is a folder. */
import { pathToFileURL } from 'node:url'
import { join, type JoinOptions } from 'conclave/recipes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { run, type CaptureOptions } from './captured-screen.ts'
import { folderWith } from './temporary-folder.ts'

const [secret, path] = ['the secret of this test', '/shop/maps/prices']
const fresh = { read: 'linearizable' } as const

async function service(options?: JoinOptions) {
  const [dir, [port]] = [await folderWith({}), await freePorts(1)]
  const ensemble = pathToFileURL(await folderWith({})).href
  const listen = { host: '127.0.0.1', port }
  const app = await join({ dir, ensemble, secret, listen, thread: 'inline' }, '/shop', options)
  onTestFinished(() => app.close())
  // The command must not write to the service that the variable names.
  vi.stubEnv('SECRET', secret).stubEnv('CONCLAVE_TO', `unix:${await folderWith({})}`)
  onTestFinished(() => void vi.unstubAllEnvs())
  const restore = (at: string, flags: string[], capture?: CaptureOptions, map = path) =>
    run(['backups', 'restore-map', ensemble, map, '--at', at, ...flags], capture)
  const countsOf = async (at: string, ...flags: string[]): Promise<unknown> =>
    JSON.parse((await restore(at, ['--json', ...flags])).out)
  /** Returns a time whose data is in the bucket, and has no later write. */
  const savedTime = async (): Promise<string> => {
    await app.durable(() => undefined)
    const time = new Date()
    await expect.poll(() => Date.now()).toBeGreaterThan(time.getTime() + 2)
    return time.toISOString()
  }
  return { app, dir, prices: app.map('prices'), restore, countsOf, savedTime }
}

test('restore-map adds missing keys with their expiry, and replaces values only with --overwrite', async () => {
  const { prices, countsOf, savedTime } = await service()
  const [hashed, value] = ['a key/that is no name ☕', { id: 2n ** 60n, at: new Date(7) }]
  await prices.set(hashed, value)
  await prices.set('offer', 2, { ttlMs: 600_000 })
  await prices.set('brief', 3, { ttlMs: 400 })
  await Promise.all([prices.set('changed', 4), prices.set('same', 5)])
  const at = await savedTime()
  await Promise.all([prices.delete(hashed), prices.delete('offer')])
  await Promise.all([prices.set('changed', 40), prices.set('newer', 6)])
  await expect.poll(() => prices.has('brief')).toBe(false)
  const counts = { added: 2, replaced: 0, kept: 1, unchanged: 1, expired: 1 }

  expect(await countsOf(at)).toMatchObject({ ...counts, restored: false })
  expect(await prices.has('offer', fresh)).toBe(false)
  expect(await countsOf(at, '--force')).toMatchObject({ ...counts, restored: true })
  expect(await prices.get(hashed, fresh)).toEqual(value)
  expect(await prices.ttl(hashed)).toBe(Infinity)
  expect(await prices.ttl('offer')).toSatisfy((ms: number) => ms > 500_000 && ms < 599_700)
  expect(await prices.get('changed')).toBe(40)
  expect(await countsOf(at, '--force', '--overwrite')).toMatchObject({ replaced: 1, unchanged: 3 })
  expect(await prices.get('changed', fresh)).toBe(4)
  expect((await prices.keys()).sort()).toEqual([hashed, 'changed', 'newer', 'offer', 'same'])
})

test('an interrupted restore-map continues, and the map counts each key once', async () => {
  const { dir, prices, restore, countsOf, savedTime } = await service()
  await Promise.all(Array.from({ length: 1_000 }, (_, index) => prices.set(`key-${index}`, index)))
  const at = await savedTime()
  await prices.clear()
  const ending = new AbortController()

  const capture = { signal: ending.signal, onProgress: () => ending.abort() }
  expect((await restore(at, ['--force'], capture)).notes).toContain('at least 256 keys are copied')
  expect(await countsOf(at, '--force', '--dir', dir)).toMatchObject({ added: 744, unchanged: 256 })
  expect(JSON.parse((await run(['maps', '--json', '--dir', dir])).out)).toMatchObject({
    keyCount: 1_000,
  })
})

test('restore-map creates a map whose znodes were deleted, with the ACL of the service', async () => {
  const acl = [{ scheme: 'ip', id: '127.0.0.1', permissions: 'all' }] as const
  const { app, prices, restore, savedTime } = await service({
    acl: [...acl, { scheme: 'world', id: 'anyone', permissions: 'all' }],
  })
  const session = await app.session()
  await prices.set('tea', 3)
  const at = await savedTime()
  await session.delete('/shop/maps', { recursive: true })

  expect((await restore(at, ['--force'])).code).toBe(0)
  expect(await prices.get('tea', fresh)).toBe(3)
  expect((await session.getAcl(`${path}/keys`)).acl).toHaveLength(2)
  expect(await prices.add('coffee', 4)).toBe(true)
})

test('restore-map explains a wrong time, a wrong path and a service that does not answer', async () => {
  const { app, prices, restore, savedTime } = await service()
  await prices.set('tea', 3)
  const at = await savedTime()
  await prices.clear()
  const notesFor = async (time: string, map = path): Promise<string> =>
    (await restore(time, ['--force'], {}, map)).notes

  expect(await notesFor(await savedTime())).toContain('choose a time before the damage')
  expect(await notesFor('2d')).toMatch(/oldest data is from \S+Z: choose a later time/)
  expect(await notesFor('2999-01-01T00:00Z')).toContain('in the future')
  expect(await notesFor(at, '/shop/maps/price')).toContain(`had keys then: ${path}`)
  expect(await restore(at, [])).toMatchObject({
    code: 2,
    notes: expect.stringContaining(`--at ${at} --force`) as string,
  })
  await app.close()
  expect((await restore(at, ['--force', '--timeout', '0.3'])).code).toBe(3)
})
