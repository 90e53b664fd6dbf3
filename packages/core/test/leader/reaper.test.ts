/** How the leader deletes empty containers and znodes whose TTL is over (D6). */
import { describe, expect, test } from 'vitest'
import { Replica, type Limits } from '../../src/internal.ts'
import { LoneLeader, wordOf } from './lone-leader.ts'
import { create, remove, set, transaction } from './requests.ts'

/** A leader whose clocks start at 0 and 1,000 ms, and that looks for znodes to delete every 100 ms. */
function leading(limits: Partial<Limits> = {}, replica = Replica.empty(), epoch = 1): LoneLeader {
  return new LoneLeader({ reapMs: 100, ...limits }, replica, epoch)
}

/** Advances the clocks and drafts all pages. Returns their txns. */
function after(leader: LoneLeader, ms: number, wallMs = 1_000 + ms): string[] {
  leader.processor.tick(ms, wallMs)
  return leader.draftAll().map(wordOf)
}

describe('the reaper', () => {
  test('D6: an empty container is deleted by a txn of its own, at the next look', () => {
    const leader = leading()
    const session = leader.session()
    leader.write(session, create('/c', { mode: 'container' }), create('/c/1'), remove('/c/1'))

    expect(after(leader, 99)).toEqual([])
    leader.processor.tick(100, 1_100)
    expect(leader.draft()).toEqual([
      { timeMs: 1_100, session: 0, requestId: 0, type: 'delete', path: '/c' },
    ])
    leader.applyAll()
    expect(leader.replica.tree.get('/c')).toBeUndefined()
    expect(leader.replica.tree.get('/')).toMatchObject({ pzxid: leader.end.last })
  })

  test('D6: a container that never had a child is kept', () => {
    const leader = leading()
    leader.write(leader.session(), create('/c', { mode: 'container' }))
    expect(after(leader, 1e9)).toEqual([])
  })

  test("D6: a znode is deleted when its TTL is over, by the leader's wall clock", () => {
    const leader = leading()
    const session = leader.session()
    leader.write(session, create('/t', { mode: { ttlMs: 500 } }))

    expect(after(leader, 500)).toEqual([])
    expect(after(leader, 1_000, 1_499)).toEqual([])
    expect(after(leader, 2_000, 1_501)).toEqual(['delete /t'])
  })

  test('a znode is deleted when its TTL ends, without waiting for the next look, and only once', () => {
    const leader = leading({ reapMs: 6_000 })
    const session = leader.session()
    expect(after(leader, 6_000)).toEqual([])
    leader.write(session, create('/c', { mode: 'container' }), create('/c/1'), remove('/c/1'))
    leader.write(
      session,
      create('/a', { mode: { ttlMs: 500 } }),
      create('/b', { mode: { ttlMs: 700 } }),
    )

    expect(leader.processor.restsUntilMs).toBe(6_501)
    expect(after(leader, 6_500)).toEqual([])
    expect(after(leader, 6_501)).toEqual(['delete /a'])
    leader.processor.tick(6_502, 7_502)
    expect(leader.processor.waitingCount).toBe(0)
    leader.applyAll()
    expect(leader.processor.restsUntilMs).toBe(6_701)
    expect(after(leader, 6_701)).toEqual(['delete /b'])
  })

  test('D6: a set renews the TTL; a child keeps the znode, but does not renew it', () => {
    const leader = leading()
    const session = leader.session()
    leader.write(session, create('/t', { mode: { ttlMs: 500 } }), create('/t/child'))
    expect(after(leader, 600)).toEqual([])

    leader.write(session, set('/t'), remove('/t/child'))
    expect(after(leader, 1_100)).toEqual([])
    expect(after(leader, 1_200)).toEqual(['delete /t'])
  })

  test('D6: a znode that a waiting request changes is not deleted', () => {
    const leader = leading()
    const session = leader.session()
    leader.write(session, create('/c', { mode: 'container' }), create('/c/1'), remove('/c/1'))
    leader.write(
      session,
      create('/t', { mode: { ttlMs: 10 } }),
      create('/u', { mode: { ttlMs: 10 } }),
    )

    leader.send(session, create('/c/2'), set('/t'), remove('/u'))
    expect(after(leader, 100)).toEqual(['create /c/2', 'set /t', 'delete /u'])
    leader.applyAll()
    leader.write(session, remove('/c/2'))
    expect(after(leader, 200)).toEqual(['delete /t', 'delete /c'])
  })

  test('D6: requests after the deletion find no znode', () => {
    const leader = leading()
    const session = leader.session()
    leader.write(session, create('/t', { mode: { ttlMs: 10 } }))

    leader.processor.tick(100, 1_100)
    leader.send(session, create('/t/child'), create('/t'))
    expect(leader.draftAll().map(wordOf)).toEqual(['delete /t', 'NO_NODE /t/child', 'create /t'])
    expect(after(leader, 200, 1_105)).toEqual([])
  })

  test('D6: a deleted container that is created again counts as new', () => {
    const leader = leading()
    const session = leader.session()
    leader.write(session, create('/c', { mode: 'container' }), create('/c/1'), remove('/c/1'))

    leader.send(session, transaction(remove('/c'), create('/c')))
    expect(after(leader, 100)).toEqual(['transaction [delete /c, create /c]'])
    leader.applyAll()
    expect(after(leader, 1e6)).toEqual([])
  })

  test('deletes up to maxReaped znodes at a time, and continues as soon as they are gone', () => {
    const leader = leading({ maxReaped: 2 })
    const session = leader.session()
    leader.write(
      session,
      ...[1, 2, 3].map((one) => create(`/${String(one)}`, { mode: { ttlMs: one } })),
    )

    expect(after(leader, 150)).toHaveLength(2)
    expect(after(leader, 151)).toEqual([])
    leader.applyAll()
    expect(after(leader, 152)).toHaveLength(1)
    leader.applyAll()
    expect(leader.replica.tree.childrenOf('/')).toEqual(['zookeeper'])
  })

  test('D6: containers and TTL znodes take turns, so neither kind waits for the other', () => {
    const leader = leading({ maxReaped: 1 })
    const session = leader.session()
    for (const path of ['/a', '/b', '/c']) {
      const child = `${path}/1`
      leader.write(session, create(path, { mode: 'container' }), create(child), remove(child))
    }
    leader.write(session, create('/t', { mode: { ttlMs: 1 } }))

    const looks = [100, 200].map((ms) => {
      const gone = after(leader, ms)
      leader.applyAll()
      return gone
    })
    expect(looks).toEqual([['delete /a'], ['delete /t']])
  })

  test('D6: a new leader waits for one interval, then deletes what is due', () => {
    const first = leading()
    const session = first.session()
    first.write(session, create('/c', { mode: 'container' }), create('/c/1'), remove('/c/1'))
    first.write(session, create('/t', { mode: { ttlMs: 500 } }))

    const second = leading({}, first.replica, 2)
    expect(after(second, 50, 9_000)).toEqual([])
    expect(after(second, 100, 9_000)).toEqual(['delete /c', 'delete /t'])
  })

  test('a new leader deletes a znode that it has stamped itself when its TTL ends', () => {
    const leader = leading({ reapMs: 6_000 })
    leader.write(leader.session(), create('/t', { mode: { ttlMs: 500 } }))

    expect(after(leader, 500)).toEqual([])
    expect(leader.processor.restsUntilMs).toBe(501)
    expect(after(leader, 501)).toEqual(['delete /t'])
  })

  test('D6: a new leader whose clock is ahead deletes an older znode once it has led for its TTL', () => {
    const first = leading()
    first.write(first.session(), create('/old', { mode: { ttlMs: 2_000 } }))
    const session = first.session()

    const second = leading({ reapMs: 6_000 }, first.replica, 2)
    const aheadAt = (ms: number): unknown => after(second, ms, 60_000 + ms)
    expect(aheadAt(100)).toEqual([])
    expect(second.processor.restsUntilMs, 'it does not spin meanwhile').toBe(150)
    second.write(session, create('/new', { mode: { ttlMs: 500 } }))

    expect(aheadAt(650), 'the older one holds up no other').toEqual(['delete /new'])
    second.applyAll()
    expect(aheadAt(2_000)).toEqual([])
    expect(aheadAt(2_050)).toEqual(['delete /old'])
  })

  test('a container is deleted after its last child was', () => {
    const leader = leading()
    const session = leader.session()
    leader.write(session, create('/c', { mode: 'container' }))
    leader.write(session, create('/c/t', { mode: { ttlMs: 10 }, sequential: true }))

    expect(after(leader, 100)).toEqual(['delete /c/t0000000000'])
    leader.applyAll()
    expect(after(leader, 200)).toEqual(['delete /c'])
  })

  test('a draining leader deletes nothing', () => {
    const leader = leading()
    leader.write(leader.session(), create('/t', { mode: { ttlMs: 10 } }))
    leader.processor.drain()
    expect(after(leader, 100)).toEqual([])
  })
})

