/** Clients leave a replica that answers, but cannot serve them. */
import type { Socket } from 'node:net'
import type { Announcement } from '@conclave/core/internal'
import { Prober } from '@conclave/net'
import { connect, type Peer } from 'conclave'
import { expect, onTestFinished, test, vi } from 'vitest'
import { KnownReplicas } from '../../src/client/known-replicas.ts'
import { obstacleOf } from '../../src/client/obstacles.ts'
import { ReplicaLookup } from '../../src/client/replica-lookup.ts'
import { watchForSuccessor } from '../../src/client/successor-watch.ts'
import { discoveryOption } from '../../src/options/discovery-options.ts'
import { LocalBackend } from '../../src/peer/local-backend.ts'
import { secret } from '../discovery/replicas.ts'
import { temporaryFolder } from '../workspace.ts'
import { WireClient } from '../zookeeper/wire-client.ts'
import { newService, portOf } from './service.ts'

const inline = { thread: 'inline' } as const
const addressOf = (peer: Peer) => ({ host: '127.0.0.1', port: portOf(peer) })

async function enter(peer: Peer): Promise<{ announcement: Announcement; socket: Socket }> {
  const entry = await new Prober({ secret }).enter(addressOf(peer))
  const { announcement, socket } = entry as Awaited<ReturnType<typeof enter>>
  onTestFinished(() => void socket.destroy())
  return { announcement, socket: socket.resume() }
}

test('a replica that is left behind by its disk keeps only the clients of its directory', async () => {
  const dir = await temporaryFolder()
  const peer = await (await newService(inline)).add({ dir, zookeeper: { port: 0 } })
  const port = peer.status().zookeeper?.port ?? 0
  const clients = [new WireClient((await enter(peer)).socket), await WireClient.reach(port)]
  for (const client of clients) await client.greet({ timeoutMs: 40_000 })

  using isLeftBehind = vi.spyOn(LocalBackend.prototype, 'isLeftBehind', 'get')
  isLeftBehind.mockReturnValue(true)

  await Promise.all(clients.map(({ closed }) => closed))
  const late = await WireClient.reach(port)
  expect(await Promise.race([late.greet(), late.closed])).toBeUndefined()
  await using local = await connect(`unix:${dir}`)
  expect(await local.exists('/')).toBeDefined()
})

test('a client avoids a replica whose disk hangs, unless that is the only one', async () => {
  const { add } = await newService(inline)
  const peer = await add()
  const obstacle = async (): Promise<string | undefined> => {
    const { announcement, socket } = await enter(peer)
    const entry = { announcement: { ...announcement, isDiskHung: true }, socket }
    return obstacleOf(entry, { address: addressOf(peer), isForeign: false, hasSecret: true })?.text
  }
  expect(await obstacle()).toBeUndefined()

  await add()

  await expect.poll(obstacle).toContain('has a disk that hangs')
})

test('a client forgets its replica once the bucket names a successor, and no sooner', async () => {
  const { add, client } = await newService(inline)
  const discovery = discoveryOption(client.ensemble)
  const first = await add()
  const known = new KnownReplicas(undefined)
  const { announcement } = await enter(first)
  known.learn(announcement)
  known.onConnected(addressOf(first), announcement)
  const lookup = new ReplicaLookup(discovery)
  expect((await lookup.read()).replaced).toEqual([])
  lookup.close()
  const onReplaced = vi.fn()
  onTestFinished(watchForSuccessor(discovery, known, onReplaced))

  await first.close()
  expect(onReplaced).not.toHaveBeenCalled()
  await add()

  await expect.poll(() => onReplaced).toHaveBeenCalledOnce()
  expect(known.candidates.size).toBe(0)
})

test('a replica shows signs of life while a request arrives slowly', async () => {
  const { socket } = await enter(await (await newService(inline)).add())
  await new WireClient(socket).greet({ timeoutMs: 40_000 })
  const { bytesRead } = socket
  // The length of a frame of 64 KiB.
  socket.write(Uint8Array.of(0, 1, 0, 0))

  await vi.waitFor(
    () => {
      socket.write(Uint8Array.of(0))
      expect(socket.bytesRead).toBeGreaterThan(bytesRead)
    },
    { timeout: 30_000 },
  )
  expect(socket.destroyed).toBe(false)
})

test('a replica with a forwarded port counts once', async () => {
  const { announcement } = await enter(await (await newService(inline)).add())
  const known = new KnownReplicas(undefined)
  known.learn(announcement)
  known.onConnected({ host: '127.0.0.1', port: 1 }, announcement)

  expect([known.candidates.size, known.replicaCount]).toEqual([2, 1])
})
