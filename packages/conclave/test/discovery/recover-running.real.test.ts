/** A running peer gets another store, by `recover` or because its ensemble was replaced: it opens again in place, and its application continues. */
import { mkdtempSync } from 'node:fs'
import { cp, mkdir, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { pathToFileURL } from 'node:url'
import { machineClock } from '@conclave/runtime'
import { setStoreAside, StoppedStore } from '@conclave/storage'
import { share, type EnsembleDiscovery, type Peer } from 'conclave'
import { readDirectory, recover } from 'conclave/backup'
import { join } from 'conclave/recipes'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { inspected, readingsOf } from '../../src/peer/monitoring/inspection.ts'
import { openPeer, temporaryFolder, thread, timing } from '../workspace.ts'
import { atOnce, openReplica, patience, Replicas, textAt, warningsOf } from './replicas.ts'
import type { Replica } from './replicas.ts'

/** Returns the last of three replicas, which has `/a`. `before` runs while there is a quorum. */
async function survivorOf(
  replicas: Replicas,
  before: (survivor: Replica) => Promise<void>,
): Promise<Replica> {
  const [survivor, ...lost] = await replicas.add(3)
  await (await survivor!.peer.session()).create('/a', 'kept')
  await before(survivor!)
  await Promise.all(lost.map((replica) => replicas.remove(replica, atOnce)))
  await leaderless(survivor!.peer)
  return survivor!
}

const template = mkdtempSync(joinPath(tmpdir(), 'conclave-survivor-'))
let filled: Promise<void> | undefined
afterAll(() => rm(template, { recursive: true }))

/** Returns a survivor that never had a leader in this process. Its ensemble is formed only once for all tests. */
async function loneSurvivor(
  where: 'worker' | 'inline',
  replicas = new Replicas(),
  settings: Partial<EnsembleDiscovery> = {},
  index = 0,
): Promise<Replica> {
  await (filled ??= fillTemplate())
  const options = { ...(await replicas.next(settings)), thread: where }
  await cp(joinPath(template, String(index)), options.dir, { recursive: true })
  return { options, peer: await openReplica(options) }
}

async function fillTemplate(): Promise<void> {
  const all = await new Replicas().add(3)
  await (await all[0]!.peer.session()).create('/a', 'kept')
  await Promise.all(all.map(({ peer }) => peer.close(atOnce)))
  for (const [index, { options }] of all.entries()) {
    await cp(options.dir, joinPath(template, String(index)), { recursive: true })
  }
}

function leaderless(peer: Peer): Promise<void> {
  return vi.waitFor(() => expect(peer.status().leader).toBeUndefined(), patience)
}

test('a running survivor is recovered: its app, its waiting calls and its listeners continue', async () => {
  const replicas = new Replicas()
  const warnings = warningsOf('CONCLAVE_RESTARTED')
  const tokens: bigint[] = []
  const { peer, options } = await survivorOf(replicas, async (survivor) => {
    const app = await join(survivor.peer, '/shop', { onError: () => undefined })
    onTestFinished(() => app.close({ timeoutMs: 100 }).catch(() => undefined))
    app.lead('poller', ({ token, signal }) => {
      tokens.push(token)
      return new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()))
    })
    await vi.waitFor(() => expect(tokens).toHaveLength(1), patience)
  })
  const former = peer.status()
  const events: string[] = []
  peer.on('role', (role) => events.push(role)).on('ready', () => events.push('ready'))
  peer.on('failed', () => events.push('failed'))
  const waiting = Promise.all([peer.session({ timeoutMs: 60_000 }), peer.ready()])

  const recovered = await recover({ dir: options.dir })
  const health = await inspected(peer).inspect({ about: 'health' })

  const [session] = await waiting
  expect(await session.exists('/a')).toBeDefined()
  expect(health).toMatchObject({ isReady: true, hasFailed: false })
  expect(recovered).toMatchObject({ formerEnsembleId: former.ensembleId, wasRunning: true })
  expect(await readDirectory(recovered.keptIn)).toMatchObject({ ensembleId: former.ensembleId })
  await vi.waitFor(() => expect(tokens).toHaveLength(2), patience)
  expect(tokens[1]).toBeGreaterThan(tokens[0]! + 1_000n * 2n ** 32n)
  expect(new Set(events)).toEqual(new Set(['looking', 'leader', 'ready']))

  const { ensembleId, lastRestart } = peer.status()
  expect(ensembleId).toBe(recovered.ensembleId)
  expect(lastRestart?.message).toContain(`The new ensemble is ${ensembleId}.`)
  expect(lastRestart?.message).toMatch(/Writes after zxid \d+:\d+ may be lost/)
  expect(warnings).toEqual([expect.stringContaining(lastRestart?.message ?? '')])
  const { values } = await readingsOf(inspected(peer))
  expect(values.get('conclave.restart.time')).toBe((lastRestart?.atMs ?? 0) / 1_000)
  const [joined] = await replicas.add(2)
  expect(await textAt(joined!.peer, '/a')).toBe('kept')
})

