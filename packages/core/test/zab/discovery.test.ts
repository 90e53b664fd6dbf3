/**
 * Discovery: chooses an epoch above every promise, and checks that no voter has a newer history.
 */
import { describe, expect, test } from 'vitest'
import type { Configuration } from '../../src/ensemble/configuration.ts'
import type { Message } from '../../src/step/messages.ts'
import { makeZxid, maxEpoch } from '../../src/zxid.ts'
import {
  ackEpoch,
  endOf,
  followerInfo,
  LonePeer,
  membersOf,
  pagesOf,
  recordsOf,
  votes,
} from './lone-peer.ts'

const pages = pagesOf([1, 'a', 'b'])
const last = makeZxid(1, 2)
const configuration: Configuration = { ensembleId: 77, version: 1, members: membersOf(3) }

/** Returns peer 3, elected by 1 and 2, before it has their FOLLOWERINFO. */
function electedOf(voterCount = 3): LonePeer {
  const elected = new LonePeer(3, { voterCount, records: recordsOf(1, 3, pages, voterCount) })
  const others = voterCount === 3 ? [1, 2] : [1, 2, 4, 5]
  elected.link(...others)
  for (const other of others) elected.receive(other, votes(3, 1, last))
  elected.done()
  return elected
}

/** Returns peer 1, which follows 3 and has sent FOLLOWERINFO. */
function followerOf(acceptedEpoch = 1, acceptedLeader = 3): LonePeer {
  const records = recordsOf(acceptedEpoch, acceptedLeader, pages)
  const follower = new LonePeer(1, { records })
  follower.link(2, 3)
  const last = makeZxid(1, 2)
  for (const other of [2, 3]) follower.receive(other, votes(3, acceptedEpoch, last))
  follower.done()
  return follower
}

function leaderInfo(epoch: number, rest: Partial<Configuration> = {}): Message {
  return { type: 'leader-info', epoch, configuration: { ...configuration, ...rest } }
}

describe('the leader chooses an epoch', () => {
  test('only after a quorum has sent its promises', () => {
    const elected = electedOf(5)

    elected.receive(1, followerInfo())
    expect(elected.done()).toEqual([])

    elected.receive(2, followerInfo())
    expect(elected.done()).toEqual(['appends promise of 2 to 3'])
  })

  test('Z2: above every promise that it knows, including its own', () => {
    const elected = electedOf()

    elected.receive(1, followerInfo({ acceptedEpoch: 6, acceptedLeader: 2 }))

    expect(elected.done()).toEqual(['appends promise of 7 to 3'])
  })

  test('Z2: above the promise of a peer that does not count, since that peer must follow too', () => {
    const elected = electedOf()
    elected.receive(2, followerInfo({ acceptedEpoch: 9, acceptedLeader: 1, counts: false }))
    expect(elected.done()).toEqual([])

    elected.receive(1, followerInfo())

    expect(elected.done()).toEqual(['appends promise of 10 to 3'])
  })

  test('Z19: not with a quorum that includes a peer that does not count', () => {
    const elected = electedOf()

    elected.receive(1, followerInfo({ counts: false })).sync()

    expect(elected.done()).toEqual([])
  })

  test('ZOOKEEPER-1291: LEADERINFO is sent when the leader’s own promise is durable, also to late peers', () => {
    const elected = electedOf()
    elected.receive(1, followerInfo())
    expect(elected.done()).toEqual(['appends promise of 2 to 3'])

    elected.sync()
    expect(elected.done()).toEqual(['to 1: leader-info epoch 2'])

    elected.receive(2, followerInfo())
    expect(elected.done()).toEqual(['to 2: leader-info epoch 2'])
  })

  test('Z16: after the last epoch the peer fails with a reason', () => {
    const elected = electedOf()

    elected.receive(1, followerInfo({ acceptedEpoch: maxEpoch, acceptedLeader: 2 }))

    expect(elected.done('breaks')).toEqual([
      `fails: Z16: epoch ${String(maxEpoch)} was the last of this ensemble`,
    ])
  })
})

describe('the leader and peers that cannot follow', () => {
  test('a peer that promised the same epoch to another ends an epoch that is not established', () => {
    const elected = electedOf(5)
    elected.receive(1, followerInfo()).receive(2, followerInfo()).sync()
    elected.done()

    elected.receive(4, followerInfo({ acceptedEpoch: 2, acceptedLeader: 5 }))

    expect(elected.done('notification')).toEqual([
      'breaks with 4: epoch 2 is promised to peer 5',
      'breaks with 1: peer 4 cannot follow: epoch 2 is promised to peer 5',
      'breaks with 2: peer 4 cannot follow: epoch 2 is promised to peer 5',
    ])
  })

  test('a peer that promised the epoch to this leader may reconnect', () => {
    const elected = electedOf()
    elected.receive(1, followerInfo()).sync()
    elected.unlink(1).link(1)
    elected.done()

    elected.receive(1, followerInfo({ acceptedEpoch: 2, acceptedLeader: 3 }))

    expect(elected.done()).toEqual(['to 1: leader-info epoch 2'])
  })
})

