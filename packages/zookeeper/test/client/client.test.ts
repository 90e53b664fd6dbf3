/** A client's session across several connections, with scripted servers. */
import { Socket } from 'node:net'
import {
  longOf,
  wireErrors,
  writeGetDataResponse,
  xids,
  type FoundServer,
  type JuteWriter,
  type WireStat,
} from '@conclave/zookeeper'
import { describe, expect, test } from 'vitest'
import { nameOf } from '../../src/client/server-list.ts'
import { get, set } from './calls.ts'
import { ClientWorld, leaseOf } from './scripted-servers.ts'

const stat: WireStat = {
  czxid: 5,
  mzxid: 5,
  ctime: 1,
  mtime: 1,
  version: 0,
  cversion: 0,
  aversion: 0,
  ephemeralOwner: 0,
  dataLength: 0,
  numChildren: 0,
  pzxid: 5,
}
const reading = (writer: JuteWriter): void => writeGetDataResponse(writer, null, stat)
const zeros = { timeoutMs: 0, sessionId: 0, password: new Uint8Array(16) }

/** A client that has found the replica a:1. `watches` holds its running watches for a successor. */
function foundWorld(knowsOthers: boolean) {
  const searches: ((server: FoundServer) => void)[] = []
  const watches = new Set<() => void>()
  const world = new ClientWorld({
    servers: [],
    finder: {
      knowsOthers,
      find: (onFound) => (searches.push(onFound), () => undefined),
      watchForSuccessor: (onReplaced) => (
        watches.add(onReplaced),
        () => watches.delete(onReplaced)
      ),
    },
  })
  searches[0]?.({ host: 'a', port: 1 } as FoundServer)
  world.up({ sessionId: 7 })
  /** Lets the replica answer all pings for a while, with this lease. */
  const answerPings = (forMs: number, leaseMs: number): void => {
    for (let passedMs = 0; passedMs < forMs; passedMs += 100) {
      world.clock.advance(100)
      if (world.wire.takeNames().length > 0)
        world.wire.reply(xids.leasePing, 1, 0, leaseOf(leaseMs))
    }
  }
  return { world, searches, watches, answerPings }
}

function upWorld(...given: ConstructorParameters<typeof ClientWorld>): ClientWorld {
  const world = new ClientWorld(...given)
  world.up()
  return world
}

describe('a session', () => {
  test('a session is created, then resumed with its id, password and last zxid', () => {
    const world = new ClientWorld()
    const first = world.up()
    expect(first).toMatchObject({ sessionId: 0, timeoutMs: 9_000, lastZxidSeen: 0 })
    get(world, '/a')
    world.wire.reply(1, 17, 0, reading)
    world.breakAndDial()
    const again = world.up()

    expect(again).toMatchObject({
      sessionId: longOf(0x1234n << 48n),
      lastZxidSeen: 17,
      password: new Uint8Array(16).fill(7),
    })
    expect(world.log).toEqual(['opened', 'get /a: 0'])
  })

  test('a reply with an older zxid does not lower the last seen zxid', () => {
    const world = upWorld()
    get(world, '/a')
    world.wire.reply(1, 17, 0, reading)
    get(world, '/a')
    world.wire.reply(2, 3, 0, reading)

    expect(world.client.lastZxid).toBe(17)
  })

  test('a session ends when a server reports it as expired', () => {
    const world = upWorld()
    set(world, '/a')
    world.breakAndDial()
    set(world, '/b')
    world.up(zeros)

    expect(world.log).toEqual(['opened', 'set /a: lost, sent', 'ended: expired', 'set /b: over'])
    expect(world.clock.timerCount).toBe(0)
  })

  test('a session ends when a server responds with another session', () => {
    const world = upWorld()
    world.breakAndDial()
    world.up({ sessionId: 99 })

    expect(world.log).toEqual(['opened', 'ended: expired'])
    expect(world.wire.isClosed).toBe(true)
  })

  test('a session ends after a silence in which every server must have expired it', () => {
    const world = upWorld()
    world.clock.advance(100)
    world.wire.reply(xids.ping, 1)
    world.wire.break()
    set(world, '/a')
    world.clock.advance(13_000)
    expect(world.log).toEqual(['opened'])
    world.clock.advance(1_000)

    expect(world.log).toEqual(['opened', 'ended: silent', 'set /a: over'])
    expect(world.clock.timerCount).toBe(0)
  })

  test('a client that never got a session keeps trying', () => {
    const world = new ClientWorld()
    world.clock.advance(3_600_000)

    expect(world.log).toEqual([])
    expect(world.client.trouble).toBe('a:1: the server does not answer')
    // Each attempt takes a pause of up to 5 s and at most two thirds of the timeout.
    expect(world.wires.length).toBeGreaterThan(3_600_000 / 12_000)
    expect(world.wires.length).toBeLessThan(3_600_000 / 5_000)
  })

  test('close is sent after all other requests, and again on the next connection', () => {
    const world = upWorld()
    set(world, '/a')
    world.client.close()
    world.wire.reply(1, 5, wireErrors.noNode)
    expect(world.wire.takeNames()).toEqual(['setData 1', 'closeSession 2'])
    world.breakAndDial()
    world.up()
    expect(world.wire.takeNames()).toEqual(['closeSession 1'])
    world.wire.reply(1, 6)

    expect(world.log).toEqual(['opened', 'set /a: -101', 'ended: closed'])
    expect(world.wire.isClosed).toBe(true)
  })
})

