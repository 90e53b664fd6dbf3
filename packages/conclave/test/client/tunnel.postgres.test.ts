/** Replicas and clients that reach only their database, with both kinds of TLS. */
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { startPostgres } from '../../../../test/support/postgres/postgres-server.ts'
import { freePorts } from '../../../../test/support/processes/free-ports.ts'
import { connectToService, Election, join, Partitioner, Schedule } from '../../src/recipes.ts'
import { newOwner, urlOf } from '../archive/postgres/databases.ts'
import { authority, certificate } from '../certificates.ts'

const server = await startPostgres()
afterAll(() => server.close())
const secret = 'c3'.repeat(32)
const tls = { ...certificate('server'), ca: authority, servername: 'localhost' }
const quiet = { closeOnSignals: false, onError: () => undefined, onWait: () => undefined }

async function newService(protection: object = { secret }) {
  const url = `${urlOf(server, await newOwner(server))}?sslmode=disable`
  const atSite = (site: string): string => (site === '' ? url : `${url}&conclave.site=${site}`)
  /** Nothing listens at the address of the replica, until `openPort` is called. */
  const addReplica = async (site = 'shop', options = {}) => {
    const [port = 0, published = 0] = await freePorts(2)
    const dir = mkdtempSync(joinPath(tmpdir(), 'tunnel-'))
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
    const ensemble = `${atSite(site)}&conclave.address=127.0.0.1:${published}`
    const listen = { host: '127.0.0.1', port }
    const source = { ...protection, ensemble, dir, listen, thread: 'inline' } as const
    const app = await join(source, '/shop', { ...quiet, ...options })
    onTestFinished(() => app.close())
    const routes = () => app.peer.status().peer?.peers.flatMap(({ route }) => route ?? [])
    return { app, routes, openPort: () => forward(published, port) }
  }
  const addClient = async (site = '', options = {}) => {
    const source = { ...protection, ensemble: atSite(site), replica: false }
    const app = await join(source, '/shop', { ...quiet, ...options })
    onTestFinished(() => app.close())
    return app
  }
  return { addReplica, addClient, url }
}

async function forward(from: number, to: number): Promise<void> {
  const proxy = createServer((near) => {
    const far = connect(to, '127.0.0.1').on('error', () => near.destroy())
    near.on('error', () => far.destroy())
    near.pipe(far).pipe(near)
  })
  await once(proxy.listen(from, '127.0.0.1'), 'listening')
  onTestFinished(() => void proxy.close())
}

/** Returns the first reason of a wait that matches, and ends the wait. */
async function reasonOf(start: (options: object) => Promise<unknown>, wanted: RegExp) {
  const waiting = new AbortController()
  let found = ''
  const onWait = (...report: unknown[]): void => {
    found = JSON.stringify(report)
    if (wanted.test(found)) waiting.abort()
  }
  await start({ onWait, signal: waiting.signal }).catch(() => undefined)
  return found
}

test.each([
  ['a secret', { secret }],
  ['the option tls', { tls }],
])('with %s, all talk through the database until the ports open', async (_, protection) => {
  const { addReplica, addClient } = await newService(protection)
  const replicas = [await addReplica(), await addReplica()]
  const client = await addClient()
  const heard = vi.fn<(message: unknown) => void>()
  for (const { app } of replicas)
    await app.channels('chat', { direct: true }).subscribe('room', (one) => heard(one))

  expect(await client.counter('orders').add(1)).toBe(1)
  await client.channels('chat', { direct: true }).publish('room', 'hello')
  await expect.poll(() => heard.mock.calls).toEqual([['hello'], ['hello']])
  const routes = (): unknown[] => [...replicas.map((one) => one.routes()), client.health().route]
  expect(routes()).toEqual([['database'], ['database'], 'database'])

  for (const { openPort } of replicas) await openPort()
  await expect.poll(routes).toEqual([['direct'], ['direct'], 'direct'])
  expect(await client.counter('orders').add(1)).toBe(2)
})

