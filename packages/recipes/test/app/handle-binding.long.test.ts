/** The code that follows `acquire` writes only in the session that has the lock, until it releases that. */
import { once } from 'node:events'
import { Agent, createServer, get, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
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
