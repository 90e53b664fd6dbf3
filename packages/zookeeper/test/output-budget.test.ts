/** The output of all connections has one budget. Slow clients wait for it, and the others do not. */
import type { Zxid } from '@conclave/core/internal'
import { expect, test } from 'vitest'
import { defaultEndpointLimits as limits } from '../src/endpoint/endpoint-limits.ts'
import { largeData, ScriptedPeer, type ScriptedClient } from './scripted-peer.ts'

const budgetCount = limits.maxUnwrittenBytes / largeData.length

/** Returns a client that has asked for this znode, and does not read. */
function stalled(peer: ScriptedPeer, path?: string): ScriptedClient {
  const client = peer.client({ isReading: false })
  client.read(1, path)
  return client
}

function usedUp(): ScriptedPeer {
  const peer = new ScriptedPeer()
  while (!peer.budget.isUsedUp) stalled(peer)
  return peer
}

function range(from: number, count: number): number[] {
  return Array.from({ length: count }, (_, at) => from + at)
}

test('a slow client is read until its own buffer is full, or the budget is used up', async () => {
  const clients = [new ScriptedPeer(), usedUp()].map((peer) => {
    peer.data.set('/a', Buffer.alloc(100_000))
    return stalled(peer)
  })
  await clients[0]?.sent()

  expect(clients.map(({ connection }) => connection.isReading)).toEqual([true, false])
  expect(clients.map(({ connection }) => connection.isClosed)).toEqual([false, false])
})

test('beyond the budget, equal replies share their memory, and each client gets its own data', async () => {
  const peer = usedUp()
  const values = ['x', 'y'].map((letter) => Buffer.alloc(200_000, letter))
  for (const [at, value] of values.entries()) peer.data.set(`/${at}`, value)
  const clients = range(0, 20).map((at) => stalled(peer, `/${at % 2}`))

  const chunks = new Set(clients.flatMap(({ socket }) => socket.written))
  expect([...chunks].reduce((sum, { length }) => sum + length, 0)).toBeLessThan(410_000)
  for (const [at, client] of clients.entries()) {
    expect(await client.readAll()).toEqual([1])
    expect(client.socket.frames[0]?.includes(values[at % 2] as Buffer)).toBe(true)
  }
})

test('slow clients delay neither the large reads of another one, nor its writes behind small reads', async () => {
  const peer = usedUp()
  peer.data.set('/small', Buffer.alloc(100))
  const client = peer.client()
  for (const xid of [1, 2, 3]) client.read(xid)
  client.write(4)
  client.read(5, '/small')
  client.write(6)

  expect(await client.sent()).toEqual([1, 2, 3])
  expect(client.countOf('request-received')).toBe(2)
})

test('a write is sent at once if the results of its reads fit, even if its client does not read', () => {
  const client = stalled(new ScriptedPeer())
  client.write(2)
  for (const xid of range(3, 8)) client.read(xid, `/${xid}`)
  client.write(11)

  expect(client.countOf('request-received')).toBe(2)
})

test('a write waits for its reads if their results do not fit, and the client stays connected', async () => {
  const client = new ScriptedPeer().client({ isReading: false })
  const first = client.write(1)
  for (const xid of range(2, budgetCount + 2)) client.read(xid, `/${xid}`)
  client.write(100)
  client.session.onDeliveries([first])
  expect(client.countOf('request-received')).toBe(1)

  expect(await client.readAll()).toEqual(range(1, budgetCount + 3))
  expect(client.countOf('request-received')).toBe(2)
})

test.each<[string, (client: ScriptedClient) => unknown]>([
  ['reads', (client) => client.readAll()],
  ['leaves', ({ socket }) => socket.destroy()],
  [
    'loses its peer',
    ({ session, socket }) => {
      session.onHostGone()
      socket.destroy()
    },
  ],
])('a slow client that %s returns all that it took of the budget', async (_, act) => {
  const peer = new ScriptedPeer()
  const client = peer.client({ isReading: false })
  client.pipeline({ type: 'wire-event', event: 'changed', path: '/a', zxid: 5 as Zxid })
  await act(client)
  await client.sent()

  peer.budget.add(limits.maxUnwrittenBytes - 1)
  expect(peer.budget.isUsedUp).toBe(false)
  peer.budget.add(1)
  expect(peer.budget.isUsedUp).toBe(true)
})
