/** Identical replicas on real disks and sockets. test/simulated/formation has the faults, in virtual time. */
import { cp, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { share, type Peer } from 'conclave'
import { expect, onTestFinished, test, vi } from 'vitest'
import { inspected } from '../../src/peer/monitoring/inspection.ts'
import { authority, certificate } from '../certificates.ts'
import { ensembleOptions, freePorts, openPeer, temporaryFolder } from '../workspace.ts'
import { atOnce, openReplica, patience, Replicas, secret, textAt } from './replicas.ts'

const rolesIn = (peer: Peer): string[] =>
  peer
    .status()
    .members.map(({ role }) => role)
    .sort()

test('replicas form an ensemble, and keep its data while all of them are replaced', async () => {
  const replicas = new Replicas()
  const old = await replicas.add(3)
  await (await old[0]!.peer.session()).create('/a', 'kept')
  const { ensembleId } = old[0]!.peer.status()
  expect(old.map(({ peer }) => peer.id).sort()).toEqual([1, 2, 3])
  await expect(old[0]!.peer.reconfigure({ remove: [3] })).rejects.toThrow('with discovery')

  const fresh = await replicas.add(3)
  expect(fresh.map(({ peer }) => peer.role)).toEqual(['observer', 'observer', 'observer'])
  await Promise.all(old.map((replica) => replicas.remove(replica)))

  const { peer } = fresh[0]!
  expect(await textAt(peer, '/a')).toBe('kept')
  expect(rolesIn(peer)).toEqual(['voter', 'voter', 'voter'])
  await vi.waitFor(() => expect(peer.status().failuresTolerated).toBe(1), patience)
  expect(peer.status()).toMatchObject({ ensembleId, waitsFor: undefined, otherEnsembles: [] })
  expect(peer.status().changes[0]?.cause).toMatch(/votes instead of voter \d, which leaves/)
})

test('replicas on one machine share a list of addresses, and each takes a free one', async () => {
  const ensemble = (await freePorts(3)).map((port) => `127.0.0.1:${port}`).join(', ')
  const peers: Peer[] = []
  for (let count = 0; count < 3; count += 1) {
    peers.push(
      await openReplica({
        dir: await temporaryFolder(),
        ensemble: { discover: ensemble, volumes: true },
      }),
    )
  }
  await Promise.all(peers.map((peer) => peer.ready()))

  await expect(
    openReplica({ dir: await temporaryFolder(), ensemble: { discover: ensemble, volumes: true } }),
  ).rejects.toMatchObject({
    code: 'LISTEN_FAILED',
  })
  expect(
    peers[0]!
      .status()
      .members.map(({ host, port }) => `${host}:${port}`)
      .sort(),
  ).toEqual(ensemble.split(', ').sort())
})

test('a replica with another secret is not admitted, and says why', async () => {
  const replicas = new Replicas()
  const [first] = await replicas.add(3)
  const stranger = await openReplica({ ...(await replicas.next()), secret: 'another one' })

  await vi.waitFor(() => expect(stranger.status().waitsFor).toMatch('another secret'), patience)
  expect(stranger.id).toBe(0)
  expect(first!.peer.status().members).toHaveLength(3)
  expect(await inspected(stranger).inspect({ about: 'health' })).toMatchObject({ isReady: false })
})

test('over TLS, a newcomer needs a certificate for the name of the replicas', async () => {
  const tls = { ...certificate('server'), ca: authority, servername: 'localhost' }
  const replicas = new Replicas({ tls, secret: undefined })
  const [first] = await replicas.add(3)
  const other = { ...tls, ...certificate('peer-1') }
  const stranger = await openReplica({ ...(await replicas.next()), tls: other })

  await vi.waitFor(() => expect(stranger.status().waitsFor).toMatch('another host'), patience)
  expect(first!.peer.status().members).toHaveLength(3)
})

test('F2: a copy of a running replica’s directory is refused, and the replica continues', async () => {
  const replicas = new Replicas()
  const [first, second] = await replicas.add(3)
  await first!.peer.close(atOnce)
  const options = await replicas.next()
  await cp(first!.options.dir, options.dir, { recursive: true })
  const original = await openReplica(first!.options)
  await original.ready()

  const copy = await openReplica(options)

  expect(await copy.closed).toMatchObject({ code: 'DIR_FOREIGN' })
  expect(copy.status().id).toBe(0)
  expect(original.status().ready).toBe(true)
  expect(second!.peer.status().members).toHaveLength(3)
})

test('F7: a listed ensemble moves to discovery by rolling restarts, and cannot go back once all have', async () => {
  const listed = await ensembleOptions(3)
  const peers = await Promise.all(listed.map(openPeer))
  await (await peers[0]!.session()).create('/a', 'kept')
  const replicas = new Replicas()
  const places = listed[0]!.ensemble as Exclude<(typeof listed)[0]['ensemble'], string>
  for (const { port } of places) replicas.addresses.add(`127.0.0.1:${port}`)
  const formatOf = async (dir: string): Promise<unknown> =>
    (JSON.parse(await readFile(join(dir, 'conclave.json'), 'utf8')) as Record<string, unknown>)[
      'formatVersion'
    ]
  const move = async (index: number): Promise<void> => {
    await peers[index]!.close()
    const ensemble = {
      discover: () => [...replicas.addresses],
      volumes: true,
      address: `127.0.0.1:${places[index]!.port}`,
    }
    peers[index] = await openReplica({ dir: listed[index]!.dir, ensemble, secret })
    await peers[index].ready()
  }

  await move(0)
  await move(1)
  const [newcomer] = await replicas.start(1)
  await vi.waitFor(
    () => expect(newcomer!.peer.status().waitsFor).toMatch('listed members'),
    patience,
  )
  expect(await formatOf(listed[0]!.dir)).toBe(1)
  await peers[0]!.close()
  peers[0] = await openPeer(listed[0]!)
  await peers[0].ready()
  await move(0)
  await move(2)
  await newcomer!.peer.ready()

  expect(await textAt(newcomer!.peer, '/a')).toBe('kept')
  expect(peers.map(({ id }) => id)).toEqual([1, 2, 3])
  expect(await formatOf(listed[0]!.dir)).toBe(2)
  await peers[0].close()
  await expect(openPeer(listed[0]!)).rejects.toMatchObject({ code: 'DIR_FOREIGN' })
})

test('a change of host under share() is no departure, and the last process leaves', async () => {
  const replicas = new Replicas()
  const [first] = await replicas.add(3)
  const options = { ...(await replicas.next()), onWait: () => undefined }
  const [host, heir] = [await share(options), await share(options)]
  for (const one of [host, heir]) onTestFinished(() => one.close(atOnce))
  await host.ready()
  const { id } = host
  await heir.ready()
  expect(heir.id).toBe(id)
  const session = await heir.session()
  await session.create('/mine', '', { mode: 'ephemeral' })
  const version = host.status().peer?.configurationVersion

  await host.close()
  await session.set('/mine', 'still')

  expect(heir.status().peer).toMatchObject({ id, configurationVersion: version })
  await heir.close()
  await vi.waitFor(() => expect(first!.peer.status().members).toHaveLength(3), { timeout: 5_000 })
})

test('replicas that discovery lists by host name form an ensemble, and the process is told', async () => {
  const codes: unknown[] = []
  const note = ({ code }: Error & { code?: string }): void => void codes.push(code)
  process.on('warning', note)
  onTestFinished(() => void process.off('warning', note))
  const replicas = new Replicas()
  const discover = (): string[] =>
    [...replicas.addresses].map((one) => one.replace('127.0.0.1', 'localhost'))
  const options = [
    await replicas.next({ discover, bootstrap: 2 }),
    await replicas.next({ discover, bootstrap: 2 }),
  ]

  const peers = await Promise.all(options.map(openReplica))
  await Promise.all(peers.map((peer) => peer.ready()))

  const members = peers[0]!.status().members.map(({ host, role }) => `${role} at ${host}`)
  expect(members).toEqual(['voter at localhost', 'observer at localhost'])
  expect(codes).toContain('CONCLAVE_BOOTSTRAP')
})

test('a replica leaves if its last process closes just after the one that ran the shared peer', async () => {
  const replicas = new Replicas()
  const options = { ...(await replicas.next()), onWait: () => undefined }
  const host = await share(options)
  const heir = await share(options)
  const [staying] = await replicas.add(2)
  await heir.ready()

  await host.close()
  await heir.close({ timeoutMs: 60_000 })

  await vi.waitFor(() => {
    expect(staying!.peer.status().members.filter(({ hasLeft }) => hasLeft)).toHaveLength(1)
  }, patience)
})
