/** `maps`, beside a service that uses the map. */
import { openMap } from 'conclave/internal'
import { join, type JoinOptions } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { run } from './captured-screen.ts'
import { sharedPeer } from './shared-peer.ts'

const shared = sharedPeer()
const maps = (...words: string[]) => run(['maps', ...words, '--to', shared().to])

async function service(path: string, options?: JoinOptions) {
  const app = await join(`zk://${shared().to}`, path, options)
  onTestFinished(() => app.close())
  return app
}

test('maps lists maps and keys, and gets, sets and deletes decoded values', async () => {
  const carts = (await service('/mapping')).map('carts/eu')
  await carts.set('user/\u001b', { id: 2n ** 60n, bytes: Buffer.from('hi') })
  await carts.set('guest', 1, { ttlMs: 900_000 })

  expect((await maps()).out).toMatch(/^carts\/eu +2 +\d+ +\/mapping\/maps\/carts%2Feu$/m)
  expect((await maps('keys', 'carts/eu')).out).toBe('guest\nuser/\\x1b\n')
  expect((await maps('keys', 'carts/eu', '--prefix', 'g', '--json')).out).toBe('{"key":"guest"}\n')
  expect(JSON.parse((await maps('get', 'carts/eu', 'user/\u001b', '--json')).out)).toEqual({
    key: 'user/\u001b',
    value: { id: '1152921504606846976', bytes: { base64: 'aGk=' } },
    ttlMs: null,
  })
  await maps('set', '/mapping/maps/carts%2Feu', 'guest', '{"items":[7]}')
  await maps('set', 'carts/eu', 'new', 'null', '--ttl-ms', '600000')
  expect(await carts.get('guest', { read: 'linearizable' })).toEqual({ items: [7] })
  expect(await carts.ttl('guest')).toBeLessThanOrEqual(900_000)
  expect(await carts.ttl('new')).toBeLessThanOrEqual(600_000)
  expect((await maps('get', 'carts/eu', 'new')).out).toBe('null\n')
  expect(await maps('delete', 'carts/eu', 'guest')).toMatchObject({
    code: 0,
    out: 'deleted guest\n',
  })
  for (const verb of ['get', 'delete'])
    expect(await maps(verb, 'carts/eu', 'guest')).toMatchObject({ code: 1, out: '' })
  expect(JSON.parse((await maps('/mapping', '--json')).out)).toMatchObject({ keyCount: 2 })
})

test('maps changes nothing after a mistake, and gives a new key the ACL of its map', async () => {
  const acl = [{ scheme: 'ip', id: '127.0.0.1', permissions: 'all' }] as const
  const app = await service('/guarded', { acl })
  await app.map('codes').set('a', 1)
  await app.limiter('logins', { limit: 1, perMs: 1_000 }).take('a')
  for (const [line, text] of [
    ['set code a 2', 'did you mean codes?'],
    ['set codes a text', 'not JSON'],
    ['set /guarded/limiters/logins a 2', 'there is no map'],
    ['delete codes', 'write maps delete MAP KEY'],
    ['delete codes a --prefix a', '--prefix does not go with'],
    ['key codes', 'did you mean keys?'],
  ] as const) {
    expect(await maps(...line.split(' '))).toMatchObject({
      code: 2,
      notes: expect.stringContaining(text) as string,
    })
  }
  await maps('set', 'codes', 'b', '2')

  expect(await app.map('codes').keys({ prefix: 'b' })).toEqual(['b'])
  expect(await app.map('codes').get('a')).toBe(1)
  const session = await app.session()
  for await (const { path } of session.scan('/guarded/maps', { depth: 'subtree' }))
    expect((await session.getAcl(path)).acl).toMatchObject([{ scheme: 'ip' }])
  for (const path of ['/guarded/limiters/logins', '/guarded/maps/code'])
    await expect(openMap(session, path)).rejects.toThrow('there is no map')
})
