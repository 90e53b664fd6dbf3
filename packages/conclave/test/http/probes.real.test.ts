/** The probes of an orchestrator, on real peers that lose and find their quorum. */
import { share, type Peer } from 'conclave'
import { httpHandler } from 'conclave/http'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ensembleOptions, openPeer, temporaryFolder } from '../workspace.ts'
import { serve } from './http-client.ts'

async function statuses(ask: Awaited<ReturnType<typeof serve>>): Promise<readonly number[]> {
  return [(await ask('GET', '/livez')).status, (await ask('GET', '/readyz')).status]
}

test('a peer is live at once, and ready once it has found a leader', async () => {
  const [first, second, third] = await ensembleOptions(3)
  const peers: Peer[] = [await openPeer(first as never)]
  const ask = await serve(httpHandler(peers[0] as Peer, { writable: true }))

  expect(await statuses(ask)).toEqual([200, 503])
  const { body } = await ask('GET', '/readyz')
  expect(body).toMatch(/no link to voter 2 at 127.0.0.1:\d+, 3 at/)

  peers.push(await openPeer(second as never), await openPeer(third as never))
  await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
  expect(await statuses(ask)).toEqual([200, 200])

  await Promise.all(peers.slice(1).map((peer) => peer.close({ timeoutMs: 1 })))
  await vi.waitFor(() => expect(peers[0]?.status().ready).toBe(false), 60_000)
  expect(await statuses(ask), 'without a quorum').toEqual([200, 200])

  const closed = peers[0]?.close()
  expect(await statuses(ask), 'while closing').toEqual([200, 503])
  await closed
  expect(await statuses(ask), 'when closed').toEqual([200, 503])
})

test('on a server without NODE_ENV, a failing probe tells no reason to what may be a local proxy', async () => {
  vi.stubEnv('NODE_ENV', undefined)
  onTestFinished(() => void vi.unstubAllEnvs())
  const peer = await share({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
  const ask = await serve(httpHandler(peer))
  await peer.close()
  const remedy =
    "for the reason, read this process's log, or run `conclave status` on its machine\n"

  expect(await ask('GET', '/readyz')).toMatchObject({ status: 503, body: `not ready: ${remedy}` })
})

test('with the option routes, the handler has no others', async () => {
  const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
  await peer.ready()
  const ask = await serve(httpHandler(peer, { routes: ['/livez', '/readyz'] }))

  expect(await statuses(ask)).toEqual([200, 200])
  for (const path of ['/v1/sessions', '/commands/ruok'])
    expect((await ask('GET', path)).status).toBe(404)
  expect(() => httpHandler(peer, { routes: ['/healthz'] })).toThrow(
    /expected 'all', or a list with some of \/livez/,
  )
})
