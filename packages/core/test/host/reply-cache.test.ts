/** Clients that count their requests, and send unanswered ones again after their connection broke. */
import { describe, expect, test } from 'vitest'
import type { Delivery, SessionId, WriteRequest, Zxid } from '../../src/internal.ts'
import type { OperationResult } from '../../src/state/request.ts'
import type { Stat } from '../../src/tree/znode.ts'
import { ReplyCache, refusedAnswer, type KeptAnswer } from '../../src/host/reply-cache.ts'
import { create, set } from '../leader/requests.ts'
import { TestPeers, wordsOf, type TestPeer } from './test-peers.ts'

/** Three peers, led by the first; the second hosts a session. */
function withSession(): { readonly peers: TestPeers; readonly session: SessionId } {
  const peers = new TestPeers(3)
  peers.elect(1)
  return { peers, session: peers.session(2) }
}

/** Sends a request with the number that its client counts. The call is ten times that, plus the attempt. */
function send(
  peer: TestPeer,
  session: SessionId,
  requestId: number,
  request: WriteRequest,
  attempt = 0,
): void {
  const call = 10 * requestId + 1_000 * attempt
  peer.server.handle({ type: 'request-received', session, call, request, requestId })
}

/** Restarts the host of a session, which moves to it again. */
function restart(peers: TestPeers, session: SessionId): TestPeer {
  const peer = peers.restart(2)
  peers.elect(1)
  peer.requestMove(session, 9)
  peers.settle()
  expect(peer.arrivalOf(9)).toBe(String(session))
  return peer
}

const resultOf = (item: Delivery | undefined): unknown => item && { ...item, call: undefined }

describe('R4: a counted write that is sent again', () => {
  test('is applied once, and answered as before', () => {
    const { peers, session } = withSession()
    const host = peers.peer(2)
    const sequential = create('/a-', { sequential: true })
    send(host, session, 1, sequential)
    peers.settle()
    send(host, session, 1, sequential, 1)
    send(host, session, 2, create('/b'), 1)
    peers.settle()

    const told = host.toldTo(session)
    expect(wordsOf(told)).toEqual(['10 create', '1010 create', '1020 create'])
    expect(resultOf(told[1])).toEqual(resultOf(told[0]))
    expect(host.server.replica.tree.get('/')?.numChildren).toBe(3)
  })

  test('is answered after a restart of its host, which finds the answers in the log', () => {
    const { peers, session } = withSession()
    const former = peers.peer(2)
    send(former, session, 1, create('/a-', { sequential: true }))
    send(former, session, 2, set('/missing'))
    peers.settle()
    const host = restart(peers, session)
    send(host, session, 1, create('/a-', { sequential: true }), 1)
    send(host, session, 2, set('/missing'), 1)
    send(host, session, 3, create('/b'), 1)
    peers.settle()

    const told = host.toldTo(session)
    expect(wordsOf(told)).toEqual(['1010 create', '1020 NO_NODE', '1030 create'])
    expect(told.slice(0, 2).map(resultOf)).toEqual(former.toldTo(session).map(resultOf))
  })

  test('is new if the leader has not validated it before its host was restarted', () => {
    const { peers, session } = withSession()
    send(peers.peer(2), session, 1, create('/a'))
    peers.settle()
    send(peers.peer(2), session, 2, create('/b'))
    const host = restart(peers, session)
    send(host, session, 2, create('/b'), 1)
    peers.settle()

    expect(wordsOf(host.toldTo(session))).toEqual(['1020 create'])
  })

  test('C1: is lost if the answer is no longer known', () => {
    const { peers, session } = withSession()
    peers.peer(2).request(session, 1, create('/a'))
    peers.settle()
    send(peers.peer(2), session, 1, create('/a'), 1)
    peers.settle()

    expect(wordsOf(peers.peer(2).toldTo(session))).toEqual(['1 create', '1010 RESULT_LOST unknown'])
  })
})

test('R2: a write behind one that its host refused is not forwarded, because it was counted wrongly', () => {
  const peers = new TestPeers(3, { maxTxnBytes: 1_000 })
  peers.elect(1)
  const session = peers.session(2)
  const host = peers.peer(2)
  send(host, session, 1, create('/a', { data: new Uint8Array(2_000) }))
  send(host, session, 2, create('/b'))
  send(host, session, 1, create('/b'), 1)
  peers.settle()

  expect(wordsOf(host.toldTo(session))).toEqual([
    '10 LIMIT_EXCEEDED not-applied',
    '20 ABORTED not-applied',
    '1010 create',
  ])
})

