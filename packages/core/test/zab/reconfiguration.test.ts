/** Reconfiguration as agreement sees it: which members count, and from when on (Z18). */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../src/ids.ts'
import { TestEnsemble } from './test-ensemble.ts'

/** Returns an ensemble with three founders. The other peers have joined, but are not members. */
function founded(size: number, options: ConstructorParameters<typeof TestEnsemble>[1] = {}) {
  return new TestEnsemble(size, { founders: 3, ...options }).start().ready()
}

function membersAt(ensemble: TestEnsemble, id: PeerId): readonly PeerId[] {
  return ensemble.peer(id).state.members.map((member) => member.id)
}

describe('a peer that is not a member', () => {
  test('learns and applies, but does not count', () => {
    const ensemble = founded(5).propose('a')
    const joiner = ensemble.peer(4)

    expect(joiner.status).toMatchObject({ role: 'observer', membership: 'none', ready: true })
    expect(joiner.machine.applied).toEqual(['a'])
    expect(joiner.state.damaged).toBeNull()

    ensemble.crash(1, 2).run(5_000)
    expect(
      ensemble.peer(3).status.ready,
      'one voter of three and two peers without a vote are no quorum',
    ).toBe(false)
  })

  test('waits for a leader, and does not found an ensemble alone', () => {
    const ensemble = new TestEnsemble(4, { founders: 3 }).start(4).run(5_000)

    expect(ensemble.peer(4).status).toMatchObject({ role: 'looking', epoch: 0 })
  })
})

