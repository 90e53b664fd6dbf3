/** C12 with real peers: every way to a replica reads the write that another replica has just acknowledged. */
import type { Peer, SharedPeer } from 'conclave'
import { join, type App, type JoinOptions } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts, temporaryFolder } from '../workspace.ts'
import { joined, newService, type TestService } from './service.ts'

async function appOn(source: Parameters<typeof join>[0], options?: JoinOptions): Promise<App> {
  const app = await join(source, '/shop', { onError: () => undefined, ...options })
  onTestFinished(() => app.close({ timeoutMs: 200 }).catch(() => undefined))
  return app
}

async function ownReplica(
  { client }: TestService,
  more?: object,
  options?: JoinOptions,
): Promise<App> {
  const [port] = await freePorts(1)
  const own = { dir: await temporaryFolder(), listen: { host: '127.0.0.1', port } }
  return appOn({ ...client, replica: true, ...own, ...more }, options)
}

const secured: JoinOptions = {
  auth: [{ scheme: 'digest', proof: 'shop:password' }],
  acl: [{ permissions: 'crwda', scheme: 'auth', id: '' }],
}

const ways: [string, (service: TestService, first: Peer) => Promise<App>, JoinOptions?][] = [
  ['a replica in a thread', (service) => ownReplica(service)],
  ['an inline replica', (service) => ownReplica(service, { thread: 'inline' })],
  ['a replica with an ACL', (service) => ownReplica(service, {}, secured), secured],
  ['a peer of open()', async ({ add }) => appOn(await add())],
  ['a client', async ({ add, client }) => add().then(() => joined(client))],
]

test.each(ways)('%s reads each write of another replica', async (_, connect, options) => {
  const service = await newService()
  const first = await service.add()
  const [writer, reader] = [await appOn(first, options), await connect(service, first)]
  const [written, read] = [writer.map<number>('codes'), reader.map<number>('codes')]
  const seen: unknown[] = []
  const expected: unknown[] = []
  for (let code = 0; code < 300; code += 1) {
    if (code % 5 === 4) await written.delete('ada')
    else await written.set('ada', code, { ttlMs: code % 2 === 0 ? 60_000 : undefined })
    // The second read finds the first one's result in its thread.
    seen.push(await read.get('ada'), await read.get('ada', { read: 'local' }))
    expected.push(...Array.from({ length: 2 }, () => (code % 5 === 4 ? undefined : code)))
  }

  expect(seen).toEqual(expected)
})

test('an app without the identity is refused, although its replica has the znode in its thread', async () => {
  const service = await newService()
  const owner = await ownReplica(service, {}, secured)
  const codes = owner.map('codes')
  await codes.set('ada', 1)
  await expect.poll(() => codes.get('ada')).toBe(1)
  const stranger = await (owner.peer as SharedPeer).session()

  await expect(stranger.find('/shop/maps/codes', { read: 'linearizable' })).rejects.toMatchObject({
    code: 'NO_AUTH',
  })
  expect(await stranger.unordered!.find('/shop/maps/codes', 'linearizable')).toBe('unavailable')
  expect(stranger.unordered!.known('/shop/maps/codes')).toBeUndefined()
})
