/** Direct channels, as applications use them. Times are virtual. test/simulated/channels has random faults. */
import { join, type App, type DirectChannels } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { hang, memberOf } from '../members-of.ts'

const direct = { direct: true } as const
const mib = 1024 * 1024

function appsOf(group: TestEnsemble, path = '/shop'): Promise<App[]> {
  const options = { clock: group.clock, onError: () => undefined }
  return Promise.all(group.peers.map((peer) => join(peer, path, options)))
}

async function usersOf(group: TestEnsemble): Promise<[DirectChannels, DirectChannels]> {
  const [a, b] = (await appsOf(group)).map((app) => app.channels('users', direct))
  return [a!, b!]
}

/** Returns the list to which the messages and the gaps are added. */
async function heard(
  users: DirectChannels,
  route: string | { prefix: string },
): Promise<unknown[]> {
  const events: unknown[] = []
  const add = (event: unknown): unknown => events.push(event)
  await users.subscribe(route, add, { onGap: add })
  return events
}

test('a listener gets only its app, name, and channel or prefix, and nothing is logged', async () => {
  await using group = await ensemble({ peers: 2 })
  const [[a, b], [other]] = [await appsOf(group), await appsOf(group, '/shop/users')]
  const names = ['', 'a', 'a\0', 'a/b', '\ufeff', '\ud83d', '😀', 'k'.repeat(5_000)]
  const users = b!.channels('users', direct)
  const exact = await Promise.all(names.map((name) => heard(users, name)))
  const [ofA, ofHalf] = [
    await heard(users, { prefix: 'a' }),
    await heard(users, { prefix: '\ud83d' }),
  ]
  const all: unknown[] = []
  await users.subscribe({ prefix: '' }, (_, channel) => all.push(channel))
  await b!.channels('users').subscribe({ prefix: '' }, (message) => all.push(message))
  await a!.channels('users').publish('a', 'logged')
  await group.advance(1_000)
  const { lastApplied } = group.peer(1)
  await other!.channels('users', direct).publish('a', 'of another app')
  await a!.channels('user', direct).publish('sa', 'of another name')
  await Promise.all(names.map((name, at) => a!.channels('users', direct).publish(name, at)))
  await group.advance(100)

  expect([exact, ofA, ofHalf]).toEqual([names.map((_, at) => [at]), [1, 2, 3], [5, 6]])
  expect([all, group.peer(1).lastApplied]).toEqual([['logged', ...names], lastApplied])
})

test('16 MiB of bytes stay bytes, each listener has its copy, and more is refused', async () => {
  await using group = await ensemble({ peers: 2 })
  const [a, b] = await usersOf(group)
  await b.subscribe('doc', (bytes) => (bytes as Uint8Array).fill(0))
  const events = await heard(b, 'doc')
  const bytes = Buffer.alloc(16 * mib, 'abc')
  await a.publish('doc', bytes)
  await group.until(() => events.length > 0)

  expect(bytes.equals(events[0] as Uint8Array)).toBe(true)
  await expect(a.publish('doc', Buffer.alloc(16 * mib + 1))).rejects.toMatchObject({
    code: 'LIMIT_EXCEEDED',
  })
  const burst = await Promise.allSettled([1, 2, 3].map(() => a.publish('none', bytes)))
  expect(burst.at(-1)).toMatchObject({ reason: { code: 'BUSY', outcome: 'not-applied' } })
})

test('subscriberCount has the listeners of all reachable replicas', async () => {
  await using group = await ensemble()
  const [a, b] = await usersOf(group)
  expect(await a.subscriberCount('ada')).toBe(0)
  await Promise.all([heard(a, 'ada'), heard(b, 'ada'), heard(b, { prefix: 'a' }), heard(b, 'bob')])
  const leaving = await b.subscribe('ada', () => undefined)
  expect(await a.subscriberCount('ada')).toBe(4)
  leaving.stop()
  expect([await b.subscriberCount('ada'), await a.subscriberCount('ada')]).toEqual([3, 3])
  group.partition([1])

  await expect(a.subscriberCount('ada', { timeoutMs: 100 })).rejects.toThrow('slow or cut off')
  expect(await a.subscriberCount('ada')).toBe(1)
})

test('two survivors of five begin to use direct channels without a quorum', async () => {
  await using group = await ensemble({ peers: 5 })
  const [a, b] = await usersOf(group)
  for (const id of [3, 4]) group.crash(id)
  group.partition([5])
  await group.advance(30_000)
  const events = await heard(b, 'ada')
  await a.publish('ada', 1)
  await group.advance(30_000)

  expect([events, group.leader]).toEqual([[1], undefined])
})

