/** The sessions that a killed process has left behind. A copy of the directory stands for the one of that process. */
import { cp, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { connect, type OpenOptions, type Peer } from 'conclave'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { freePorts, openPeer, temporaryFolder } from '../workspace.ts'

/** Opens a peer on which an application and a ZooKeeper client each have an ephemeral znode. */
async function peerWithOwners(dir: string): Promise<void> {
  const [port = 0] = await freePorts(1)
  const options: OpenOptions = { id: 1, dir, ensemble: 'standalone', zookeeper: { port } }
  const peer = await openPeer(options)
  await peer.ready({ timeoutMs: 60_000 })
  const application = await peer.session({ sessionTimeoutMs: 30_000 })
  const client = await connect(`zk://127.0.0.1:${port}`, {
    sessionTimeoutMs: 30_000,
    timeoutMs: 10_000,
  })
  onTestFinished(() => client.close({ timeoutMs: 100 }).catch(() => undefined))
  await application.create('/of-application', '', { mode: 'ephemeral' })
  await client.create('/of-client', '', { mode: 'ephemeral' })
  await application.create('/kept')
}

/** Opens a copy of the directory, as if the process that `lock/holder` names had the given start. */
async function openCopy(dir: string, start: string | undefined): Promise<Peer> {
  const copy = join(await temporaryFolder(), 'copy')
  await cp(dir, copy, { recursive: true })
  const file = join(copy, 'lock/holder')
  const holder = JSON.parse(await readFile(file, 'utf8')) as { readonly process: string }
  await writeFile(file, JSON.stringify({ ...holder, process: start ?? holder.process }))
  const peer = await openPeer({ id: 1, dir: copy, ensemble: 'standalone' })
  await peer.ready({ timeoutMs: 60_000 })
  return peer
}

describe.runIf(process.platform === 'linux')('a peer that follows a killed process', () => {
  test('ends the sessions of its application, but not those of ZooKeeper clients', async () => {
    const dir = join(await temporaryFolder(), 'first')
    await peerWithOwners(dir)
    const peer = await openCopy(dir, '1')
    const session = await peer.session()

    await vi.waitFor(async () => {
      expect(await session.children('/')).toEqual(['kept', 'of-client', 'zookeeper'])
    }, 5_000)
    expect(peer.status().lostSessions).toMatchObject([{ host: 1, cause: 'restarted' }])
  })

  test('ends no session if the earlier process may still run', async () => {
    const dir = join(await temporaryFolder(), 'first')
    await peerWithOwners(dir)
    const peer = await openCopy(dir, undefined)
    const session = await peer.session()
    // Sessions are ended in the order of the log, so these would come after them.
    for (let count = 0; count < 20; count += 1) await session.set('/kept', String(count))

    expect(await session.children('/')).toEqual([
      'kept',
      'of-application',
      'of-client',
      'zookeeper',
    ])
  })
})
