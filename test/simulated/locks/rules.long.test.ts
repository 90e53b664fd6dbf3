/** For each rule of the lock table, the shortest story that needs it. Each planted bug of the table fails one of these tests. */
import type { Session } from 'conclave'
import { Lock } from 'conclave/recipes'
import { describe, expect, test } from 'vitest'
import { Scene } from './scene.ts'

const pair = { peerCount: 2, hasBucket: true }

describe('L1, L3: owners and tokens', () => {
  test('a writer waits for the readers, and they for it', async () => {
    const scene = await Scene.start({})
    const [a, b] = [await scene.join(1), await scene.join(1)]
    const held = await scene.take(a, 'x')
    expect(await b.app.readLock('x', () => 1, { timeoutMs: 100 }).catch(() => 0)).toBe(0)
    await held.release()

    expect(await a.app.readLock('x', () => b.app.tryLock('x', () => 1))).toBeUndefined()
  })

  test('no token of the table is that of a znode', async () => {
    const scene = await Scene.start({})
    const { app } = await scene.join(1)
    const lock = new Lock(await app.session(), '/elsewhere', { clock: scene.clock })
    const tokens = new Set<bigint>()
    for (let round = 0; round < 40; round += 1) {
      tokens.add(await app.lock('x', ({ token }) => token))
      tokens.add(await lock.run(({ token }) => token))
    }

    expect(tokens.size).toBe(80)
  })

  test('the waiters of a blocked process follow the owner after a revocation', async () => {
    const scene = await Scene.start({})
    const [a, b] = [await scene.join(1), await scene.join(1)]
    const held = await scene.take(a, 'x')
    const next = scene.wish(b, 'x')
    await scene.clock.sleep(10)
    const own = scene.wish(a, 'x')
    await scene.clock.sleep(10)
    const resume = a.process.stop('process')!
    await b.app.forceRelease('x')
    await scene.clock.sleep(100)
    resume()
    await held.release()

    expect(await scene.overlaps(next.held!, own, 3_000)).toBe(false)
    await next.held!.release()
    await scene.clock.sleep(100)
    expect(own.held!.token).toBeGreaterThan(next.held!.token)
  })
})

describe('L2: answers', () => {
  test('a leader without its followers grants nothing', async () => {
    const scene = await Scene.start({ peerCount: 3 })
    const a = await scene.join(scene.leader!, 'embedded')
    scene.setLinks(scene.leader!, scene.ids, false)
    const wish = scene.wish(a, 'x')
    await scene.clock.sleep(5_000)

    expect(wish.held).toBeUndefined()
  })

  test('a pair that is cut off from the storage grants nothing after a takeover', async () => {
    const scene = await Scene.start(pair)
    const a = await scene.join(1, 'embedded')
    await scene.takeOver()
    const wish = scene.wish(a, 'x')
    await scene.clock.sleep(5_000)

    expect(wish.held).toBeUndefined()
  })

  test('an owner sees what its predecessor has written on another peer', async () => {
    const scene = await Scene.start({ peerCount: 3, latencyMs: 15 })
    const machines = [scene.leader!, scene.followers[0]!]
    const members = await Promise.all(machines.map((id) => scene.join(id, 'embedded')))
    const sessions = await Promise.all(members.map(({ app }) => app.session()))
    await sessions[0]!.create('/count', '')
    const versions: number[] = []
    const work = async (at: number): Promise<void> => {
      for (let round = 0; round < 20; round += 1)
        await members[at]!.app.lock('x', async () => {
          versions.push((await sessions[at]!.get('/count')).stat.version)
          await sessions[at]!.set('/count', '')
        })
    }
    await Promise.all([work(0), work(1)])

    expect(versions).toEqual([...versions.keys()])
  })
})