describe('a connection', () => {
  test('C1: after a break, reads are sent again, and writes are not', () => {
    const world = upWorld({ limits: { maxSentRequests: 3 } })
    get(world, '/a')
    set(world, '/b')
    get(world, '/c')
    set(world, '/d')
    get(world, '/e')
    expect(world.wire.takeNames()).toEqual(['getData 1', 'setData 2', 'getData 3'])
    world.breakAndDial()
    expect(world.log).toEqual(['opened', 'set /b: lost, sent'])
    world.up()

    expect(world.wire.takeNames()).toEqual(['sync 1', 'getData 2', 'getData 3'])
    world.wire.reply(1, 5)
    world.wire.reply(2, 5, 0, reading)
    world.wire.reply(3, 5, 0, reading)
    expect(world.wire.takeNames()).toEqual(['setData 4', 'getData 5'])
  })

  test('C1: writes that a closing peer has not taken are sent again, in order', () => {
    const world = upWorld()
    for (const path of ['/a', '/b', '/c']) set(world, path)
    get(world, '/c')
    world.wire.take()
    world.wire.reply(1, 7, wireErrors.noNode)
    world.wire.reply(xids.dismissal, 7)
    world.clock.advance(200)
    world.wire.listener.onOpen()
    world.wire.takeGreeting()
    world.wire.greet()

    expect(world.wires).toHaveLength(2)
    expect(world.wire.takeNames()).toEqual(['setData 1', 'setData 2', 'getData 3'])
    expect(world.log.filter((line) => line.includes('lost'))).toEqual([])
  })

  test('the first connection after a lost write begins with a sync, later ones do not', () => {
    const world = upWorld()
    set(world, '/a')
    world.breakAndDial()
    world.up()
    world.wire.reply(1, 5)
    world.breakAndDial()
    world.up()
    get(world, '/a')

    expect(world.wire.takeNames()).toEqual(['getData 1'])
  })

  test('a refused sync after a lost write closes the connection, which may show an older state', () => {
    const world = upWorld()
    set(world, '/a')
    world.breakAndDial()
    world.up()
    get(world, '/a')
    world.wire.reply(1, 5, wireErrors.throttledOp)
    world.wire.reply(2, 5, 0, reading)
    expect(world.log).toEqual(['opened', 'set /a: lost, sent'])
    world.breakAndDial()
    world.up()

    expect(world.wire.takeNames()).toEqual(['sync 1', 'getData 2'])
  })

  test('a reply out of order closes the connection', () => {
    const world = upWorld()
    get(world, '/a')
    set(world, '/b')
    world.wire.reply(2, 5)

    expect(world.wire.isClosed).toBe(true)
    expect(world.client.trouble).toBe('a:1: the server answered request 2 instead of 1')
    expect(world.log).toEqual(['opened', 'set /b: lost, sent'])
  })

  test('a reply without a request closes the connection', () => {
    const world = upWorld()
    world.wire.reply(1, 5)

    expect(world.wire.isClosed).toBe(true)
  })

  test.each([
    ['a negative length', Buffer.from([255, 255, 255, 255])],
    ['an incomplete header', Buffer.from([0, 0, 0, 3, 1, 2, 3])],
  ])('%s closes the connection, and reads are sent again on the next one', (_what, bytes) => {
    const world = upWorld()
    get(world, '/a')
    world.wire.sayBytes(bytes)
    expect(world.wire.isClosed).toBe(true)
    world.breakAndDial()
    world.up()

    expect(world.wire.takeNames()).toEqual(['getData 1'])
    expect(world.log).toEqual(['opened'])
  })

  test('an answer that is too long fails its read, which is not sent again', () => {
    const world = upWorld()
    get(world, '/a')
    get(world, '/b')
    world.wire.sayBytes(Buffer.from([0x7f, 0, 0, 0]))
    world.breakAndDial()
    world.up()

    expect(world.log).toEqual(['opened', 'get /a: too-long, sent'])
    expect(world.wire.takeNames()).toEqual(['getData 1'])
  })

  test('after a too long answer to a write, the next connection begins with a sync', () => {
    const world = upWorld()
    set(world, '/a')
    world.wire.sayBytes(Buffer.from([0x7f, 0, 0, 0]))
    world.breakAndDial()
    world.up()

    expect(world.log).toEqual(['opened', 'set /a: too-long, sent'])
    expect(world.wire.takeNames()).toEqual(['sync 1'])
  })

  test('an answer that cannot be read fails its request and closes the connection', () => {
    const world = upWorld()
    get(world, '/a')
    get(world, '/b')
    world.wire.reply(1, 5, 0, (writer) => writer.int(1_000))
    expect(world.wire.isClosed).toBe(true)

    expect(world.log).toEqual(['opened', 'get /a: damaged, sent'])
  })

  test('a zxid above 2^53 closes the connection', () => {
    const world = upWorld()
    get(world, '/a')
    world.wire.reply(1, 2n ** 60n, 0, reading)

    expect(world.wire.isClosed).toBe(true)
    expect(world.client.trouble).toContain('above 2^53')
  })

  test('a server in read-only mode is not used', () => {
    const world = upWorld()
    world.breakAndDial()
    world.up({ readOnly: true })

    expect(world.wire.isClosed).toBe(true)
    expect(world.client.isConnected).toBe(false)
  })

  test('a silent connection is pinged after a tenth of the timeout, and closed after two thirds', () => {
    const world = upWorld()
    world.clock.advance(500)
    expect(world.wire.takeNames()).toEqual([])
    world.clock.advance(400)
    expect(world.wire.takeNames()).toEqual(['ping'])
    world.clock.advance(4_700)
    expect(world.wire.isClosed).toBe(false)
    world.clock.advance(500)

    expect(world.wires[0]?.isClosed).toBe(true)
    expect(world.client.trouble).toMatch(/silent for 6\d\d\d ms/)
  })

  test.each([
    { knowsOthers: true, silentMs: 2_700 },
    { knowsOthers: false, silentMs: 6_000 },
  ])(
    'a client with knowsOthers $knowsOthers leaves a silent replica after $silentMs ms',
    ({ knowsOthers, silentMs }) => {
      const { world, searches } = foundWorld(knowsOthers)
      get(world, '/a')

      world.clock.advance(silentMs - 1)
      expect(world.wire.isClosed).toBe(false)
      world.clock.advance(1)
      searches.at(-1)?.({ host: 'b', port: 1 } as FoundServer)
      world.up({ sessionId: 7 })

      expect([nameOf(world.wire.server), world.wire.takeNames()]).toEqual(['b:1', ['getData 1']])
    },
  )

  test.each([
    ['stays silent', false, true],
    ['answers too', true, false],
  ])(
    'the only replica answers a second connection, and the first one %s',
    (_, isAnswered, isClosed) => {
      const { world, searches, answerPings } = foundWorld(false)
      set(world, '/a')
      world.clock.advance(2_700)
      searches[1]?.({ host: 'a', port: 1, socket: new Socket() } as FoundServer)
      const first = world.wire
      if (isAnswered) answerPings(1_500, 7_000)
      else world.clock.advance(1_500)

      expect(first.isClosed).toBe(isClosed)
    },
  )

  test('a client that was blocked itself stays with its replica, and keeps its write', () => {
    const { world } = foundWorld(true)
    world.clock.block(4_000)
    set(world, '/a')
    world.clock.advance(1_000)

    expect(world.wire.isClosed).toBe(false)
  })

  test('a client without a lease stays with its replica until that has a successor', () => {
    const { world, searches, watches, answerPings } = foundWorld(false)
    answerPings(20_000, 7_000)
    expect(watches.size).toBe(0)
    answerPings(60_000, 0)
    expect([watches.size, world.wire.isClosed]).toEqual([1, false])

    for (const onReplaced of watches) onReplaced()
    world.clock.advance(1_000)

    expect([watches.size, world.wire.isClosed, searches.length]).toEqual([0, true, 2])
  })

  test('the watch for a successor ends with a new lease, and with the session', () => {
    const { world, watches, answerPings } = foundWorld(false)
    answerPings(10_000, 0)
    answerPings(2_000, 7_000)
    expect(watches.size).toBe(0)
    answerPings(10_000, 0)
    expect(watches.size).toBe(1)

    world.client.end({ reason: 'closed' })

    expect(watches.size).toBe(0)
  })

  test('a blocked event loop does not make a connection seem silent', () => {
    const world = upWorld()
    world.clock.advance(3_000)
    world.clock.block(30_000)
    // The timers are late. Data that has arrived is read before the silence is measured.
    world.wire.reply(xids.ping, 1)
    world.clock.advance(10)

    expect(world.wire.isClosed).toBe(false)
  })

  test('unanswered requests are limited in number and bytes', () => {
    const world = upWorld({ limits: { maxSentBytes: 100 } })
    for (let count = 0; count < 10; count += 1) get(world, '/a')
    const sent = world.wire.take().length

    expect(sent).toBeLessThan(10)
    world.wire.reply(1, 5, 0, reading)
    expect(world.wire.take()).toHaveLength(1)
  })
})

