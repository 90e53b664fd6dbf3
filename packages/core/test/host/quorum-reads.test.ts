/** `sync()` from the call to the answer, with hosts and a leader (C7, C8). */
import { describe, expect, test } from 'vitest'
import type { SessionId, Zxid } from '../../src/internal.ts'
import { create } from '../leader/requests.ts'
import { TestPeers, wordsOf } from './test-peers.ts'

function led(): { peers: TestPeers; session: SessionId } {
  const peers = new TestPeers(3)
  peers.elect(1)
  return { peers, session: peers.session(2) }
}

function sync(peers: TestPeers, at: number, session: SessionId, call: number): void {
  peers.peer(at).server.handle({ type: 'sync-requested', session, call })
  peers.step(peers.peer(at))
}

/** Number of requests in flight to the leader. */
function requestCount(peers: TestPeers): number {
  return peers.mail.filter(({ message }) => message.type === 'sync-request').length
}

describe('quorum reads', () => {
  test('C7: a sync is answered only by a round that began after the leader received it', () => {
    const { peers, session } = led()
    const host = peers.peer(2)
    sync(peers, 2, session, 1)
    peers.confirmRound()
    peers.deliver()
    const leader = peers.peer(1)
    const underWay = leader.agreement.begun
    leader.server.onRoundConfirmed(underWay)
    peers.collect(leader)
    peers.deliver()
    expect(host.toldTo(session)).toEqual([])

    peers.confirmRound()
    peers.deliver()
    expect(wordsOf(host.toldTo(session))).toEqual(['1 synced'])
  })

  test('C7: a request that is its own confirmation needs no round', () => {
    const { peers, session } = led()
    peers.confirmsRequests = true
    sync(peers, 2, session, 1)
    peers.deliver()
    peers.collect(peers.peer(1))
    peers.deliver()
    expect(wordsOf(peers.peer(2).toldTo(session))).toEqual(['1 synced'])
  })

  test('U1: a paused leader holds back even such a request, until a round after the pause', () => {
    const { peers, session } = led()
    const leader = peers.peer(1)
    peers.confirmsRequests = leader.server.pausesReads = true
    leader.server.isPaused = () => true
    sync(peers, 2, session, 1)
    peers.deliver()
    peers.confirmRound()
    peers.deliver()
    expect(peers.peer(2).toldTo(session)).toEqual([])

    leader.server.isPaused = () => false
    peers.confirmRound()
    peers.deliver()
    expect(wordsOf(peers.peer(2).toldTo(session))).toEqual(['1 synced'])
  })

  test('C7: the answer waits until this peer has applied everything committed before', () => {
    const { peers, session } = led()
    const host = peers.peer(2)
    const writer = peers.session(3)
    peers.peer(3).request(writer, 1, create('/a'))
    peers.step(peers.peer(3))
    peers.deliver()
    peers.propose()
    peers.commit()

    sync(peers, 2, session, 2)
    peers.deliver()
    peers.confirmRound()
    peers.deliver()
    expect(host.toldTo(session)).toEqual([])

    peers.apply(host)
    expect(host.toldTo(session)).toEqual([{ type: 'synced', call: 2, zxid: peers.end.last }])
  })

  test('C7: the leader answers with its last committed zxid, even if it has not applied it', () => {
    const { peers } = led()
    const own = peers.session(1)
    const leader = peers.peer(1)
    leader.request(own, 1, create('/a'))
    peers.step(leader)
    peers.propose()
    peers.committed = peers.history.length
    leader.agreement.readIndex = peers.end.last

    sync(peers, 1, own, 2)
    peers.confirmRound()
    expect(leader.toldTo(own)).toEqual([])
    peers.apply(leader)
    expect(wordsOf(leader.toldTo(own))).toEqual(['1 create', '2 synced'])
  })

  test('callers of one step share a request; a later caller gets another one', () => {
    const { peers, session } = led()
    const host = peers.peer(2)
    const request = { type: 'sync-requested', session } as const
    host.server.handle({ ...request, call: 1 })
    host.server.handle({ ...request, call: 2 })
    peers.step(host)
    sync(peers, 2, session, 3)
    peers.step(host)

    expect(requestCount(peers)).toBe(2)
    peers.deliver()
    peers.confirmRound()
    peers.deliver()
    expect(wordsOf(host.toldTo(session))).toEqual(['1 synced', '2 synced', '3 synced'])
  })

  test('C8: a reply of the former leader is ignored, and the new leader is asked', () => {
    const { peers, session } = led()
    const host = peers.peer(2)
    sync(peers, 2, session, 1)
    peers.deliver()
    peers.confirmRound()
    const [stale] = peers.mail.splice(0)
    const message = stale!.message as { sync: number; upTo: Zxid }
    peers.elect(3)
    peers.step(host)

    host.server.onSyncReply(message.sync, message.upTo)
    peers.collect(host)
    expect(host.toldTo(session)).toEqual([])

    expect(requestCount(peers)).toBe(1)
    peers.deliver()
    peers.confirmRound()
    peers.deliver()
    expect(wordsOf(host.toldTo(session))).toEqual(['1 synced'])
  })

  test('C8: a request whose reply is not applied yet is asked again after a change of leader', () => {
    const { peers, session } = led()
    const host = peers.peer(2)
    sync(peers, 2, session, 1)
    host.server.onSyncReply(1, (peers.end.last + 5) as Zxid)
    peers.elect(3)
    peers.step(host)

    expect(requestCount(peers)).toBe(1)
  })

  test('callers wait while there is no leader; cancelled ones are dropped', () => {
    const { peers, session } = led()
    const host = peers.peer(2)
    peers.lose()
    sync(peers, 2, session, 1)
    sync(peers, 2, session, 2)
    host.server.handle({ type: 'call-aborted', call: 1 })
    peers.elect(2)
    peers.settle()

    expect(wordsOf(host.toldTo(session))).toEqual(['1 ABORTED not-applied', '2 synced'])
  })

  test('at most 64 requests are open; later callers share the next one', () => {
    const { peers, session } = led()
    const host = peers.peer(2)
    for (let call = 0; call < 200; call += 1) sync(peers, 2, session, call)
    expect(requestCount(peers)).toBe(64)

    peers.settle()
    expect(host.toldTo(session)).toHaveLength(200)
  })

  test('the leader drops the requests of a learner whose link is gone', () => {
    const { peers, session } = led()
    sync(peers, 2, session, 1)
    peers.deliver()

    peers.peer(1).server.onLearnerGone(2)
    peers.confirmRound()
    expect(peers.mail).toEqual([])
  })
})