describe('cached replies', () => {
  const answer = (zxid: number): KeptAnswer => {
    return { type: 'reply', call: 0, zxid: zxid as Zxid, result: { type: 'delete' } }
  }

  test('the oldest of all sessions are forgotten', () => {
    const kept = new ReplyCache()
    const [quiet, busy] = [1 as SessionId, 2 as SessionId]
    kept.keep(quiet, 7, answer(1))
    for (let id = 1; id < 16_384; id += 1) kept.keep(busy, id, answer(id + 1))
    expect(kept.find(quiet, 7)).toEqual(answer(1))
    kept.keep(busy, 16_384, answer(16_385))

    expect(kept.find(quiet, 7)).toBeUndefined()
    expect(kept.find(busy, 16_384)).toEqual(answer(16_385))
    expect(kept.find(busy, 16_385)).toBeUndefined()
  })

  test('a session keeps twice as many as its client can have unanswered', () => {
    const [kept, session] = [new ReplyCache(), 1 as SessionId]
    for (let id = 1; id <= 20_000; id += 1) kept.keep(session, id, answer(id))

    expect(kept.find(session, 20_000 - 2_048)).toBeUndefined()
    expect(kept.find(session, 20_000 - 2_047)).toEqual(answer(20_000 - 2_047))
  })

  const statOf = (dataLength: number): Stat => {
    const [czxid, mzxid, pzxid] = [2 ** 50, 2, 3] as [Zxid, Zxid, Zxid]
    const counts = { version: -6, cversion: 7, aversion: 8, numChildren: 11 }
    const ephemeralOwner = 9 as SessionId
    return { czxid, mzxid, pzxid, ctime: 4, mtime: 5, ...counts, ephemeralOwner, dataLength }
  }
  const committed = (results: readonly OperationResult[]): KeptAnswer => {
    return { type: 'reply', call: 0, zxid: 7 as Zxid, result: { type: 'transaction', results } }
  }
  const sets = (count: number, bytes: number): KeptAnswer =>
    committed(Array.from({ length: count }, () => ({ type: 'set', stat: statOf(bytes) })))
  const keptIds = (kept: ReplyCache, session: SessionId, upTo: number): number[] =>
    Array.from({ length: upTo }, (_, at) => at + 1).filter((id) => kept.find(session, id))

  test('the results of a transaction are returned as they were kept', () => {
    const kept = new ReplyCache()
    const reply = committed([
      { type: 'check' },
      { type: 'create', path: '/a', stat: statOf(1) },
      { type: 'delete' },
      { type: 'set', stat: statOf(2) },
      { type: 'set-acl', stat: statOf(3) },
      { type: 'create', path: '/b', stat: statOf(4) },
    ])

    kept.keep(1 as SessionId, 1, reply)

    expect(kept.find(1 as SessionId, 1)).toEqual(reply)
  })

  test('the results of transactions are limited by their number', () => {
    const kept = new ReplyCache()

    const reply = sets(8_192, 0)
    for (let id = 1; id <= 10; id += 1) kept.keep(1 as SessionId, id, reply)

    expect(keptIds(kept, 1 as SessionId, 10)).toEqual([3, 4, 5, 6, 7, 8, 9, 10])
  })

  test('a reply that its client must have received is forgotten, and takes no other with it', () => {
    const kept = new ReplyCache()
    const [large, busy] = [1 as SessionId, 2 as SessionId]

    for (let id = 1; id <= 10; id += 1) kept.keep(large, id, sets(1, 1_000_000))
    // The client may send a sixth write only after a reply, because five exceed its 4 MiB.
    expect(keptIds(kept, large, 10)).toEqual([6, 7, 8, 9, 10])
    for (let id = 1; id <= 16_380; id += 1) kept.keep(busy, id, answer(id))

    expect(keptIds(kept, large, 10)).toEqual([7, 8, 9, 10])
  })

  test('a session that has ended leaves none', () => {
    const kept = new ReplyCache()
    kept.keep(1 as SessionId, 1, answer(1))
    kept.forget(1 as SessionId)
    kept.keep(1 as SessionId, 5, answer(5))

    expect(kept.find(1 as SessionId, 1)).toBeUndefined()
    expect(kept.find(1 as SessionId, 5)).toEqual(answer(5))
  })
})

test('a reply is dropped by the second aging after it, unless its session is exempt', () => {
  const [kept, aging, exempt] = [new ReplyCache(), 1 as SessionId, 2 as SessionId]
  const reply = refusedAnswer(
    0,
    1 as Zxid,
    { code: 'NO_NODE', path: '/a', operation: 0, limit: null },
    null,
  )
  for (const id of [1, 2]) {
    for (const session of [aging, exempt]) kept.keep(session, id, reply)
    kept.age((session) => session === aging)
  }

  expect([kept.find(aging, 1), kept.find(aging, 2), kept.find(exempt, 1)]).toEqual([
    undefined,
    reply,
    reply,
  ])
})
