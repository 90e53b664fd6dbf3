/** Large replies to reads between writes wait for their turn, and for a slow client. Nothing may overtake or discard them. */
import type { Delivery, Zxid } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { dismissAll } from '../src/endpoint/dismissal.ts'
import { defaultEndpointLimits as limits } from '../src/endpoint/endpoint-limits.ts'
import { xids } from '../src/messages/headers.ts'
import { largeData, lastApplied, ScriptedPeer, timeoutMs } from './scripted-peer.ts'

function served({ isReading = true } = {}) {
  const peer = new ScriptedPeer()
  return { clock: peer.clock, client: peer.client({ isReading }) }
}

const change: Delivery = { type: 'wire-event', event: 'changed', path: '/a', zxid: 5 as Zxid }
const ended: Delivery = { type: 'ended', reason: 'closed' }

test('large replies between writes yield the event loop', async () => {
  const { clock, client } = served()
  client.pipeline()
  expect(await client.sent()).toEqual([1, 2])
  clock.advance(0)
  expect(await client.sent()).toEqual([1, 2, 3, 4, 5])
})

test('the size of any other reply does not delay the next request', () => {
  const { connection } = served().client
  connection.beginReply(1, 1 as Zxid, 0).buffer(largeData)
  connection.end()
  expect(connection.isReading).toBe(true)
})

describe.each([
  ['fast', true],
  ['slow', false],
])('with a %s client', (_, isReading) => {
  test('W5: watch events keep their places among the stored replies', async () => {
    const { client } = served({ isReading })
    client.pipeline(change)
    client.session.onDeliveries([{ ...change, zxid: 6 as Zxid }])
    client.read(6)

    const event = xids.notification
    expect(await client.readAll()).toEqual([1, 2, 3, 4, event, 5, event, 6])
  })

  test('the end of a session loses no stored reply, and drops the other requests', async () => {
    const { client } = served({ isReading })
    client.pipeline()
    client.write(6)
    client.session.onDeliveries([ended])

    expect(await client.readAll()).toEqual([1, 2, 3, 4, 5])
    expect(client.socket.writableEnded).toBe(true)
  })

  test('a write with an unknown outcome closes the connection after the stored replies', async () => {
    const { client } = served({ isReading })
    client.pipeline()
    const { call } = client.write(6)
    client.session.onDeliveries([
      { type: 'failed', call, code: 'RESULT_LOST', outcome: 'unknown', detail: '' },
    ])

    expect(await client.readAll()).toEqual([1, 2, 3, 4, 5])
    expect(client.socket.writableEnded).toBe(true)
  })
})

describe('a client that does not read', () => {
  test('gets no more output because of a watch event', () => {
    const { client } = served({ isReading: false })
    client.pipeline(change)
    expect(client.connection.unwrittenBytes).toBeLessThan(2 * largeData.length)
  })

  test.each(['socket', 'stored replies'])(
    'is disconnected by too many watch events behind its %s',
    (place) => {
      const { client } = served({ isReading: false })
      if (place !== 'socket') client.pipeline()
      const long = { ...change, path: '/'.repeat(limits.maxUnwrittenBytes / 8) }
      client.session.onDeliveries(new Array<Delivery>(7).fill(long))
      expect(client.connection.isClosed).toBe(false)
      client.session.onDeliveries([long])
      expect(client.connection.isClosed).toBe(true)
    },
  )

  test('learns no zxid from a ping before it has the events up to it', async () => {
    const { client } = served({ isReading: false })
    client.pipeline(change)
    client.ping({ isReceived: true })
    const order = await client.readAll()
    client.ping()
    await client.sent()

    const pongs = client.socket.frames.filter((frame) => frame.readInt32BE(0) === xids.ping)
    const [early, late] = pongs.map((frame) => Number(frame.readBigInt64BE(4)))
    expect(order.indexOf(xids.ping)).toBeLessThan(order.indexOf(xids.notification))
    expect(early).toBeLessThan(5)
    expect(late).toBe(lastApplied)
  })

  test.each(['stored', 'written'])(
    'has its session timeout to read the last %s replies',
    (kind) => {
      const { clock, client } = served({ isReading: false })
      if (kind === 'stored') client.pipeline()
      else client.read(1)
      client.session.onDeliveries([ended])
      clock.advance(timeoutMs - 1)
      expect(client.socket.destroyed).toBe(false)
      clock.advance(1)
      expect(client.socket.destroyed).toBe(true)
    },
  )

  test('keeps its session by pings, and by reading on, but not by silence', async () => {
    const { clock, client } = served({ isReading: false })
    client.pipeline()
    const isHeardAfter = async (act: () => unknown): Promise<boolean> => {
      clock.advance(1_000)
      const count = client.countOf('session-heard')
      await act()
      clock.advance(1_000)
      return client.countOf('session-heard') > count
    }

    expect(await isHeardAfter(() => client.readOn())).toBe(true)
    expect(await isHeardAfter(() => client.ping())).toBe(true)
    expect(await isHeardAfter(() => client.sent())).toBe(false)
  })
})

test('a client that has read the last replies has only a second to close its side', async () => {
  const { clock, client } = served()
  client.session.onDeliveries([ended])
  await client.sent()
  clock.advance(limits.lingerMs)
  expect(client.socket.destroyed).toBe(true)
})

test('a drain waits for paced replies, and then dismisses the client', async () => {
  const { clock, client } = served()
  client.connection.hasNumberedWrites = true
  client.pipeline()
  const drained = dismissAll([[client.connection, client.session]], clock)
  expect(await client.sent()).toEqual([1, 2])
  clock.advance(100)
  await drained
  expect(await client.sent()).toEqual([1, 2, 3, 4, 5, xids.dismissal])
})