describe('cancelling', () => {
  test('cancel drops unsent requests and ignores late replies', () => {
    const world = upWorld({ limits: { maxSentRequests: 1 } })
    const sent = get(world, '/a')
    const unsent = set(world, '/b')
    get(world, '/c')
    world.client.cancel(unsent)
    world.client.cancel(sent)
    expect([sent.wasSent, unsent.wasSent]).toEqual([true, false])
    expect(world.client.unansweredCount).toBe(2)
    world.wire.reply(1, 5, 0, reading)

    expect(world.wire.takeNames()).toEqual(['getData 1', 'getData 2'])
    expect(world.log).toEqual(['opened'])
  })

  test('cancel frees requests even without a connection', () => {
    const world = new ClientWorld()
    for (let count = 0; count < 1_000; count += 1) world.client.cancel(set(world, '/a'))

    expect(world.client.unansweredCount).toBe(0)
    expect(world.client.unsentBytes).toBe(0)
    world.up()
    expect(world.wire.takeNames()).toEqual([])
  })

  test('cancel frees a read that waits to be sent again', () => {
    const world = upWorld()
    const read = get(world, '/a')
    world.breakAndDial()
    expect(world.client.unansweredCount).toBe(1)
    world.client.cancel(read)

    expect(world.client.unansweredCount).toBe(0)
    expect(world.client.unsentBytes).toBe(0)
  })
})

