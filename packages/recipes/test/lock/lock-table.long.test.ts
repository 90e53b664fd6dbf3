/** The lock table, as its users meet it: limits, ACLs, other classes, and dumps. test/simulated/locks has its faults. */
import { dump } from 'conclave/backup'
import { join, Lock } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'
import { memberOf } from '../members-of.ts'

const one = (): number => 1

test('a short lock writes nothing, and a long one is logged at the path of its proof', async () => {
  await using group = await ensemble({ peers: 3 })
  const { app } = await memberOf(group)
  const session = await app.session()
  await app.lock('first', one)
  const zxid = await session.sync()
  await Promise.all(Array.from({ length: 100 }, (_, at) => app.lock(`n${at % 10}`, one)))
  expect(await session.sync()).toBe(zxid)

  const held = await app.acquire('long')
  await group.advance(1_200)
  expect(await session.exists(held.proof.path)).toMatchObject({ ephemeralOwner: session.id })
  await held.release()
  expect(await session.children('/shop/locks')).toEqual([])
})

test('past the limit of a session, a call is refused at once, and the others go on', async () => {
  await using group = await ensemble({ peers: 1, limits: { maxSessionEphemerals: 8 } })
  const { app } = await memberOf(group)
  const held = await Promise.all(Array.from({ length: 8 }, (_, at) => app.acquire(`n${at}`)))

  await expect(app.lock('more', one)).rejects.toThrow(/maxSessionEphemerals/)
  await Promise.all(held.map((lock) => lock.release()))
  expect(await app.lock('more', one)).toBe(1)
})

test('the class Lock, holder and waiters meet the locks of an app', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group, { id: 'app' })
  const options = { clock: group.clock, id: 'class' }
  const lock = new Lock(await group.peer(1).session(), '/shop/locks/a', options)
  const held = await app.acquire('a')
  expect(await lock.tryAcquire()).toBeUndefined()
  const running = lock.run(({ token }) => token)
  await group.advance(10)

  expect(await lock.holder()).toMatchObject({ id: 'app', token: held.token })
  expect(await lock.waiters()).toMatchObject([{ id: 'class' }])
  await held.release()
  expect(await running).toBeGreaterThan(held.token)
})

test('a session that the ACL excludes can neither take, see nor revoke a lock', async () => {
  await using group = await ensemble({ peers: 1 })
  const auth = [{ scheme: 'digest', proof: 'shop:a long password' }] as const
  const acl = [{ scheme: 'auth', id: '', permissions: 'all' }] as const
  const { app } = await memberOf(group, { auth, acl })
  const stranger = new Lock(await group.peer(1).session(), '/shop/locks/a', { clock: group.clock })
  await app.lock('a', async () => {
    await expect(stranger.tryAcquire()).rejects.toMatchObject({ code: 'NO_AUTH' })
    await expect(stranger.holder()).rejects.toMatchObject({ code: 'NO_AUTH' })
    await expect(stranger.forceRelease()).rejects.toMatchObject({ code: 'NO_AUTH' })
  })
})

test('a second copy of the package on the same session leaves the locks of the first alone', async () => {
  await using group = await ensemble({ peers: 1 })
  const [{ app }, other] = [await memberOf(group), await memberOf(group)]
  const held = await app.acquire('a')
  vi.resetModules()
  const copy = await import('../../src/lock/lock.ts')
  const lock = new copy.Lock(await app.session(), '/shop/locks/b', { clock: group.clock })
  expect(copy.Lock).not.toBe(Lock)
  expect(await lock.run(() => lock.holder())).toBeDefined()

  expect(await other.app.tryLock('a', one)).toBeUndefined()
  await held.release()
})

test('apps at different paths have different locks', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const other = await join(group.peer(1), '/other', { clock: group.clock })

  expect(await app.lock('a', () => other.tryLock('a', one))).toEqual({ result: 1 })
})

test('in a dump, the folder of the locks takes znodes again', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const held = await app.acquire('a')
  await group.advance(1_200)
  const chunks: Uint8Array[] = []
  for await (const chunk of dump(await app.session(), '/shop/locks')) chunks.push(chunk)
  await held.release()
  const [folder, queue] = Buffer.concat(chunks).toString().split('\n')

  expect([folder, queue]).toEqual([
    '{"path":"/shop/locks","text":""}',
    '{"path":"/shop/locks/a","text":""}',
  ])
})
