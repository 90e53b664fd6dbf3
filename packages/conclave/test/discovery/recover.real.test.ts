/** `recover`: one survivor becomes the seed of a new ensemble. */
import { cp, mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { share, type Peer } from 'conclave'
import { orderRecovery, readDirectory, recover } from 'conclave/backup'
import { expect, test, vi } from 'vitest'
import { inspected } from '../../src/peer/monitoring/inspection.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'
import {
  atOnce,
  openReplica,
  patience,
  Replicas,
  secret,
  textAt,
  warningsOf,
  type Replica,
} from './replicas.ts'

/** Returns three replicas that all have `/a`, and the zxid that created it. */
async function withData(replicas: Replicas): Promise<[readonly Replica[], number]> {
  const all = await replicas.add(3)
  const { stat } = await (await all[0]!.peer.session()).create('/a', 'kept')
  for (const { peer } of all) await textAt(peer, '/a')
  return [all, stat.czxid]
}

async function nextToken(peer: Peer): Promise<number> {
  await using session = await peer.session()
  return (await session.create('/token-', '', { sequential: true })).stat.czxid
}

/** Returns the directory of a standalone peer that has `/a`. */
async function standaloneDirectory(): Promise<string> {
  const dir = await temporaryFolder()
  await using peer = await openPeer({ id: 7, dir, ensemble: 'standalone' })
  await (await peer.session()).create('/a', 'kept')
  return dir
}

test('after the loss of a quorum nobody bootstraps, and a recovered survivor is joined', async () => {
  const replicas = new Replicas()
  const [[survivor, lost, cutOff], token] = await withData(replicas)
  await Promise.all([lost!, cutOff!].map((replica) => replicas.remove(replica, atOnce)))
  const empty = await replicas.start(3)
  const waits = (): unknown[] => [survivor!, ...empty].map(({ peer }) => peer.status().waitsFor)
  const advice = Array<unknown>(4).fill(expect.stringContaining('conclave recover --dir'))
  await vi.waitFor(() => expect(waits()).toEqual(advice), patience)
  const { dir, ensemble } = survivor!.options
  const former = survivor!.peer.status()
  await survivor!.peer.close()

  const recovered = await recover({ dir, ensemble, secret })
  const seed = await openReplica(survivor!.options)
  await Promise.all(empty.map(({ peer }) => peer.ready()))

  expect(recovered).toMatchObject({
    formerEnsembleId: former.ensembleId,
    lastZxid: former.lastLogged,
  })
  expect(empty[0]!.peer.status().ensembleId).toBe(recovered.ensembleId)
  expect(await textAt(empty[0]!.peer, '/a')).toBe('kept')
  expect(await nextToken(seed)).toBeGreaterThan(token + 1_000 * 2 ** 32)
  await vi.waitFor(() => expect(seed.status().failuresTolerated).toBe(1), patience)
  expect(await readDirectory(recovered.keptIn)).toMatchObject({ ensembleId: former.ensembleId })

  const other = { dir: lost!.options.dir, ensemble, secret }
  await expect(recover(other)).rejects.toThrow('already recovered')
  const returned = await openReplica(cutOff!.options)
  expect((await returned.closed)?.message).toMatch('`conclave recover` has replaced')
})

test('F13: a directory that has met its successor stays stopped without it, and can be recovered', async () => {
  const replicas = new Replicas()
  const [all] = await withData(replicas)
  const [survivor, returning] = all
  await Promise.all(all.map(({ peer }) => peer.close(atOnce)))
  await recover({ dir: survivor!.options.dir, secret })
  const seed = await openReplica(survivor!.options)
  const returned = await openReplica(returning!.options)
  expect(await returned.closed).toMatchObject({ code: 'CONFIG_MISMATCH' })
  await seed.close(atOnce)

  await expect(openReplica(returning!.options)).rejects.toThrow('`conclave recover` has replaced')

  await recover({ dir: returning!.options.dir, secret })
  expect(await textAt(await openReplica(returning!.options), '/a')).toBe('kept')
})

test('a shared peer whose ensemble was replaced stays stopped, and tells the process, its calls and its probes', async () => {
  const replicas = new Replicas()
  const [all] = await withData(replicas)
  const [survivor, returning] = all
  await Promise.all(all.map(({ peer }) => peer.close(atOnce)))
  await recover({ dir: survivor!.options.dir, secret })
  await openReplica(survivor!.options)
  const warnings = warningsOf('CONCLAVE_PEER_FAILED')

  await using shared = await share({ ...returning!.options, onWait: () => undefined })

  const cause = '`conclave recover` has replaced'
  await expect(shared.session()).rejects.toThrow(cause)
  await expect(shared.handOver()).rejects.toMatchObject({ code: 'CONFIG_MISMATCH' })
  const health = await inspected(shared).inspect({ about: 'health' })
  expect(health).toMatchObject({ isReady: false, hasFailed: true })
  expect([health.reason, shared.status().failure, ...warnings]).toEqual(
    Array(3).fill(expect.stringContaining(cause)),
  )
})

test('F8: recover refuses while a leader, a quorum or a newer log answers, or if it cannot ask', async () => {
  const replicas = new Replicas()
  const [[stale, second, third]] = await withData(replicas)
  await stale!.peer.close(atOnce)
  await nextToken(second!.peer)
  const { dir } = stale!.options

  await expect(recover({ dir, secret })).rejects.toThrow('has a leader')
  await expect(recover({ dir })).rejects.toMatchObject({ code: 'PEER_REFUSED' })
  await third!.peer.close(atOnce)
  await vi.waitFor(() => expect(second!.peer.role).toBe('looking'), patience)
  await expect(recover({ dir, secret })).rejects.toThrow('are a quorum')
  await expect(recover({ dir: await temporaryFolder() })).rejects.toMatchObject({
    code: 'DIR_FOREIGN',
  })

  await (await openReplica(stale!.options)).ready()
})

test('standalone data is refused under discovery, until it is recovered; minToken lifts the tokens', async () => {
  const replicas = new Replicas()
  const options = { ...(await replicas.next()), dir: await standaloneDirectory() }
  await expect(openReplica(options)).rejects.toThrow(`conclave recover --dir ${options.dir}`)

  await recover({ dir: options.dir, minToken: 2n ** 50n })
  const seed = await openReplica(options)
  const [joined] = await replicas.add(2)

  expect(await textAt(joined!.peer, '/a')).toBe('kept')
  expect(await nextToken(seed)).toBeGreaterThan(2 ** 50)
})

test('an ordered recovery is done by the next start, and is dropped if the quorum is back', async () => {
  const replicas = new Replicas()
  const [[survivor, ...others]] = await withData(replicas)
  const { dir } = survivor!.options
  const { ensembleId } = survivor!.peer.status()
  await orderRecovery({ dir })
  await survivor!.peer.close(atOnce)
  const told: string[] = []
  const unchanged = await openReplica({ ...survivor!.options, onWait: (text) => told.push(text) })
  expect(told).toEqual([expect.stringMatching(/is not done: .*(has a leader|are a quorum)/)])
  expect(unchanged.status().ensembleId).toBe(ensembleId)

  await Promise.all(others.map((replica) => replicas.remove(replica, atOnce)))
  await orderRecovery({ dir })
  await unchanged.close(atOnce)
  const seed = await openReplica(survivor!.options)

  expect(await textAt(seed, '/a')).toBe('kept')
  expect(seed.status().ensembleId).not.toBe(ensembleId)
})

test.each([0, 1, 2, 3, 4])(
  'a recovery that is killed after %i moves is completed by the next start',
  async (count) => {
    const done = await standaloneDirectory()
    const before = JSON.parse(await readFile(join(done, 'conclave.json'), 'utf8')) as object
    const { keptIn, ensembleId } = await recover({ dir: done })
    const options = await new Replicas().next()
    const [dir, name] = [options.dir, basename(keptIn)]
    await mkdir(join(dir, name))
    const moves: [string, string][] = []
    for (const part of ['log', 'snapshot']) {
      await cp(join(keptIn, part), join(dir, part), { recursive: true })
      await cp(join(done, part), join(dir, 'restoring', part), { recursive: true })
      moves.push([part, join(name, part)], [join('restoring', part), part])
    }
    await cp(join(done, 'conclave.json'), join(dir, 'restoring', 'conclave.json'))
    const noted = { ...before, formatVersion: 2, switchingFrom: name }
    await writeFile(join(dir, 'conclave.json'), JSON.stringify(noted))
    for (const [from, to] of moves.slice(0, count)) await rename(join(dir, from), join(dir, to))

    const seed = await openReplica(options)

    expect(await textAt(seed, '/a')).toBe('kept')
    expect(seed.status()).toMatchObject({ ensembleId, damaged: undefined })
  },
)
