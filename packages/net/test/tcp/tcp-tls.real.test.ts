/** Links over TLS: which certificates are accepted, what each side learns, and what strangers can do. */
import type { PeerId } from '@conclave/core/internal'
import { connect, createServer, type AddressInfo } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { describe, expect, onTestFinished, test } from 'vitest'
import { encodeFrame } from '../../src/frame.ts'
import { DiallerHandshake } from '../../src/handshake/handshake.ts'
import { decodeRefusal } from '../../src/handshake/hello.ts'
import type { PeerTls } from '../../src/tcp/peer-tls.ts'
import { openPair, openPeer, type OpenPeer } from '../suite/harness.ts'
import { Recorder } from '../suite.ts'
import type { TcpTransportOptions } from '../../src/tcp/tcp-transport.ts'
import { FakeClock } from '../fake-clock.ts'
import { credentialsOf, tlsOf } from '../peer-certificates.ts'
import { RawPeer, rawSelf } from './raw-peer.ts'
import { TcpHarness } from './tcp-harness.ts'

function openHarness(tlsOf: (peer: PeerId) => PeerTls | null): TcpHarness {
  const harness = new TcpHarness(tlsOf)
  onTestFinished(() => harness.close())
  return harness
}

/** Opens peers 1 and 2, which list each other. Peer 1 has a valid certificate, peer 2 uses `tls`. */
async function openOdd(tls: PeerTls | null, secret?: string): Promise<[OpenPeer, OpenPeer]> {
  const harness = openHarness((peer) => (peer === 2 ? tls : tlsOf('peer-1')))
  const one = await openPeer(harness, 1)
  const two = await openPeer(harness, 2, secret === undefined ? {} : { secret })
  await harness.introduce(1, 2)
  return [one, two]
}

/** Returns the reason of the first refusal of this kind. */
async function reasonOf({ heard }: OpenPeer, code: string, by: 'us' | 'them'): Promise<string> {
  const found = () =>
    heard.refusals().find((one) => one.code === code && one.by === by && one.peer !== 0)
  await heard.until(() => found() !== undefined)
  return found()?.reason ?? ''
}

