/** Channels, as applications use them. Times are virtual. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { join, type App, type Channels } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { hang, memberOf } from '../members-of.ts'
import { numbers } from './events-of.ts'

const path = '/shop/topics/channels%2Fusers'

/** Returns the list to which the messages and the gaps are added. */
async function heard(users: Channels, route: string | { prefix: string }): Promise<unknown[]> {
  const events: unknown[] = []
  const add = (event: unknown): unknown => events.push(event)
  await users.subscribe(route, add, { onGap: add })
  return events
}

const isReading = (app: App): boolean => app.health().works.some(({ name }) => name.includes(path))

test('a name that is too long is refused with its own size and limit', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  await app.channels('n'.repeat(189)).publish('a', 1)

  expect(() => app.channels('n'.repeat(190))).toThrow(
    'the name of the channels has 190 bytes, and the limit is 189',
  )
})

test('any string is a channel, and a listener gets only its channel or prefix', async () => {
  await using group = await ensemble({ peers: 1 })
  const users = (await memberOf(group)).app.channels('users')
  const names = ['', 'a', 'a*', 'a/b', 'b', '\ufeff', '\ud800', '\udc00', '😀', 'k'.repeat(5_000)]
  const exact = await Promise.all(names.map((name) => heard(users, name)))
  const ofA = await heard(users, { prefix: 'a' })
  const all: string[] = []
  await users.subscribe({ prefix: '' }, (_, channel) => all.push(channel))
  await Promise.all(names.map((name, at) => users.publish(name, at)))
  await group.advance(100)

  expect([exact, ofA, all]).toEqual([names.map((_, at) => [at]), [1, 2, 3], names])
})

test('a listener that throws, hangs or changes its message harms no other', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const users = app.channels<number[]>('users')
  await users.subscribe('ada', hang)
  await users.subscribe('ada', (list) => {
    throw new Error(`thrown ${list.pop()}`)
  })
  await users.subscribe('ada', (list) => Promise.reject(new Error(`rejected ${list.pop()}`)))
  const events = await heard(users, 'ada')
  await Promise.all([users.publish('ada', [1]), users.publish('ada', [2])])
  await group.advance(100)

  expect(events).toEqual([[1], [2]])
  const texts = errors.map((error) => (error as Error).message).sort()
  expect(texts).toEqual(['rejected 1', 'rejected 2', 'thrown 1', 'thrown 2'])
})

test('a listener gets one message at a time, in the async context of its subscriber', async () => {
  await using group = await ensemble({ peers: 1 })
  const users = (await memberOf(group)).app.channels<number>('users')
  const context = new AsyncLocalStorage<number[]>()
  onTestFinished(() => context.disable())
  const listener = async (ms: number): Promise<void> => {
    await group.clock.sleep(ms)
    context.getStore()?.push(ms)
  }
  const lists: number[][] = [[], []]
  for (const list of lists) await context.run(list, () => users.subscribe('ada', listener))
  await Promise.all([30, 20, 10].map((ms) => users.publish('ada', ms)))
  await group.advance(200)

  expect(lists.map(String)).toEqual(['30,20,10', '30,20,10'])
})

test('the slowest listener gets a gap when too much waits, and the others lose nothing', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const users = app.channels<[number, Uint8Array]>('users')
  const slowly = async (channel: string): Promise<unknown[]> => {
    const events: unknown[] = []
    const add = (event: unknown): unknown => events.push(event) === 1 && group.clock.sleep(5_000)
    await users.subscribe(channel, ([at]) => add(at), { onGap: add })
    return events
  }
  // Their one waiting message counts once, not twenty times.
  const others = await Promise.all(numbers(20).map(() => slowly('bob')))
  const slowest = await slowly('ada')
  for (const at of numbers(20))
    await users.publish(at < 2 ? 'bob' : 'ada', [at, new Uint8Array(999_000)])
  await group.advance(6_000)

  expect(slowest).toEqual([2, 'overflow', 19])
  expect(others).toEqual(numbers(20).map(() => [0, 1]))
  expect(errors).toMatchObject([{ code: 'LIMIT_EXCEEDED' }])
})

test.each(['handle', 'signal', 'close'])(
  'a subscription ends by its %s, with its backlog and its watch',
  async (way) => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const sender = (await memberOf(group)).app.channels('users')
    const stopping = new AbortController()
    const listener = vi.fn(() => group.clock.sleep(1_000))
    const subscription = await app.channels('users').subscribe('ada', listener, stopping)
    await Promise.all([sender.publish('ada', 1), sender.publish('ada', 2)])
    await group.advance(100)
    expect(isReading(app)).toBe(true)
    if (way === 'handle') subscription.stop()
    else if (way === 'signal') stopping.abort()
    else await app.close()
    await sender.publish('ada', 3)
    await group.advance(3_000)

    expect([listener.mock.calls, isReading(app), errors]).toEqual([[[1, 'ada']], false, []])
  },
)

