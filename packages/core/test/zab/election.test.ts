/**
 * Election: which leader a peer follows. A wrong choice only costs time, but an election must end.
 */
import { describe, expect, test } from 'vitest'
import { makeZxid, zeroZxid } from '../../src/zxid.ts'
import { claims, followerInfo, LonePeer, pagesOf, recordsOf, votes } from './lone-peer.ts'

const pages = pagesOf([1, 'a', 'b'])
const last = makeZxid(1, 2)

/** Returns a peer of `voterCount`, linked to `others`, whose log ends at 1:2. */
function peerOf(id: number, voterCount = 3, ...others: number[]): LonePeer {
  const records = recordsOf(1, 3, pages, voterCount)
  const peer = new LonePeer(id, { voterCount, records })
  peer.link(...others)
  return peer
}

describe('voting', () => {
  test('starts with a vote for the peer itself, with its durable history, and asks for other votes', () => {
    const peer = peerOf(2, 3, 1)

    expect(peer.done()).toEqual(['to 1: notification votes 2 (epoch 1, 1:2) in round 1'])
  })

  test('ZOOKEEPER-4882: a peer does not vote before its disk has confirmed every append', () => {
    const peer = peerOf(2, 3, 1, 3)
    peer.receive(3, votes(3, 1, last)).receive(1, votes(3, 1, last))
    peer.receive(3, {
      type: 'leader-info',
      epoch: 2,
      configuration: peer.peer.state.configuration!,
    })
    peer.done()

    peer.unlink(3)
    expect(peer.done()).toEqual([])

    peer.sync()
    expect(peer.done()).toEqual(['to 1: notification votes 2 (epoch 1, 1:2) in round 2'])
  })

  test('a peer adopts a better vote and sends it to all', () => {
    const peer = peerOf(2, 5, 1, 3)
    peer.done()

    peer.receive(3, votes(3, 1, last))

    expect(peer.done()).toEqual([
      'to 1: notification votes 3 (epoch 1, 1:2) in round 1',
      'to 3: notification votes 3 (epoch 1, 1:2) in round 1',
    ])
  })

  test('a peer keeps its vote if the other one is worse, and sends nothing', () => {
    const peer = peerOf(2, 5, 1, 3)
    peer.done()

    peer.receive(3, votes(3, 1, makeZxid(1, 1)))

    expect(peer.done()).toEqual([])
  })

  test('a later round clears the tally; a peer in an older round gets the present vote', () => {
    const peer = peerOf(2, 5, 1, 3, 4)
    peer.receive(1, votes(2, 1, last))
    peer.done()

    peer.receive(3, votes(3, 1, makeZxid(1, 1), { round: 7 })).receive(4, votes(2, 1, last))
    expect(peer.done()).toEqual([
      'to 1: notification votes 2 (epoch 1, 1:2) in round 7',
      'to 3: notification votes 2 (epoch 1, 1:2) in round 7',
      'to 4: notification votes 2 (epoch 1, 1:2) in round 7',
      'to 4: notification votes 2 (epoch 1, 1:2) in round 7',
    ])

    peer.receive(3, votes(2, 1, last, { round: 7 })).wait(200)
    expect(peer.peer.status.role).toBe('looking')
  })

  test('Z19: the vote of a peer without memory does not count', () => {
    const peer = peerOf(3, 3, 1, 2)

    peer.receive(1, votes(3, 1, last, { votes: false, empty: true }))
    peer.receive(2, votes(3, 1, last, { votes: false })).wait(500)

    expect(peer.peer.status.role).toBe('looking')
  })

  test('Z12: an empty peer does not repeat a vote for itself with a history that it has lost', () => {
    const peer = new LonePeer(3).link(1, 2)
    peer.done()

    peer.receive(1, votes(3, 1, last))

    expect(peer.done()).toEqual([])
  })

  test('the vote of an observer does not count', () => {
    const peer = new LonePeer(3, { observers: [4], records: recordsOf(1, 3, pages) })
    peer
      .link(1, 4)
      .receive(4, votes(3, 1, last))
      .wait(500)

    expect(peer.peer.status.role).toBe('looking')
  })
})

