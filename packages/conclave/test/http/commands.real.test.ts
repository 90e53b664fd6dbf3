/**
 * The commands of ZooKeeper's AdminServer. The expected fields are those of a server of Apache ZooKeeper 3.9.5
 * with one client, which owns an ephemeral and watches a znode.
 */
import { connect, type Peer } from 'conclave'
import { httpHandler } from 'conclave/http'
import { describe, expect, onTestFinished, test } from 'vitest'
import { ensembleOptions, openPeer, temporaryFolder } from '../workspace.ts'
import { serve, type Ask } from './http-client.ts'

type Json = Readonly<Record<string, unknown>>

async function run(ask: Ask, name: string): Promise<Json> {
  return JSON.parse((await ask('GET', `/commands/${name}`)).body) as Json
}

async function withClient(): Promise<{ readonly peer: Peer; readonly ask: Ask }> {
  const dir = await temporaryFolder()
  const peer = await openPeer({ id: 1, dir, ensemble: 'standalone', zookeeper: { port: 0 } })
  await peer.ready({ timeoutMs: 60_000 })
  const port = String(peer.status().zookeeper?.port)
  const client = await connect(`zk://127.0.0.1:${port}`)
  onTestFinished(() => client.close())
  await client.create('/app/owner', '', { mode: 'ephemeral', parents: true })
  client.watch('/app', { depth: 'node' })
  // The watch is there before a later call of the session is answered.
  await client.get('/app')
  return { peer, ask: await serve(httpHandler(peer, { routes: 'all' })) }
}

describe('a command of the AdminServer', () => {
  test('has the fields of ZooKeeper, also by its other names', async () => {
    const { ask } = await withClient()

    const { connections } = await run(ask, 'cons')
    const [{ session_id: session } = {}] = connections as readonly Json[]
    expect(connections).toEqual([
      {
        remote_socket_address: expect.stringMatching(/^127\.0\.0\.1:\d+$/) as string,
        interest_ops: 1,
        last_operation: expect.stringMatching(/^[A-Z]{4}$/) as string,
        session_id: expect.any(Number) as number,
        ...Object.fromEntries(
          [
            ['outstanding_requests', 'packets_received', 'packets_sent', 'established'],
            ['session_timeout', 'last_cxid', 'last_zxid', 'last_response_time'],
            ['last_latency', 'min_latency', 'avg_latency', 'max_latency'],
          ]
            .flat()
            .map((key) => [key, expect.any(Number) as number]),
        ),
      },
    ])
    expect(await run(ask, 'dump')).toEqual({
      expiry_time_to_session_ids: {},
      session_id_to_ephemeral_paths: { [String(session)]: ['/app/owner'] },
      command: 'dump',
      error: null,
    })
    expect(await run(ask, 'wchs')).toEqual({
      num_connections: 1,
      num_paths: 1,
      num_total_watches: 1,
      command: 'watch_summary',
      error: null,
    })
    expect(await run(ask, 'watches')).toMatchObject({
      session_id_to_watched_paths: { [String(session)]: ['/app'] },
    })
    expect(await run(ask, 'watches_by_path')).toMatchObject({
      path_to_session_ids: { '/app': [session] },
    })
    expect(await run(ask, 'mntr')).toMatchObject({
      command: 'monitor',
      server_state: 'standalone',
      num_alive_connections: 1,
      watch_count: expect.any(Number) as number,
      ephemerals_count: 1,
      avg_latency: expect.any(Number) as number,
    })
    expect(await run(ask, 'conf')).toMatchObject({ command: 'configuration', server_id: 1 })
    expect(await run(ask, 'stat')).toMatchObject({
      command: 'stats',
      server_stats: { server_state: 'standalone', num_alive_client_connections: 1 },
      connections: [{ session_id: session }],
    })
    expect(await run(ask, 'ruok')).toEqual({ command: 'ruok', error: null })
    expect(await run(ask, 'isro')).toMatchObject({ read_only: false })
  })

  test('is listed with a link that works', async () => {
    const { ask } = await withClient()
    // The handler is not writable, and a standalone peer has no leader, as in ZooKeeper.
    const refused = /_reset$|^leader$/

    for (const path of ['/commands', '/commands/']) {
      const { body } = await ask('GET', path)
      const links = [...body.matchAll(/<a href="([^"]+)">(\w+)<\/a>/g)]
      expect(links.length).toBeGreaterThan(15)
      for (const [, link = '', name = ''] of links.filter(
        ([, , one]) => !refused.test(one ?? ''),
      )) {
        const { pathname } = new URL(link, `http://peer${path}`)
        const { status, body: answer } = await ask('GET', pathname)
        expect([status, JSON.parse(answer)]).toMatchObject([200, { command: name, error: null }])
      }
    }
  })

  test('resets statistics only if the handler is writable', async () => {
    const { peer, ask } = await withClient()
    const writer = await serve(httpHandler(peer, { writable: true }))
    const received = async (): Promise<unknown> => (await run(ask, 'monitor'))['packets_received']

    expect((await ask('GET', '/commands/srst')).status).toBe(403)
    expect(await received()).not.toBe(0)
    expect(await run(writer, 'srst')).toEqual({ command: 'stat_reset', error: null })
    expect(await received()).toBe(0)
    const { body } = await ask('GET', '/metrics')
    expect(body, 'a counter of Prometheus never falls').toMatch(
      /^conclave_client_requests_total\S* [1-9]/m,
    )
  })

  test('that is unknown has an error, and status 200 as in ZooKeeper', async () => {
    const { ask } = await withClient()

    const { status, body } = await ask('GET', '/commands/nonsense')
    expect(status).toBe(200)
    expect(JSON.parse(body)).toEqual({ command: 'nonsense', error: 'Unknown command: nonsense' })
  })

  test('shows the ensemble, and says when the peer does not serve', async () => {
    const options = await ensembleOptions(2, { zookeeper: { port: 0 } })
    const first = await openPeer(options[0] as never)
    const ask = await serve(httpHandler(first, { routes: 'all' }))
    expect(await run(ask, 'srvr')).toEqual({
      command: 'srvr',
      error: 'This ZooKeeper instance is not currently serving requests',
    })

    const second = await openPeer(options[1] as never)
    await Promise.all([first, second].map((peer) => peer.ready({ timeoutMs: 60_000 })))

    const { leader, members } = first.status()
    expect(await run(ask, 'leader')).toEqual({
      is_leader: leader === 1,
      leader_id: leader,
      leader_ip: '127.0.0.1',
      command: 'leader',
      error: null,
    })
    const address = `127.0.0.1:${String(members[0]?.port)}`
    expect(await run(ask, 'voting_view')).toMatchObject({
      current_config: {
        1: { server_addresses: [address], learner_type: 'participant' },
        2: { learner_type: 'participant' },
      },
    })
    expect(await run(ask, 'zabstate')).toMatchObject({
      myid: 1,
      voting: true,
      zabstate: 'broadcast',
    })
  })
})