describe('a configuration', () => {
  test('Z18: is in force once it is logged; until it is committed, it and the one before both decide', () => {
    const ensemble = founded(5)
    for (const id of [4, 5]) ensemble.peer(id).slowDisk = true
    const leader = ensemble.configure([3, 4, 5])
    ensemble.settle()
    const { end } = leader.state.history

    expect(membersAt(ensemble, leader.id)).toEqual([3, 4, 5])
    expect(membersAt(ensemble, 1)).toEqual([3, 4, 5])
    expect([...leader.state.quorum.voters]).toEqual([1, 2, 3, 4, 5])
    expect(
      leader.state.lastCommitted,
      'all old voters and one of three new ones are not enough',
    ).toBeLessThan(end.last)

    ensemble.sync(4).settle()
    expect(leader.state.lastCommitted).toBe(end.last)
    expect([...leader.state.quorum.voters]).toEqual([3, 4, 5])
  })

  test('Z18: also needs a quorum of the one before', () => {
    const ensemble = founded(5)
    for (const id of [1, 2]) ensemble.peer(id).slowDisk = true
    const leader = ensemble.configure([3, 4, 5])
    ensemble.settle()
    const { end } = leader.state.history

    expect(leader.id).toBe(3)
    expect(
      leader.state.lastCommitted,
      'all new voters and one of three old ones are not enough',
    ).toBeLessThan(end.last)
    ensemble.sync(2).settle()
    expect(leader.state.lastCommitted).toBe(end.last)
  })

  test('Z18: is taken back by a truncate, and so is its quorum', () => {
    const ensemble = founded(5)
    const leader = ensemble.leader()
    for (const { id } of ensemble.followers()) ensemble.silence(leader.id, id)
    ensemble.configure([leader.id])
    ensemble.settle()
    expect([...leader.state.quorum.voters]).toEqual([1, 2, 3])
    expect(leader.state.members).toHaveLength(1)

    // The others continue without this leader. Then it returns to a history without its change.
    ensemble.run(3_000)
    ensemble.propose('b')
    ensemble.heal().ready()

    expect(ensemble.leader()).not.toBe(leader)
    expect(membersAt(ensemble, leader.id)).toEqual([1, 2, 3])
    expect(leader.machine.applied).toEqual(['b'])
  })

  test('Z18: is recovered by a restart, and both decide until a peer knows that it is committed', () => {
    const ensemble = founded(5)
    for (const id of [1, 2, 4, 5]) ensemble.peer(id).slowDisk = true
    const leader = ensemble.configure([3, 4, 5])
    ensemble.settle()
    ensemble.crash(1, 2, 3, 4, 5)
    for (const id of [1, 2, 4, 5]) ensemble.peer(id).slowDisk = false
    ensemble.start(leader.id, 4, 5).run(5_000)

    expect(leader.state.configuration?.version).toBe(2)
    expect(leader.status.ready, 'there is no quorum of the configuration before').toBe(false)

    ensemble.start(1).ready()
    expect(ensemble.leader()).toBe(leader)
    expect([...leader.state.quorum.voters]).toEqual([3, 4, 5])
  })

  test('Z18: once it is committed, a restart does not need removed members', () => {
    const ensemble = founded(6)
    ensemble.configure([4, 5, 6])
    ensemble.settle().run(3_000).ready()
    ensemble.propose('a')

    ensemble.crash(1, 2, 3, 4, 5, 6).start(4, 5, 6).ready()
    expect(ensemble.leader().machine.applied).toContain('a')
    ensemble.propose('b')
    expect(ensemble.peer(4).machine.applied).toContain('b')
  })

  test('Z18: a removed member that knows that it is committed tells the others', () => {
    const ensemble = founded(3)
    const leader = ensemble.leader()
    expect(leader.id).toBe(3)
    for (const id of [1, 2]) ensemble.peer(id).slowDisk = true
    ensemble.configure([1, 2])
    ensemble.settle()
    for (const id of [1, 2]) ensemble.network.hold(3, id)
    ensemble.propose('x')
    ensemble.sync(1).sync(2).settle()
    expect(leader.state.configurations.before, 'the leader knows of the commit').toBeNull()
    expect(ensemble.peer(1).state.configurations.before, 'the new members do not').not.toBeNull()
    expect(leader.state.history.end.last).toBeGreaterThan(ensemble.peer(1).state.history.end.last)

    ensemble.crash(1, 2, 3)
    for (const id of [1, 2]) ensemble.peer(id).slowDisk = false
    ensemble.heal().start().ready()

    expect([1, 2]).toContain(ensemble.leader().id)
    expect(ensemble.leader().state.voters).toEqual([1, 2])
    expect(leader.machine.applied).not.toContain('x')
  })

  test('Z18: the new members do not wait for the vote of a removed member with a longer history', () => {
    const ensemble = founded(4)
    const newMembers = [1, 4]
    ensemble.crash(2)
    for (const id of newMembers) ensemble.peer(id).slowDisk = true
    const removed = ensemble.configure(newMembers)
    ensemble.settle()
    for (const id of newMembers) ensemble.network.hold(removed.id, id)
    ensemble.propose('x')
    ensemble.sync(1).sync(4).settle()
    expect(removed.state.configurations.before, 'the leader knows of the commit').toBeNull()
    expect(ensemble.peer(1).state.configurations.before, 'the new members do not').not.toBeNull()

    ensemble.crash(1, 3, 4)
    for (const id of newMembers) ensemble.peer(id).slowDisk = false
    ensemble.heal().start(1, 3, 4).ready()

    expect(ensemble.leader().state.voters).toEqual(newMembers)
  })

  test('a synced peer that it adds counts at once', () => {
    const ensemble = founded(5)
    ensemble.configure([1, 2, 3, 4, 5])
    ensemble.settle()
    const leader = ensemble.leader()
    const others = [1, 2].filter((id) => id !== leader.id)
    ensemble.crash(...others)
    ensemble.propose('a').run(2_000)

    expect(ensemble.leader(), '3, 4 and 5 are a quorum of five').toBe(leader)
    expect(ensemble.peer(5).machine.applied).toContain('a')
    expect(ensemble.peer(5).status).toMatchObject({ role: 'follower', membership: 'voter' })
  })

  test('a peer that it removes continues to learn, but does not vote', () => {
    const ensemble = founded(4)
    ensemble.configure([2, 3])
    ensemble.settle().run(300)
    expect(ensemble.peer(1).status).toMatchObject({ role: 'observer', membership: 'none' })

    ensemble.propose('a')
    expect(ensemble.peer(1).machine.applied).toContain('a')
    ensemble.crash(3).run(5_000)
    expect(ensemble.peer(2).status.ready, 'one voter of two and a removed peer are no quorum').toBe(
      false,
    )
  })

  test('voters can become observers, and observers can become voters', () => {
    const ensemble = new TestEnsemble(4, { observers: [4] }).start().ready()
    ensemble.configure([2, 3, 4], [1])
    ensemble.settle().run(300)

    expect(ensemble.peer(1).status).toMatchObject({ role: 'observer', membership: 'observer' })
    expect(ensemble.peer(4).status.membership).toBe('voter')
    ensemble.crash(1, 2).run(3_000)
    expect(ensemble.leader().state.quorum.includes([3, 4])).toBe(true)
    ensemble.propose('a')
    expect(ensemble.peer(4).machine.applied).toContain('a')
  })

  test('a leader that it removes commits it with the new voters, and hands over', () => {
    const ensemble = founded(5)
    const leader = ensemble.leader()
    expect(leader.id).toBe(3)
    ensemble.configure([1, 2, 4])
    ensemble.settle().ready()

    expect(ensemble.sent('goodbye').length).toBeGreaterThan(0)
    expect(ensemble.leader()).not.toBe(leader)
    expect([1, 2, 4]).toContain(ensemble.leader().id)
    expect(leader.status).toMatchObject({ role: 'observer', membership: 'none', ready: true })
    ensemble.propose('a')
    expect(leader.machine.applied).toContain('a')
  })

  test('a peer that was down while all others were replaced learns the new members from them', () => {
    const ensemble = founded(6)
    ensemble.crash(1)
    ensemble.configure([3, 4, 5, 6])
    ensemble.settle().run(1_000)
    ensemble.configure([4, 5, 6])
    ensemble.settle().run(1_000)
    ensemble.crash(2, 3).start(1).ready()

    expect(ensemble.peer(1).status).toMatchObject({ membership: 'none', configurationVersion: 3 })
    expect(membersAt(ensemble, 1)).toEqual([4, 5, 6])
  })
})

describe('a peer that has logged that it is the only voter, but misses the COMMIT', () => {
  function lagging(): TestEnsemble {
    const ensemble = new TestEnsemble(2, { founders: 1 }).start().ready()
    ensemble.configure([2])
    ensemble.settle(() => ensemble.peer(2).state.configuration?.version === 2)
    ensemble.network.holdLane(1, 2, 'data')
    return ensemble
  }

  test('leads when it learns of the commit without any link, as from a probe', () => {
    const ensemble = lagging()
    const [old, successor] = [ensemble.peer(1), ensemble.peer(2)]
    ensemble.settle(() => old.state.configurations.before === null)
    const { committed } = old.state.configurations
    ensemble.crash(1).run(1_000)
    expect(successor.status).toMatchObject({ role: 'looking', isReconfiguring: true })

    ensemble.step(successor, () => successor.zab.learnOf(committed))
    expect(ensemble.ready().leader()).toBe(successor)
  })

  test('leads when the vote of its former leader has overtaken the COMMIT, and that one is gone', () => {
    const ensemble = lagging()
    ensemble.settle(() => ensemble.peer(2).status.role === 'looking').crash(1)

    expect(ensemble.ready().leader().id).toBe(2)
  })
})
