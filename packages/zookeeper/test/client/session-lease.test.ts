import { describe, expect, test } from 'vitest'
import { opcodes, wireErrors, writeMultiResponse, xids } from '@conclave/zookeeper'
import { get } from './calls.ts'
import { ClientWorld, leaseOf } from './scripted-servers.ts'

const timeoutMs = 9_000
const trustedMs = 0.85 * timeoutMs
const tickMs = timeoutMs / 30
const ofPeer = { sessionId: 77 }

/** How a server answers. Without `write`, it has no quorum. */
interface Answers {
  readonly leaseMs?: number
  readonly write?: number
}

/** Lets time pass with a server that answers at once. Returns the requests, with their times. */
function serve(world: ClientWorld, ms: number, answers: Answers = {}): [string, number][] {
  const { leaseMs, write } = answers
  const asked: [string, number][] = []
  for (let passedMs = 0; passedMs < ms; passedMs += tickMs) {
    world.clock.advance(tickMs)
    for (const { xid, opcode = '?' } of world.wire.take()) {
      asked.push([opcode, world.clock.nowMs()])
      if (opcode === 'ping') {
        world.wire.reply(xid, 1, 0, leaseMs === undefined ? undefined : leaseOf(leaseMs))
      } else if (write !== undefined) {
        const result =
          write === 0 ? { opcode: opcodes.check } : { opcode: opcodes.error, error: write }
        world.wire.reply(xid, 1, 0, (writer) => writeMultiResponse(writer, [result]))
      }
    }
  }
  return asked
}

function opened(response = {}): ClientWorld {
  const world = new ClientWorld()
  world.up(response)
  return world
}

const leftMs = (world: ClientWorld): number => world.client.deadlineMs - world.clock.nowMs()

describe('S8: the lease of a session', () => {
  test('begins when the request that creates the session is sent', () => {
    const world = new ClientWorld()
    world.reach()
    world.clock.advance(200)
    world.wire.greet()

    expect(leftMs(world)).toBe(trustedMs - 200)
  })

  test('is not extended by reads and pings that one server answers', () => {
    const world = opened()
    const { deadlineMs } = world.client
    world.clock.advance(200)
    get(world, '/a')
    world.wire.reply(1, 1, wireErrors.noNode)
    serve(world, timeoutMs)

    expect(world.client.isConnected).toBe(true)
    expect(world.client.deadlineMs).toBe(deadlineMs)
  })

  test('is what a peer says, counted from the ping, and takes no write', () => {
    const world = opened(ofPeer)
    expect(new Set(serve(world, 3 * timeoutMs, { leaseMs: 8_000 }).map(([name]) => name))).toEqual(
      new Set(['ping']),
    )
    world.clock.advance(3 * tickMs)
    expect(world.wire.take()).toMatchObject([{ xid: xids.leasePing }])
    world.clock.block(500)
    world.wire.reply(xids.leasePing, 1, 0, leaseOf(8_000))

    expect(leftMs(world)).toBe(7_500)
  })

  test.each([wireErrors.ok, wireErrors.noAuth])(
    'is extended by a committed write (result %i), from a ping that the leader has heard of',
    (write) => {
      const world = opened()
      let writeCount = 0
      for (let count = 0; count < 90; count += 1) {
        if (serve(world, tickMs, { write }).some(([name]) => name === 'multi')) writeCount += 1
        expect(leftMs(world)).toBeGreaterThan(0.3 * timeoutMs)
        if (writeCount > 0) expect(leftMs(world)).toBeLessThan(trustedMs - timeoutMs / 4)
      }

      expect(writeCount).toBeLessThanOrEqual(15)
    },
  )

  test('is not extended by a write that finds the session expired', () => {
    const world = opened()
    const { deadlineMs } = world.client
    serve(world, timeoutMs, { write: wireErrors.sessionExpired })

    expect(world.client.deadlineMs).toBe(deadlineMs)
  })

  test('is extended by a new connection to ZooKeeper only after a write', () => {
    const world = opened()
    serve(world, 0.6 * timeoutMs)
    const { deadlineMs } = world.client
    world.breakAndDial()
    world.up()
    const resumedMs = world.clock.nowMs()
    expect(world.client.deadlineMs).toBe(deadlineMs)
    serve(world, tickMs, { write: 0 })

    expect(world.client.deadlineMs).toBe(resumedMs + trustedMs)
  })

  test('is not extended by a new connection to a peer, until that tells the lease', () => {
    const world = opened(ofPeer)
    serve(world, 0.6 * timeoutMs, { leaseMs: 0 })
    const { deadlineMs } = world.client
    world.breakAndDial()
    world.up(ofPeer)
    serve(world, 3 * tickMs, { leaseMs: 0, write: 0 })
    expect(world.client.deadlineMs).toBe(deadlineMs)
    serve(world, tickMs, { leaseMs: 8_000 })

    expect(leftMs(world)).toBeGreaterThan(8_000 - tickMs)
  })

  test('gets shorter by the time that the machine has slept', () => {
    const world = opened(ofPeer)
    world.clock.advance(3 * tickMs)
    world.clock.sleptMs = 60_000
    world.wire.reply(xids.leasePing, 1, 0, leaseOf(8_000))

    expect(leftMs(world)).toBe(8_000 - 60_000)
  })
})
