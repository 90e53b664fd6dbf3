/**
 * Z19: a peer that lost its store cannot know what it has promised and acked. It does not count
 * until an established leader has brought it up to date.
 */
import { describe, expect, test } from 'vitest'
import { TestEnsemble } from './test-ensemble.ts'
import type { TestPeer } from './test-peer.ts'

function founded(size = 3, ...words: string[]): TestEnsemble {
  const ensemble = new TestEnsemble(size).start().ready()
  return words.length === 0 ? ensemble : ensemble.propose(...words)
}

/** Returns the follower with the lowest id, stopped and with an empty store. */
function wiped(ensemble: TestEnsemble): TestPeer {
  const peer = ensemble.followers()[0]!
  ensemble.crash(peer.id).settle()
  peer.disk.wipe()
  ensemble.trace.length = 0
  return peer
}

describe('an empty store', () => {
  test('M47: the loss is recorded before anything else, so a crash in between changes nothing', () => {
    const ensemble = founded(3, 'a', 'b')
    const peer = wiped(ensemble)

    ensemble.start(peer.id).ready()

    expect(peer.disk.records.map(({ type }) => type)).toEqual([
      'damage-found',
      'configuration',
      'accepted-epoch',
      'page',
      'current-epoch',
      'damage-healed',
    ])
  })

  test.each(['configuration', 'page', 'current-epoch'])(
    'ZOOKEEPER-261: after a crash right after its first %s the peer is still without memory',
    (type) => {
      // Once a page or an epoch was enough for such a peer to count as one that remembers. Together
      // with a peer that lagged it then outvoted the committed pages, which it had lost.
      const ensemble = founded(3, 'a', 'b')
      const peer = wiped(ensemble)
      const leader = ensemble.leader().id
      const lagging = ensemble.followers().find(({ id }) => id !== peer.id)!
      peer.slowDisk = true
      ensemble.start(peer.id).settle()
      while (!peer.disk.records.some((record) => record.type === type))
        ensemble.sync(peer.id).settle()

      ensemble.crash(peer.id, leader).settle()
      peer.slowDisk = false
      ensemble.start(peer.id).run(3_000)

      expect(peer.status.role).toBe('looking')
      expect(lagging.status.role).toBe('looking')
      ensemble.start(leader).ready()
      expect(peer.status.damaged).toBeNull()
    },
  )

  test('committed pages survive the loss of one disk and a crash while it is refilled', () => {
    const ensemble = founded(3, 'a')
    const leader = ensemble.leader()
    const [peer, lagging] = ensemble.followers() as [TestPeer, TestPeer]
    lagging.slowDisk = true
    ensemble.propose('b')
    ensemble.crash(peer.id, lagging.id).settle()
    peer.disk.wipe()
    lagging.slowDisk = false
    ensemble.start(peer.id, lagging.id)
    ensemble
      .settle(() => peer.disk.pages.length > 0)
      .crash(1, 2, 3)
      .settle()

    ensemble.start(peer.id, lagging.id).run(3_000)
    ensemble.start(leader.id).ready()

    for (const { machine } of ensemble.peers.values()) expect(machine.applied).toEqual(['a', 'b'])
  })

  test('if two of three stores are lost, no leader is elected, because committed pages could be missing', () => {
    const ensemble = founded(3, 'a').crash(1, 2, 3).settle()
    ensemble.peer(1).disk.wipe()
    ensemble.peer(2).disk.damage('a flipped bit')

    ensemble.start().run(10_000)

    for (const { status } of ensemble.peers.values()) expect(status.role).toBe('looking')
    for (const id of [2, 3]) {
      expect(ensemble.peer(id).status.reason).toMatch(
        /voters 1, 2 are corrupt, empty or newly restored, and no quorum is left that has the data: close/,
      )
    }
  })
})

describe('a corrupt store', () => {
  test('is reported until it is healed', () => {
    const ensemble = founded(3, 'a')
    const peer = wiped(ensemble)
    peer.disk.damage('a flipped bit')

    ensemble.start(peer.id)
    expect(peer.status.damaged).toBe('a flipped bit')
    ensemble.ready()

    expect(peer.status.damaged).toBeNull()
    expect(peer.disk.damaged).toBeNull()
  })

  test('can only be healed by its own ensemble', () => {
    const ensemble = founded(3, 'a')
    const peer = wiped(ensemble)
    peer.disk.ensembleId = 4711
    peer.disk.damage('a flipped bit')

    ensemble.start(peer.id).run(3_000)

    expect(peer.failures).toEqual(['CONFIG_MISMATCH'])
    expect(peer.disk.damaged).toBe('a flipped bit')
  })
})

