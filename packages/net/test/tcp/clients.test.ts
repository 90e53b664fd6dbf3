import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { silentAnnouncement, type MemberAddress } from '@conclave/core/internal'
import { expect, onTestFinished, test } from 'vitest'
import { Prober } from '../../src/tcp/probe.ts'
import { TcpHarness } from './tcp-harness.ts'
import { TcpProxy } from './tcp-proxy.ts'

const [directoryId, secret] = ['ab'.repeat(16), 'shared']
const own = silentAnnouncement(directoryId)

/** Opens a transport that echoes what its clients send. */
async function openEcho(limits = {}): Promise<MemberAddress> {
  const harness = new TcpHarness()
  onTestFinished(() => harness.close())
  const ignore = (): void => undefined
  const { port } = await harness.open(
    {
      identity: { id: 1, ensembleId: 7, configuration: null, directoryId },
      secret,
      limits,
      announce: () => own,
      onClient: (socket) => socket.pipe(socket),
    },
    { onLinkUp: ignore, onLinkDown: ignore, onMessages: ignore, onRefused: ignore },
  )
  return { host: '127.0.0.1', port }
}

test('hundreds of handshakes in progress do not close each other', async () => {
  const address = await openEcho({ helloDeadlineMs: 240_000 })
  const sockets = Array.from({ length: 200 }, () => connect(address).resume())
  await Promise.all(sockets.map((socket) => once(socket, 'connect')))

  expect(await new Prober({ secret }).enter(address)).toHaveProperty('socket')
  expect(sockets.filter((socket) => socket.readableEnded)).toHaveLength(0)
})

test('a peer takes a limited number of clients, and still answers probes', async () => {
  const [address, prober] = [await openEcho({ maxClients: 1 }), new Prober({ secret })]

  expect(await new Prober({}).enter(address)).toMatchObject({ code: 'WRONG_SECRET' })
  const { socket } = (await prober.enter(address)) as { socket: Socket }
  socket.write('echo')
  expect(String(await once(socket.resume(), 'data'))).toBe('echo')
  expect(await prober.enter(address)).toMatchObject({ code: 'TOO_MANY_CLIENTS' })
  expect(await prober.probe(address, own)).toHaveProperty('announcement')

  socket.destroy()
  await expect.poll(() => prober.enter(address)).toMatchObject({ announcement: { directoryId } })
})

test('a prober lets the other side close first, so that no proxy drops its announcement', async () => {
  const { host, port } = await openEcho()
  const server = createServer()
  const proxy = new TcpProxy(server, () => port)
  onTestFinished(() => proxy.close())
  await once(server.listen(0, host), 'listening')
  const prober = new Prober({ secret, limits: { farewellMs: 240_000 } })

  const probing = prober.probe({ host, port: proxy.port }, own)
  await once(server, 'connection')
  const { dialling, accepting } = proxy.passages[0]!
  const first = await Promise.race([
    once(dialling, 'end').then(() => 'the prober'),
    once(accepting, 'end').then(() => 'the other side'),
  ])

  expect(first).toBe('the other side')
  expect(await probing).toHaveProperty('announcement')
})
