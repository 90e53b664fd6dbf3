/** Read leases (C12): who gets one, what commits wait for, and what a change of leader or of members does to them. */
import { describe, expect, test } from 'vitest'
import { readLeaseMs } from '../../src/limits.ts'
import { HeldLease, noLease } from '../../src/zab/held-lease.ts'
import { makeZxid } from '../../src/zxid.ts'
import { TestEnsemble, type EnsembleOptions } from './test-ensemble.ts'
import type { TestPeer } from './test-peer.ts'

function holds(group: TestEnsemble, peer: TestPeer): boolean {
  return peer.up && peer.state.heldLease.end.nowMs > group.nowMs
}

function want(group: TestEnsemble, ...peers: TestPeer[]): void {
  for (const peer of peers) group.step(peer, () => peer.state.heldLease.want())
  group.settle()
}

/** Three peers, unless `size` says otherwise. `reader` and `other` follow, and `reader` holds a lease. */
function withReader(size = 3, options?: EnsembleOptions) {
  const group = new TestEnsemble(size, options).start().ready().run(300)
  const [reader, other] = group.followers() as [TestPeer, TestPeer]
  want(group, reader)
  return { group, leader: group.leader(), reader, other }
}

/** Proposes a write, and returns the time until the leader has committed it. */
function timeOfWrite(group: TestEnsemble): number {
  const [leader, begunMs] = [group.leader(), group.nowMs]
  group.propose('a')
  group.run(5_000, () => leader.state.lastCommitted === leader.state.history.end.last)
  return group.nowMs - begunMs
}

/** Lets time pass until `peer` has a leader of a later epoch, and returns how long that took. */
function timeUntilNextEpoch(group: TestEnsemble, peer: TestPeer, epoch: number): number {
  const begunMs = group.nowMs
  group.run(5_000, () => peer.status.ready && peer.status.epoch > epoch)
  return group.nowMs - begunMs
}

describe('a lease', () => {
  test('comes with one round, is renewed for a minute, and then is given back', () => {
    const { group, leader, reader, other } = withReader()
    expect([reader, other, leader].map((one) => holds(group, one))).toEqual([true, false, false])

    group.run(59_000, () => !holds(group, reader))
    expect(holds(group, reader)).toBe(true)
    group.run(1_200)
    expect([holds(group, reader), leader.state.notedLeases.isEmpty]).toEqual([false, true])
  })

  test('costs no message while nobody reads, and no round beyond the heartbeats while it is renewed', () => {
    const idle = new TestEnsemble(3).start().ready().run(1_000)
    expect(idle.sent('lease-request', 'lease-grant', 'lease-return', 'received')).toEqual([])

    const { group } = withReader()
    const before = group.run(300).sent('ping').length
    expect(group.run(1_000).sent('ping').length - before).toBe(20)
  })

  test('of the leader needs the notes of a quorum', () => {
    const { group, leader, reader, other } = withReader()
    group.silence(leader.id, reader.id).silence(leader.id, other.id)
    want(group, leader)

    expect(holds(group.run(200), leader)).toBe(false)
  })

  test('counts from its request by both clocks, however late the grant is', () => {
    const lease = new HeldLease()
    lease.tick(1_000, 50_000)
    lease.want()
    const { number } = lease.nextMessage(true) as { number: number }
    lease.tick(1_300, 50_300)
    lease.onGrant(number, makeZxid(1, 2))
    lease.onReceived(makeZxid(1, 1))
    expect(lease.end).toBe(noLease)

    lease.onReceived(makeZxid(1, 2))
    expect(lease.end).toEqual({ nowMs: 1_450, wallMs: 50_450 })
  })

  test.each([
    [false, 'lease-request'],
    [true, 'lease-return'],
  ])('4 s after a read, with a link through the database: %s, leads to %s', (isIndirect, type) => {
    const lease = new HeldLease()
    lease.want(isIndirect)
    lease.nextMessage(true)

    lease.tick(4_000, 4_000)

    expect(lease.nextMessage(true)).toMatchObject({ type })
  })

  test('is not granted while the ensemble is paused', () => {
    const { group, leader, reader } = withReader()
    leader.state.isPaused = () => true

    expect(holds(group.run(readLeaseMs), reader)).toBe(false)
  })

  test('ends with a new configuration, and a peer that is no member gets no other', () => {
    const { group, leader, reader, other } = withReader(4)
    const voters = group.ids.filter((id) => id !== reader.id)
    want(group, other)
    group.configure(voters)
    group.settle()
    expect([leader, reader].map(({ state }) => state.configuration?.version)).toEqual([2, 2])
    expect([holds(group, reader), holds(group, other)]).toEqual([false, false])

    group.run(300)
    expect([holds(group, reader), holds(group, other)]).toEqual([false, true])
  })
})