describe('two peers have no link, and both learn why', () => {
  test('if one of them uses no TLS', async () => {
    const [one, two] = await openOdd(null)
    const advice = 'do not both speak TLS; give every peer the option `tls`, or none'

    expect(await reasonOf(one, 'TLS_MISMATCH', 'us')).toMatch(/^peer 2 \(127/)
    expect(await reasonOf(one, 'TLS_MISMATCH', 'us')).toContain(advice)
    expect(await reasonOf(two, 'TLS_MISMATCH', 'them')).toMatch(/^peer 1 \(127/)
    expect(await reasonOf(two, 'TLS_MISMATCH', 'them')).toContain(advice)
    expect([one.heard.linked(2), two.heard.linked(1)]).toEqual([false, false])
  })

  test.each([
    ['has expired', 'expired', 'CERTIFICATE_OUTDATED', /not valid at this time; renew it/],
    ['is of a foreign authority', 'intruder', 'CERTIFICATE_UNKNOWN', /authority.*`tls\.ca`/],
    ['is for another host', 'client', 'CERTIFICATE_OF_ANOTHER', /another host; have it issued/],
  ])('if the certificate of one of them %s', async (_, name, code, words) => {
    const [one, two] = await openOdd(tlsOf(name))

    expect(await reasonOf(one, code, 'us')).toMatch(words)
    expect(await reasonOf(two, code, 'them')).toMatch(words)
    expect([one.heard.linked(2), two.heard.linked(1)]).toEqual([false, false])
  })

  test('if one of them does not trust the authority of the other', async () => {
    const [one, two] = await openOdd(
      tlsOf('peer-2', { credentials: credentialsOf('peer-2', 'stranger') }),
    )

    expect(await reasonOf(two, 'CERTIFICATE_UNKNOWN', 'us')).toMatch(
      /^peer 1 .*shows no certificate/,
    )
    expect(await reasonOf(one, 'CERTIFICATE_UNKNOWN', 'them')).toMatch(
      /^peer 2 .*has not signed ours?/,
    )
  })

  test('if they have valid certificates but different secrets', async () => {
    const [one, two] = await openOdd(tlsOf('peer-2'), 'another secret')

    expect(await reasonOf(one, 'WRONG_SECRET', 'us')).toMatch(/^peer 2 /)
    expect(await reasonOf(two, 'WRONG_SECRET', 'them')).toMatch(/^peer 1 /)
  })
})

test('the host in a certificate is ignored if hostnameVerification is off', async () => {
  const harness = openHarness(() => tlsOf('client', { hostnameVerification: false }))

  const [one, two] = await openPair(harness)

  expect([one.heard.refusals(), two.heard.refusals()]).toEqual([[], []])
})

test('a peer that never answers the handshake of TLS is reported after five seconds', async () => {
  const clock = new FakeClock()
  const silent = createServer((socket) => void socket.on('error', () => undefined).resume())
  await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void silent.close())
  const { port } = silent.address() as AddressInfo
  const { heard } = await openAlone({ clock, peers: [{ id: 2, host: '127.0.0.1', port }] })
  while (!clock.pending.some((ms) => ms > 2_000)) await new Promise(setImmediate)

  clock.advance(5_000)

  await heard.until(() => heard.refusals().length > 0)
  expect(heard.refusals()[0]).toMatchObject({ code: 'HANDSHAKE_TIMEOUT', by: 'us', peer: 2 })
})

test('the data between two peers is encrypted', async () => {
  const harness = openHarness(() => tlsOf('server'))
  const proxy = await harness.proxy(2, 1)
  const passed: Buffer[] = []
  const opening = openPair(harness)
  while (proxy.passages.length === 0) await new Promise(setImmediate)
  for (const { dialling } of proxy.passages)
    dialling.on('data', (chunk: Buffer) => passed.push(chunk))
  await opening

  const text = Buffer.concat(passed).toString('latin1')
  expect(text.length).toBeGreaterThan(100)
  expect(text).not.toContain('CONCLAVE')
})

test('renewed certificates are used for the next link, and the present link stays', async () => {
  const tls = [tlsOf('peer-1'), tlsOf('peer-2')] as const
  const harness = openHarness((peer) => (peer === 1 ? tls[0] : tls[1]))
  const [one, two] = await openPair(harness)

  tls[1].renew(credentialsOf('intruder'))
  one.transport.send(2, [{ type: 'sync-request', epoch: 1, sync: 1 }])
  await two.heard.until(() => two.heard.received(1).length === 1)
  harness.cut(1, 2)

  expect(await reasonOf(one, 'CERTIFICATE_UNKNOWN', 'us')).toMatch(/^peer 2 /)
  expect(() => tls[1].renew({ cert: 'none', key: 'none' })).toThrow()
  tls[1].renew(credentialsOf('renewed'))
  await one.heard.until(() => one.heard.upCount(2) === 2)
})

/** Opens peer 1, for strangers to connect to. */
async function openAlone(
  options: Partial<Pick<TcpTransportOptions, 'clock' | 'peers'>> = {},
): Promise<{ readonly port: number; readonly heard: Recorder }> {
  const heard = new Recorder()
  const identity = { id: 1, ensembleId: 0, configuration: null }
  const harness = openHarness(() => tlsOf('peer-1'))
  const { port } = await harness.open({ identity, secret: 'secret', ...options }, heard)
  return { port, heard }
}

/** The beginning of a ClientHello of 512 bytes. */
const half = Buffer.from('160301020001000001fc0303', 'hex')

/** Greets as peer 2 with the right secret, but without a certificate. */
async function greetBare(port: number, session?: Buffer) {
  const { ca } = credentialsOf('peer-2')
  const options = {
    ...(ca === undefined ? {} : { ca }),
    ...(session === undefined ? {} : { session }),
  }
  const socket = connectTls({ port, host: '127.0.0.1', ...options })
  const hello = new DiallerHandshake(rawSelf(2, 'secret'), 1, 'data', 1).open()
  socket.write(encodeFrame(hello.name, hello.body))
  const answer = await new Promise<Buffer>((resolve) => socket.once('data', resolve))
  const left = { session: socket.getSession(), isResumed: socket.isSessionReused() }
  socket.destroy()
  return { ...left, code: decodeRefusal(answer.subarray(9)).code }
}

describe('a stranger at a port that speaks TLS', () => {
  test('gets no link without TLS, even with the secret', async () => {
    const { port } = await openAlone()

    const greeted = new RawPeer(port).greet(rawSelf(2, 'secret'), 1, 'data', 1)

    await expect(greeted).rejects.toThrow('TLS_MISMATCH')
  })

  test('gets no link without a certificate, even with the secret', async () => {
    const { port, heard } = await openAlone()

    expect((await greetBare(port)).code).toBe('CERTIFICATE_UNKNOWN')

    await heard.until(() => heard.refusals().length > 0)
    expect(heard.refusals()[0]).toMatchObject({ code: 'CERTIFICATE_UNKNOWN', peer: 2 })
  })

  test('gets no link by resuming a TLS session that it began without a certificate', async () => {
    const { port } = await openAlone()
    const { session } = await greetBare(port)

    // Node.js treats a resumed session as authorized.
    const again = await greetBare(port, session)

    expect(again).toMatchObject({ code: 'CERTIFICATE_UNKNOWN', isResumed: false })
  })

  test('is disconnected and reported if it sends broken TLS', async () => {
    const { port, heard } = await openAlone()
    const stranger = connect(port, '127.0.0.1')
    stranger.on('error', () => undefined).resume()

    stranger.write(Buffer.from('16030100050100000103ff', 'hex'))

    await new Promise((resolve) => stranger.once('close', resolve))
    await heard.until(() => heard.refusals().length > 0)
    expect(heard.refusals()[0]?.reason).toMatch(/^127\.0\.0\.1:\d+ does not speak the peers'/)
  })

  test.each([
    ['sends nothing', Buffer.alloc(0)],
    ['stops in the middle of its handshake', half],
  ])('is disconnected after five seconds if it %s', async (_, bytes) => {
    const clock = new FakeClock()
    const { port, heard } = await openAlone({ clock })
    const stranger = connect(port, '127.0.0.1')
    stranger.on('error', () => undefined).resume()
    const closed = new Promise((resolve) => stranger.once('close', resolve))
    stranger.write(bytes)
    while (!clock.pending.some((ms) => ms > 2_000)) await new Promise(setImmediate)

    clock.advance(4_999)
    expect(heard.refusals()).toEqual([])
    clock.advance(1)

    await closed
    await heard.until(() => heard.refusals().length > 0)
    expect(heard.refusals().map(({ code }) => code)).toEqual(['HANDSHAKE_TIMEOUT'])
  })

  test('cannot keep peers out by holding connections: the oldest one is closed', async () => {
    const harness = openHarness(() => tlsOf('server'))
    const one = await openPeer(harness, 1, { limits: { maxUnauthenticated: 8 } })
    const strangers = Array.from({ length: 30 }, () => connect(one.transport.port, '127.0.0.1'))
    const closed = strangers.map((stranger) => {
      stranger.on('error', () => undefined).resume()
      stranger.write(half)
      return new Promise((resolve) => stranger.once('close', resolve))
    })
    await Promise.all(closed.slice(0, 22))

    await openPeer(harness, 2)
    await harness.introduce(1, 2)

    await one.heard.until(() => one.heard.linked(2))
    expect(one.heard.refusals().map(({ code }) => code)).toContain('CROWDED')
    for (const stranger of strangers) stranger.destroy()
  })
})