describe('L4: elections', () => {
  test('a new leader takes the newest table, and grants free locks at once', async () => {
    const scene = await Scene.start({ peerCount: 3 })
    const [leader, [informed = 0, stale = 0]] = [scene.leader!, scene.followers]
    const [a, b] = [await scene.join(informed), await scene.join(stale, 'embedded')]
    await scene.clock.sleep(1_000)
    scene.setLinks(stale, [leader], false)
    const held = await scene.take(a, 'x')
    a.process.deafen()
    scene.machine(leader).crash()
    const [taken, free] = [scene.wish(b, 'x'), scene.wish(b, 'y')]

    expect(await scene.overlaps(held, taken)).toBe(false)
    expect(free.waitedMs).toBeLessThan(3_000)
  })

  test('an older table does not count after two of three peers have restarted', async () => {
    const scene = await Scene.start({ peerCount: 3 })
    const [leader, [informed = 0, stale = 0]] = [scene.leader!, scene.followers]
    const [a, b] = [await scene.join(informed), await scene.join(stale, 'embedded')]
    await scene.clock.sleep(1_000)
    scene.setLinks(stale, [leader], false)
    const held = await scene.take(a, 'x')
    a.process.deafen()
    scene.machine(leader).crash()
    await scene.reboot(informed)
    const [taken, free] = [scene.wish(b, 'x'), scene.wish(b, 'y')]

    expect(await scene.overlaps(held, taken)).toBe(false)
    expect(free.waitedMs).toBeLessThan(25_000)
  })

  test('the loser of a pair does not take over with its old table', async () => {
    const scene = await Scene.start(pair)
    const members = [await scene.join(1, 'embedded'), await scene.join(2, 'embedded')]
    scene.setLinks(1, [2], false)
    const wishes = members.map((one) => scene.wish(one, 'y'))
    while (wishes.every(({ held }) => held === undefined)) await scene.clock.sleep(100)
    const winner = wishes.findIndex(({ held }) => held !== undefined)
    const held = await scene.take(members[winner]!, 'x')
    scene.cutFromBucket.add(winner + 1)
    const wish = scene.wish(members[1 - winner]!, 'x')

    expect(await scene.overlaps(held, wish, 120_000)).toBe(false)
    expect(wish.held!.token).toBeGreaterThan(held.token)
  })
})