describe('a commit', () => {
  test("does not wait for a holder's disk", () => {
    const { group, reader } = withReader()
    reader.slowDisk = true

    expect(timeOfWrite(group)).toBe(0)
    expect(reader.machine.end.last).toBe(group.leader().state.lastCommitted)
  })

  test('needs no receipt from the other voter of two', () => {
    const { group } = withReader(2)

    expect([timeOfWrite(group), group.sent('received')]).toEqual([0, []])
  })

  test.each(['crashes', 'is cut off'])('waits once for the lease of a holder that %s', (fate) => {
    const { group, leader, reader } = withReader()
    if (fate === 'crashes') group.crash(reader.id)
    else group.silence(leader.id, reader.id)

    expect([timeOfWrite(group), holds(group, reader)]).toEqual([readLeaseMs, false])
    expect(timeOfWrite(group)).toBe(0)
  })

  test('waits once for a holder whose pages are stuck, which then gets no lease until it has kept up', () => {
    const { group, leader, reader } = withReader()
    group.network.holdLane(leader.id, reader.id, 'data')
    expect(timeOfWrite(group)).toBeLessThanOrEqual(600)
    expect(timeOfWrite(group)).toBe(0)

    group.heal().run(9_000)
    expect(holds(group, reader)).toBe(false)
    expect(holds(group.run(2_000), reader)).toBe(true)
  })

  test('does not wait for a holder that has closed', () => {
    const { group, reader } = withReader()
    group.step(reader, () => reader.state.heldLease.close())
    group.close(reader.id).settle()

    expect([reader.closed, timeOfWrite(group)]).toEqual([true, 0])
  })
})

describe('a new leader', () => {
  test('outwaits the lease of a former one that has not joined it', () => {
    const { group, leader, reader } = withReader()
    want(group, leader)
    const { end } = leader.state.heldLease
    group.crash(leader.id)
    timeUntilNextEpoch(group, reader, 1)

    expect(group.nowMs).toBeGreaterThan(end.nowMs)
  })

  test.each([
    ['that only the leader itself has noted', 1],
    ['that only its voter has noted', 0],
  ])('outwaits a lease %s', (_, noterAt) => {
    const group = new TestEnsemble(3).start().ready().run(300)
    const [leader, followers] = [group.leader(), group.followers()]
    const [noter, ignorant] = [followers[noterAt]!, followers[1 - noterAt]!]
    group.cut(leader.id, ignorant.id)
    want(group, leader)
    const { end } = leader.state.heldLease
    group.crash(leader.id)
    timeUntilNextEpoch(group, noter, 1)

    expect(group.leader()).toBe(followers[1])
    expect(end.nowMs).toBeGreaterThan(0)
    expect(group.nowMs).toBeGreaterThan(end.nowMs)
  })

  test('outwaits a holder that has only asked to follow, because that can still turn back', () => {
    const { group, leader, reader, other } = withReader(5)
    const { end } = reader.state.heldLease
    group.crash(leader.id)
    for (const { id } of group.peers.values()) group.network.holdLane(id, reader.id, 'data')
    timeUntilNextEpoch(group, other, 1)

    expect(group.nowMs).toBeGreaterThan(end.nowMs)
  })

  test('does not wait for holders that have joined it', () => {
    const { group, leader, reader, other } = withReader()
    want(group, other)
    group.crash(leader.id)

    expect(timeUntilNextEpoch(group, reader, 1)).toBeLessThan(200)
    expect(holds(group.run(100), reader)).toBe(true)
  })

  test('does not wait for a leader that has closed', () => {
    const { group, leader, reader } = withReader()
    want(group, leader)
    group.close(leader.id)

    expect(timeUntilNextEpoch(group, reader, 1)).toBeLessThan(200)
  })

  test('outwaits any lease of an absent member if a voter has just restarted, and so forgotten its notes', () => {
    const { group, leader, reader, other } = withReader()
    group.silence(leader.id, reader.id).silence(other.id, reader.id)
    group.crash(leader.id, other.id)
    leader.forgetsLeases = other.forgetsLeases = true
    group.start(leader.id, other.id)
    timeUntilNextEpoch(group, other, 1)

    expect([other.status.ready, holds(group, reader)]).toEqual([true, false])
  })
})
