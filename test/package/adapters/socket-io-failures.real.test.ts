/** Requests between Socket.IO servers that fail, or come in bursts: each gets a reply, and costs no broadcast. */
import { randomBytes } from 'node:crypto'
import { createAdapter } from 'conclave/socket.io'
import { Server } from 'socket.io'
import { describe, expect, test } from 'vitest'
import { nextEvent, socketIoReplicas, untilMet } from '../../support/socket-io-replicas.ts'

type Answer = (value: unknown) => void
const patiently = { timeout: 50_000, interval: 5 }
const mib = 1024 * 1024
const cycle: unknown[] = []
cycle.push(cycle)

describe.each([false, true])('with direct: %s,', (direct) => {
  test('fetchSockets rejects with the cause if a server cannot encode its sockets', async () => {
    const { start } = await socketIoReplicas({ direct })
    const [a, b] = [await start(), await start()]
    b.io.on('connection', (socket) => (socket.data = cycle))
    await b.client()
    await untilMet(a, b)

    await expect(a.io.fetchSockets()).rejects.toThrow(/could not reply.*circular.*socket\.data/)
  })

  test('serverSideEmit fails with the cause, and with the answers of the other servers', async () => {
    const { start, isOnDisk } = await socketIoReplicas({ direct })
    const [a, b, c] = [await start(), await start(), await start()]
    for (const name of ['cycle', 'throw', 'unknown']) c.io.on(name, (answer: Answer) => answer(3))
    b.io.on('cycle', (answer: Answer) => answer(cycle))
    b.io.on('throw', () => {
      throw new Error('secret-cause')
    })
    await untilMet(a, b, c)

    const causes = { cycle: 'circular', throw: 'secret-cause', unknown: 'no listener' }
    for (const [name, cause] of Object.entries(causes)) {
      const asking = a.io.serverSideEmitWithAck(name)
      await expect(asking).rejects.toThrow(cause)
      await expect(asking).rejects.toMatchObject({ code: 'RESULT_LOST', responses: [3] })
    }
    await expect(a.io.serverSideEmitWithAck('cycle', cycle)).rejects.toMatchObject({
      code: 'BAD_ARGUMENT',
    })
    expect(isOnDisk('secret-cause')).toBe(false)
  })

  test('a broadcast that another server cannot deliver is reported to its sender, and never succeeds', async () => {
    const { start, errors } = await socketIoReplicas({ direct })
    const [a, b] = [await start(), await start()]
    b.io.on('connection', (socket) =>
      socket.onAnyOutgoing(() => {
        throw new Error('not today')
      }),
    )
    await b.client()
    await untilMet(a, b)

    await expect(a.io.timeout(100).emitWithAck('ask')).rejects.toThrow('timed out')
    a.io.timeout(patiently.timeout).emit('ask', () => undefined)
    await expect.poll(() => errors.join(), patiently).toContain('could not reply: not today')
  })

  test('servers that differ in direct report it, and their requests fail', async () => {
    const { start, errors } = await socketIoReplicas({ direct })
    const { app, io } = await start()
    const other = new Server({ adapter: createAdapter(app, { direct: !direct }) })
    other.on('count', (answer: Answer) => answer(1))
    const report = { code: 'BAD_OPTION', message: expect.stringContaining('same value') as unknown }

    await expect.poll(() => errors, patiently).toMatchObject([report, report])
    await expect(other.fetchSockets()).rejects.toMatchObject(report)
    await io.close()
    await expect.poll(() => other.fetchSockets(), patiently).toEqual([])
  })
})

test('a burst of direct replies that exceeds every queue arrives, and costs no broadcast', async () => {
  const { start, errors } = await socketIoReplicas({ direct: true })
  const [a, b] = [await start(), await start()]
  b.io.on('connection', (socket) => (socket.data = Buffer.alloc(mib)))
  const [near] = [await a.client(), await b.client()]
  await untilMet(a, b)
  b.io.on('last', (answer: Answer) => answer(b.io.emit('news')))
  const news = nextEvent(near, 'news')
  const fetches = Array.from({ length: 40 }, async () => (await a.io.fetchSockets()).length)
  await fetches[0]
  await a.io.serverSideEmitWithAck('last')

  expect(await Promise.all(fetches)).toEqual(fetches.map(() => 2))
  expect([await news, near.connected, errors]).toEqual([[], true, []])
})

test('a direct reply above the limit of a message arrives in parts, beside broadcasts', async () => {
  const { start, errors } = await socketIoReplicas({ direct: true })
  const [a, b] = [await start(), await start()]
  const file = randomBytes(17 * mib)
  b.io.on('file', (answer: Answer) => {
    answer(file)
    b.io.emit('news')
  })
  const news = nextEvent(await a.client(), 'news')
  await untilMet(a, b)
  const [received] = (await a.io.serverSideEmitWithAck('file')) as Buffer[]

  expect([received?.equals(file), await news, errors]).toEqual([true, [], []])
})