test('a crash causes one gap at once, and a listener without onGap is reported', async () => {
  await using group = await ensemble()
  const { app, errors } = await memberOf(group)
  const users = app.channels('users', direct)
  const events = await heard(users, 'ada')
  await users.subscribe('ada', () => undefined)
  group.crash(2)
  await group.advance(5)
  expect(events).toEqual(['disconnected'])
  await group.restart(2)
  await group.advance(10_000)

  expect([events, errors]).toMatchObject([['disconnected'], [{ code: 'RESULT_LOST' }]])
})

test('a partition causes a gap when it begins, and another if messages were missed', async () => {
  await using group = await ensemble({ peers: 2 })
  const [a, b] = await usersOf(group)
  const [near, far] = [await heard(a, 'ada'), await heard(b, 'ada')]
  group.partition([1])
  await group.advance(5_000)
  await a.publish('ada', 'missed')
  group.heal()
  await group.advance(5_000)
  await a.publish('ada', 'heard')
  await group.advance(10)

  expect(near).toEqual(['disconnected', 'missed', 'heard'])
  expect(far).toEqual(['disconnected', 'reconnected', 'heard'])
})

test('a slow connection skips messages, and then reports that without a later one', async () => {
  await using group = await ensemble({ peers: 2 })
  const [a, b] = await usersOf(group)
  const events: unknown[] = []
  await b.subscribe('doc', (bytes) => events.push((bytes as Uint8Array)[0]), {
    onGap: (reason) => events.push(reason),
  })
  group.partition([1])
  for (let number = 1; number <= 4; number += 1)
    await a.publish('doc', Buffer.alloc(6 * mib, number))
  await group.advance(10)
  group.heal()
  await group.advance(100)

  expect(events).toEqual([1, 'overflow'])
})

test('a listener that hangs or throws costs the others nothing', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const users = app.channels<Uint8Array>('users', direct)
  let count = 0
  await users.subscribe('doc', hang)
  await users.subscribe('doc', () => (count += 1))
  const failing = await users.subscribe('doc', () => {
    failing.stop()
    throw new Error('thrown')
  })
  for (let sent = 0; sent < 10; sent += 1) await users.publish('doc', new Uint8Array(4 * mib))
  await group.advance(100)

  expect([count, errors]).toMatchObject([10, [{ message: 'thrown' }, { code: 'LIMIT_EXCEEDED' }]])
})

test('close sends what was published before it, even before the first connection', async () => {
  await using group = await ensemble({ peers: 2 })
  const [a, b] = await appsOf(group)
  const events = await heard(b!.channels('users', direct), 'ada')
  const users = a!.channels('users', direct)
  for (const number of [1, 2]) void users.publish('ada', number)
  await a!.close()
  await group.peer(1).close({ timeoutMs: 100 })
  await group.advance(10_000)

  expect(events).toEqual([1, 2])
  for (const call of [users.publish('ada', 3), users.subscriberCount('ada'), heard(users, 'ada')])
    await expect(call).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
})

test('a call that waits for its relay ends with its signal, its timeout or its peer', async () => {
  await using group = await ensemble()
  const [a] = await usersOf(group)
  group.pause(1)
  const signal = AbortSignal.abort()
  const notSent = { outcome: 'not-applied' }
  await expect(a.publish('ada', 1, { signal })).rejects.toMatchObject({
    code: 'ABORTED',
    ...notSent,
  })
  await expect(a.publish('ada', 2)).rejects.toMatchObject({ code: 'TIMEOUT', ...notSent })
  await expect(a.subscribe('ada', hang, { timeoutMs: 5 })).rejects.toMatchObject({
    code: 'TIMEOUT',
  })
  group.resume(1)
  const events = await heard(a, 'ada')
  expect([await a.subscriberCount('ada'), events]).toEqual([1, []])
  group.crash(1)
  await group.advance(1)

  await expect(a.publish('ada', 3)).rejects.toMatchObject({ code: 'PEER_FAILED' })
  expect(events).toEqual(['disconnected'])
})

test('mistakes are named, and direct: false gives logged channels', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const users = app.channels('users', direct)
  const bySession = await join(() => group.peer(1).session(), '/shop', { clock: group.clock })

  expect(() => bySession.channels('users', direct)).toThrow("need a replica's relay")
  expect(() => app.channels('users', { direct: 'yes' } as never)).toThrow('true or false')
  expect(() => app.channels('users', { direct: true, maxAgeMs: 5 } as never)).toThrow('maxAgeMs')
  await expect(users.publish(undefined as never, 1)).rejects.toThrow('expected a string')
  await expect(users.publish('k'.repeat(40_000), 1)).rejects.toThrow('40000 characters')
  await expect(users.publish('ada', hang)).rejects.toThrow('it is a function')
  await app.channels('users', { direct: false }).publish('ada', 1)
  expect(await (await app.session()).children('/shop/topics')).toEqual(['channels%2Fusers'])
})
