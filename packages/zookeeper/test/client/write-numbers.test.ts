/** A client that counts its writes, as the peers behind a socket file do. */
import { Socket } from 'node:net'
import { wireErrors, xids } from '@conclave/zookeeper'
import { expect, test } from 'vitest'
import { numberOfWrite, xidOfWrite } from '../../src/messages/headers.ts'
import { get, set } from './calls.ts'
import { ClientWorld } from './scripted-servers.ts'

const servers = [{ name: 'unix:/data', connect: () => new Socket() }]

/** Connects to a peer whose log has this many writes of the session. */
function upWith(world: ClientWorld, lastRequestId: number): void {
  const { protocolVersion } = world.up({ protocolVersion: 1, lastRequestId })
  expect(protocolVersion).toBe(1)
}

test('writes are numbered from the last one in the log', () => {
  const world = new ClientWorld({ servers })
  upWith(world, 7)
  set(world, '/a')
  get(world, '/a')
  set(world, '/b')

  expect(world.wire.takeNames()).toEqual(['setData 8', 'getData 1', 'setData 9'])
})

test('R4: after a break, a write keeps the number that the log has, and others get the next ones', () => {
  const world = new ClientWorld({ servers })
  upWith(world, 0)
  for (const path of ['/1', '/2', '/3']) set(world, path)
  get(world, '/1')
  world.breakAndDial()
  set(world, '/4')
  upWith(world, 2)

  const sent = ['setData 1', 'setData 2', 'setData 3', 'getData 1', 'setData 4']
  expect(world.wire.takeNames()).toEqual(sent)
  expect(world.log).toEqual(['opened'])
})

test('a cancelled write leaves its number to the next one, unless the log has it', () => {
  const world = new ClientWorld({ servers })
  upWith(world, 0)
  const calls = ['/1', '/2', '/3', '/4'].map((path) => set(world, path))
  world.breakAndDial()
  world.client.cancel(calls[0]!)
  world.client.cancel(calls[2]!)
  upWith(world, 1)

  expect(world.wire.takeNames()).toEqual(['setData 2', 'setData 3'])
  expect(world.log).toEqual(['opened'])
})

test('C1: a write is lost if the peer no longer knows its answer', () => {
  const world = new ClientWorld({ servers })
  upWith(world, 0)
  set(world, '/a')
  get(world, '/a')
  world.wire.reply(1, 5, wireErrors.connectionLoss)
  world.wire.reply(1, 5, wireErrors.noNode)

  expect(world.log).toEqual(['opened', 'set /a: lost, sent', 'get /a: -101'])
})

test('C1: writes are lost if the next peer has a version that does not count them', () => {
  const world = new ClientWorld({ servers })
  upWith(world, 0)
  set(world, '/a')
  world.breakAndDial()
  set(world, '/b')
  world.up()

  expect(world.log).toEqual(['opened', 'set /a: lost, sent'])
  expect(world.wire.takeNames()).toEqual(['sync 1', 'setData 2'])
})

test('a write that a closing peer has not taken can go to a peer that does not count', () => {
  const world = new ClientWorld({ servers })
  upWith(world, 0)
  set(world, '/a')
  world.wire.reply(xids.dismissal, 0)
  world.clock.advance(100)
  world.up()

  expect(world.log).toEqual(['opened'])
  expect(world.wire.takeNames()).toEqual(['setData 1'])
})

test('ports do not count, because other servers have no such version', () => {
  const world = new ClientWorld()

  expect(world.up().protocolVersion).toBe(0)
})

test('the number of a write follows from its xid, even after 2 ** 31 writes', () => {
  const last = 2 ** 31 - 1
  for (const near of [0, 5, last - 1, last, last + 1, 5 * 2 ** 31 + 3]) {
    for (const number of [near, near + 1, near + 1_024, Math.max(0, near - 1_024)]) {
      expect(numberOfWrite(xidOfWrite(number), near)).toBe(number)
    }
  }
})

test('a write that breaks each connection is lost after the tenth one', () => {
  const world = new ClientWorld({ servers })
  upWith(world, 0)
  set(world, '/a')
  for (let breaks = 1; breaks < 10; breaks += 1) {
    world.breakAndDial()
    upWith(world, 0)
  }
  expect(world.log).toEqual(['opened'])
  world.wire.break()

  expect(world.log).toEqual(['opened', 'set /a: lost, sent'])
})
