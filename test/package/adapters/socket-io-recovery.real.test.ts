/** Connection state recovery across Socket.IO servers. */
import { once } from 'node:events'
import { connect, type AddressInfo } from 'node:net'
import { join, type App } from 'conclave/recipes'
import { createAdapter } from 'conclave/socket.io'
import type { Socket } from 'socket.io-client'
import { expect, test } from 'vitest'
import { moveTo } from '../../support/socket-io-moves.ts'
import {
  nextEvent,
  socketIoReplicas,
  untilMet,
  type Replica,
} from '../../support/socket-io-replicas.ts'

const recovering = { connectionStateRecovery: {} }

/** Connects a client that is in `room` and has a cursor. `got` has the values of its events `n`. */
async function member(replica: Replica) {
  const client = await replica.client({ reconnection: false })
  const socket = replica.io.sockets.sockets.get(client.id ?? '')!
  const got: unknown[] = []
  client.on('n', (value: unknown) => got.push(value))
  await socket.join('room')
  await flush(replica, client)
  const drop = async (): Promise<void> => {
    const ended = [once(socket, 'disconnect'), nextEvent(client, 'disconnect')]
    client.io.engine.close()
    await Promise.all(ended)
  }
  return { client, socket, got, drop }
}

/** Returns what the client sends when it reconnects. */
function credentialsOf(client: Socket): { pid: string; offset: string } {
  return {
    pid: String(Reflect.get(client, '_pid')),
    offset: String(Reflect.get(client, '_lastOffset')),
  }
}

/** Resolves when the client has all that this server has emitted. */
async function flush({ io }: Replica, client: Socket): Promise<void> {
  io.emit('flush')
  await nextEvent(client, 'flush')
}

test('a server that starts after the old one has closed restores id, rooms, data and packets, and no file has a secret', async () => {
  const { start, errors, isOnDisk } = await socketIoReplicas()
  const [old, worker] = [await start(recovering), await start({ isWorker: true })]
  const { client, socket, got } = await member(old)
  socket.data = { token: 'secret-data' }
  const pid = String(Reflect.get(socket, 'pid'))
  socket.on('disconnect', () => socket.emit('n', 'secret-packet'))
  await Promise.all([nextEvent(client, 'disconnect'), old.io.close()])
  worker.io.to('room').emit('n', Buffer.from('ab'))
  worker.io.to('other').emit('n', 'of another room')
  worker.io.except('room').emit('n', 'excepted')
  worker.io.of('/other').emit('n', 'of another namespace')
  worker.io.volatile.emit('n', 'volatile')
  await worker.io.fetchSockets()
  const next = await start(recovering)
  await moveTo(next, client)
  await flush(worker, client)

  expect([client.recovered, got]).toEqual([true, ['secret-packet', Buffer.from('ab')]])
  expect(await next.io.in('room').fetchSockets()).toMatchObject([
    { id: socket.id, data: { token: 'secret-data' } },
  ])
  expect([pid, 'secret-data', 'secret-packet', 'excepted'].map(isOnDisk)).toEqual([
    false,
    false,
    false,
    true,
  ])
  expect(errors).toEqual([])
})

test.each([true, false])(
  'skipMiddlewares: %s: a client that keeps moving gets each packet once, in the order of its sender',
  async (skipMiddlewares) => {
    const { start, errors } = await socketIoReplicas()
    const all = await Promise.all(
      [0, 1, 2].map(() => start({ connectionStateRecovery: { skipMiddlewares } })),
    )
    await untilMet(...all)
    const { client, got } = await member(all[0]!)
    let count = 0
    const emit = (): void => {
      for (const [at, { io }] of all.entries()) io.to('room').emit('n', [at, count])
      count += 1
    }
    for (const { io } of all) {
      io.use((_, next) => {
        emit()
        void io.fetchSockets().then(() => next())
      })
    }
    const timer = setInterval(emit, 2)
    try {
      for (const at of [1, 2, 2, 0, 1, 0, 0, 2]) {
        emit()
        const ended = nextEvent(client, 'disconnect')
        client.io.engine.close()
        await ended
        await moveTo(all[at]!, client)
        expect(client.recovered).toBe(true)
      }
    } finally {
      clearInterval(timer)
    }
    for (const replica of all) await flush(replica, client)

    for (const at of all.keys()) {
      const own = (got as number[][]).filter(([from]) => from === at)
      expect(own).toEqual(Array.from({ length: count }, (_, number) => [at, number]))
    }
    expect(errors).toEqual([])
  },
)

test('a client recovers before its old server has noticed the loss, and gets what that one still emits', async () => {
  const { start } = await socketIoReplicas()
  const [one, other] = [await start(recovering), await start(recovering)]
  await untilMet(one, other)
  const { client, socket } = await member(one)
  const again = await other.client({ auth: credentialsOf(client) })

  expect([again.id, socket.connected]).toEqual([socket.id, false])
  socket.emit('late', 1)
  expect((await nextEvent(again, 'late'))[0]).toBe(1)
})