test('F8: a running peer refuses while it has a leader, also with force, and while a newer log answers', async () => {
  const replicas = new Replicas()
  const [stale, newer, third] = await replicas.add(3)
  const { dir } = stale!.options
  const session = await stale!.peer.session()
  for (const force of [false, true]) {
    await expect(recover({ dir, force })).rejects.toThrow('its peer runs and has a leader')
  }
  await session.create('/a', 'kept')

  // An observer is no part of a quorum.
  const [observer] = await replicas.add(1)
  await observer!.peer.close(atOnce)
  await session.set('/a', 'newer')
  await textAt(newer!.peer, '/a')
  await Promise.all([stale!, third!].map((replica) => replicas.remove(replica, atOnce)))
  await leaderless(newer!.peer)
  await openReplica(observer!.options)
  await expect(recover({ dir: observer!.options.dir })).rejects.toThrow('has a newer log')
})

test('a running peer without discovery is not recovered', async () => {
  const dir = await temporaryFolder()
  await openPeer({ id: 1, dir, ensemble: 'standalone' })

  await expect(recover({ dir, force: true })).rejects.toMatchObject({ code: 'DIR_LOCKED' })
})

test('of two recoveries at once, one is done', async () => {
  const { peer, options } = await loneSurvivor('inline')
  const { dir } = options

  const results = await Promise.allSettled([
    recover({ dir, force: true }),
    recover({ dir, force: true }),
  ])

  expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected'])
  expect(await textAt(peer, '/a')).toBe('kept')
})

test('a recovery that fails tells its caller, and the peer opens again with its data', async () => {
  const { peer, options } = await loneSurvivor('worker')
  const { dir } = options
  const { ensembleId } = peer.status()
  // The identity cannot be replaced while a folder has the name of its draft.
  await mkdir(joinPath(dir, 'conclave.json.new'))

  await expect(recover({ dir, force: true })).rejects.toMatchObject({ code: 'STORAGE_FAILED' })

  await rm(joinPath(dir, 'conclave.json.new'), { recursive: true })
  await vi.waitFor(() => expect(peer.status().reason).not.toMatch('has stopped'), patience)
  expect(peer.status().ensembleId).toBe(ensembleId)
  await recover({ dir, force: true })
  expect(await textAt(peer, '/a')).toBe('kept')
})

test.each([
  ['worker', 'while its store is replaced'],
  ['worker', 'while it opens again'],
  ['inline', 'while its store is replaced'],
  ['inline', 'while it opens again'],
] as const)(
  'a peer (%s) that is closed %s frees a directory with the new store',
  async (where, when) => {
    const { peer, options } = await loneSurvivor(where)
    const { dir } = options
    const session = await peer.session({ readOnly: true })
    const waiting = peer.ready().catch((error: unknown) => error)
    const stopped = new Promise((resolve) => session.alive.addEventListener('abort', resolve))
    const recovering = recover({ dir, force: true })
    await stopped
    if (when === 'while it opens again') await new Promise((resolve) => peer.once('role', resolve))

    await peer.close(atOnce)

    expect(await peer.closed).toBeUndefined()
    expect(await waiting).toMatchObject({ code: 'PEER_CLOSED' })
    await expect(peer.session()).rejects.toMatchObject({ code: 'PEER_CLOSED' })
    const seed = await openReplica(options)
    expect(await textAt(seed, '/a')).toBe('kept')
    expect(seed.status().ensembleId).toBe((await recovering).ensembleId)
  },
)