describe('before UPTODATE', () => {
  test('the acks of the peer do not count; after UPTODATE they do', () => {
    const ensemble = founded(3, 'a')
    const peer = wiped(ensemble)
    const leader = ensemble.leader()
    const other = ensemble.followers().find(({ id }) => id !== peer.id)!
    // Without PONGs from the other follower no round is confirmed, so UPTODATE has to wait.
    ensemble.network.holdLane(leader.id, other.id, 'liveness')
    ensemble.start(peer.id).run(100)
    other.slowDisk = true

    ensemble.propose('b').run(100)
    expect(peer.disk.end.last).toBe(leader.disk.end.last)
    expect(leader.machine.applied).toEqual(['a'])

    ensemble.network.release(leader.id, other.id)
    ensemble.run(200)
    expect(leader.machine.applied).toEqual(['a', 'b'])
  })

  test('C7: the peer confirms no round', () => {
    const ensemble = founded(3, 'a')
    const peer = wiped(ensemble)
    const leader = ensemble.leader()
    const other = ensemble.followers().find(({ id }) => id !== peer.id)!
    ensemble.network.holdLane(leader.id, other.id, 'liveness')
    const confirmed = leader.machine.confirmed.length

    ensemble.start(peer.id).run(500)

    expect(leader.machine.confirmed).toHaveLength(confirmed)
    expect(peer.status.phase).toBe('synchronization')
  })

  test('the peer does not count in the quorum that its leader needs to stay', () => {
    const ensemble = founded(3, 'a')
    const peer = wiped(ensemble)
    const leader = ensemble.leader()
    const other = ensemble.followers().find(({ id }) => id !== peer.id)!
    ensemble.network.holdLane(leader.id, other.id, 'liveness')
    ensemble.start(peer.id).settle().crash(other.id)

    ensemble.run(1_500)

    expect(leader.status.role).toBe('looking')
  })

  test('UPTODATE waits for a quorum that has not promised a later epoch meanwhile', () => {
    // Five voters. 5 leads epoch 1. 1 and 2 have promised epoch 2 to 4. So had 3, before it lost
    // its disk. 3 now joins 5, which has not noticed yet that its links to 1 and 2 are dead. If 5
    // served 3 now, 5, 3 and one more peer could form a quorum beside that of 4.
    const ensemble = founded(5, 'a')
    const leader = ensemble.leader()
    const [one, two, three] = ensemble.followers() as [TestPeer, TestPeer, TestPeer]
    ensemble.crash(three.id).settle()
    three.disk.wipe()
    for (const { id } of [one, two]) ensemble.silence(leader.id, id)
    const four = ensemble.followers()[3]!
    ensemble.silence(leader.id, four.id)

    ensemble.start(three.id).run(900)

    expect(leader.status.ready).toBe(true)
    expect(three.status.phase).toBe('synchronization')
    expect(ensemble.trace).toContain(`${String(three.id)}->${String(leader.id)} ack-new-leader 1:1`)
  })

  test('a round that began before the peer joined does not count for it', () => {
    const ensemble = founded(3, 'a')
    const peer = wiped(ensemble)
    const leader = ensemble.leader()
    const other = ensemble.followers().find(({ id }) => id !== peer.id)!
    // A round has begun, and its answer is in flight, when the peer joins.
    ensemble.network.holdLane(other.id, leader.id, 'liveness')
    ensemble.run(100)
    ensemble.network.holdLane(leader.id, other.id, 'liveness')
    ensemble.start(peer.id).settle()
    const confirmed = leader.machine.confirmed.at(-1) ?? 0

    ensemble.network.release(other.id, leader.id)
    ensemble.settle()
    expect(leader.machine.confirmed.at(-1)).toBeGreaterThan(confirmed)
    expect(peer.status.phase).toBe('synchronization')

    ensemble.network.release(leader.id, other.id)
    ensemble.run(200)
    expect(peer.status.phase).toBe('broadcast')
  })
})

describe('after UPTODATE', () => {
  test('the peer votes and counts, even after a restart', () => {
    const ensemble = founded(3, 'a')
    const peer = wiped(ensemble)
    ensemble.start(peer.id).ready()
    const leader = ensemble.leader().id

    ensemble.crash(leader, peer.id).settle().start(peer.id).ready()

    expect(peer.machine.applied).toEqual(['a'])
    expect(ensemble.leader().status.epoch).toBe(2)
  })
})
