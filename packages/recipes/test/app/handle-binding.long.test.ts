/** The code that follows `acquire` writes only in the session that has the lock, until it releases that. */
import { once } from 'node:events'
import { Agent, createServer, get, type IncomingMessage } from 'node:http'
import { connect, createServer as createHttp2Server } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import type { AcquireCall, App, HeldLock } from 'conclave/recipes'
import { KeyvConclave } from '@conclave/adapters/keyv'
import { expressRateLimitStore, fastifySessionStore } from '@conclave/adapters/stores'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { memberOf } from '../members-of.ts'

const write = (app: App): Promise<unknown> =>
  app
    .map('invoices')
    .set('last', 1)
    .then(
      () => 'written',
      (error: unknown) => (error as { code: string }).code,
    )

async function expire(group: TestEnsemble, app: App): Promise<void> {
  await group.expireSession(await app.session())
  await app.ready()
}

/** Serves each request with `answer`. Returns a client that keeps one connection. */
async function serve(answer: (url: string) => Promise<unknown>) {
  const server = createServer((request, response) => {
    void answer(request.url!).then((result) => response.end(String(result)))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  onTestFinished(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  return async (path: string): Promise<string> => {
    const answers = await once(get({ host: '127.0.0.1', port, path, agent }), 'response')
    return text(answers[0] as IncomingMessage)
  }
}

test('a write after the loss is refused until the release', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const held = await app.acquire('a')
  expect(await write(app)).toBe('written')
  await expire(group, app)

  await expect(app.map('invoices').set('last', 2)).rejects.toThrow(
    /the code that has acquired lock a can no longer write.*call release\(\)/,
  )
  await held.release()
  expect(await write(app)).toBe('written')
})

test('a write after forceRelease is refused', async () => {
  await using group = await ensemble({ peers: 1 })
  const [{ app }, other] = [await memberOf(group), await memberOf(group)]
  const held = await app.tryAcquire('a')
  await other.app.forceRelease('a')
  await group.until(() => held!.signal.aborted)

  expect(await write(app)).toBe('ABORTED')
  await held!.release()
})

test('a revoked handle does not bind a call that began beside it, under another lock', async () => {
  await using group = await ensemble({ peers: 1 })
  const [{ app }, other] = [await memberOf(group), await memberOf(group)]
  const [revoked, kept] = await Promise.all([app.acquire('a'), app.acquire('b')])
  await other.app.forceRelease('a')
  await group.until(() => revoked.signal.aborted)

  expect(await write(app)).toBe('written')
  await Promise.all([revoked.release(), kept.release()])
})

test('the binding ends with ttlMs, and with another acquire of the lock', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  await app.acquire('a', { ttlMs: 60_000 })
  await expire(group, app)
  expect(await write(app)).toBe('SESSION_EXPIRED')
  await group.clock.sleep(60_000)
  expect(await write(app)).toBe('written')

  await app.acquire('b')
  await expire(group, app)
  const again = await app.acquire('b')
  expect(await write(app)).toBe('written')
  await again.release()
})

test('a server that starts under a lock accepts requests outside it', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  await app.acquire('a')
  const ask = await serve(() => write(app))
  await expire(group, app)

  expect(await ask('/')).toBe('written')
})

test('a request is not bound by the previous one on its connection', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const ask = await serve((url) => (url === '/take' ? app.acquire('a').then(() => 1) : write(app)))
  await ask('/take')
  await expire(group, app)

  expect(await ask('/write')).toBe('written')
})

