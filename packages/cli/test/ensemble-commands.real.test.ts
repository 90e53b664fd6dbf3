/** `status`, `health`, `members` and `sessions`, on a peer, on none, and on a server that has no leader. */
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer, type AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { run, type Output } from './captured-screen.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { sharedPeer } from './shared-peer.ts'

const shared = sharedPeer()
const ask = (...args: readonly string[]): Promise<Output> => run(['--to', shared().to, ...args])
const jsonOf = ({ out }: Output): unknown => JSON.parse(out) as unknown

/** Starts a server that answers every request like one without a quorum. Returns the value of `--to`. */
async function leaderlessServer(): Promise<string> {
  const server = createServer((socket) => {
    socket.on('error', () => undefined)
    socket.once('data', (data) => {
      socket.end(
        data.length === 4 ? 'This ZooKeeper instance is not currently serving requests\n' : '',
      )
    })
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  return `127.0.0.1:${String((server.address() as AddressInfo).port)}`
}

async function emptyAddress(): Promise<string> {
  const [port] = await freePorts(1)
  return `127.0.0.1:${String(port)}`
}

test('status has a sentence and a table', async () => {
  const { to } = shared()
  const { code, out, notes } = await ask('status')

  expect([code, notes]).toEqual([0, ''])
  expect(out).toMatch(
    new RegExp(
      `^${to} serves alone\\.\n\nPEER +ROLE +EPOCH  BEHIND  DELAY  CLIENTS  VERSION\n${to}  standalone +\\d+ +0 +- +\\d+  3\\.9\\.5-conclave\n$`,
    ),
  )
  expect(jsonOf(await ask('status', '--json'))).toMatchObject({
    ok: true,
    leader: to,
    peers: [{ address: to, role: 'standalone', behind: 0 }],
  })
})

test('status and health tell a missing leader from a missing server', async () => {
  const leaderless = await leaderlessServer()
  const empty = await emptyAddress()
  const about = (to: string, command: string): Promise<Output> =>
    run([command, '--json', '--to', to, '--timeout', '0.3'])

  const [status, health] = [await about(leaderless, 'status'), await about(leaderless, 'health')]
  expect([status.code, health.code]).toEqual([1, 1])
  expect(jsonOf(status)).toMatchObject({ ok: false, leader: null, peers: [{ role: 'looking' }] })
  expect(jsonOf(health)).toMatchObject({ ok: false })

  const [noStatus, noHealth] = [await about(empty, 'status'), await about(empty, 'health')]
  expect([noStatus.code, noHealth.code]).toEqual([3, 3])
  expect(jsonOf(noStatus)).toMatchObject({ ok: false, peers: [{ role: 'unreachable' }] })
  expect((await run(['get', '/', '--to', empty, '--timeout', '0.3'])).code).toBe(3)
})

test('health says how long it took', async () => {
  const { code, out } = await ask('health')

  expect([code, out]).toEqual([0, expect.stringMatching(/^ok, in \d+ ms\n$/)])
  expect(jsonOf(await ask('health', '--json'))).toEqual({
    ok: true,
    reason: 'ok',
    tookMs: expect.any(Number) as number,
  })
})

test('members says that a peer is alone', async () => {
  const notes = 'the peer is alone: it has no list of members\n'

  expect(await ask('members')).toEqual({ code: 0, out: '', notes })
  expect(jsonOf(await ask('members', '--json'))).toMatchObject({ members: [] })
})

test('sessions lists clients with what they hold and watch', async () => {
  const { session } = shared()
  await session.create('/held', '', { mode: 'ephemeral' })
  const { code, out, notes } = await ask('sessions')

  expect([code, notes]).toEqual([0, ''])
  expect(out).toMatch(/^SESSION +CLIENT +PEER +TIMEOUT +WATCHES +HOLDS\n/)
  expect(out).toMatch(new RegExp(`^${session.id}  127.0.0.1:\\d+ .* 10 s .* /held$`, 'm'))
  const lines = (await ask('sessions', '--json')).out.trimEnd().split('\n')
  const found = lines.map((line) => JSON.parse(line) as { readonly id: string })
  expect(found.find(({ id }) => id === session.id)).toMatchObject({
    holds: ['/held'],
    timeoutMs: 10_000,
  })
})

test('sessions fails if no server answers, and names the remedy for missing words', async () => {
  const none = await run(['sessions', '--to', await emptyAddress(), '--timeout', '0.3'])

  expect([none.code, none.out]).toEqual([3, ''])
  expect(none.notes).toContain('does not answer')
})

test('status and members know all peers whose addresses for clients are configured', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true, maxRetries: 3 }))
  const ports = await freePorts(6)
  const host = '127.0.0.1'
  const ensemble = [1, 2, 3].map((id) => {
    const [port = 0, clientPort = 0] = ports.slice(2 * id - 2)
    return { id, host, port, clientAddress: { host, port: clientPort } }
  })
  const peers = await Promise.all(
    ensemble.map(async ({ id, clientAddress }) => {
      const options = {
        id,
        dir: join(folder, String(id)),
        ensemble,
        secret: 'the secret of this test',
      }
      const peer = await open({
        ...options,
        thread: 'inline',
        zookeeper: { port: clientAddress.port },
      })
      onTestFinished(() => peer.close({ timeoutMs: 1 }))
      return peer
    }),
  )
  await Promise.all(peers.map((peer) => peer.ready()))
  const to = `${host}:${String(ports[1])}/some/path`
  const table = await run(['members', '--to', to])
  const list = await run(['members', '--json', '--to', to])
  const ofDirectory = await run(['members', '--json', '--dir', join(folder, '1')])
  expect(list.out, 'the same facts have the same values').toBe(ofDirectory.out)
  const status = jsonOf(await run(['status', '--json', '--to', to]))
  const leader = `${host}:${String(ports[2 * (peers[0]?.status().leader ?? 0) - 1])}`

  expect(table.out).toContain(
    `\n 3  voter  ${host}:${String(ports[4])}  ${host}:${String(ports[5])}\n`,
  )
  expect(status).toMatchObject({
    ok: true,
    leader,
    reason: `${leader} leads; 3 of 3 peers asked serve, in an ensemble of 3 voters.`,
    peers: [{ id: 1 }, { id: 2 }, { id: 3 }],
  })
})