describe('creates of containers and znodes with a TTL', () => {
  test('the txn names the kind, and there is no ephemeral owner', () => {
    const leader = leading()
    const session = leader.session()
    const container = create('/c', { mode: 'container' })
    const lasting = create('/t-', { mode: { ttlMs: 2 ** 40 - 1 }, sequential: true })

    expect(leader.write(session, container, lasting)).toMatchObject([
      { type: 'create', path: '/c', reap: -1, ephemeralOwner: 0 },
      { type: 'create', path: '/t-0000000001', reap: 2 ** 40 - 1, ephemeralOwner: 0 },
    ])
  })

  test('an invalid TTL is refused before any other check', () => {
    const leader = leading()
    const session = leader.session()
    const modes = [0, -1, 1.5, NaN, 2 ** 40].map((ttlMs) => ({ mode: { ttlMs } }))

    expect(leader.judge(session, ...modes.map((mode) => create('/x/y/z', mode)))).toEqual(
      modes.map(() => 'BAD_ARGUMENT /x/y/z'),
    )
    expect(leader.judge(session, create('/x/y', { ...modes[0], parents: true }))).toEqual([
      'BAD_ARGUMENT /x/y',
    ])
    expect(leader.judge(session, transaction(create('/a'), create('/b', modes[3])))).toEqual([
      'BAD_ARGUMENT /b at 1',
    ])
  })

  test('missing parents are persistent; a znode with a TTL may have children', () => {
    const leader = leading()
    const session = leader.session()
    const request = create('/a/b/t', { mode: { ttlMs: 5 }, parents: true })

    expect(leader.write(session, request)).toMatchObject([
      { type: 'create-with-parents', txns: [{ reap: 0 }, { reap: 0 }, { reap: 5 }] },
    ])
    expect(leader.judge(session, create('/a/b/t/child'))).toEqual(['create /a/b/t/child'])
  })
})