describe('the end of a round', () => {
  test('comes at once when every linked voter agrees', () => {
    const peer = peerOf(3, 5, 1, 2)

    peer.receive(1, votes(3, 1, last)).receive(2, votes(3, 1, last))

    expect(peer.peer.status).toMatchObject({ role: 'leader', phase: 'discovery' })
  })

  test('waits shortly for a linked voter that may still send a better vote', () => {
    const peer = peerOf(3, 5, 1, 2, 4)
    peer.receive(1, votes(3, 1, last)).receive(2, votes(3, 1, last))
    expect(peer.peer.status.role).toBe('looking')

    peer.receive(4, votes(4, 1, makeZxid(1, 3))).wait(200)
    expect(peer.peer.status.role).toBe('looking')

    peer.receive(4, votes(3, 1, last)).wait(25)
    expect(peer.peer.status.role).toBe('looking')
  })

  test('comes after that wait if there was no better vote', () => {
    const peer = peerOf(3, 5, 1, 2, 4)
    peer.receive(1, votes(3, 1, last)).receive(2, votes(3, 1, last))

    peer.wait(50)

    expect(peer.peer.status.role).toBe('leader')
  })

  test('a vote no longer counts when its link is broken', () => {
    const peer = peerOf(3, 5, 1, 2, 4)
    peer.receive(1, votes(3, 1, last)).receive(2, votes(3, 1, last))

    peer.unlink(1).wait(500)

    expect(peer.peer.status.role).toBe('looking')
  })

  test('if the link to the candidate breaks, another round begins', () => {
    const peer = peerOf(2, 5, 1, 3, 4)
    peer.receive(3, votes(3, 1, makeZxid(1, 3)))
    peer.done()

    peer.unlink(3)

    expect(peer.done()).toEqual([
      'to 1: notification votes 2 (epoch 1, 1:2) in round 2',
      'to 4: notification votes 2 (epoch 1, 1:2) in round 2',
    ])
  })

  test('a voter that already follows the candidate still counts', () => {
    // 1 votes, then says that it follows, and only then does the vote of 2 complete the quorum. If
    // the vote of 1 were forgotten, both would lose a whole silent-peer deadline.
    const peer = peerOf(3, 5, 1, 2)
    peer.receive(1, votes(3, 1, last)).receive(1, claims('follower', 3))

    peer.receive(2, votes(3, 1, last))

    expect(peer.peer.status.role).toBe('leader')
  })

  test('a voter that followed the candidate in another round does not count', () => {
    const peer = peerOf(3, 5, 1, 2)
    peer.receive(1, votes(3, 1, last)).receive(1, claims('follower', 3, { round: 4 }))

    peer.receive(2, votes(3, 1, last)).wait(500)

    expect(peer.peer.status.role).toBe('looking')
  })

  test('FOLLOWERINFO that arrives before the peer knows of its election is kept', () => {
    const peer = peerOf(3, 3, 1, 2)
    peer.receive(1, votes(3, 1, last)).receive(1, followerInfo())
    peer.done()

    peer.receive(2, votes(3, 1, last))

    expect(peer.done()).toContain('appends promise of 2 to 3')
  })

  test('FOLLOWERINFO to a peer that then follows another is answered by breaking the link', () => {
    const peer = peerOf(2, 3, 1, 3)
    peer.receive(1, followerInfo())
    peer.done()

    peer.receive(3, votes(3, 1, last)).receive(1, votes(3, 1, last))

    expect(peer.done('notification')).toEqual([
      'to 3: follower-info promised 1 to 3',
      'breaks with 1: peer 2 follows 3',
    ])
  })
})

