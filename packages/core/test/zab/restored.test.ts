/**
 * Z19: a peer whose store was restored from a backup cannot know if it has taken part in the ensemble
 * since. It counts only if no voter has.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../src/ids.ts'
import type { LogRecord } from '../../src/step/log-record.ts'
import { makeZxid } from '../../src/zxid.ts'
import { followerInfo, LonePeer, pagesOf, recordsOf, votes } from './lone-peer.ts'
import { TestEnsemble } from './test-ensemble.ts'
import type { TestPeer } from './test-peer.ts'

const backup = pagesOf([9, 'backup'])
const machine = { foundingPage: true }

/** Replaces the store of a stopped peer by the backup. */
function restore({ disk }: TestPeer): void {
  disk.wipe()
  const records: LogRecord[] = recordsOf(9, 0, backup)
  disk.append({ seq: 0, records })
  disk.syncOne()
}

/** Returns an ensemble of which these peers are restored, and the others empty. None is started. */
function restored(...ids: PeerId[]): TestEnsemble {
  const ensemble = new TestEnsemble(3, { machine })
  for (const id of ids) restore(ensemble.peer(id))
  return ensemble
}

/** Returns the words that a peer has applied, without those of the founding page. */
function wordsAt({ machine }: TestPeer): readonly string[] {
  return machine.applied.filter((word) => !word.startsWith('{'))
}

describe('restored peers', () => {
  test('elect a leader and continue after the backup when all voters are there', () => {
    const ensemble = restored(1, 2, 3).start().ready().propose('a')

    for (const peer of ensemble.peers.values()) expect(wordsAt(peer)).toEqual(['backup', 'a'])
    expect(ensemble.leader().status.epoch).toBe(10)
  })

  test('wait for a missing voter, which may have later writes', () => {
    const ensemble = restored(1, 2, 3).start(1, 2).run(5_000)

    expect(ensemble.peer(1).status).toMatchObject({ role: 'looking', missingVoters: [3] })
    expect(ensemble.peer(1).status.reason).toMatch(/^founding: voters 3 do not answer yet/)
    ensemble.start(3).ready()
  })

  test('give their data to a minority of empty peers', () => {
    const ensemble = restored(1, 3).start().ready().propose('a')

    expect(wordsAt(ensemble.peer(2))).toEqual(['backup', 'a'])
    ensemble.crash(1, 2, 3).start(1, 2).ready()
  })

  test('do not continue with a majority of empty peers', () => {
    const ensemble = restored(2).start().run(3_000)

    for (const { status } of ensemble.peers.values()) {
      expect(status.role).toBe('looking')
      expect(status.reason).toMatch(/the stores of voters 1, 3 are corrupt, empty or newly/)
    }
  })

  test('need only a quorum once they have continued', () => {
    const ensemble = restored(1, 2, 3).start().ready().crash(1, 2, 3).settle()

    ensemble.start(1, 3).ready().propose('a')

    expect(wordsAt(ensemble.peer(1))).toEqual(['backup', 'a'])
  })

  test.each([1, 2, 3, 4, 5, 6, 7, 8, 9])(
    'continue after a crash of all peers after %i appends of their first election',
    (appends) => {
      const ensemble = restored(1, 2, 3).start()
      ensemble.settle(
        () => ensemble.trace.filter((line) => line.includes('appends')).length >= appends,
      )

      ensemble.crash(1, 2, 3).start().ready().propose('a')

      for (const peer of ensemble.peers.values()) expect(wordsAt(peer)).toEqual(['backup', 'a'])
    },
  )
})

describe('a peer that is restored again', () => {
  test('is no quorum with one that has not started since the first restore', () => {
    const ensemble = restored(1, 2, 3).start().ready().propose('a').crash(1, 2, 3)
    // As if 3 had stopped before it joined, and 2 had lost its disk.
    for (const id of [2, 3]) restore(ensemble.peer(id))

    ensemble.start(2, 3).run(5_000)

    for (const id of [2, 3]) expect(ensemble.peer(id).status.role).toBe('looking')
    ensemble.start(1).run(5_000)
    expect(ensemble.peer(1).status.reason).toMatch(/voters 2, 3 are corrupt, empty or newly/)
  })

  test('does not outvote committed pages together with a peer that lags', () => {
    const ensemble = restored(1, 2, 3).start().ready()
    const leader = ensemble.leader().id
    const [again, lagging] = ensemble.followers().map(({ id }) => id) as [PeerId, PeerId]
    ensemble.crash(lagging).propose('a').crash(leader, again)
    restore(ensemble.peer(again))

    ensemble.start(again, lagging).run(5_000)
    expect(ensemble.peer(lagging).status.role).toBe('looking')

    ensemble.start(leader).ready()
    for (const peer of ensemble.peers.values()) expect(wordsAt(peer)).toEqual(['backup', 'a'])
  })

  test('joins the leader like an empty one: it records the loss before anything else', () => {
    const ensemble = restored(1, 2, 3).start().ready().propose('a')
    const peer = ensemble.followers()[0]!
    ensemble.crash(peer.id).settle()
    restore(peer)
    const { length } = peer.disk.records

    ensemble.start(peer.id)
    ensemble.settle(() => peer.disk.damaged !== null)
    expect(peer.disk.records[length]).toEqual({
      type: 'damage-found',
      reason: 'the store was restored from a backup',
    })
    ensemble.ready()

    expect(peer.status.damaged).toBeNull()
    expect(wordsAt(peer)).toEqual(['backup', 'a'])
  })

  test('Z12: does not repeat a vote for itself with the history that it has lost', () => {
    const peer = new LonePeer(1, { machine, records: recordsOf(9, 0, backup) })

    peer
      .link(2, 3)
      .receive(2, votes(1, 12, makeZxid(12, 5)))
      .wait(500)

    expect(peer.done().filter((line) => line.includes('12:5'))).toEqual([])
  })

  test('does not found an ensemble if it learns that the members have changed', () => {
    const peer = new LonePeer(1, { machine, records: recordsOf(9, 0, backup) })
    const configuration = {
      ensembleId: 77,
      version: 2,
      members: [{ id: 3, role: 'voter' }],
    } as const
    const again = votes(2, 9, makeZxid(9, 1), { empty: true, votes: false, configuration })

    peer.link(2).receive(2, again).sync().wait(1_000)

    expect(peer.peer.status.role).toBe('looking')
    expect(peer.peer.status.reason).toMatch(/^joining: waits for an established leader/)
  })

  test('counts for a leader only after UPTODATE, even if it says otherwise', () => {
    const pages = pagesOf([9, 'backup'], [10, 'a'])
    const leader = new LonePeer(3, { records: recordsOf(10, 3, pages) })
    leader
      .link(1)
      .receive(1, votes(3, 10, makeZxid(10, 1)))
      .wait(500)
    expect(leader.peer.status.role).toBe('leader')
    leader.done()

    leader.receive(1, followerInfo({ acceptedEpoch: 9, acceptedLeader: 0 })).sync()

    expect(leader.done('ping')).toEqual([])
  })
})
