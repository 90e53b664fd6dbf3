/** Large replies to reads between writes are spread over turns of the event loop. Their client must not notice. */
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import type { Delivery, SessionId, Stat, Zxid } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import { ClientConnection } from '../src/endpoint/client-connection.ts'
import { ClientSession } from '../src/endpoint/client-session.ts'
import { dismissAll } from '../src/endpoint/dismissal.ts'
import { defaultEndpointLimits as limits } from '../src/endpoint/endpoint-limits.ts'
import type { EndpointHost } from '../src/endpoint/host/endpoint-host.ts'
import { Output } from '../src/endpoint/output.ts'
import { Outstanding } from '../src/endpoint/outstanding.ts'
import { Statistics } from '../src/endpoint/words/statistics.ts'
import { WrittenLists } from '../src/endpoint/written-lists.ts'
import { JuteReader } from '../src/jute/reader.ts'
import { opcodes, xids } from '../src/messages/headers.ts'
import { VirtualClock } from './client/scripted-servers.ts'

const ignore = (): void => undefined
const data = Buffer.alloc(limits.highWaterBytes)
const stat = new Proxy({} as Stat, { get: (_, key) => (key === 'dataLength' ? data.length : 0) })

/** A session on a scripted peer. `sent` resolves with the xids of all frames that its socket has taken. */
function served({ isReading = true } = {}) {
  const clock = new VirtualClock()
  const seen: number[] = []
  const stream = new Duplex({
    read: ignore,
    write(chunk: Buffer, _encoding, done) {
      for (let at = 0; at < chunk.length; at += 4 + chunk.readInt32BE(at))
        seen.push(chunk.readInt32BE(at + 4))
      if (isReading) done()
    },
  })
  let lastCall = 0
  const host = {
    clock,
    limits: {},
    replica: { lastApplied: 0, sessions: new Map() },
    nextCall: () => (lastCall += 1),
    submit: ignore,
  }
  const session = new ClientSession(
    host as unknown as EndpointHost,
    { onEnded: ignore },
    { outstanding: new Outstanding(limits), lists: new WrittenLists() },
    { id: 1 as SessionId, wireId: 1 as SessionId, timeoutMs: 10_000, password: Buffer.alloc(16) },
  )
  const connection = new ClientConnection(
    Object.assign(stream, { setNoDelay: ignore }) as unknown as Socket,
    { output: new Output(), reader: new JuteReader(), statistics: new Statistics() },
    limits,
    clock,
    {
      onWritable: () => session.answerWaiting(),
      onDefect: (error) => expect.unreachable(String(error)),
      onFrame: ignore,
      onHeard: ignore,
      onMalformed: ignore,
      onUnauthenticated: ignore,
      onClosed: ignore,
    },
    null,
  )
  session.attach(connection)

  const write = (xid: number): Delivery => {
    const request = { type: 'close-session' } as const
    session.ask(connection, xid, opcodes.closeSession, { type: 'write', request, parts: [] })
    return { type: 'reply', call: lastCall, zxid: xid as Zxid, result: request }
  }
  /** Serves a write, three large reads and a write, as xids 1 to 5. The last write also causes `effects`. */
  const pipeline = (...effects: Delivery[]): void => {
    const first = write(1)
    const readings = [2, 3, 4].map((xid) => {
      session.read(connection, xid, { opcode: opcodes.getData, path: '/a', watch: null, parts: [] })
      return { data, stat }
    })
    const last = write(5)
    const results: Delivery = { type: 'wire-readings', call: lastCall, zxid: 5 as Zxid, readings }
    session.onDeliveries([first, results, ...effects, last])
  }
  const sent = () => new Promise<number[]>((resolve) => process.nextTick(resolve, seen))
  return { clock, session, connection, pipeline, sent }
}

const change: Delivery = { type: 'wire-event', event: 'changed', path: '/a', zxid: 5 as Zxid }

test('large replies between writes yield the event loop', async () => {
  const { clock, pipeline, sent } = served()
  pipeline()
  expect(await sent()).toEqual([1, 2])
  clock.advance(0)
  expect(await sent()).toEqual([1, 2, 3, 4, 5])
})

test('the size of any other reply does not delay the next request', () => {
  const { connection } = served()
  connection.beginReply(1, 1 as Zxid, 0).buffer(data)
  connection.end()
  expect(connection.isReading).toBe(true)
})

test('a watch event does not overtake paced replies with older data', async () => {
  const { clock, pipeline, sent } = served()
  pipeline(change)
  clock.advance(0)
  expect(await sent()).toEqual([1, 2, 3, 4, xids.notification, 5])
})

test('a watch event does not fill the buffer of a client that does not read', () => {
  const { connection, pipeline } = served({ isReading: false })
  pipeline(change)
  expect(connection.unwrittenBytes).toBeLessThan(2 * data.length)
})

test('the end of a session loses no paced reply', async () => {
  const { session, pipeline, sent } = served()
  pipeline()
  session.onDeliveries([{ type: 'ended', reason: 'closed' }])
  expect(await sent()).toEqual([1, 2, 3, 4, 5])
})

test('a drain waits for paced replies, and then dismisses the client', async () => {
  const { clock, session, connection, pipeline, sent } = served()
  connection.hasNumberedWrites = true
  pipeline()
  const drained = dismissAll([[connection, session]], clock)
  expect(await sent()).toEqual([1, 2])
  clock.advance(100)
  await drained
  expect(await sent()).toEqual([1, 2, 3, 4, 5, xids.dismissal])
})