describe('a handle from a helper, whose holder the async context does not show', () => {
  /** Returns the handle to code outside its scope. */
  async function acquire(app: App, call?: AcquireCall): Promise<HeldLock> {
    await Promise.resolve()
    return app.acquire('a', call)
  }

  test.each<[string, (app: App) => Promise<unknown>]>([
    ['a map', (app) => app.map('m').set('a', 1)],
    ['a counter', (app) => app.counter('c').add()],
    ['a value', async (app) => (await app.value('v', { initial: 0 })).update(() => 1)],
    ['a topic', (app) => app.topic('t').publish(1)],
    ['a queue', (app) => app.queue('q').add(1)],
    ['the session', (app) => app.session()],
  ])('refuses the writes of %s from its loss until its release', async (_, act) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const held = await acquire(app)
    await act(app)
    await expire(group, app)

    await expect(act(app)).rejects.toMatchObject({
      code: 'SESSION_EXPIRED',
      message: expect.stringMatching(/this process has lost lock a.*call release\(\)/) as string,
    })
    await held.release()
    await act(app)
  })

  test('cancels a write that began before the process knew of the loss', async () => {
    await using group = await ensemble({ peers: 3 })
    const [{ app }, other] = [await memberOf(group), await group.peer(2).session()]
    await acquire(app)
    group.partition([1], [2, 3])
    const added = app.counter('c').add().catch(String)
    await group.advance(20_000)
    group.heal()

    expect(await added).toMatch(/this process has lost lock a/)
    await group.advance(5_000)
    expect(await other.exists('/shop/counters/c', { read: 'linearizable' })).toBeUndefined()
  })

  test('refuses writes after forceRelease, and after abandonAfterMs', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    const revoked = await acquire(app)
    await other.app.forceRelease('a')
    await group.until(() => revoked.signal.aborted)
    expect(await write(app)).toBe('ABORTED')
    await revoked.release()

    await acquire(app, { maxRunMs: 100, abandonAfterMs: 100 })
    await other.app.lock('a', () => undefined)
    expect(await write(app)).toBe('ABORTED')
  })

  test('stops no service for more than 30 s if it is forgotten', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    await acquire(app)
    await expire(group, app)
    await group.advance(29_000)
    expect(await write(app)).toBe('SESSION_EXPIRED')
    await group.advance(1_000)
    expect(await write(app)).toBe('written')
  })

  test('refuses nothing after its ttlMs, or after a suspension that its session has survived', async () => {
    await using group = await ensemble({ peers: 3 })
    const { app } = await memberOf(group)
    const expiring = await acquire(app, { ttlMs: 100 })
    await group.until(() => expiring.signal.aborted)
    await expire(group, app)
    expect(await write(app)).toBe('written')

    const suspended = await acquire(app)
    group.partition([1], [2], [3])
    await group.until(() => suspended.signal.aborted)
    group.heal()
    await app.ready()
    expect(await write(app)).toBe('written')
  })

  test('leaves other owners, the workers of queues and the stores alone', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const jobs: unknown[] = []
    await app.queue('q').add(1, { delayMs: 2_000 })
    app.queue('q').work(async () => void jobs.push(await write(app)))
    await acquire(app)
    await expire(group, app)
    const untilMs = group.clock.now() + 30_000

    expect(await app.lock('b', () => write(app))).toBe('written')
    await group.until(() => jobs.length > 0)
    expect(jobs).toEqual(['written'])
    for (const direct of [true, false])
      await new KeyvConclave(app, `cache ${direct}`, { direct }).set('a', 'b')
    const sessions = fastifySessionStore(app, 'sessions')
    await promisify(sessions.set.bind(sessions))('a', { cookie: {} })
    const limits = expressRateLimitStore(app, 'api', { exact: true })
    limits.init({ windowMs: 1_000, limit: 1 })
    expect(await limits.increment('a')).toMatchObject({ totalHits: 1 })
    expect([group.clock.now() < untilMs, await write(app)]).toEqual([true, 'SESSION_EXPIRED'])
    expect(errors.map(String)).toEqual([expect.stringContaining('lock a was lost')])
  })

  test('refuses a request that was accepted before the loss, and no later one', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const ask = await serve(async (url) => {
      if (url === '/holder') await acquire(app).then(() => expire(group, app))
      return write(app)
    })

    expect([await ask('/holder'), await ask('/later')]).toEqual(['SESSION_EXPIRED', 'written'])
    await app.ready()
    expect(await ask('/holder')).toBe('SESSION_EXPIRED')
  })

  test('lets a later request write in the listeners of its body', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const server = createServer((request, response) => {
      request.resume().on('end', () => void write(app).then((result) => response.end(result)))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => server.close().closeAllConnections())
    await acquire(app)
    await expire(group, app)
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const answer = await fetch(url, { method: 'POST', body: 'an order' })

    expect([await answer.text(), await write(app)]).toEqual(['written', 'SESSION_EXPIRED'])
  })

  test('lets a later request over HTTP/2 write, on an earlier connection', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const server = createHttp2Server((_, response) => {
      void write(app).then((result) => response.end(String(result)))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    onTestFinished(() => client.close(() => server.close()))
    expect(await text(client.request())).toBe('written')
    await acquire(app)
    await expire(group, app)

    expect([await text(client.request()), await write(app)]).toEqual(['written', 'SESSION_EXPIRED'])
  })
})
