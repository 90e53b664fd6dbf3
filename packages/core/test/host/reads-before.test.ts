/** Reads that a ZooKeeper client sent before a write: they see the state right before that write. */
import { expect, test } from 'vitest'
import { anyVersion, type ReadBefore, type WriteRequest } from '../../src/internal.ts'
import { create, remove, set, transaction } from '../leader/requests.ts'
import { TestPeers, wordsOf } from './test-peers.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const written = (path: string, text: string): WriteRequest & { readonly type: 'set' } =>
  set(path, anyVersion, bytes(text))

/** A follower with one session. `write` sends a write with the paths to read before it. */
function host() {
  const peers = new TestPeers(3)
  peers.elect(1)
  const peer = peers.peer(2)
  const session = peers.session(2)
  let call = 0
  const write = (request: WriteRequest, ...readsBefore: readonly ReadBefore[]): void => {
    call += 1
    peer.server.handle({ type: 'request-received', session, call, request, readsBefore })
  }
  return { peers, peer, session, write, told: () => wordsOf(peer.toldTo(session)) }
}

test('reads see the writes before them and none after them, also within one page', () => {
  const { peers, write, told } = host()
  write(create('/a', { data: bytes('one') }))
  write(written('/a', 'two'), '/a', '/b')
  write(create('/b', { data: bytes('three') }), '/a')
  write(remove('/a'), '/b', '/a')
  write(written('/b', 'four'), '/a')
  peers.settle()

  expect(told().filter((word) => word.includes('readings'))).toEqual([
    '2 wire readings one absent',
    '3 wire readings two',
    '4 wire readings three two',
    '5 wire readings absent',
  ])
})

test('reads of one step share a copy of large data, until it changes', () => {
  const { peers, peer, session, write } = host()
  const large = (letter: string): string => letter.repeat(2_000)
  write(create('/a', { data: bytes(large('x')) }))
  write(create('/a/child'), '/a', '/a')
  write(written('/a', large('y')), '/a')
  write(create('/b'), '/a')
  peers.settle()
  write(create('/c'), '/a')
  peers.settle()

  const readings = peer
    .toldTo(session)
    .flatMap((item) => (item.type === 'wire-readings' ? item.readings : []))
    .filter((reading) => typeof reading === 'object')
  const copies = [...new Set(readings.map(({ data }) => data))]
  expect(readings.map(({ data }) => copies.indexOf(data))).toEqual([0, 0, 0, 1, 2])
  expect(copies).toEqual(['x', 'y', 'y'].map((letter) => bytes(large(letter))))
  expect(readings.map(({ stat }) => stat.numChildren)).toEqual([0, 0, 1, 1, 1])
})

test('the reads before a refused write are done, too', () => {
  const { peers, write, told } = host()
  write(create('/a', { data: bytes('one') }))
  write(transaction(written('/a', 'two'), remove('/missing')), '/a')
  peers.settle()

  expect(told()).toContain('2 wire readings one')
})

test('they are sent again with their write to the next leader', () => {
  const { peers, peer, write, told } = host()
  write(create('/a', { data: bytes('one') }))
  write(written('/a', 'two'), '/a')
  peers.step(peer)
  peers.elect(3)
  peers.settle()

  expect(told().filter((word) => word.includes('readings'))).toEqual(['2 wire readings one'])
})

test('a znode that the session may not read is forbidden', () => {
  const { peers, write, told } = host()
  write(
    create('/a', { data: bytes('one'), acl: [{ permissions: 2, scheme: 'world', id: 'anyone' }] }),
  )
  write(written('/a', 'two'), '/a')
  peers.settle()

  expect(told()).toContain('2 wire readings forbidden')
})

test('a watch is set and removed between writes, also within one page', () => {
  const { peers, peer, session, write, told } = host()
  write(create('/a'))
  write(written('/a', 'seen'), { path: '/a', adds: 'persistent' })
  write(written('/a', 'unseen'), { path: '/a', removes: 'any' }, { path: '/a', removes: 'any' })
  peers.settle()

  expect(told().filter((word) => word.includes('readings'))).toEqual([
    '2 wire readings true',
    '3 wire readings true false',
  ])
  expect(peer.toldTo(session).filter(({ type }) => type === 'wire-event')).toHaveLength(1)
})

test('a connection that has ended sets no watch', () => {
  const { peers, peer, session, write } = host()
  write(create('/a'), { path: '/a', adds: 'persistent' })
  peer.server.handle({ type: 'wire-watches-dropped', session })
  peers.settle()

  expect(peer.toldTo(session).map(({ type }) => type)).not.toContain('wire-event')
})
