/** Real Socket.IO servers and clients on one peer. test/system/acceptance has them on replicas that are killed. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Server, type ServerOptions } from 'socket.io'
import { io as connect, type Socket } from 'socket.io-client'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { open, type Peer } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { createAdapter } from '../src/socket-io.ts'
import { ensemble } from '@conclave/testing'
import { temporaryFolder } from '../../conclave/test/workspace.ts'

interface Replica {
  readonly io: Server
  readonly app: App
  readonly errors: unknown[]
  /** Connects a client, which notes its events in `got`. */
  client(namespace?: string): Promise<Socket & { got: unknown[][] }>
}

const patiently = { timeout: 50_000, interval: 5 }
let peer: Peer
let endings: (() => unknown)[]
let isDirect = false

beforeEach(async () => {
  peer = await open({
    id: 1,
    dir: await temporaryFolder(),
    ensemble: 'standalone',
    thread: 'inline',
  })
  endings = [() => peer.close()]
})

afterEach(async () => {
  for (const end of endings.reverse()) await end()
})

async function replica(options?: Partial<ServerOptions>): Promise<Replica> {
  const errors: unknown[] = []
  const app = await join(peer, '/chat', {
    onError: (error) => errors.push(error),
    sessionTimeoutMs: 60_000,
  })
  const http = createServer().listen(0, '127.0.0.1')
  await once(http, 'listening')
  const io = new Server(http, { ...options, adapter: createAdapter(app, { direct: isDirect }) })
  const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`
  endings.push(
    () => app.close(),
    () => io.close(),
  )
  const client: Replica['client'] = async (namespace = '/') => {
    const socket = connect(url + namespace, {
      transports: ['websocket'],
      forceNew: true,
      reconnectionDelay: 10,
    })
    const got: unknown[][] = []
    socket.onAny((...event: unknown[]) =>
      got.push(event.filter((one) => typeof one !== 'function')),
    )
    endings.push(() => socket.close())
    await new Promise<void>((resolve) => socket.once('connect', resolve))
    return Object.assign(socket, { got })
  }
  return { io, app, errors, client }
}

async function three(options?: Partial<ServerOptions>): Promise<[Replica, Replica, Replica]> {
  const all = await Promise.all([replica(options), replica(options), replica(options)])
  for (const { io } of all)
    await expect.poll(() => io.of('/').adapter.serverCount(), patiently).toBe(3)
  return all
}

describe.each([false, true])('the adapter for Socket.IO, with direct: %s,', (direct) => {
  beforeEach(() => {
    isDirect = direct
    return () => (isDirect = false)
  })

  test('keeps the order of a sender over broadcasts, rooms and acknowledgements, on every server', async () => {
    const [a, b, c] = await three()
    const [near, far, outside] = [await a.client(), await b.client(), await c.client()]
    for (const client of [near, far])
      client.on('ask', (answer: (id: unknown) => void) => answer(client.id))

    a.io.emit('first')
    a.io.except(outside.id ?? '').socketsJoin('room')
    a.io.to('room').emit('second')
    const answers = a.io.to('room').timeout(50_000).emitWithAck('ask')
    a.io.socketsLeave('room')
    a.io.to('room').emit('nobody')
    a.io.local.emit('local')
    a.io.emit('last')

    expect(new Set((await answers) as unknown[])).toEqual(new Set([near.id, far.id]))
    await expect
      .poll(() => near.got.flat(), patiently)
      .toEqual(['first', 'second', 'ask', 'local', 'last'])
    await expect.poll(() => far.got.flat(), patiently).toEqual(['first', 'second', 'ask', 'last'])
    await expect.poll(() => outside.got.flat(), patiently).toEqual(['first', 'last'])
    a.io.in(far.id ?? '').disconnectSockets()
    await expect.poll(() => far.connected, patiently).toBe(false)
  })

  test('gives remote clients the values that local ones get, also binary and large ones', async () => {
    const [a, b] = await three()
    const [near, far] = [await a.client(), await b.client()]
    const text = `\ufeff${'x'.repeat(1_500_000)}`
    const odd: unknown = JSON.parse('{"__proto__":{"_placeholder":1}}')
    a.io.emit(
      'plain',
      { at: new Date(0), run() {}, own: { toJSON: () => 7 }, set: new Set([1]) },
      odd,
      text,
    )
    a.io.emit(
      'binary',
      { files: [Buffer.from('ab'), new Uint16Array([1, 2]).subarray(1)] },
      new ArrayBuffer(3),
    )

    await expect.poll(() => [near.got.length, far.got.length], patiently).toEqual([2, 2])
    expect(JSON.stringify(far.got) === JSON.stringify(near.got)).toBe(true)
    expect(far.got[1]).toEqual([
      'binary',
      { files: [Buffer.from('ab'), Buffer.from([2, 0])] },
      Buffer.alloc(3),
    ])
    expect([...a.errors, ...b.errors]).toEqual([])
  })

  test('fetches the sockets of all servers, even if they do not fit in one message', async () => {
    const [a, b, c] = await three()
    b.io.on('connection', (socket) =>
      Object.assign(socket.data as object, { bio: 'x'.repeat(700_000) }),
    )
    const clients = [await b.client(), await b.client(), await c.client()]
    clients[2]?.on('ping', (answer: (text: string) => void) => answer('pong'))

    const sockets = await a.io.fetchSockets()
    expect(new Set(sockets.map(({ id }) => id))).toEqual(new Set(clients.map(({ id }) => id)))
    expect(sockets.filter(({ data }) => JSON.stringify(data).length > 700_000)).toHaveLength(2)
    const remote = sockets.find(({ id }) => id === clients[2]?.id)
    expect(await remote?.timeout(50_000).emitWithAck('ping')).toBe('pong')
  })

  test('does not wait for a server that lacks the namespace, or that leaves before it answers', async () => {
    const [a, b, c] = await three({ cleanupEmptyChildNamespaces: true })
    b.io.of(/^\/team-\d+$/)
    const client = await b.client('/team-1')
    client.on('ask', (answer: (text: string) => void) => answer('here'))
    const team = a.io.of('/team-1')
    expect(await team.fetchSockets()).toMatchObject([{ id: client.id }])
    expect(await team.timeout(50_000).emitWithAck('ask')).toEqual(['here'])
    client.close()
    await expect.poll(() => team.fetchSockets(), patiently).toEqual([])

    // Socket.IO's own limit of five seconds must not decide.
    vi.useFakeTimers({ toFake: ['setTimeout'] })
    endings.push(() => vi.useRealTimers())
    b.io.on('count', (answer: (count: number) => void) => answer(2))
    c.io.on('count', () => void c.io.close())
    expect(await a.io.serverSideEmitWithAck('count')).toEqual([2])
  })

  test('reports what it cannot send or read, and the error of a listener, and continues', async () => {
    const [a, b] = await three()
    const far = await b.client()
    const cycle: unknown[] = []
    cycle.push(cycle)
    b.io.on('fail', () => {
      throw new Error('the listener has failed')
    })
    a.io.serverSideEmit('cycle', cycle)
    a.io.serverSideEmit('fail')
    if (direct) await a.app.channels('socket.io/socket.io', { direct }).publish('', 17)
    else await a.app.topic('socket.io').publish(17)
    a.io.emit('fine')

    await expect.poll(() => far.got, patiently).toEqual([['fine']])
    expect(String(a.errors[0])).toContain('circular')
    expect(b.errors).toMatchObject([{ message: 'the listener has failed' }, { name: 'TypeError' }])
    expect(() => createAdapter(peer as never)).toThrow(/expected the app/)
  })

  test('misses nothing while its session is replaced, and makes clients reconnect after a gap', async () => {
    const [a, b, c] = await three()
    const far = await b.client()
    await (await b.app.session()).close()
    a.io.emit('meanwhile')
    await expect.poll(() => far.got, patiently).toEqual([['meanwhile']])

    const reconnected = new Promise<void>((resolve) => far.once('connect', resolve))
    // Three apps send faster than one connection delivers.
    const burst = Array.from({ length: 60 }, () => new Uint8Array(256 * 1024))
    const others = [a, b, c].map(({ app }) => app.channels('other', { direct: true }))
    if (direct) await others[1]?.subscribe('large', () => undefined, { onGap: () => undefined })
    if (direct) await Promise.all(others.map((one) => one.subscriberCount('large')))
    if (direct)
      await Promise.all(others.flatMap((one) => burst.map((part) => one.publish('large', part))))
    else await (await a.app.session()).delete('/chat/topics/socket.io', { recursive: true })
    await reconnected
    expect(b.errors.join()).toContain('has missed messages')
  })

  test('sends what was emitted just before the server closes, and leaves nothing running', async () => {
    const [a, b] = await three()
    const far = await b.client()
    a.io.emit('bye')
    await a.io.close()

    await expect.poll(() => far.got, patiently).toEqual([['bye']])
    await expect.poll(() => b.io.of('/').adapter.serverCount(), patiently).toBe(2)
    await expect
      .poll(() => a.app.health().works.map(({ name }) => name), patiently)
      .toEqual(direct ? [] : ['topics'])
  })
})

test('the app of a server closes without a quorum', async () => {
  await using group = await ensemble()
  const errors: unknown[] = []
  const onError = (error: unknown): number => errors.push(error)
  const app = await join(group.peer(1), '/chat', { clock: group.clock, onError })
  const other = await join(group.peer(2), '/chat', { clock: group.clock })
  const [io] = [app, other].map((one) => new Server({ adapter: createAdapter(one) }))
  while ((await io!.of('/').adapter.serverCount()) < 2) await group.advance(100)
  group.partition([1])
  await Promise.all([app.close(), other.close()])

  expect(errors.join()).toContain('the app has closed without an answer')
})

test('direct broadcasts need no quorum, and a crash disconnects nobody', async () => {
  await using group = await ensemble({ peers: 5 })
  const [options, errors] = [{ clock: group.clock }, [] as unknown[]]
  const onError = (error: unknown): number => errors.push(error)
  const apps = await Promise.all(
    [1, 2].map((id) => join(group.peer(id), '/chat', { ...options, onError })),
  )
  const [a, b] = apps.map((app) => new Server({ adapter: createAdapter(app, { direct: true }) }))
  const heard = new Promise((resolve) => b!.on('news', resolve))
  while ((await a!.of('/').adapter.serverCount()) < 2) await group.advance(100)
  for (const id of [3, 4, 5]) group.crash(id)
  await group.advance(3_000)
  a!.serverSideEmit('news', 7)
  await group.advance(10)

  expect([await heard, group.leader]).toEqual([7, undefined])
  expect(errors.join()).not.toContain('has missed messages')
})

test('direct refuses what needs stored messages', async () => {
  const { app } = await replica()
  const adapter = createAdapter(app, { direct: true })

  expect(() => createAdapter(app, { direct: true, maxBytes: 1e6 })).toThrow(/keep no messages/)
  expect(() => new Server({ adapter, connectionStateRecovery: {} })).toThrow(/keep no messages/)
})
