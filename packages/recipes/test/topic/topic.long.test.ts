import { CoordinationError } from 'conclave'
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test, vi } from 'vitest'
import { maxSentBytes } from '../../src/topic/limits.ts'
import { memberOf } from '../members-of.ts'
import { messagesOf, numbers, take } from './events-of.ts'

describe('a topic', () => {
  test('gives all subscribers one order, with the offsets that the publishers got', async () => {
    await using group = await ensemble()
    const apps = await Promise.all(
      group.peers.map((peer) => join(peer, '/shop', { clock: group.clock })),
    )
    const topics = apps.map((app) => app.topic<[number, number]>('orders/eu'))
    const subscriptions = await Promise.all(topics.map((topic) => topic.subscribe()))
    const offsets: string[] = []
    await Promise.all(
      topics.map(async (topic, sender) => {
        for (const round of numbers(10)) {
          const calls = numbers(3).map((at) => topic.publish([sender, 3 * round + at]))
          offsets.push(...(await Promise.all(calls)))
        }
      }),
    )

    const [first = [], ...others] = await Promise.all(subscriptions.map((one) => take(one, 90)))
    expect(others).toEqual([first, first])
    expect(first.map(({ offset }) => offset)).toEqual(offsets.sort())
    const messages = first.flatMap((event) => (event.type === 'message' ? [event.message] : []))
    for (const sender of numbers(3)) {
      expect(messages.filter(([from]) => from === sender).map(([, at]) => at)).toEqual(numbers(30))
    }
  })

  test('puts the messages of one turn into one znode, and resumes after any of them', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const topic = app.topic<number>('orders')
    const offsets = await Promise.all(numbers(4).map((at) => topic.publish(at)))
    const live = await topic.subscribe()
    await topic.publish(4)

    expect(await (await app.session()).countDescendants(topic.path)).toBe(1 + 2)
    expect(live.offset).toBe(offsets[3])
    expect(await messagesOf(live, 1)).toEqual([4])
    expect(await messagesOf(await topic.subscribe({ since: 'oldest' }), 5)).toEqual(numbers(5))
    for (const [at, since] of offsets.entries()) {
      const resumed = await topic.subscribe({ since })
      expect(await messagesOf(resumed, 4 - at)).toEqual(numbers(5).slice(at + 1))
    }
  })

  test('passes bytes and dates, as they were at the call, and gives each subscriber a copy', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const topic = app.topic<{ at: Date; bytes: Uint8Array }>('files')
    const [one, other] = [await topic.subscribe(), await topic.subscribe()]
    const bytes = new Uint8Array(999_000).fill(7)
    const published = topic.publish({ at: new Date(5), bytes })
    bytes.fill(8)
    await published

    for (const subscription of [one, other]) {
      const [event] = await take(subscription, 1)
      if (event?.type !== 'message') throw new Error('no message')
      expect(event.message.at).toEqual(new Date(5))
      expect(Buffer.alloc(999_000, 7).equals(event.message.bytes)).toBe(true)
      event.message.bytes.fill(9)
    }
  })

  test('continues without a gap after a failover and in a new session', async () => {
    await using group = await ensemble()
    const leader = group.leader?.id ?? 0
    const peer = group.peer(leader === 1 ? 2 : 1)
    const app = await join(peer, '/shop', { clock: group.clock })
    const topic = app.topic<number>('orders')
    const subscription = await topic.subscribe()
    const calls = [topic.publish(0)]
    await group.advance(0.3)
    group.crash(leader)
    calls.push(topic.publish(1))
    await Promise.all(calls)
    const session = await app.session()
    calls.push(topic.publish(2))
    await group.expireSession(session)
    await Promise.all([...calls, topic.publish(3)])

    expect(await messagesOf(subscription, 4)).toEqual(numbers(4))
  })

  test('has a message once whose write arrives after it was looked for', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const app = await join(() => Promise.resolve(session), '/shop', { clock: group.clock })
    const topic = app.topic<string>('orders')
    await topic.publish('first')
    const delayed = session.txn()
    const arrive = delayed.commit.bind(delayed)
    const lost = new CoordinationError('RESULT_LOST', 'lost', { outcome: 'unknown' })
    delayed.commit = () => Promise.reject(lost)
    vi.spyOn(session, 'txn').mockReturnValueOnce(delayed)
    await topic.publish('once')
    await arrive().catch(() => undefined)
    await topic.publish('last')

    const subscription = await topic.subscribe({ since: 'oldest' })
    expect(await messagesOf(subscription, 3)).toEqual(['first', 'once', 'last'])
  })

  test('never sends a message that has timed out behind the batch of another topic', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const app = await join(() => Promise.resolve(session), '/shop', { clock: group.clock })
    const [files, orders] = [app.topic<Uint8Array>('files'), app.topic<string>('orders')]
    await Promise.all([files.publish(new Uint8Array(1)), orders.publish('first')])
    const slow = session.txn()
    const commit = slow.commit.bind(slow)
    const sent = new Promise<() => void>((onSent) => {
      slow.commit = () => new Promise<void>(onSent).then(() => commit())
    })
    vi.spyOn(session, 'txn').mockReturnValueOnce(slow)
    const large = files.publish(new Uint8Array(maxSentBytes))
    const arrive = await sent

    const late = orders.publish('late', { timeoutMs: 100 }).catch((error: unknown) => error)
    await group.advance(200)
    expect(await late).toMatchObject({ code: 'TIMEOUT', outcome: 'not-applied' })
    arrive()
    await large
    await orders.publish('last')
    const subscription = await orders.subscribe({ since: 'oldest' })
    expect(await messagesOf(subscription, 2)).toEqual(['first', 'last'])
  })

  test('gives a gap for a foreign offset, for a deleted topic and for a damaged batch', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const session = await app.session()
    const topic = app.topic<string>('orders')
    const since = await app.topic('other').publish('x')
    await topic.publish('a')
    const subscription = await topic.subscribe({ since })
    expect(await messagesOf(subscription, 2)).toEqual(['gap: unknown-offset', 'a'])

    await session.delete(topic.path, { recursive: true })
    await topic.publish('b')
    expect(await messagesOf(subscription, 2)).toEqual(['gap: unknown-offset', 'b'])

    const [segment] = await session.children(topic.path)
    await session.create(`${topic.path}/${segment}/b`, 'junk', { sequential: true })
    await topic.publish('c')
    expect(await messagesOf(subscription, 2)).toEqual(['gap: unreadable', 'c'])

    await session.delete(`${topic.path}/${segment}`, { recursive: true })
    await topic.publish('d')
    expect(await messagesOf(subscription, 2)).toEqual(['gap: unknown-offset', 'd'])
  })

  test('refuses bad input at the call, and continues', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const topic = app.topic('orders')
    const subscription = await topic.subscribe()
    const cycle: unknown[] = []
    cycle.push(cycle)

    await expect(topic.publish('x'.repeat(1_000_000))).rejects.toThrow(/limit is 1000000/)
    await expect(topic.publish(cycle)).rejects.toMatchObject({ code: 'BAD_ARGUMENT' })
    await expect(topic.publish({ run() {} })).rejects.toThrow(/function/)
    await expect(topic.publish(1, { timeoutMs: -1 })).rejects.toThrow(/timeoutMs/)
    await expect(topic.publish(1, { signal: AbortSignal.abort() })).rejects.toMatchObject({
      code: 'ABORTED',
      outcome: 'not-applied',
    })
    await expect(topic.subscribe({ since: '17' })).rejects.toThrow(/since.*offset of a message/)
    expect(() => app.topic('')).toThrow(/name/)
    expect(() => app.topic('ä'.repeat(101))).toThrow(/202 bytes, and the limit is 200/)
    expect(() => app.topic('a', { maxBytes: 5 })).toThrow(/maxBytes/)
    expect(() => app.topic('a', { maxAge: 5_000 } as never)).toThrow(/maxAge/)
    await topic.publish('fine')
    expect(await messagesOf(subscription, 1)).toEqual(['fine'])
  })

  test('refuses what a publisher that does not await has too much, and keeps the order of the rest', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const topic = app.topic<[number, Uint8Array]>('flood', { maxBytes: 64_000_000 })
    const subscription = await topic.subscribe()
    const ballast = new Uint8Array(900_000)
    const calls = numbers(40).map((at) => topic.publish([at, ballast]))
    let doneCount = 0
    for (const call of calls) call.then(() => (doneCount += 1)).catch(() => undefined)
    const doneBeforeLock = await app.lock('stock', () => doneCount)

    const results = await Promise.allSettled(calls)
    const refused = results.flatMap((one): unknown[] =>
      one.status === 'rejected' ? [one.reason] : [],
    )
    expect(refused).toMatchObject(numbers(3).map(() => ({ code: 'BUSY', outcome: 'not-applied' })))
    expect(doneBeforeLock).toBeLessThan(5)
    const messages = (await messagesOf(subscription, 37)) as [number][]
    expect(messages.map(([at]) => at)).toEqual(numbers(37))
  })

  test('fails in bounded time without a quorum, and says which message may still come', async () => {
    await using group = await ensemble()
    const { app } = await memberOf(group)
    const topic = app.topic<string>('orders')
    const subscription = await topic.subscribe()
    await topic.publish('before')
    group.partition([1], [2, 3])
    const beganMs = group.nowMs
    const sent = topic.publish('sent')
    await group.advance(10)
    const calls = [sent, topic.publish('queued'), topic.publish('hasty', { timeoutMs: 50 })]

    const message = expect.stringContaining('no quorum') as unknown
    expect(await Promise.allSettled([...calls, topic.subscribe()])).toMatchObject(
      ['unknown', 'not-applied', 'not-applied', 'not-applied'].map((outcome) => ({
        reason: { code: 'TIMEOUT', waitedFor: 'quorum', message, outcome },
      })),
    )
    expect(group.nowMs - beganMs).toBeLessThan(11_000)
    group.heal()
    await topic.publish('after')
    expect(await messagesOf(subscription, 2)).toEqual(['before', 'after'])
  })

  test('reports nothing when a test closes its ensemble before the app', async () => {
    const group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    await app.topic('orders').subscribe()
    await app.topic('orders').publish(1)
    await group.close()
    await app.close()

    expect(errors).toEqual([])
  })

  test('ends a loop with its signal or its app, and close() sends what was published before', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app, errors }, other] = [await memberOf(group), await memberOf(group)]
    const topic = app.topic<number>('orders')
    const stopping = new AbortController()
    const stopped = take(await topic.subscribe({ signal: stopping.signal }), 1)
    stopping.abort()
    expect(await stopped).toEqual([])
    await group.advance(10)
    expect(app.health().works.map(({ name }) => name)).toEqual(['topics'])

    const closed = take(await topic.subscribe(), 9)
    const remote = await other.app.topic('orders').subscribe()
    for (const at of numbers(3)) void topic.publish(at)
    await app.close()
    expect(await closed).toEqual([])
    expect(await messagesOf(remote, 3)).toEqual(numbers(3))
    await expect(topic.publish(3)).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
    await expect(topic.subscribe()).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
    expect(errors).toEqual([])
  })
})
