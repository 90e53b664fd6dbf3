/** The TLS that a secret starts. `handshake.long.test.ts` tests when it starts, and the proofs inside it. */
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { silentAnnouncement, type MemberAddress } from '@conclave/core/internal'
import { expect, onTestFinished, test } from 'vitest'
import { encodeFrame, frameHeaderBytes, type Frame } from '../../src/frame.ts'
import { AcceptorHandshake } from '../../src/handshake/handshake.ts'
import { Prober } from '../../src/tcp/probe.ts'
import { certificateOf } from '../../src/tcp/secret-certificate.ts'
import { acceptTls } from '../../src/tcp/secret-tls.ts'
import type { TcpTransportOptions } from '../../src/tcp/tcp-transport.ts'
import { Recorder } from '../suite.ts'
import { rawSelf } from './raw-peer.ts'
import { TcpHarness } from './tcp-harness.ts'

const [secret, other] = ['the secret of these tests', 'another secret of these tests']
const directoryId = 'ab'.repeat(16)
const identity = { id: 1, ensembleId: 7, configuration: null, directoryId }

async function serve(onSocket: (socket: Socket) => unknown): Promise<MemberAddress> {
  const server = createServer((socket) => onSocket(socket.on('error', () => undefined)))
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
}

/** Connects a client through a proxy to a transport that echoes. `onChunk` may change what passes. */
async function openEcho(
  onChunk: (chunk: Buffer, from: 'client' | 'peer') => unknown,
  options: Partial<TcpTransportOptions> = {},
): Promise<Socket> {
  const harness = new TcpHarness()
  onTestFinished(() => harness.close())
  const announce = () => silentAnnouncement(directoryId)
  const onClient = (socket: Socket) => socket.pipe(socket)
  const echo = { identity, secret, announce, onClient, ...options }
  const { port } = await harness.open(echo, new Recorder())
  const proxy = await serve((near) => {
    const far = connect(port, '127.0.0.1').on('error', () => near.destroy())
    near.on('data', (chunk: Buffer) => onChunk(chunk, 'client')).pipe(far)
    far.on('data', (chunk: Buffer) => onChunk(chunk, 'peer')).pipe(near)
  })
  const prober = new Prober({ secret: options.secret === '' ? '' : secret })
  const { socket } = (await prober.enter(proxy)) as { socket: Socket }
  return socket.resume()
}

async function recordEcho(options?: Partial<TcpTransportOptions>) {
  const chunks: Buffer[] = []
  const socket = await openEcho((chunk) => chunks.push(chunk), options)
  socket.write('a private text')
  expect(String(await once(socket, 'data'))).toBe('a private text')
  return { socket, recording: Buffer.concat(chunks).toString('latin1') }
}

/** An acceptor that knows the secret until it has to start TLS. `start` gets the frame that announces this. */
function acceptorWith(start: (socket: Socket, frame: Uint8Array) => void): Promise<MemberAddress> {
  return serve(async (socket) => {
    const handshake = new AcceptorHandshake({ ...rawSelf(1, secret), identity }, () => false)
    const answer = async (name: Frame['name']): Promise<Uint8Array> => {
      const [chunk] = (await once(socket, 'data')) as [Buffer]
      const { frame } = handshake.onFrame({ name, body: chunk.subarray(frameHeaderBytes) })
      return encodeFrame(frame!.name, frame!.body)
    }
    socket.write(await answer('hello'))
    start(socket, await answer('proof'))
  })
}

test('a secret always gives the same valid certificate, which is part of the protocol', () => {
  const { certificate } = certificateOf(Buffer.from(secret))

  expect(certificate.verify(certificate.publicKey)).toBe(true)
  expect(certificate.fingerprint256).toMatchInlineSnapshot(
    `"EC:AD:FE:21:DA:DA:5D:33:51:1D:9E:F6:49:B1:CA:7A:04:F2:24:96:17:87:1B:B4:41:CE:EC:61:51:63:6D:E1"`,
  )
  expect(
    certificateOf(Buffer.from(other)).certificate.publicKey.equals(certificate.publicKey),
  ).toBe(false)
})

test('a connection uses TLS 1.3, with whichever secret of a list the dialler has', async () => {
  const secrets = [other, secret].map((one) => Buffer.from(one))
  const { socket, recording } = await recordEcho({ secret: secrets })

  expect(socket instanceof TLSSocket && socket.getProtocol()).toBe('TLSv1.3')
  expect(recording).toContain('CONCLAVE')
  expect(recording).not.toContain('private')
})

test('a connection without a secret stays in plain text', async () => {
  const { recording } = await recordEcho({ secret: '' })

  expect(recording).toContain('a private text')
})

test.each(['client', 'peer'])('a changed byte from the %s ends the connection', async (sender) => {
  let isOpen = false
  const socket = await openEcho((chunk, from) => {
    const last = chunk.length - 1
    if (isOpen && from === sender) chunk.writeUInt8(chunk.readUInt8(last) ^ 1, last)
  })
  const received: unknown[] = []
  isOpen = true

  socket.on('data', (chunk) => received.push(chunk)).write('a private text')
  await new Promise((resolve) => socket.once('close', resolve))

  expect(received).toEqual([])
})

test('a dialler sends nothing to the certificate of another secret', async () => {
  const received: unknown[] = []
  const address = await acceptorWith((socket, frame) => {
    socket.write(frame)
    acceptTls(socket, Buffer.from(other)).on('data', (chunk) => received.push(chunk))
  })

  expect(await new Prober({ secret }).enter(address)).toMatchObject({
    code: 'ENCRYPTION_FAILED',
    failure: expect.stringMatching(/could not encrypt the connection \(\w+\); check/) as string,
  })
  expect(received).toEqual([])
})

test('a dialler refuses plain text that follows the start of TLS', async () => {
  const address = await acceptorWith((socket, frame) => {
    socket.write(Buffer.concat([frame, encodeFrame('welcome', Buffer.alloc(32))]))
  })

  expect(await new Prober({ secret }).enter(address)).toMatchObject({ code: 'ENCRYPTION_FAILED' })
})
