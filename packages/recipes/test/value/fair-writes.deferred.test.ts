/** Writers of one counter or value take turns, so that none starves. Times are virtual. */
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'

const tickets = '/shop/counters/n/writers'

/** Returns an app at each peer, that of the leader first. */
function appsOf(group: TestEnsemble): Promise<App[]> {
  const peers = group.peers.toSorted(
    (a, b) => Number(b.role === 'leader') - Number(a.role === 'leader'),
  )
  return Promise.all(peers.map((peer) => join(peer, '/shop', { clock: group.clock })))
}

/** Repeats the call without pause. The result stops it, and returns the duration of each call. */
function repeat(group: TestEnsemble, call: () => Promise<unknown>): () => Promise<number[]> {
  const stopping = new AbortController()
  const durations: number[] = []
  const loop = async (): Promise<number[]> => {
    while (!stopping.signal.aborted) {
      const beganMs = group.nowMs
      await call()
      durations.push(group.nowMs - beganMs)
    }
    return durations
  }
  const looping = loop()
  return () => {
    stopping.abort()
    return looping
  }
}

test('three processes that add without pause get equal shares, and none waits long', async () => {
  await using group = await ensemble()
  const apps = await appsOf(group)
  const stops = apps.map((app) => repeat(group, () => app.counter('n').add()))
  await group.advance(1_000)
  const all = await Promise.all(stops.map((stop) => stop()))

  expect(await apps[0]!.counter('n').get()).toBe(all.flat().length)
  for (const { length } of all) expect(length).toBeGreaterThan(all.flat().length / 4)
  expect(Math.max(...all.flat())).toBeLessThan(30)
  expect(await (await apps[0]!.session()).children(tickets, { read: 'linearizable' })).toEqual([])
})

test('a slow update gets its turn beside a fast one', async () => {
  await using group = await ensemble()
  const apps = await appsOf(group)
  const [fast, slow] = await Promise.all(apps.map((app) => app.value('v', { initial: 0 })))
  const stop = repeat(group, () => fast!.update((count) => count + 1))
  await group.advance(20)
  let callCount = 0
  await slow!.update(async (count) => {
    callCount += 1
    await group.clock.sleep(600)
    return count + 1_000_000
  })
  const { length } = await stop()

  expect(callCount).toBeLessThanOrEqual(3)
  expect(await fast!.update((count) => count)).toBe(1_000_000 + length)
})

test('a ticket that nobody uses delays the others once, and briefly', async () => {
  await using group = await ensemble()
  const [app, dead] = await appsOf(group)
  await app!.counter('n').add()
  await (await dead!.session()).create(`${tickets}/turn-dead`, '0', { mode: 'ephemeral' })
  const beganMs = group.nowMs
  for (let count = 0; count < 5; count += 1) await app!.counter('n').add()

  expect(group.nowMs - beganMs).toBeGreaterThan(249)
  expect(group.nowMs - beganMs).toBeLessThan(300)
})

test('a waiter outlasts several tickets that nobody uses, and spares a later one of the same writer', async () => {
  await using group = await ensemble()
  const [app, dead] = await appsOf(group)
  await app!.counter('n').add()
  const session = await dead!.session()
  const take = (name: string) =>
    session.create(`${tickets}/turn-${name}`, '0', { mode: 'ephemeral' })
  for (const name of ['a', 'b', 'c', 'd']) await take(name)
  const beganMs = group.nowMs
  const adding = app!.counter('n').add()
  await group.advance(100)
  await session.delete(`${tickets}/turn-d`)
  await take('d')
  await adding

  expect(group.nowMs - beganMs).toBeGreaterThan(749)
  expect(group.nowMs - beganMs).toBeLessThan(850)
  expect(await session.children(tickets, { read: 'linearizable' })).toEqual(['turn-d'])
})

test('a waiter reads each ticket once, however many writes are ahead of it', async () => {
  await using group = await ensemble({ peers: 1 })
  const joining = Array.from({ length: 20 }, () =>
    join(group.peer(1), '/shop', { clock: group.clock }),
  )
  const apps = await Promise.all(joining)
  const values = await Promise.all(apps.map((app) => app.value('v', { initial: 0 })))
  await values[0]!.update(() => 0)
  const finds = await Promise.all(apps.map(async (app) => vi.spyOn(await app.session(), 'find')))
  await Promise.all(values.map((value) => value.update((count) => count + 1)))

  const counts = finds.map(
    ({ mock }) => mock.calls.filter(([path]) => path.includes('/turn-')).length,
  )
  expect(Math.max(...counts)).toBeGreaterThan(0)
  expect(Math.max(...counts)).toBeLessThanOrEqual(20)
})

test('an update that throws in its turn gives the turn back', async () => {
  await using group = await ensemble()
  const apps = await appsOf(group)
  const [one, other] = await Promise.all(apps.map((app) => app.value('v', { initial: 0 })))
  await one!.update(() => 1)
  let callCount = 0
  const failing = other!.update(async (count) => {
    if ((callCount += 1) > 1) throw new Error('no paper')
    return count + (await one!.update((own) => own + 1))
  })

  await expect(failing).rejects.toThrow('no paper')
  const session = await apps[1]!.session()
  expect(await session.children('/shop/values/v/writers')).toEqual([])
})

test('writers race as before where an ACL forbids tickets', async () => {
  await using group = await ensemble()
  const apps = await appsOf(group)
  await apps[0]!.counter('n').add()
  await (
    await apps[0]!.session()
  ).setAcl(tickets, [{ scheme: 'world', id: 'anyone', permissions: 'rw' }])
  const counts = await Promise.all(apps.map((app) => app.counter('n').add()))

  expect(counts.sort()).toEqual([2, 3, 4])
})
