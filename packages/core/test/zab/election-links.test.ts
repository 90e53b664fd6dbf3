/**
 * Elections with missing links, or with links that only seem to be up. If a quorum can elect a
 * leader, it must.
 */
import { describe, expect, test } from 'vitest'
import { makeZxid, zeroZxid } from '../../src/zxid.ts'
import { claims, followerInfo, LonePeer, pagesOf, recordsOf, votes } from './lone-peer.ts'
import { TestEnsemble } from './test-ensemble.ts'

const pages = pagesOf([1, 'a', 'b'])
const last = makeZxid(1, 2)

/** Returns a peer of `voterCount`, linked to `others`, whose log ends at 1:2. */
function peerOf(id: number, voterCount: number, ...others: number[]): LonePeer {
  const records = recordsOf(1, 3, pages, voterCount)
  return new LonePeer(id, { voterCount, records }).link(...others)
}

describe('broken and missing links', () => {
  test('a peer that is silent for longer than the deadline is disconnected', () => {
    const peer = peerOf(3, 5, 1, 2)
    peer.wait(600).receive(1, votes(1, 1, last))
    peer.done()

    peer.wait(600)

    expect(peer.done('notification')).toEqual([
      'breaks with 2: silent for longer than the silent-peer deadline',
    ])
  })

  test('after a pause, peers are not disconnected before their messages are read', () => {
    const peer = peerOf(3, 5, 1, 2)
    peer.wait(100).receive(1, votes(1, 1, last))
    peer.done()
    peer.nowMs += 5_000

    peer.peer.step(peer.nowMs)
    peer.step(
      () => peer.peer.zab.onMessage(1, votes(1, 1, last)),
      () => peer.peer.zab.onMessage(2, votes(2, 1, last)),
    )

    expect(peer.done('notification')).toEqual([])
  })

  test('FOLLOWERINFO is forgotten when its link breaks', () => {
    // Once it was kept. On the next link the peer then got LEADERINFO before it had asked, and a
    // second one when it did, which it took for a breach of the protocol.
    const peer = peerOf(3, 5, 1, 2)
    peer
      .receive(1, followerInfo())
      .wait(600)
      .receive(2, votes(3, 1, last))
      .wait(600)
    expect(peer.done('notification')).toEqual([
      'breaks with 1: silent for longer than the silent-peer deadline',
    ])

    const again = votes(3, 1, last, { round: 2 })
    peer.link(1).receive(1, again).receive(2, again, followerInfo())
    peer.sync()
    expect(peer.peer.status.role).toBe('leader')
    expect(peer.done('notification', 'ping')).toEqual([])

    peer.receive(1, followerInfo()).sync()
    expect(peer.done('notification', 'ping')).toEqual([
      'appends promise of 2 to 3',
      'to 2: leader-info epoch 2',
      'to 1: leader-info epoch 2',
    ])
  })

  test('a peer whose disk is slow has no vote, but answers', () => {
    const peer = new LonePeer(2, { records: recordsOf(1, 3, pages) })
    peer.link(3).receive(3, claims('leader', 3, { established: true, leadingEpoch: 2 }))
    peer.receive(3, {
      type: 'leader-info',
      epoch: 2,
      configuration: peer.peer.state.configuration!,
    })
    peer.unlink(3).link(1)
    peer.done()

    peer.receive(1, votes(1, 1, last, { asks: true }))

    expect(peer.done()).toEqual(['to 1: notification looks, without a vote'])
  })

  test('a peer without links to a quorum offers an empty history, so that others can win', () => {
    const peer = peerOf(5, 5, 2)
    expect(peer.done()).toEqual(['to 2: notification votes 5 (epoch 0, 0:0) in round 1'])

    peer.link(1)

    expect(peer.done()).toEqual([
      'to 2: notification votes 5 (epoch 1, 1:2) in round 1',
      'to 1: notification votes 5 (epoch 1, 1:2) in round 1',
    ])
  })

  test('a peer withdraws as a candidate when it loses its links to a quorum', () => {
    const peer = peerOf(5, 5, 1, 2)
    peer.done()

    peer.unlink(1)

    expect(peer.done()).toEqual(['to 2: notification votes 5 (epoch 0, 0:0) in round 2'])
  })

  test('peers that cannot vote do not count in that quorum', () => {
    const peer = peerOf(5, 5, 1, 2)
    peer.done()

    peer.receive(1, votes(1, 0, zeroZxid, { votes: false }))

    expect(peer.done()).toEqual([
      'to 1: notification votes 5 (epoch 0, 0:0) in round 2',
      'to 2: notification votes 5 (epoch 0, 0:0) in round 2',
    ])
  })

  test('a peer votes for no candidate that it has no link to', () => {
    const peer = peerOf(1, 5, 2, 3)
    peer.done()

    peer.receive(2, votes(5, 1, makeZxid(1, 9)))
    expect(peer.done()).toEqual([])

    peer.receive(3, votes(4, 1, makeZxid(1, 9), { round: 2 }))
    expect(peer.done('to 2')).toEqual(['to 3: notification votes 1 (epoch 1, 1:2) in round 2'])
  })

  test('V4: peers do not keep voting for a crashed candidate that they know only from others', () => {
    // 1 has no link to 5, but heard of it from 2. Then 5 crashed, and the peers that would have
    // noticed were restarted. Each heard from another that 5 was best, so they would have voted for
    // it permanently.
    const ensemble = new TestEnsemble(5).start().ready().propose('a').crash(1, 2, 3, 4, 5)
    for (const id of [2, 5]) ensemble.network.holdLane(3, id, 'liveness')
    ensemble.silence(1, 5).start(2, 3, 5).run(100).start(1).run(100)
    expect(ensemble.sent('notification')).toContain(
      '2->1 notification votes 5 (epoch 1, 1:1) in round 1',
    )

    ensemble.crash(2, 3, 5).heal().start(2, 3).run(300)

    expect(ensemble.leader().id).toBe(3)
  })

  test('V4: a peer that is linked to only one member of a quorum does not prevent an election', () => {
    // 3 has the longest history, but only a link to 2; 5 is down. As long as the others voted for
    // 3, each attempt cost 2 a whole silent-peer deadline, again and again.
    const ensemble = new TestEnsemble(5).start().ready().propose('a')
    const { leader } = ensemble.leader().status
    for (const id of [1, 2, 4]) ensemble.peer(id).slowDisk = true
    ensemble.step(ensemble.peer(leader), () => ensemble.peer(leader).machine.propose('b'))
    ensemble.settle().crash(...ensemble.ids)
    for (const id of [1, 2, 4]) ensemble.peer(id).slowDisk = false
    for (const id of [1, 4, 5]) ensemble.silence(3, id)

    ensemble.start(2, 3).run(300).start(1, 4).run(300)

    expect(ensemble.leader().id).toBe(4)
  })
})
