/** How an ensemble is founded: all listed voters are present, and none of them has a page. */
import { describe, expect, test } from 'vitest'
import { makeZxid, zeroZxid } from '../../src/zxid.ts'
import { LonePeer, votes } from './lone-peer.ts'
import { TestEnsemble } from './test-ensemble.ts'

const empty = { votes: false, empty: true }

function idsOf(ensemble: TestEnsemble): Set<number | undefined> {
  const ids = [...ensemble.peers.values()].map(({ disk }) => disk.configuration?.ensembleId)
  return new Set(ids)
}

describe('a founding election', () => {
  test('needs the vote of every listed voter', () => {
    const peer = new LonePeer(3)
    peer
      .link(1, 2)
      .receive(1, votes(3, 0, zeroZxid, empty))
      .wait(500)
    expect(peer.peer.status.role).toBe('looking')

    peer.receive(2, votes(3, 0, zeroZxid, empty))

    expect(peer.peer.status.role).toBe('leader')
  })

  test('does not happen if a voter has a page: the empty ones have lost their data', () => {
    const peer = new LonePeer(3)
    peer.link(1, 2).receive(1, votes(2, 1, makeZxid(1, 1)))

    peer.receive(2, votes(2, 1, makeZxid(1, 1), { votes: true, empty: false })).wait(1_000)

    expect(peer.peer.status.role).toBe('looking')
  })

  test('waits for the promise of a voter with a slow disk, in one epoch', () => {
    const ensemble = new TestEnsemble(3)
    const slow = ensemble.peer(1)
    slow.slowDisk = true
    ensemble.start().run(5_000)
    expect(ensemble.peer(3).status).toMatchObject({ role: 'leader', phase: 'discovery' })

    slow.slowDisk = false
    ensemble.settle()

    expect(ensemble.leader().status.epoch).toBe(1)
  })

  test('begins again if a voter crashes before its promise', () => {
    const ensemble = new TestEnsemble(3)
    ensemble.peer(1).slowDisk = true
    ensemble.start().run(500).crash(1).run(3_000)
    expect(ensemble.peer(2).status.reason).toMatch(/^founding: voters 1 do not answer yet/)

    ensemble.peer(1).slowDisk = false
    ensemble.start(1).ready()
  })

  test('begins again if a voter crashes before it follows a leader that is a quorum alone', () => {
    const ensemble = new TestEnsemble(3, { weights: { 3: 5 } }).start()
    ensemble.settle(() => ensemble.peer(3).status.role === 'leader')
    ensemble.crash(1, 2).run(3_000)
    expect(ensemble.peer(3).status.reason).toMatch(/^founding: voters 1, 2 do not answer yet/)

    ensemble.start(1, 2).ready()
  })

  test('does not need observers, which join later', () => {
    const ensemble = new TestEnsemble(4, { observers: [4] })

    ensemble.start(1, 2, 3).ready().start(4).ready()

    expect(idsOf(ensemble).size).toBe(1)
    expect(ensemble.peer(4).status.role).toBe('observer')
  })

  test('reports the missing voters', () => {
    const ensemble = new TestEnsemble(3).start(2).run(500)

    expect(ensemble.peer(2).status).toMatchObject({
      missingVoters: [1, 3],
      reason: 'founding: voters 1, 3 do not answer yet (starts)',
    })
  })

  test('ends with a first page that lists the members, so that no store stays empty', () => {
    const ensemble = new TestEnsemble(3, { machine: { foundingPage: true } }).start().ready()

    ensemble.settle()

    expect([...ensemble.peers.values()].map(({ disk }) => disk.end.last)).toEqual(
      Array.from({ length: 3 }, () => makeZxid(1, 1)),
    )
  })
})

describe('an interrupted founding', () => {
  test.each([1, 2, 3])(
    'by a crash of all peers after %i appends, still leads to one ensemble',
    (appends) => {
      const ensemble = new TestEnsemble(3).start()
      let done = 0
      ensemble.settle(() => {
        done = ensemble.trace.filter((line) => line.includes('appends')).length
        return done >= appends
      })

      ensemble.crash(1, 2, 3).start().ready().propose('a')

      expect(idsOf(ensemble).size).toBe(1)
      for (const { machine } of ensemble.peers.values()) expect(machine.applied).toEqual(['a'])
    },
  )

  test('keeps the id that a voter holds, even if that voter is the last to send FOLLOWERINFO', () => {
    // 3 founded the ensemble and 2 stored its id. Then 3 lost its disk before any page was written.
    // Once, 3 then chose an epoch and a new id with 1 alone, and 2 failed permanently, because it
    // had the id of another ensemble.
    const ensemble = new TestEnsemble(3).start()
    ensemble.settle(() => ensemble.peer(2).disk.configuration !== null)
    const id = ensemble.peer(2).disk.configuration?.ensembleId
    ensemble.crash(1, 2, 3)
    ensemble.peer(3).disk.wipe()
    ensemble.network.holdLane(2, 3, 'data')

    ensemble.start().run(300)
    expect(ensemble.peer(3).status.reason).toContain('waits for a quorum')
    ensemble.network.release(2, 3)
    ensemble.ready()

    expect([...idsOf(ensemble)]).toEqual([id])
    for (const { failures } of ensemble.peers.values()) expect(failures).toEqual([])
  })

  test('a wiped voter may found with others that have promised an epoch but have no page', () => {
    const ensemble = new TestEnsemble(3).start().ready().crash(1, 2, 3).settle()
    ensemble.peer(1).disk.wipe()

    ensemble.start().ready().propose('a')

    expect(ensemble.leader().status.epoch).toBe(2)
    expect(idsOf(ensemble).size).toBe(1)
  })
})

describe('a standalone peer', () => {
  test('founds alone, and leads immediately after each start', () => {
    const ensemble = new TestEnsemble(1).start().settle().propose('a')

    ensemble.crash(1).start(1).settle()

    expect(ensemble.leader().status.epoch).toBe(2)
    expect(ensemble.peer(1).machine.applied).toEqual(['a'])
  })

  test('Z19: does not lead with a corrupt store, because no other peer can heal it', () => {
    const ensemble = new TestEnsemble(1).start().settle().propose('a').crash(1)
    ensemble.peer(1).disk.damage('a flipped bit')

    ensemble.start(1).run(1_000)

    expect(ensemble.peer(1).status).toMatchObject({ role: 'looking', damaged: 'a flipped bit' })
    expect(ensemble.peer(1).status.reason).toMatch(/no other peer has its data: restore a backup/)
  })
})