test('a client does not recover too late, after it was disconnected on purpose, or with a wrong cursor', async () => {
  const { start } = await socketIoReplicas()
  const one = await start(recovering)
  const strict = await start({ connectionStateRecovery: { maxDisconnectionDuration: -1 } })
  const [late, kicked, lost] = [await member(one), await member(one), await member(one)]
  await Promise.all(
    [
      late.drop(),
      lost.drop(),
      nextEvent(kicked.client, 'disconnect'),
      kicked.socket.disconnect(),
    ].map(async (step) => step),
  )
  Reflect.set(lost.client, '_lastOffset', '0123456789abcdef 1 unknown')
  await Promise.all([
    moveTo(strict, late.client),
    moveTo(one, kicked.client),
    moveTo(one, lost.client),
  ])

  expect([late, kicked, lost].map(({ client }) => client.recovered)).toEqual([false, false, false])
})

test('a client may be idle for longer than the log lasts, but not disconnected', async () => {
  const { start } = await socketIoReplicas()
  const version = { join, createAdapter: (app: App) => createAdapter(app, { maxBytes: 65_536 }) }
  const [one, other] = [
    await start({ ...recovering, version }),
    await start({ ...recovering, version }),
  ]
  await untilMet(one, other)
  const [idle, away] = [await member(one), await member(one)]
  await away.drop()
  for (let count = 0; count < 20; count += 1) {
    one.io.to('elsewhere').emit('n', 'x'.repeat(4_000))
    await one.io.in('nobody').fetchSockets()
  }
  await idle.drop()
  await Promise.all([moveTo(other, idle.client), moveTo(other, away.client)])

  expect([idle.client.recovered, away.client.recovered]).toEqual([true, false])
})

test('the room of a socket still reaches its other members, and acknowledgements pass', async () => {
  const { start } = await socketIoReplicas()
  const [one, other] = [await start(recovering), await start(recovering)]
  const [host, guest] = [await member(one), await member(other)]
  await guest.socket.join(host.socket.id)
  host.client.on('ask', (answer: (value: string) => void) => answer('yes'))
  host.socket.emit('n', 'private')
  one.io.to(host.socket.id).emit('n', 'shared')
  await flush(one, guest.client)

  expect([guest.got, await host.socket.emitWithAck('ask')]).toEqual([['shared'], 'yes'])
})

test('an app that closes hands its clients over, with what their listeners of disconnect emit', async () => {
  const { start, errors } = await socketIoReplicas()
  const [old, next] = [await start(recovering), await start(recovering)]
  const [first, second] = [await member(old), await member(old)]
  const failure = new Error('of a listener')
  first.socket.on('disconnect', () => {
    throw failure
  })
  second.socket.on('disconnect', (reason) => second.socket.emit('n', reason))
  const clients = [first.client, second.client]
  await Promise.all([...clients.map((one) => nextEvent(one, 'disconnect')), old.app.close()])
  // The load balancer still knows the old server.
  await nextEvent(second.client.connect(), 'disconnect')
  await Promise.all(clients.map((one) => moveTo(next, one)))
  await flush(next, second.client)

  expect(clients.map(({ recovered }) => recovered)).toEqual([true, true])
  expect([second.got, errors]).toEqual([['server shutting down'], [failure]])
})

test('clients recover if the app closes while io.close() still waits for a silent client', async () => {
  const { start, errors } = await socketIoReplicas()
  const [old, next] = [await start(recovering), await start(recovering)]
  const { client } = await member(old)
  const silent = connect((old.io.httpServer.address() as AddressInfo).port, '127.0.0.1')
  silent.write('POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 9\r\n\r\n')
  await once(old.io.httpServer, 'request')
  const closing = old.io.close().then(() => 'closed')
  await Promise.all([nextEvent(client, 'disconnect'), old.app.close()])
  await moveTo(next, client)
  const state = await Promise.race([closing, Promise.resolve('waiting')])
  silent.destroy()

  expect([client.recovered, state, errors]).toEqual([true, 'waiting', []])
})

test('without recovery, the clients of a closed app stay connected', async () => {
  const { start } = await socketIoReplicas()
  const one = await start()
  const { client, socket } = await member(one)
  await one.app.close()
  socket.emit('bye')
  await nextEvent(client, 'bye')

  expect(socket.connected).toBe(true)
})

test.each(['has closed', 'still runs'])(
  'a client that gets no event recovers a second time, although its cursor names a server that %s',
  async (fate) => {
    const { start } = await socketIoReplicas()
    const [old, second, third] = await Promise.all([0, 1, 2].map(() => start(recovering)))
    await untilMet(old!, second!, third!)
    const { client, socket, drop } = await member(old!)
    await drop()
    if (fate === 'has closed') await old!.io.close()
    await moveTo(second!, client)
    const again = await third!.client({ auth: credentialsOf(client) })

    expect([again.id, second!.io.sockets.sockets.size]).toEqual([socket.id, 0])
  },
)

test('copies of socket.emit that exceed their backlog cost no broadcast, and no client that has got them its recovery', async () => {
  const { start, errors } = await socketIoReplicas()
  const [busy, other] = [await start(recovering), await start(recovering)]
  await untilMet(busy, other)
  const [near, far] = [await member(busy), await member(other)]
  const text = 'x'.repeat(400 * 1024)
  for (let count = 0; count < 90; count += 1) near.socket.emit('dashboard', text)
  busy.io.emit('n', text)
  await nextEvent(near.client, 'n')
  await busy.io.fetchSockets()
  await Promise.all([nextEvent(far.client, 'flush'), flush(busy, near.client)])
  await near.drop()
  await moveTo(other, near.client)

  expect([far.got.length, near.client.recovered]).toEqual([1, true])
  expect(errors).toMatchObject([{ code: 'BUSY' }])
})