test('a shared peer is recovered once, and everybody who shares it gets new sessions', async () => {
  const replicas = new Replicas()
  const failures = warningsOf('CONCLAVE_PEER_FAILED')
  const options = { ...(await replicas.next()), timing, thread, onWait: () => undefined } as const
  const sharers = [await share(options), await share(options)]
  for (const one of sharers) onTestFinished(() => one.close(atOnce))
  const lost = await replicas.add(2)
  const apps = await Promise.all(sharers.map((one) => join(one, '/shop', { onError() {} })))
  for (const app of apps) onTestFinished(() => app.close({ timeoutMs: 100 }).catch(() => undefined))
  await apps[1]!.counter('orders').add()
  await Promise.all(lost.map((replica) => replicas.remove(replica, atOnce)))
  await vi.waitFor(() => expect(sharers[0]!.status().peer?.leader).toBeUndefined(), patience)

  await recover({ dir: options.dir })

  for (const app of apps) {
    await vi.waitFor(async () => expect(await app.counter('orders').get()).toBe(1), patience)
  }
  expect((await readdir(options.dir)).filter((name) => /^recovered-/.test(name))).toHaveLength(1)
  expect(failures).toEqual([])
})

test('with shared storage, a superseded replica sets its files aside, joins, and its app continues', async () => {
  const shared = { discover: pathToFileURL(await temporaryFolder()).href }
  const replicas = new Replicas()
  const warnings = warningsOf('CONCLAVE_RESTARTED')
  const { peer: seed, options } = await loneSurvivor('inline', replicas, shared)
  const { ensembleId, formerEnsembleId } = await recover({ dir: options.dir, force: true })
  await (await seed.session()).set('/a', 'newer')

  const { peer, options: own } = await loneSurvivor('worker', replicas, shared, 1)
  await using app = await join(peer, '/shop')

  expect(await app.counter('orders').add()).toBe(1)
  expect(await textAt(peer, '/a')).toBe('newer')
  expect(peer.status().ensembleId).toBe(ensembleId)
  expect(peer.status().lastRestart?.message).toMatch(`data of ensemble ${formerEnsembleId}`)
  expect(warnings[1]).toContain(`The former files are in ${own.dir}`)
})

test('with shared storage, a replica takes its files back if their successor is gone before it has synced', async () => {
  const shared = { discover: pathToFileURL(await temporaryFolder()).href }
  const { peer, options } = await loneSurvivor('inline', new Replicas(), shared)
  const { ensembleId, directoryId } = peer.status()
  await peer.close(atOnce)
  const stopped = await StoppedStore.open(options.dir)
  const next = { directoryId: 'b'.repeat(32), restart: { atMs: 1, message: 'given up' } }
  await setStoreAside(stopped, next, machineClock).finally(() => stopped.close())

  const empty = await openReplica(options)

  expect(empty.status()).toMatchObject({ ensembleId: 0, lastRestart: next.restart })
  await vi.waitFor(
    () => expect(empty.status()).toMatchObject({ ensembleId, directoryId }),
    patience,
  )
  expect(empty.status().lastRestart).toBeUndefined()
})

test('with shared storage, a peer that is closed during its recovery opens again, and hands its data over', async () => {
  const shared = { discover: pathToFileURL(await temporaryFolder()).href }
  const replicas = new Replicas()
  const { peer, options } = await loneSurvivor(thread, replicas, shared)
  const session = await peer.session({ readOnly: true })
  const stopped = new Promise((resolve) => session.alive.addEventListener('abort', resolve))
  const recovering = recover({ dir: options.dir, force: true })
  await stopped
  const waiting = peer.ready().catch(String)

  await Promise.all([peer.close(), recovering])

  expect(await waiting).toContain('is closed: open it again')
  expect(await peer.closed).toBeUndefined()
  const heir = await openReplica(await replicas.next(shared))
  expect(await textAt(heir, '/a')).toBe('kept')
})
