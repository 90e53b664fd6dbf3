/** `status`, `members`, `health` and `doctor` on replicas with discovery, by their directories and by their ports. */
import { createServer } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { freePorts } from '../support/processes/free-ports.ts'
import {
  openReplica,
  patience,
  Replicas,
  type Replica,
} from '../../packages/conclave/test/discovery/replicas.ts'
import { openPeer } from '../../packages/conclave/test/workspace.ts'
import { run } from '../../packages/cli/test/captured-screen.ts'
import { folderWith } from '../../packages/cli/test/temporary-folder.ts'

const served = { thread: 'inline', zookeeper: { port: 0 } } as const

async function start(
  replicas: Replicas,
  ensemble: Parameters<Replicas['next']>[0],
): Promise<Replica> {
  const options = await replicas.next(ensemble)
  return { options, peer: await openReplica(options) }
}

function waysTo({ peer, options }: Replica): readonly (readonly string[])[] {
  return [
    ['--dir', options.dir],
    ['--to', `127.0.0.1:${peer.status().zookeeper?.port ?? 0}`],
  ]
}

async function jsonOf(...args: readonly string[]): Promise<unknown> {
  return JSON.parse((await run([...args, '--json'])).out) as unknown
}

test('commands say what a replica without an id waits for, and later who votes, who has left and why', async () => {
  const replicas = new Replicas(served)
  const first = await start(replicas, { zone: 'north' })
  await vi.waitFor(() => expect(first.peer.status().waitsFor).toMatch(/\b3\b/), patience)
  for (const way of waysTo(first)) {
    const waitsFor = first.peer.status().waitsFor ?? ''
    const saysWhy = { code: 1, out: expect.stringContaining(waitsFor) as unknown }
    expect(await run(['status', ...way])).toMatchObject(saysWhy)
    expect(await run(['health', '--timeout', '2', ...way])).toMatchObject(saysWhy)
    expect(await jsonOf('members', ...way)).toMatchObject({ members: [], ensembleId: 0, waitsFor })
    const refused = await run(['members', 'remove', '1', ...way])
    expect([refused.code, refused.notes]).toEqual([2, expect.stringContaining('stop replicas')])
  }

  const [leaving] = await replicas.add(2)
  await vi.waitFor(() => expect(first.peer.status().failuresTolerated).toBe(1), patience)
  expect((await run(['status', '--dir', first.options.dir])).out).toMatch(
    /^failures tolerated +1$/m,
  )
  await replicas.remove(leaving!)
  await vi.waitFor(() => {
    expect(first.peer.status()).toMatchObject({
      ready: true,
      configurationVersion: 2,
      failuresTolerated: 0,
    })
  }, patience)
  const { id, ensembleId, changes } = first.peer.status()
  for (const way of waysTo(first)) {
    for (const command of ['status', 'members']) {
      const { code, out } = await run([command, ...way])
      expect(code).toBe(0)
      expect(out).toMatch(/ voter .* north\n/)
      expect(out).toContain(' voter, left ')
      expect(out).toMatch(/^ +2 {2}\S+Z {2}voter \d has left without a successor$/m)
      expect(await jsonOf(command, ...way)).toMatchObject({
        ensembleId,
        changes,
        failuresTolerated: 0,
      })
    }
    expect(await jsonOf('status', ...way)).toHaveProperty(
      'peers',
      expect.arrayContaining([expect.objectContaining({ id, membership: 'voter', zone: 'north' })]),
    )
  }
})

test('a second ensemble fails status, health and doctor; failing discovery is a warning', async () => {
  const [here, there] = [new Replicas(served), new Replicas(served)]
  let isBroken = false
  const discover = (): readonly string[] => {
    if (isBroken) throw new Error('no registry')
    return [...here.addresses]
  }
  const [one, rival] = await Promise.all([
    start(here, { voters: 1, discover }),
    start(there, { voters: 1 }),
  ])
  await Promise.all([one.peer.ready(), rival.peer.ready()])
  const [byDirectory = [], byPort = []] = waysTo(one)
  isBroken = true
  await vi.waitFor(() => expect(one.peer.status().discoveryFailure).toBeDefined(), patience)
  const warned = await run(['health', ...byDirectory])
  expect([warned.code, warned.notes]).toEqual([0, expect.stringMatching(/^warning: .*no registry/)])
  expect((await run(['doctor', ...byPort])).out).toMatch(/^FAIL +failing discovery/m)

  isBroken = false
  for (const address of there.addresses) here.addresses.add(address)
  await vi.waitFor(() => expect(one.peer.status().otherEnsembles).toHaveLength(1), patience)
  for (const args of [
    ['status', ...byDirectory],
    ['health', ...byPort],
    ['doctor', ...byPort],
  ]) {
    const { code, out } = await run(args)
    expect([code, out]).toEqual([1, expect.stringMatching(/^.*(second|other) ensemble/)])
  }
})

test('members --to shows the addresses that are in use after all peers have moved', async () => {
  const [dir, ports] = [await folderWith({}), await freePorts(2)]
  const startAt = (port = 0) =>
    openPeer({ id: 1, dir, ensemble: [{ id: 1, host: '127.0.0.1', port }], ...served })
  const before = await startAt(ports[0])
  await before.ready()
  await before.close()
  const moved = await startAt(ports[1])
  await moved.ready()

  const { out } = await run(['members', '--to', `127.0.0.1:${moved.status().zookeeper?.port ?? 0}`])
  expect(out).toContain(`127.0.0.1:${ports[1]}`)
})

test('status works with an older peer, which does not answer the word ensm', async () => {
  const server = createServer((socket) => {
    socket.once('data', (word) => {
      const isKnown = word.toString() === 'srvr'
      socket.end(isKnown ? 'This ZooKeeper instance is not currently serving requests\n' : '')
    })
  })
  const [port] = await freePorts(1)
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())

  expect(await jsonOf('status', '--to', `127.0.0.1:${port}`)).toEqual({
    ok: false,
    reason: 'No peer serves: they have no leader.',
    leader: null,
    peers: [{ address: `127.0.0.1:${port}`, role: 'looking' }],
  })
})