test('a client of another site takes no work through the database', async () => {
  const { addReplica, addClient } = await newService()
  const { app } = await addReplica()
  const guest = await addClient()
  const run = (): Promise<void> => Promise.resolve()

  for (const takeWork of [
    () => guest.queue('mails').work(run),
    () => guest.schedule('report', '0 3 * * *', run),
    () => guest.schedules('reports', run),
    () => guest.lead('importer', run),
    () => guest.partitions('shards', { count: 2 }, run),
  ])
    expect(takeWork).toThrow(/is refused, .* add conclave.site=shop to its URL/)
  await guest.queue('mails').add('a')

  ;(await addClient('shop')).queue<number, number>('sums').work(({ data }) => data + 1)
  expect(await app.queue('sums').run(1)).toBe(2)
})

test('a plain session of another site takes no work either, nor does an app on it', async () => {
  const { addReplica, url } = await newService()
  await addReplica()
  const open = () => connectToService({ ensemble: url, secret })
  await using session = await open()
  await using app = await join(open, '/shop', { onError: () => undefined })
  const [run, signal] = [(): Promise<void> => Promise.resolve(), AbortSignal.timeout(5_000)]
  const refusal = /is refused, .* add conclave.site=shop to its URL/

  expect(() => app.queue('mails').work(run)).toThrow(refusal)
  await expect(new Election(session, '/a').campaign()).rejects.toThrow(refusal)
  await expect(new Schedule(session, '/b', '@daily').run(run, signal)).rejects.toThrow(refusal)
  await expect(new Partitioner(session, '/c', { count: 1 }).run(run, signal)).rejects.toThrow(
    refusal,
  )
  expect(await app.counter('orders').add(1)).toBe(1)
})

test('a client without a secret is told that the route through the database needs one', async () => {
  const { addReplica, url } = await newService()
  await addReplica()
  const wanted = /has no secret, so it cannot connect through the database/

  const start = (options: object) => join({ ensemble: url, replica: false }, '/shop', options)

  expect(await reasonOf(start, wanted)).toMatch(wanted)
})

test('U24: a stopped service is started by no laptop and no preview, and by another site only if it declares the move', async () => {
  const { addReplica } = await newService()
  const { app } = await addReplica()
  await app.counter('orders').add(1)
  await app.close()
  const [ofLaptop, ofPreview] = [/does not start that service.*site=shop/, /is the preview/]

  expect(await reasonOf((options) => addReplica('', options), ofLaptop)).toMatch(ofLaptop)
  vi.stubEnv('HEROKU_PR_NUMBER', '7')
  const reason = await reasonOf((options) => addReplica('shop', options), ofPreview)
  vi.unstubAllEnvs()

  expect(reason).toMatch(ofPreview)
  const ofOtherSite = /add conclave.movedToSite=elsewhere to/
  expect(await reasonOf((options) => addReplica('elsewhere', options), ofOtherSite)).toMatch(
    ofOtherSite,
  )
  const moved = await addReplica('elsewhere&conclave.movedToSite=elsewhere')
  expect(await moved.app.counter('orders').add(1)).toBe(2)
})

test('U25: the client of a preview waits, although the port is open', async () => {
  const { addReplica, addClient } = await newService()
  await (await addReplica()).openPort()
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('IS_PULL_REQUEST', 'true')

  expect(await reasonOf((options) => addClient('shop', options), /preview/)).toMatch(
    'is the preview',
  )
})

test('a client that takes work before it connects is not admitted, and says why', async () => {
  const { addReplica, addClient } = await newService()
  await addReplica()
  const reports: string[] = []
  const onWait = (...report: unknown[]): void => void reports.push(JSON.stringify(report))
  const client = await addClient('', { waitForSession: false, onWait })
  const lead = vi.fn<() => void>()

  client.lead('importer', lead)

  const failure = () => client.ready({ timeoutMs: 500 }).then(String, String)
  await expect.poll(async () => (await failure()) + reports.join()).toMatch('conclave.site=shop')
  expect([lead.mock.calls, client.health().route]).toEqual([[], undefined])
})

test.each([
  ['another site', 'laptop', /at the site laptop.*add conclave.site=shop/],
  ['no site', '', /runs on no known platform.*add conclave.site=shop/],
])('a replica of %s waits, and names the setting', async (_, site, wanted) => {
  const { addReplica } = await newService()
  const { app } = await addReplica()

  expect(await reasonOf((options) => addReplica(site, options), wanted)).toMatch(wanted)
  expect(app.peer.status().peer?.members).toHaveLength(1)
})