describe('the leader and more recent histories', () => {
  const more = pagesOf([1, 'a', 'b', 'c'])

  function informedOf(): LonePeer {
    const elected = electedOf(5)
    elected.receive(1, followerInfo()).receive(2, followerInfo()).sync()
    elected.done()
    return elected
  }

  test.each([
    ['a longer history', ackEpoch(2, 1, endOf(more))],
    [
      'a history of a later epoch, even if it is shorter,',
      ackEpoch(2, 2, endOf(pages.slice(0, 1))),
    ],
  ])('Z11: %s ends the leadership', (_, message) => {
    const elected = informedOf()

    elected.receive(1, message)

    expect(elected.peer.status.role).toBe('looking')
    expect(elected.done('notification')).toEqual([
      'breaks with 1: peer 1 has a more recent history',
      'breaks with 2: peer 1 has a more recent history',
    ])
  })

  test('Z11: a longer history of a peer without memory does not end the leadership: it is cut', () => {
    const elected = informedOf()
    elected.receive(4, followerInfo({ counts: false }))

    elected.receive(4, ackEpoch(2, 1, endOf(more)))

    expect(elected.peer.status.role).toBe('leader')
  })

  test('Z11: a more recent history ends the leadership until the leader is established', () => {
    // 1 may have lost its disk after it promised. Then 4 may have committed pages with others that
    // no peer in this quorum has.
    const elected = informedOf()
    elected.receive(1, ackEpoch(2, 1, endOf(pages))).receive(2, ackEpoch(2, 1, endOf(pages)))
    elected.confirm(2, 1, 2)
    expect(elected.peer.status.phase).toBe('synchronization')
    elected.sync().receive(4, followerInfo())
    elected.done()

    elected.receive(4, ackEpoch(2, 1, endOf(more)))

    expect(elected.peer.status.role).toBe('looking')
  })

  test('equal and shorter histories are synchronized', () => {
    const elected = informedOf()

    elected.receive(1, ackEpoch(2, 1, endOf(pages.slice(0, 1))))
    elected.receive(2, ackEpoch(2, 1, endOf(pages))).confirm(2, 1, 2)

    expect(elected.done('ping')).toEqual([
      'appends currentEpoch 2',
      'to 1: diff after 1:1',
      'to 1: proposal 1:2 (b) after 1:1',
      'to 1: new-leader 2 ends 1:2',
      'to 2: diff after 1:2',
      'to 2: new-leader 2 ends 1:2',
    ])
  })

  test('ZOOKEEPER-1264: FOLLOWERINFO does not count as ACKEPOCH', () => {
    const elected = informedOf()

    elected.receive(1, ackEpoch(2, 1, endOf(pages))).sync()

    expect(elected.peer.status.phase).toBe('discovery')
  })

  test('a promise counts only as long as its link', () => {
    const elected = informedOf()
    elected.receive(1, ackEpoch(2, 1, endOf(pages)))

    elected.unlink(1).receive(2, ackEpoch(2, 1, endOf(pages)))

    expect(elected.peer.status.phase).toBe('discovery')
  })

  test('Z14: ACKEPOCH of another epoch, or a second one, breaks the link', () => {
    const elected = informedOf()

    elected.receive(1, ackEpoch(3, 1, endOf(pages)))
    elected.receive(2, ackEpoch(2, 1, endOf(pages)), ackEpoch(2, 1, endOf(pages)))

    expect(elected.done()).toEqual([
      'breaks with 1: Z14: ACKEPOCH out of place',
      'breaks with 2: Z14: ACKEPOCH out of place',
    ])
  })
})

describe('a follower’s promise', () => {
  test('Z2, Z12: ACKEPOCH is sent when the promise is durable, with the durable history', () => {
    const follower = followerOf()

    follower.receive(3, leaderInfo(2))
    expect(follower.done()).toEqual(['appends promise of 2 to 3'])

    follower.sync()
    expect(follower.done()).toEqual(['to 3: ack-epoch 2, of epoch 1 up to 1:2'])
  })

  test('Z2: an epoch already promised to this leader is acknowledged again', () => {
    const follower = followerOf(4, 3)

    follower.receive(3, leaderInfo(4))

    expect(follower.done()).toEqual(['to 3: ack-epoch 4, of epoch 4 up to 1:2'])
  })

  test.each([
    ['the same epoch from another leader', 4, 2, 'epoch 4 is promised to peer 2'],
    ['an epoch below its promise', 5, 2, 'epoch 5 is promised, 4 comes too late'],
  ])('Z2: %s is refused', (_, acceptedEpoch, acceptedLeader, reason) => {
    const follower = followerOf(acceptedEpoch, acceptedLeader)

    follower.receive(3, leaderInfo(4))

    expect(follower.done('notification')).toEqual([`breaks with 3: ${reason}`])
    expect(follower.peer.state.acceptedEpoch).toBe(acceptedEpoch)
  })

  test('Z14: a second LEADERINFO breaks the link', () => {
    const follower = followerOf()
    follower.receive(3, leaderInfo(2)).sync()
    follower.done()

    follower.receive(3, leaderInfo(3))

    expect(follower.done('notification')).toEqual(['breaks with 3: Z14: LEADERINFO twice'])
  })

  test('a leader with other members is a CONFIG_MISMATCH that shows both lists', () => {
    const follower = followerOf()

    follower.receive(3, leaderInfo(2, { members: membersOf(2, [3]) }))

    expect(follower.done('notification')).toEqual([
      'fails: This peer has the members [1 voter, 2 voter, 3 voter], the ensemble that peer 3 leads ' +
        'has [1 voter, 2 voter, 3 observer]. List the same ids, roles, weights and groups at every peer.',
    ])
  })

  test('a leader of another ensemble is a CONFIG_MISMATCH that shows both ids', () => {
    const follower = followerOf()

    follower.receive(3, leaderInfo(2, { ensembleId: 78 }))

    expect(follower.done('notification')).toEqual([
      'fails: This peer belongs to ensemble 77, peer 3 leads ensemble 78. Start each peer on a ' +
        'directory of the ensemble that it lists.',
    ])
  })
})