describe('joining a leader', () => {
  const established = { established: true, leadingEpoch: 4 }

  test('an established leader is joined at once', () => {
    const peer = peerOf(1, 5, 2)

    peer.receive(2, claims('leader', 2, established))

    expect(peer.peer.status).toMatchObject({ role: 'follower', leader: 2 })
  })

  test('of two established leaders, a peer joins the one with the later epoch', () => {
    const peer = peerOf(1, 5, 2, 3)
    peer.step(
      () => peer.peer.zab.onMessage(2, claims('leader', 2, established)),
      () => undefined,
    )
    expect(peer.peer.status.leader).toBe(2)

    const other = new LonePeer(1, { voterCount: 5, records: recordsOf(1, 3, pages, 5) })
    other.peer.slowDisk = true
    other.link(2, 3).receive(3, claims('leader', 3, { ...established, leadingEpoch: 5 }))
    expect(other.peer.status.leader).toBe(3)
  })

  test('the word of a follower alone is not enough', () => {
    const peer = peerOf(1, 5, 2, 3)

    peer.receive(2, claims('follower', 3, established)).wait(500)

    expect(peer.peer.status.role).toBe('looking')
  })

  test('a leader that is not established is joined if that makes a quorum', () => {
    const peer = peerOf(1, 5, 2, 3, 4)
    peer.receive(4, claims('leader', 4))
    expect(peer.peer.status.role).toBe('looking')

    peer.receive(2, claims('follower', 4))

    expect(peer.peer.status).toMatchObject({ role: 'follower', leader: 4 })
  })

  test('a peer that does not say itself that it leads is not joined', () => {
    const peer = peerOf(1, 5, 2, 3, 4)

    peer.receive(2, claims('follower', 4)).receive(3, claims('follower', 4)).wait(500)

    expect(peer.peer.status.role).toBe('looking')
  })

  test('a leader that is not established is joined by peers that voted for it in its round', () => {
    // 4 was elected by 1 and 2, which are both linked to 4 but not to each other, so neither sees a
    // quorum. If they waited until 4 is established, 4 would wait for them in vain.
    const peer = peerOf(1, 5, 4)
    peer.receive(4, votes(4, 1, last))
    expect(peer.peer.status.role).toBe('looking')

    peer.receive(4, claims('leader', 4))

    expect(peer.peer.status).toMatchObject({ role: 'follower', leader: 4 })
  })

  test('Z19: a peer without memory joins only an established leader', () => {
    const peer = new LonePeer(1, { voterCount: 3 })
    peer.link(2, 3).receive(2, claims('follower', 3)).receive(3, claims('leader', 3))
    expect(peer.peer.status.role).toBe('looking')

    peer.receive(3, claims('leader', 3, established))

    expect(peer.peer.status.leader).toBe(3)
  })
})

describe('a chosen leader that does not lead', () => {
  test('is left at once when it votes for another peer', () => {
    const peer = peerOf(1, 3, 2, 3)
    peer.receive(2, votes(3, 1, last)).receive(3, votes(3, 1, last))
    expect(peer.peer.status.leader).toBe(3)

    peer.receive(3, votes(2, 1, last))

    expect(peer.peer.status.role).toBe('looking')
  })

  test('is waited for if it does not know of its election yet', () => {
    const peer = peerOf(1, 3, 2, 3)
    peer.receive(2, votes(3, 1, last)).receive(3, votes(3, 1, last))

    peer.receive(3, votes(3, 1, last))

    expect(peer.peer.status.leader).toBe(3)
  })

  test('its notifications from before the election may arrive late and are ignored', () => {
    // Votes and epochs use different lanes, so LEADERINFO can overtake a vote.
    const peer = peerOf(1, 3, 2, 3)
    peer.receive(2, votes(3, 1, last)).receive(3, votes(3, 1, last))
    const { configuration } = peer.peer.state
    peer.receive(3, { type: 'leader-info', epoch: 2, configuration: configuration! })

    peer.receive(3, votes(3, 1, last))
    expect(peer.peer.status.leader).toBe(3)

    peer.receive(3, votes(3, 1, last, { round: 2 }))
    expect(peer.peer.status.role).toBe('looking')
  })
})

describe('an observer', () => {
  test('with a history votes, but does not follow a candidate with an empty one', () => {
    // The observer's log was old: the only voter that it knew was still waiting for others, which
    // the observer did not know yet.
    const peer = new LonePeer(2, {
      voterCount: 1,
      observers: [2],
      records: recordsOf(1, 1, pages, 1),
    })
    peer.link(1).receive(1, votes(1, 0, zeroZxid))
    expect(peer.done('notification')).toEqual([])

    peer.receive(1, votes(1, 1, last))
    expect(peer.done('notification')).toEqual(['to 1: follower-info promised 1 to 1'])
  })

  test('does not vote, and joins an established leader', () => {
    const peer = new LonePeer(4, { observers: [4] })
    peer.link(1, 3)
    expect(peer.done()).toEqual([
      'to 1: notification looks, without a vote',
      'to 3: notification looks, without a vote',
    ])

    peer.receive(3, claims('leader', 3, { established: true, leadingEpoch: 1 }))

    expect(peer.done()).toEqual(['to 3: follower-info promised nothing, does not count'])
    expect(peer.peer.status.role).toBe('observer')
  })
})

test('a closing peer neither votes nor gets votes', () => {
  // It waits for its slow disk. Until then it must not win the election that follows its hand-over.
  const peer = peerOf(3, 3, 1, 2)
  peer.receive(1, votes(3, 1, last)).receive(2, votes(3, 1, last), followerInfo())
  peer.step(() => peer.peer.zab.close())
  peer.done()

  peer.wait(500)
  expect(peer.done()).toEqual([])

  peer.sync()
  expect(peer.done()).toEqual(['has closed'])
})
