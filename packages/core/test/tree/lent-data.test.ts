/** Long data is a view of the page or frame that it arrived in, until the page is applied. */
import { describe, expect, test } from 'vitest'
import { noSession, Replica, type Txn } from '../../src/internal.ts'
import { lendData } from '../../src/tree/lent-data.ts'
import { create, set } from '../leader/requests.ts'
import { TestPeers } from '../host/test-peers.ts'
import { pageOf } from '../state/random-history.ts'
import { Recorder } from '../state/replica-witness.ts'

const memory = Uint8Array.from({ length: 10_000 }, (_, index) => index)

describe('lent data', () => {
  test('long data is a view, short data a copy', () => {
    const long = lendData(memory, 300, 365)
    const short = lendData(memory, 300, 364)

    expect([...long, ...short]).toEqual([...memory.slice(300, 365), ...memory.slice(300, 364)])
    expect(long.buffer).toBe(memory.buffer)
    expect(short.buffer).not.toBe(memory.buffer)
  })

  test('a replica keeps no view of a page', () => {
    const replica = Replica.empty()
    const unasked = { timeMs: 1_790_000_000_000, session: noSession, requestId: 0 }
    const dataOf = (number: number): Uint8Array => lendData(memory, number, number + 1_000)
    const txns: Txn[] = ['/a', '/b'].map((path, index) => ({
      ...unasked,
      type: 'create',
      path,
      data: dataOf(index),
      ephemeralOwner: noSession,
      reap: 0,
      parentCreateCount: index + 1,
      acl: null,
    }))
    txns.push({ ...unasked, type: 'set', path: '/a', data: dataOf(2), version: 1 })

    replica.apply(pageOf(replica.end, txns), txns, new Recorder())

    const kept = ['/a', '/b'].map((path) => replica.tree.get(path)?.data)
    expect(kept).toStrictEqual([memory.slice(2, 1_002), memory.slice(1, 1_001)])
    expect(kept.map((data) => data?.buffer.byteLength)).toEqual([1_000, 1_000])
  })

  test('a watch event has a copy, because an application may keep it', () => {
    const peers = new TestPeers(3)
    peers.elect(1)
    const host = peers.peer(2)
    const session = peers.session(2)
    host.server.handle({ type: 'watch-added', session, watch: 1, path: '/a', depth: 'node' })
    host.request(session, 1, create('/a'))
    host.request(session, 2, { ...set('/a'), data: lendData(memory, 5, 1_005) })
    peers.settle()
    peers.collect(host)

    const events = host.toldTo(session).flatMap((one) => (one.type === 'watch-event' ? [one] : []))
    const data = events.at(-1)?.event.data
    expect(data).toStrictEqual(memory.slice(5, 1_005))
    expect(data?.buffer.byteLength).toBe(1_000)
  })
})
