/** What every peer knows of the others, and of the sessions that the ensemble has lost. */
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { OtherPeers } from '../../src/peer/monitoring/other-peers.ts'
import type { PeerMember, PeerReport } from '../../src/peer/api/peer.ts'
import { ManualClock } from '../manual-clock.ts'

/** Returns what each peer says of the peer with this id. */
function reportsOf(group: TestEnsemble, id: number): (PeerReport | undefined)[] {
  return group.peers.map((peer) => peer.status().peers.find((one) => one.id === id))
}

describe('the reports of peers', () => {
  test('every peer knows the role, the lag and the loop delay of all', async () => {
    await using group = await ensemble()
    await group.advance(1_500)

    for (const { id, role } of group.peers) {
      for (const report of reportsOf(group, id)) {
        expect(report).toMatchObject({ id, linked: true, role, behind: 0 })
        expect(report?.loopDelayMs).toBeLessThan(100)
      }
    }
  })

  test('the others know for how long an event loop was blocked', async () => {
    await using group = await ensemble()
    const [id = 0] = group.peers.filter((peer) => peer !== group.leader).map((peer) => peer.id)
    group.pause(id)
    await group.advance(1_700)
    group.resume(id)
    await group.advance(2_000)

    for (const report of reportsOf(group, id)) {
      // The timer of an idle peer is up to a second away.
      expect(report?.loopDelayMs).toBeGreaterThan(600)
      expect(report?.loopDelayMs).toBeLessThan(1_800)
    }
    await group.advance(60_000)
    for (const report of reportsOf(group, id)) expect(report?.loopDelayMs).toBeLessThan(100)
  })

  test('nothing is known of a peer that is away', async () => {
    await using group = await ensemble()
    await group.advance(1_500)
    group.crash(3)
    await group.advance(1_500)

    const nothing = { role: undefined, behind: undefined, loopDelayMs: undefined }
    expect(reportsOf(group, 3).slice(0, 2)).toEqual([
      { id: 3, linked: false, ...nothing },
      { id: 3, linked: false, ...nothing },
    ])
  })

  test('a peer that has sent no report lately is linked, and no more is known', () => {
    const clock = new ManualClock()
    const others = new OtherPeers(clock)
    const own = { id: 1, linked: true, role: 'leader', behind: 0, loopDelayMs: 0 } as const
    const known = (): PeerReport | undefined => others.reports([{ id: 2 } as PeerMember], own)[1]
    const nothing = { role: undefined, behind: undefined, loopDelayMs: undefined }
    others.onLink(2, 'direct')
    expect(known()).toEqual({ id: 2, linked: true, route: 'direct', ...nothing })

    others.onReport(2, { type: 'report', role: 'looking', behind: null, loopDelayMs: 7 })
    const looking = {
      id: 2,
      linked: true,
      route: 'direct',
      role: 'looking',
      behind: undefined,
      loopDelayMs: 7,
    }
    expect(known()).toEqual(looking)
    clock.advance(6_000)
    expect(known(), 'an old report is no news').toEqual({
      id: 2,
      linked: true,
      route: 'direct',
      ...nothing,
    })
  })
})

describe('lost sessions', () => {
  test('every peer knows the sessions that the ensemble has lost, and why', async () => {
    await using group = await ensemble()
    const lost = await group.peer(2).session({ sessionTimeoutMs: 10_000 })
    const closed = await group.peer(2).session()
    await closed.close()
    await group.expireSession(lost)

    const expected = { id: lost.id, host: 2, timeoutMs: 10_000, cause: 'expired' }
    for (const peer of group.peers) {
      expect(peer.status().lostSessions).toMatchObject([expected])
    }
    group.crash(3)
    const restarted = await group.restart(3)
    await restarted.ready()
    expect(restarted.status().lostSessions).toMatchObject([expected])
  })
})
