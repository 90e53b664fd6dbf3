/** `app.durable` and its endings. */
import type { Session } from 'conclave'
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ending, service, unsaved } from './service.ts'

test('a durable write survives the loss of all replicas, and a plain one does not', async () => {
  const { app, loseAll } = await service()
  expect(await app.durable(() => app.counter('invoices').add())).toBe(1)
  expect(await app.counter('invoices').add()).toBe(2)
  await loseAll()

  expect(await app.counter('invoices').add()).toBe(2)
})

test('saved() covers a write that is still in flight', async () => {
  const { app, loseAll } = await service()
  const session = await app.session()
  await session.saved()
  await Promise.all([session.create('/a'), session.saved()])
  await loseAll()

  expect(await (await app.session()).exists('/a')).toBeDefined()
})

test('a thousand callers share their uploads', async () => {
  const { app, bucket } = await service()
  bucket.swapCount = 0
  await Promise.all(Array.from({ length: 1_000 }, () => app.durable(() => app.counter('n').add())))

  expect(bucket.swapCount).toBeLessThanOrEqual(3)
})

test('durable never confirms a lost write in the next session', async () => {
  const { app, loseAll } = await service()
  const call = app.durable(async () => {
    await app.counter('n').add()
    await loseAll()
    await app.ready()
  })

  await expect(call).rejects.toMatchObject({ outcome: 'unknown' })
})

/** Cuts off the peer of an app, until its session is suspended. */
async function suspended() {
  const { group } = await service()
  const peer = group.peers.find(({ role }) => role === 'follower')!
  const app = await join(() => peer.session(), '/shop', { clock: group.clock, onError: () => {} })
  onTestFinished(() => app.close())
  await app.map('links').set('token', 'ada')
  const session = await app.session()
  const others = group.peers.filter((one) => one !== peer).map(({ id }) => id)
  group.partition([peer.id], others)
  await group.until(() => session.state === 'suspended')
  return { group, app, session }
}

test.each(['durable', 'once'])(
  'work of %s that is called in a lapsed session runs once, in the next session',
  async (kind) => {
    const { group, app, session } = await suspended()
    const take = vi.fn(() => app.map('links').take('token', { timeoutMs: 120_000 }))
    const call = kind === 'once' ? app.once('login', take, { durable: true }) : app.durable(take)
    await group.advance(12_000)
    group.heal()

    expect([await call, session.state, take.mock.calls.length]).toEqual(['ada', 'expired', 1])
  },
)

test('a call in a suspended session times out before its function, or runs when the session is back', async () => {
  const { group, app, session } = await suspended()
  const fn = vi.fn(() => 'done')
  await expect(app.durable(fn, { timeoutMs: 10 })).rejects.toMatchObject({
    code: 'TIMEOUT',
    outcome: 'not-applied',
  })
  expect(fn).not.toHaveBeenCalled()

  const call = app.durable(fn)
  group.heal()

  expect([await call, session.state]).toEqual(['done', 'connected'])
})

test('a call that lacks the option durable refuses it, and writes nothing', async () => {
  const { app } = await service()
  const counter = app.counter('n')

  await expect(counter.add(1, { durable: true } as never)).rejects.toThrow('app.durable(')
  expect(await counter.get()).toBe(0)
})

test('the end of the session rejects a waiting call', async () => {
  const { app, group, bucket } = await service()
  bucket.isDown = true
  const call = ending(app.durable(() => app.counter('n').add()))
  await group.expireSession(await app.session())

  expect(await call).toMatchObject({ code: 'SESSION_EXPIRED', outcome: 'unknown' })
})

test('a timeout names the bucket and its failure, and undoes nothing', async () => {
  const { app, bucket } = await service()
  bucket.isDown = true
  const add = (timeoutMs: number) =>
    ending(app.durable(() => app.counter('n').add(), { timeoutMs }))
  const [early, late] = [await add(20), await add(8_000)]

  expect([early, late]).toMatchObject([unsaved, unsaved])
  expect(String(early)).toContain('file:///memory')
  expect(String(late)).toContain('out of order')
  expect(await app.counter('n').add()).toBe(3)
})

test('long waits are reported once, and end when the bucket is back', async () => {
  const { app, group, bucket, errors } = await service()
  bucket.isDown = true
  const calls = Promise.all([1, 2].map(() => app.durable(() => app.counter('n').add())))
  await group.advance(15_000)
  const saves = group.peers.map(({ id }) => group.inside(id).started.driver.saves)
  expect(errors).toEqual([expect.stringContaining('out of order')])
  expect(Math.max(...saves.map(({ waitingMs }) => waitingMs))).toBeGreaterThan(14_000)
  bucket.isDown = false

  expect(await calls).toEqual([1, 2])
  expect(saves.map(({ waitingMs }) => waitingMs)).toEqual([0, 0, 0])
})

test('an abort is not applied before the function, and unknown after it', async () => {
  const { app } = await service()
  const controller = new AbortController()
  const call = () => ending(app.durable(() => controller.abort(), { signal: controller.signal }))

  expect(await call()).toMatchObject({ code: 'ABORTED', outcome: 'unknown' })
  expect(await call()).toMatchObject({ code: 'ABORTED', outcome: 'not-applied' })
})

test('an error of the function does not wait for the bucket', async () => {
  const { app, bucket } = await service()
  bucket.isDown = true
  const fail = () =>
    app
      .counter('n')
      .add()
      .then(() => Promise.reject(new Error('declined')))

  await expect(app.durable(fail)).rejects.toThrow('declined')
})

test('calls nest, also in a lock, and timeoutMs does not limit the function', async () => {
  const { app, group } = await service()
  const slow = () => group.advance(5_000).then(() => app.durable(() => app.counter('n').add()))

  expect(
    await app.lock('a', (held) => app.durable(() => app.durable(slow, { timeoutMs: 3_000 }), held)),
  ).toBe(1)
})

test.each([
  [false, 1],
  [true, expect.objectContaining({ code: 'SESSION_CLOSED', outcome: 'unknown' })],
])(
  'close() gives a waiting call the time of other writes (bucket down: %s)',
  async (isDown, expected) => {
    const { app, group, bucket } = await service()
    bucket.isDown = isDown
    const call = ending(app.durable(() => app.counter('n').add()))
    await group.advance(20)
    await app.close()

    expect(await call).toEqual(expected)
  },
)

test('without a bucket nothing waits, even beside a leftover marker', async () => {
  await using group = await ensemble()
  await using app = await join(group.peer(1), '/shop', { clock: group.clock })
  await (await app.session()).create('/zookeeper/backup')

  expect(await app.durable(() => 1, { timeoutMs: 50 })).toBe(1)
  expect(await app.once('a', () => 2, { durable: true, timeoutMs: 500 })).toBe(2)
})

test('a session without saved() refuses durable work, and does all other work', async () => {
  await using group = await ensemble()
  const open = async (): Promise<Session> =>
    Object.defineProperty(await group.peer(1).session(), 'saved', { value: undefined })
  await using app = await join(open, '/shop', { clock: group.clock })
  const refusal = { code: 'UNIMPLEMENTED', outcome: 'not-applied' }

  await expect(app.durable(() => 1)).rejects.toMatchObject(refusal)
  await expect(app.once('a', () => 1, { durable: true })).rejects.toMatchObject(refusal)
  expect(await app.once('a', () => 2)).toBe(2)
})
