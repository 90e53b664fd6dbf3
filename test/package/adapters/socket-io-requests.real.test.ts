/** Requests between Socket.IO servers: what they store, whom they wait for, and how they begin and end. */
import { EventEmitter } from 'node:events'
import { deserialize, serialize } from 'node:v8'
import { describe, expect, test } from 'vitest'
import { nextEvent, socketIoReplicas, untilMet } from '../../support/socket-io-replicas.ts'

type Answer = (value: unknown) => void
const patientMs = 50_000

describe.each([false, true])('with direct: %s,', (direct) => {
  test('the credentials and answers of a client reach the server that asks, and no file', async () => {
    const { start, isOnDisk } = await socketIoReplicas({ direct })
    const [a, b] = [await start(), await start()]
    b.io.on('connection', (socket) => Object.assign(socket.data as object, { key: 'secret-data' }))
    const client = await b.client({
      auth: { token: 'secret-token' },
      query: { ticket: 'secret-query' },
      extraHeaders: { cookie: 'secret-cookie' },
    })
    client.on('public-question', (answer: Answer) => answer('secret-answer'))
    await untilMet(a, b)

    expect(await a.io.fetchSockets()).toMatchObject([
      {
        data: { key: 'secret-data' },
        handshake: {
          auth: { token: 'secret-token' },
          query: { ticket: 'secret-query' },
          headers: { cookie: 'secret-cookie' },
        },
      },
    ])
    expect(await a.io.timeout(patientMs).emitWithAck('public-question')).toEqual(['secret-answer'])
    expect([isOnDisk('public-question'), isOnDisk('secret-')]).toEqual([!direct, false])
  })

  test('no request waits for a worker that only emits, even if it hangs', async () => {
    const { start } = await socketIoReplicas({ direct })
    const [a, b, worker] = [await start(), await start(), await start({ isWorker: true })]
    Object.assign(worker.io.of('/').adapter, { receive: () => undefined, handles: () => true })
    b.io.on('count', (answer: Answer) => answer(1))
    await untilMet(a, b, worker)

    expect(await a.io.serverSideEmitWithAck('count')).toEqual([1])
    expect(await a.io.fetchSockets()).toEqual([])
    expect(await a.io.timeout(patientMs).emitWithAck('ask')).toEqual([])
  })

  test('a worker answers the events that it listens to, and only those', async () => {
    const { start } = await socketIoReplicas({ direct })
    const [a, worker] = [await start(), await start({ isWorker: true })]
    await untilMet(a, worker)
    worker.io.on('load', (answer: Answer) => answer(7))

    await expect.poll(() => a.io.serverSideEmitWithAck('load'), { timeout: patientMs }).toEqual([7])
    expect(await a.io.serverSideEmitWithAck('other')).toEqual([])
  })

  test('a server that has just started gets its acknowledgements, and keeps its order', async () => {
    const { start } = await socketIoReplicas({ direct })
    const client = await (await start()).client()
    const got: unknown[] = []
    client.onAny((name) => got.push(name)).on('ask', (answer: Answer) => answer('yes'))
    const last = nextEvent(client, 'last')
    const { io } = await start({ isWorker: true })
    io.emit('first')
    const answers = io.timeout(patientMs).emitWithAck('ask')
    io.emit('last')

    expect(await answers).toEqual(['yes'])
    await last
    expect(got).toEqual(['first', 'ask', 'last'])
  })

  test('a local broadcast with acknowledgements waits for no other server', async () => {
    const { start } = await socketIoReplicas({ direct })
    const [a, b] = [await start(), await start()]
    ;(await a.client()).on('ask', (answer: Answer) => answer('near'))
    await untilMet(a, b)

    expect(await a.io.local.timeout(patientMs).emitWithAck('ask')).toEqual(['near'])
  })

  test('a server hears the others while it closes, and afterwards', async () => {
    const { start, errors } = await socketIoReplicas({ direct })
    const [a, b] = [await start(), await start()]
    const far = await b.client()
    const told = nextEvent(far, 'remaining')
    a.io.on('connection', (socket) => {
      socket.on('disconnect', async () => {
        a.io.emit('remaining', (await a.io.fetchSockets()).length)
      })
    })
    await a.client()
    await untilMet(a, b)
    await a.io.close()

    expect(await told).toEqual([1])
    expect(await a.io.fetchSockets()).toMatchObject([{ id: far.id }])
    await expect
      .poll(() => a.app.health().works.map(({ name }) => name), { timeout: patientMs })
      .toEqual(direct ? [] : ['topics'])
    expect(errors).toEqual([])
  })

  test('a dynamic namespace that has closed with its last client still hears the others', async () => {
    const { start } = await socketIoReplicas({ direct })
    const options = { cleanupEmptyChildNamespaces: true }
    const [a, b] = [await start(options), await start(options)]
    b.io.of(/^\/team-\d+$/)
    const remaining = new Promise((resolve) => {
      a.io.of(/^\/team-\d+$/).on('connection', (socket) => {
        socket.on('disconnect', () => resolve(socket.nsp.fetchSockets()))
      })
    })
    const [near, far] = [await a.client({}, '/team-1'), await b.client({}, '/team-1')]
    await untilMet(a, b)
    near.close()

    expect(await remaining).toMatchObject([{ id: far.id }])
  })

  test('allSockets has the clients of all servers', async () => {
    const { start } = await socketIoReplicas({ direct })
    const [a, b] = [await start(), await start()]
    const [near, far] = [await a.client(), await b.client()]
    await untilMet(a, b)

    // oxlint-disable-next-line typescript/no-deprecated
    const [all, one] = [await a.io.allSockets(), await a.io.in(far.id ?? '').allSockets()]
    expect([all, one]).toEqual([new Set([near.id, far.id]), new Set([far.id])])
  })

  test('with another parser, values cross servers as they cross that parser', async () => {
    class Encoder {
      encode = (packet: unknown): Buffer[] => [serialize(packet)]
    }
    class Decoder extends EventEmitter {
      add = (bytes: Uint8Array): boolean => this.emit('decoded', deserialize(bytes))
      destroy = (): void => undefined
    }
    const parser = { protocol: 5, Encoder, Decoder }
    const { start, errors } = await socketIoReplicas({ direct })
    const [a, b] = [await start({ parser }), await start({ parser })]
    const worker = await start({ isWorker: true })
    const far = await b.client({ parser })
    far.on('echo', (value: unknown, answer: Answer) => answer(value))
    await untilMet(a, b, worker)
    const at = new Date(5)
    const value = { at, list: [NaN, undefined, 2n ** 70n], map: new Map([[at, new Set([1n])]]) }
    const fromWorker = nextEvent(far, 'date')
    worker.io.emit('date', at)

    expect(await a.io.timeout(patientMs).emitWithAck('echo', value)).toStrictEqual([value])
    expect([await fromWorker, errors]).toEqual([[at], []])
  })
})
