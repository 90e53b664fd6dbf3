/** Two replicas whose database stops, or does not answer: what fails, what says so, and what continues. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { CoordinationError } from 'conclave'
import { httpHandler } from 'conclave/http'
import { join } from 'conclave/recipes'
import { Client } from 'pg'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { openReplica, patience, secret, warningsOf } from '../../discovery/replicas.ts'
import { temporaryFolder } from '../../workspace.ts'

const server = await startPostgres()
afterAll(() => server.close())
const label = `127.0.0.1:${server.port}/postgres`

async function replica(ensemble: string, thread: 'worker' | 'inline') {
  const options = { ensemble, secret, listen: { host: '127.0.0.1' }, thread, timing: {} }
  const peer = await openReplica({ ...options, dir: await temporaryFolder() })
  const app = await join(peer, '/shop', { onError: () => undefined })
  const http = createServer(httpHandler(peer)).listen(0, '127.0.0.1')
  onTestFinished(async () => {
    http.close().closeAllConnections()
    await app.close({ timeoutMs: 1_000 }).catch(() => undefined)
  })
  await once(http, 'listening')
  const get = (path: string) =>
    fetch(`http://127.0.0.1:${(http.address() as AddressInfo).port}${path}`)
  return {
    peer,
    get,
    session: await peer.session(),
    prices: app.map<number>('prices'),
    edits: app.channels<string>('edits', { direct: true }),
    limiter: app.limiter('search', { limit: 100, perMs: 60_000, exact: false }),
    failing: async () =>
      /^conclave_backup_failing\S* (\d)/m.exec(await (await get('/metrics')).text())?.[1],
  }
}

const failureOf = (call: Promise<unknown>) =>
  call.then(
    () => expect.unreachable('the call has succeeded'),
    (error: unknown) => error as CoordinationError,
  )

async function stop(): Promise<() => Promise<void>> {
  await server.stop('SIGQUIT')
  return () => server.start()
}

async function lock(): Promise<() => Promise<void>> {
  const client = new Client(server.address)
  await client.connect()
  await client.query('BEGIN; LOCK TABLE conclave.objects')
  return () => client.end()
}

test.each([
  ['has stopped', stop],
  ['does not answer', lock],
])('while the database %s, every replica says so, and afterwards continues', async (_, begin) => {
  const url = `${server.address}?conclave.prefix=${begin.name}`
  const both = [await replica(url, 'worker'), await replica(url, 'inline')] as const
  const [first, second] = both
  const heard: string[] = []
  await second.edits.subscribe('doc', (text) => void heard.push(text))
  for (const { prices, limiter, edits } of both)
    await Promise.all([
      prices.set('tea', 3, { timeoutMs: patience.timeout }),
      limiter.ready(),
      edits.subscriberCount('doc'),
    ])
  await expect.poll(() => first.peer.status().failuresTolerated, patience).toBe(1)
  const [failed, resumed] = [warningsOf('CONCLAVE_BACKUP_FAILED'), warningsOf('CONCLAVE_RESUMED')]
  const paused = warningsOf('CONCLAVE_PAUSED')
  const restore = await begin()
  let ending: Promise<void> | undefined
  const end = () => (ending ??= restore())
  onTestFinished(end)

  const writes = both.flatMap(({ prices, session }, at) => [
    prices.set('tea', 4),
    session.create(`/late-${at}`, '', { timeoutMs: 4_000 }),
  ])
  for (const error of await Promise.all(writes.map(failureOf))) {
    expect(error.code).toBe('TIMEOUT')
    // A map may still wait for the leader's time, and has then sent nothing.
    if (error.path?.startsWith('/late') === true) expect(error.outcome).toBe('unknown')
    expect(error.message).toContain(label)
  }
  await expect.poll(() => failed.filter((one) => one.includes(label)), patience).toHaveLength(2)

  // Beyond the lease, no replica can know that its data is the latest.
  await expect.poll(() => both.some(({ peer }) => !peer.status().ready), patience).toBe(true)
  for (const { peer, prices, limiter, get, failing } of both) {
    await expect.poll(() => peer.status().backup?.failure, patience).toContain(label)
    await expect.poll(failing, patience).toBe('1')
    expect((await get('/readyz')).status).toBe(200)
    expect(await prices.get('tea', { read: 'local' })).toBe(3)
    expect((await limiter.take('ada')).isAllowed).toBe(true)
  }
  await first.edits.publish('doc', 'hello')
  await expect.poll(() => heard, patience).toEqual(['hello'])

  // The calls that wait are bounded.
  const data = new Uint8Array(256 * 1024)
  const flood = Array.from({ length: 1_000 }, (_, at) =>
    failureOf(second.session.create(`/flood-${at}`, data, { timeoutMs: 1_000 })),
  )
  const codes = (await Promise.all(flood)).map(({ code }) => code)
  expect(new Set(codes)).toEqual(new Set(['TIMEOUT', 'BUSY']))

  await end()
  for (const { peer, prices, failing } of both) {
    await expect.poll(() => prices.set('tea', 5).then(() => 'set', String), patience).toBe('set')
    await expect.poll(failing, patience).toBe('0')
    expect(peer.status().backup).toMatchObject({ commitsWait: true, failure: undefined })
  }
  // On a slow machine the flood can also cost a replica its link. It then reports that pause, and one end for both.
  const outageEndCount = () => resumed.filter((one) => one.includes(label)).length
  const pauseEndCount = () => Math.min(paused.length, resumed.length - outageEndCount())
  await expect.poll(() => outageEndCount() + pauseEndCount(), patience).toBeGreaterThanOrEqual(2)
  expect(outageEndCount()).toBeLessThanOrEqual(2)
})