describe('servers', () => {
  const servers = ['a', 'b', 'c'].map((host) => ({ host, port: 1 }))

  test('servers are tried in a random order, in rounds', () => {
    const world = new ClientWorld({ servers, random: () => 0.4 })
    for (let count = 0; count < 5; count += 1) world.breakAndDial()

    const tried = world.wires.map(({ server }) => nameOf(server))
    expect(tried.slice(0, 3).sort()).toEqual(['a:1', 'b:1', 'c:1'])
    expect(tried.slice(3)).toEqual(tried.slice(0, 3))
    const other = new ClientWorld({ servers, random: () => 0.99 })
    expect(nameOf(other.wire.server)).not.toBe(tried[0])
  })

  test('the pauses between attempts grow while all servers are down', () => {
    const pauses: number[] = []
    const world = new ClientWorld({ servers, random: () => 0.5 })
    for (let count = 0; count < 24; count += 1) {
      const brokenMs = world.clock.nowMs()
      world.breakAndDial()
      pauses.push(world.clock.nowMs() - brokenMs)
    }

    expect(pauses.slice(0, 2)).toEqual([50, 50])
    expect(pauses.at(-1)).toBeGreaterThan(2_000)
    expect(Math.max(...pauses)).toBeLessThanOrEqual(3_000)
  })
})