describe('L5, L6, L7: a lost table', () => {
  /** A has a lock that is not logged, and hears nothing more. The only peer restarts. */
  async function lose() {
    const scene = await Scene.start({})
    const [a, b] = [await scene.join(1), await scene.join(1)]
    const held = await scene.take(a, 'x')
    const hear = a.process.deafen()!
    await scene.reboot(1)
    return { scene, a, b, held, hear }
  }

  test('a holder that claims its lock in time keeps it', async () => {
    const { scene, b, held, hear } = await lose()
    const wish = scene.wish(b, 'x')
    await scene.clock.sleep(4_000)
    hear()
    await scene.clock.sleep(60_000)
    expect([held.signal.aborted, wish.held]).toEqual([false, undefined])

    await held.release()
    await scene.clock.sleep(100)
    expect(wish.held!.token).toBeGreaterThan(held.token)
  })

  test('a session that lives, but never claims, loses its lock, and blocks no name', async () => {
    const { scene, b, held } = await lose()
    const wish = scene.wish(b, 'x')

    expect(await scene.overlaps(held, wish)).toBe(false)
    expect(wish.waitedMs).toBeLessThan(25_000)
  })

  test('L8: that session no longer writes', async () => {
    const { scene, a, b, hear } = await lose()
    const session = await a.app.session()
    await b.app.lock('x', () => undefined)
    const written = session.create('/late').catch((error: unknown) => error)
    await scene.clock.sleep(1_000)
    hear()

    expect(await written).toMatchObject({ code: 'SESSION_EXPIRED' })
    expect(await (await b.app.session()).exists('/late')).toBeUndefined()
  })

  test('a grant that arrives after the doubt makes no owner', async () => {
    const scene = await Scene.start({})
    const [a, b] = [await scene.join(1), await scene.join(1)]
    const first = await scene.take(b, 'x')
    const late = scene.wish(a, 'x')
    await scene.clock.sleep(10)
    const hear = a.process.deafen()!
    await first.release()
    await scene.clock.sleep(10)
    await scene.reboot(1)
    const held = await scene.take(b, 'x')
    hear()

    expect(await scene.overlaps(held, late, 5_000)).toBe(false)
  })

  test('a lock that has lasted a second needs no claim', async () => {
    const scene = await Scene.start({})
    const [a, b] = [await scene.join(1), await scene.join(1)]
    const held = await scene.take(a, 'x')
    await scene.clock.sleep(1_200)
    a.process.deafen()
    await scene.reboot(1)
    const [taken, free] = [scene.wish(b, 'x'), scene.wish(b, 'y')]
    await scene.clock.sleep(60_000)

    expect([held.signal.aborted, taken.held]).toEqual([false, undefined])
    expect(free.held).toBeDefined()
  })

  test('a guard holds at once, and fails after the release', async () => {
    const scene = await Scene.start({})
    const a = await scene.join(1)
    const [session, held] = [await a.app.session(), await scene.take(a, 'x')]
    await session.txn().guard(held).create('/one').commit()
    await held.release()

    await expect(session.txn().guard(held).create('/two').commit()).rejects.toThrow()
  })

  test('after both replicas are replaced, a lock comes one session timeout after the data', async () => {
    const scene = await Scene.start(pair)
    await Promise.all(scene.ids.map((id) => scene.join(id, 'embedded')))
    for (const id of scene.ids) scene.machine(id).crash()
    scene.replaceDisk(1)
    await scene.start(1)
    await scene.machine(1).ready()
    const sinceMs = scene.clock.now()
    await scene.take(await scene.join(1, 'embedded'), 'migrations')

    // The sessions of these processes have 20 s.
    expect(scene.clock.now() - sinceMs).toBeLessThan(22_000)
  })
})

describe('L8, L9: writes and revocations', () => {
  test('a release waits for a write that other code has sent, and that has timed out', async () => {
    const scene = await Scene.start({ ...pair, latencyMs: 15 })
    const [a, b] = [await scene.join(1, 'embedded'), await scene.join(2, 'embedded')]
    const [own, other] = [await a.app.session(), await b.app.session()]
    await own.create('/count', '')
    const held = await scene.take(a, 'x')
    const seen = b.app.lock('x', async () => (await other.get('/count')).stat.version)
    await scene.clock.sleep(100)
    for (let count = 0; count < 20; count += 1) {
      own.set('/count', new Uint8Array(500_000), { timeoutMs: 1 }).catch(() => undefined)
    }
    await held.release()

    const version = await seen
    await scene.clock.sleep(5_000)
    expect([version > 0, (await other.get('/count')).stat.version]).toEqual([true, version])
  })

  test('a revoked lock cannot be claimed from a later table', async () => {
    const scene = await Scene.start({})
    const [a, b] = [await scene.join(1), await scene.join(1)]
    const [session, held] = [await a.app.session(), await scene.take(a, 'x')]
    const hear = a.process.deafen({ forgets: true })!
    await b.app.forceRelease('x')
    await b.app.lock('x', () => undefined)
    await scene.reboot(1)
    hear()
    await scene.clock.sleep(3_000)

    expect(held.signal.reason).toMatchObject({ code: 'NO_NODE' })
    await expect(session.txn().guard(held).create('/late').commit()).rejects.toThrow()
  })
})