test('subscribe waits for a quorum, unless its timeout, its signal or a close ends the wait', async () => {
  await using group = await ensemble()
  const [{ app }, { app: closing }] = [await memberOf(group), await memberOf(group)]
  const users = app.channels('users')
  group.partition([1], [2, 3])
  const [stopping, never] = [new AbortController(), vi.fn()]
  const ended = Promise.allSettled([
    users.subscribe('ada', never, { timeoutMs: 500 }),
    users.subscribe('ada', never, stopping),
    closing.channels('users').subscribe('ada', never),
  ])
  const waiting = heard(users, 'ada')
  stopping.abort()
  await closing.close()
  expect(await ended).toMatchObject([
    { reason: { code: 'TIMEOUT', waitedFor: 'quorum' } },
    { reason: { code: 'ABORTED' } },
    { reason: { code: 'SESSION_CLOSED' } },
  ])
  await group.advance(20_000)
  group.heal()
  const events = await waiting
  await users.publish('ada', 1)
  await group.advance(100)

  expect([events, never.mock.calls]).toEqual([[1], []])
  await expect(closing.channels('users').subscribe('ada', never)).rejects.toMatchObject({
    code: 'SESSION_CLOSED',
  })
})

test('after a lost session a listener catches up, and a new one gets none of those messages', async () => {
  await using group = await ensemble()
  const users = (await memberOf(group)).app.channels('users')
  const sender = (await join(group.peer(2), '/shop', { clock: group.clock })).channels('users')
  const early = await heard(users, 'ada')
  group.partition([1], [2, 3])
  await group.advance(15_000)
  for (const at of numbers(50)) await sender.publish('ada', at)
  group.heal()
  const late = await heard(users, 'ada')
  await sender.publish('ada', 50)
  await group.advance(1_000)

  expect([early, late]).toEqual([numbers(51), [50]])
})

test('a new listener gets neither an earlier gap nor the older messages that follow it', async () => {
  await using group = await ensemble()
  const users = (await memberOf(group)).app.channels('users')
  const other = await join(group.peer(2), '/shop', { clock: group.clock })
  const early = await heard(users, 'ada')
  group.partition([1], [2, 3])
  await group.advance(15_000)
  for (const at of numbers(50)) await other.channels('users').publish('ada', at)
  const admin = await other.session()
  const batches = `${path}/${(await admin.children(path))[0]}/b000000000`
  await admin.delete(`${batches}1`)
  // A refused read keeps the router before the gap, until the new listener is there.
  const { acl } = await admin.getAcl(`${batches}0`)
  await admin.setAcl(`${batches}0`, [{ scheme: 'world', id: 'anyone', permissions: 'a' }])
  group.heal()
  const late = await heard(users, 'ada')
  await admin.setAcl(`${batches}0`, acl)
  await users.publish('ada', 50)
  await group.advance(5_000)

  expect([early, late]).toEqual([[0, 'expired', ...numbers(51).slice(2)], [50]])
})

test('all listeners learn of a gap and continue, and onError stands in for onGap', async () => {
  await using group = await ensemble({ peers: 1 })
  // Each new topic gets lower offsets than the last one.
  let lastId = 999_999
  const entropy = { fraction: () => 0.5, id: () => `${(lastId -= 1)}00`.repeat(4) }
  const { app, errors } = await memberOf(group, { entropy })
  const users = app.channels('users')
  const events = await heard(users, 'ada')
  for (const name of ['bob', 'eve']) await users.subscribe(name, hang)
  await group.advance(100)
  await (await app.session()).delete(path, { recursive: true })
  await group.advance(1_000)
  await users.publish('ada', 1)
  await app.topic('channels/users').publish('no envelope')
  await group.advance(100)

  expect(events).toEqual(['unknown-offset', 1, 'unreadable'])
  expect(errors).toMatchObject([{ code: 'RESULT_LOST' }, { code: 'RESULT_LOST' }])
})

test('a refused read is reported, and the listener continues where it was', async () => {
  await using group = await ensemble()
  const { app, errors } = await memberOf(group)
  const other = await join(group.peer(2), '/shop', { clock: group.clock })
  const events = await heard(app.channels('users'), 'ada')
  group.partition([1], [2, 3])
  await group.advance(15_000)
  for (const at of numbers(2)) await other.channels('users').publish('ada', at)
  const admin = await other.session()
  const batch = `${path}/${(await admin.children(path))[0]}/b0000000000`
  const { acl } = await admin.getAcl(batch)
  await admin.setAcl(batch, [{ scheme: 'world', id: 'anyone', permissions: 'a' }])
  group.heal()
  await group.until(() => errors.length > 0)
  await admin.setAcl(batch, acl)
  await group.advance(5_000)

  expect([errors[0], events]).toMatchObject([{ code: 'NO_AUTH' }, [0, 1]])
})
