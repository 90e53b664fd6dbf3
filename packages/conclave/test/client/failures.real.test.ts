/** Who gets in as a client, and what the others are told. */
import { once } from 'node:events'
import { readdir } from 'node:fs/promises'
import { connect as connectTcp, type Socket } from 'node:net'
import { Prober } from '@conclave/net'
import { open } from 'conclave'
import { connectToService, join, type ClientOptions } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { authority, certificate, stranger } from '../certificates.ts'
import { atOnce, secret } from '../discovery/replicas.ts'
import { temporaryFolder } from '../workspace.ts'
import { joined, newService, portOf } from './service.ts'

const inline = { thread: 'inline' } as const

/** A short attempt may end before the cause is known. */
async function expectWait(client: ClientOptions, cause: RegExp): Promise<void> {
  let timeoutMs = 50
  await expect
    .poll(() => connectToService(client, { timeoutMs: (timeoutMs *= 2) }).catch(String))
    .toMatch(cause)
}

test('a client waits for the first replica, says so, and writes nothing to the bucket', async () => {
  const { client, add, folder } = await newService(inline)
  const joining = joined(client)
  await expectWait(client, /no replica runs: no service has begun at file:/)
  expect(await readdir(folder)).toEqual([])

  const peer = await add()
  const app = await joining
  expect([app.peer, peer.status().members.length]).toEqual([undefined, 1])
  await app.close()
  await peer.close()
  await expectWait(client, /no replica runs: the service at .* is stopped/)
})

test('another service at a stale address is not used, although it has the same secret', async () => {
  const [ours, theirs] = [await newService(inline), await newService(inline)]
  const lost = await ours.add()
  const port = portOf(lost)
  await (await connectToService(ours.client)).close()
  await lost.close(atOnce)
  await expectWait(ours.client, /no replica runs at 127.0.0.1:\d+: the connection is refused/)

  await theirs.add({
    ensemble: `${theirs.client.ensemble as string}?name=staging`,
    listen: { host: '127.0.0.1', port },
  })

  await expectWait(ours.client, /another service, named "staging", answers at/)
  await expectWait(
    { ...ours.client, secret: 'the secret of production' },
    /another service answers at/,
  )
  await expectWait(
    { ...ours.client, ensemble: `127.0.0.1:${port}?name=production` },
    /named "staging"/,
  )
})

test('only the secret lets a client in, ACLs apply, and it gets no admin commands', async () => {
  const { client, add } = await newService(inline)
  const peer = await add({
    zookeeper: { port: 0, sasl: { users: { ada: secret } }, requireAuth: true },
  })
  const address = { host: '127.0.0.1', port: portOf(peer) }
  const answerTo = async (socket: Socket): Promise<number> => {
    const before = socket.bytesRead
    await once(socket.resume().end('srvr, and enough for a header'), 'close')
    return socket.bytesRead - before
  }

  await expect(
    connectToService({ ...client, secret: 'the secret of another test' }),
  ).rejects.toMatchObject({
    code: 'AUTH_FAILED',
    message: expect.stringContaining('has another secret') as string,
  })
  await expect(joined({ ...client, secret: undefined })).rejects.toThrow('this process has none')
  expect(await answerTo(connectTcp(address))).toBe(0)
  const { socket } = (await new Prober({ secret }).enter(address)) as { socket: Socket }
  expect(await answerTo(socket)).toBe(0)

  const auth = [{ scheme: 'digest', proof: `ada:${secret}` }]
  await using owner = await connectToService(
    { ...client, secret: ['the next secret of this test', secret] },
    { auth },
  )
  await using other = await connectToService(client)
  await owner.create('/private', '', { acl: [{ scheme: 'auth', id: '', permissions: 'r' }] })
  await owner.get('/private')
  await expect(other.get('/private')).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test('with TLS, the secret alone lets no client in, and a client trusts only its authority', async () => {
  const tls = { ...certificate('server'), ca: authority, servername: 'localhost' }
  const { client, add } = await newService({ ...inline, tls })
  await add()

  await expect(connectToService({ ...client, tls: undefined })).rejects.toThrow(
    'do not both speak TLS',
  )
  await expect(connectToService({ ...client, tls: { ...tls, ca: stranger } })).rejects.toThrow(
    'authority',
  )
  await expect(
    connectToService({ ...client, tls: { ...tls, ...certificate('peer-1') } }),
  ).rejects.toThrow('our certificate')
})

test('with standalone, a client shares the directory', async () => {
  const options = { dir: await temporaryFolder(), ensemble: 'standalone', backup: '' }
  const service = await join({ ...options, replica: true }, '/shop')
  onTestFinished(() => service.close())
  await service.counter('n').add(3)

  expect(await (await joined({ ...options, replica: false })).counter('n').get()).toBe(3)
})

test.each([
  [{ ensemble: 'standalone', backup: 's3://bucket/shop' }, 'take the service over'],
  [{ id: 1, ensemble: [{ id: 1, host: '127.0.0.1', port: 1 }] }, 'zk://'],
  [{ ensemble: '127.0.0.1:1', replica: 'false' }, 'option replica'],
  [{ ensemble: '127.0.0.1:1', secert: secret }, 'did you mean secret'],
])('join refuses %j', async (options, advice) => {
  const source = { dir: await temporaryFolder(), replica: false, ...options } as ClientOptions
  await expect(joined(source, { waitForSession: false })).rejects.toThrow(advice)
})

test('open refuses replica: false', async () => {
  const options = { dir: await temporaryFolder(), ensemble: 'standalone', replica: false }
  await expect(open(options)).rejects.toThrow('pass these options to join()')
})