describe('L9, L10: operators', () => {
  const everybody = [{ scheme: 'world', id: 'anyone', permissions: 'all' }]

  test('a revocation during a doubt is not undone by a claim', async () => {
    const scene = await Scene.start({})
    const [a, b] = [await scene.join(1), await scene.join(1)]
    const held = await scene.take(a, 'x')
    const forget = a.process.deafen({ forgets: true })!
    await scene.clock.sleep(1_500)
    forget()
    const hear = a.process.deafen()!
    await scene.reboot(1)
    expect(await b.app.forceRelease('x')).toHaveLength(1)
    hear()
    await scene.clock.sleep(3_000)

    expect([held.signal.aborted, await b.app.holder('x')]).toEqual([true, undefined])
  })

  test.each<[string, (session: Session) => Promise<unknown>]>([
    ['nothing', () => Promise.resolve()],
    ['an open ACL', (session) => session.setAcl('/shop/locks', everybody)],
    ['other data', (session) => session.set('/shop/locks', 'x'.repeat(44))],
  ])('a superuser gets no znode beside the table, after %s', async (_, change) => {
    const scene = await Scene.start({})
    const held = await scene.take(await scene.join(1), 'x')
    const session = await scene.machine(1).peer.session({ superuser: true })
    const lock = new Lock(session, '/shop/locks/x', { clock: scene.clock })
    await change(session)
    expect(await lock.tryAcquire()).toBeUndefined()

    await held.release()
    expect(await lock.run(({ token }) => token)).toBeGreaterThan(held.token)
  })

  test('locks work after a change of the data of their folder, and a restart', async () => {
    const scene = await Scene.start({})
    const { app } = await scene.join(1)
    await (await app.session()).set('/shop/locks', '')
    await scene.reboot(1)

    expect(await app.lock('x', () => 1)).toBe(1)
  })

  test('the deletion of the folder revokes its holders, and keeps waiters and tokens', async () => {
    const scene = await Scene.start({})
    const [a, b] = [await scene.join(1), await scene.join(1)]
    const held = await scene.take(a, 'x')
    const next = scene.wish(b, 'x')
    await scene.clock.sleep(2_000)
    const session = await a.process.connect()
    await session.delete('/shop/locks', { recursive: true })
    await scene.clock.sleep(2_000)
    expect([held.signal.aborted, next.held!.signal.aborted]).toEqual([true, false])
    expect(await a.app.holder('x')).toMatchObject({ token: next.held!.token })

    await next.held!.release()
    await session.delete('/shop/locks')
    const lock = new Lock(await a.process.connect(), '/shop/locks/x', { clock: scene.clock })
    expect(await lock.run(({ token }) => token)).toBeGreaterThan(next.held!.token)
  })
})

describe('L10: the switch', () => {
  test('the znode of an older client goes first, and its next one is refused', async () => {
    const scene = await Scene.start({})
    const old = await scene.join(1, 'port', false)
    const held = await scene.take(old, 'x')
    const wish = scene.wish(await scene.join(1), 'x')
    expect(await scene.overlaps(held, wish, 3_000)).toBe(false)

    await held.release()
    await scene.clock.sleep(100)
    expect(wish.held!.token).toBeGreaterThan(held.token)
    for (const name of ['x', 'y'])
      await expect(old.app.tryLock(name, () => 1)).rejects.toMatchObject({ code: 'NO_AUTH' })
    const { acl } = await (await old.app.session()).getAcl('/shop/locks')
    expect(acl).toMatchObject([{ permissions: 'rwda' }])
  })

  test('a folder that had znodes switches at its first use, also while a voter is down', async () => {
    const scene = await Scene.start({ peerCount: 3 })
    const old = await scene.join(1, 'port', false)
    const isInTable = ({ token }: { readonly token: bigint }): boolean => (token & 0x8000_0000n) > 0
    expect(await old.app.lock('x', isInTable)).toBe(false)
    const held = await scene.take(old, 'x')
    scene.machine(3).crash()
    await scene.reboot(2)
    const wish = scene.wish(await scene.join(2), 'x')
    expect(await scene.overlaps(held, wish, 3_000)).toBe(false)

    await held.release()
    await scene.clock.sleep(100)
    expect(isInTable(wish.held!)).toBe(true)
  })
})
