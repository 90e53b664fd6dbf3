/** Commands with `--dir`, on three embedded peers that have no port for clients. The tests use them one after another. */
import { mkdtemp, readdir, rename, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspectBackup } from 'conclave/backup'
import { open, type Peer } from 'conclave'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { run, type Output } from './captured-screen.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'

const host = '127.0.0.1'
const timing = { heartbeatMs: 50, silentPeerMs: 1_000, electionSettleMs: 50 }
const jsonOf = ({ out }: Output): unknown => JSON.parse(out) as unknown
const peers: Peer[] = []
let folder = ''
let ports: readonly number[] = []
/** What peer 2 has said of the members while it ran. */
let running: unknown
const dirOf = (id: number): string => join(folder, String(id))
const ask = (id: number, ...args: readonly string[]): Promise<Output> =>
  run([...args, '--dir', dirOf(id)])
const leaderId = (): number => peers.find(({ role }) => role === 'leader')?.id ?? 0
const followerId = (): number => peers.find(({ role }) => role === 'follower')?.id ?? 0

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'conclave-'))
  ports = await freePorts(4)
  const ensemble = ports.slice(0, 3).map((port, index) => ({ id: index + 1, host, port }))
  const secret = 'the secret of this test'
  const opening = ensemble.map(({ id }) =>
    open({ id, dir: dirOf(id), ensemble, secret, timing, thread: 'inline' }),
  )
  peers.push(...(await Promise.all(opening)))
  await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
})

afterAll(async () => {
  await Promise.all(peers.map((peer) => peer.close({ timeoutMs: 1 })))
  await rm(folder, { recursive: true, force: true, maxRetries: 3 })
})

test('a peer without a port can be read and written', async () => {
  expect(await ask(1, 'create', '/app', 'hello')).toMatchObject({ code: 0, out: '/app\n' })
  expect((await ask(1, 'get', '/app')).out).toBe('hello')
  expect((await ask(1, 'health')).out).toMatch(/^ok, in \d+ ms\n$/)
})

test('status shows what the peer knows of the others', async () => {
  const leader = `${host}:${String(ports[leaderId() - 1])}`
  const serves = `${leader} leads; 3 of 3 peers asked serve, in an ensemble of 3 voters.`
  const rows = / {2}(leader|follower) +(\d+|-) +\d+ +\d+ ms /g
  // The peers tell each other about themselves once a second.
  const own = await vi.waitUntil(async () => {
    const found = await ask(followerId(), 'status')
    return found.out.includes(serves) && found.out.match(rows)?.length === 3 && found
  }, 60_000)

  expect([own.code, own.notes]).toEqual([0, ''])
  expect(jsonOf(await ask(1, 'status', '--json'))).toMatchObject({
    ok: true,
    leader,
    lostSessions: [],
  })
})

test('sessions are complete, with their peers', async () => {
  const session = await peers[1]!.session()
  await session.create('/held', '', { mode: 'ephemeral' })
  const { out } = await ask(2, 'sessions')
  const lines = (await ask(2, 'sessions', '--json')).out.trimEnd().split('\n')
  await session.close()

  expect(out).toMatch(new RegExp(`^${session.id} .* ${host}:${String(ports[1])} .* /held$`, 'm'))
  expect(lines.map((line) => JSON.parse(line) as unknown)).toContainEqual({
    id: session.id,
    timeoutMs: 10_000,
    peer: `${host}:${String(ports[1])}`,
    holds: ['/held'],
  })
})

test('backup writes a whole file that only its owner can read, or to stdout', async () => {
  const file = join(folder, 'monday.backup')
  const saved = await ask(1, 'backup', file)
  const { mode } = await stat(file)

  expect([saved.code, saved.notes]).toEqual([0, ''])
  expect(saved.out).toMatch(/^taken .*, by peer 1\n/)
  expect(mode & 0o777).toBe(0o600)
  const { sha256 } = await inspectBackup(file)
  expect(saved.out).toContain(sha256)
  expect((await readdir(folder)).filter((name) => name.includes('partial'))).toEqual([])
  expect(jsonOf(await ask(2, 'backup', file, '--json'))).toMatchObject({ peerId: 2 })
  expect((await ask(1, 'backup', '-')).out).toContain('/app')
  expect((await run(['backup', file])).code).toBe(2)
  const onTerminal = await run(['backup', '-', '--dir', dirOf(1)], { isTerminal: true })
  expect([onTerminal.code, onTerminal.out]).toEqual([2, ''])
})

test('members adds an observer with its port for clients, changes its address, and removes it', async () => {
  const added = await ask(1, 'members', 'add', `4=${host}:${String(ports[3])}:observer;2999`)
  const changed = await ask(1, 'members', 'change', `4=localhost:${String(ports[3])}`)
  const removed = await ask(1, 'members', 'remove', '4', '--json')
  const again = await ask(1, 'members', 'remove', '4')

  expect([added.code, added.notes]).toEqual([0, ''])
  expect(added.out).toContain(` 4  observer  ${host}:${String(ports[3])}  ${host}:2999\n`)
  expect(changed.out).toContain(` 4  observer  localhost:${String(ports[3])}  localhost:2999\n`)
  expect(jsonOf(removed)).toMatchObject({ members: [{ id: 1 }, { id: 2 }, { id: 3 }] })
  expect(jsonOf(await ask(1, 'members', '--json'))).toEqual(jsonOf(removed))
  expect([again.code, again.notes]).toEqual([2, expect.stringContaining('peer 4 is not a member')])
  expect((await ask(1, 'members', 'ad', '4')).code).toBe(2)
  expect((await run(['members', 'remove', '4'])).notes).toContain('--dir')
})

test('handover makes another peer lead, and does nothing at a follower', async () => {
  const before = leaderId()
  const follower = await ask(followerId(), 'handover')
  const moved = await ask(before, 'handover')
  const after = await ask(before, 'handover', '--json')

  expect(follower).toMatchObject({ code: 0, out: `peer ${String(before)} leads already\n` })
  expect([moved.code, moved.out]).toEqual([0, expect.stringMatching(/^peer \d leads now\n$/)])
  expect(jsonOf(after)).toMatchObject({ leader: Number(/\d/.exec(moved.out)?.[0]) })
})

test('handover takes the id of the next leader', async () => {
  const wanted = followerId()
  const before = leaderId()
  const moved = await ask(before, 'handover', String(wanted))
  const elsewhere = await ask(before, 'handover', String(before))
  const itself = await ask(wanted, 'handover', String(wanted))
  const unknown = await ask(wanted, 'handover', '9')

  expect([moved.code, moved.out]).toEqual([0, `peer ${String(wanted)} leads now\n`])
  expect([elsewhere.code, elsewhere.out]).toEqual([1, `peer ${String(wanted)} leads already\n`])
  expect(elsewhere.notes).toContain(`pass the directory of peer ${String(wanted)}`)
  expect([itself.code, itself.notes]).toEqual([2, expect.stringContaining('leads already')])
  expect([unknown.code, unknown.notes]).toEqual([2, expect.stringContaining('not a member')])
})

test('without a quorum, status and health say who is missing', async () => {
  running = jsonOf(await ask(2, 'members', '--json'))
  await Promise.all([peers[1]!.close({ timeoutMs: 1 }), peers[2]!.close({ timeoutMs: 1 })])
  await vi.waitFor(async () => expect((await ask(1, 'status')).code).toBe(1), 60_000)
  const { out } = await ask(1, 'status')
  const health = await ask(1, 'health', '--timeout', '0.5')
  const stopped = await ask(2, 'status')

  expect(out).toMatch(/^No peer serves: .+\n/)
  expect([health.code, health.out]).toEqual([1, expect.stringMatching(/^not healthy: /)])
  expect([stopped.code, stopped.out]).toEqual([3, expect.stringMatching(/^No peer answers in /)])
  const file = join(folder, 'stopped.backup')
  expect((await ask(2, 'backup', file)).out).toMatch(/, by peer 2\n/)
})

test('doctor and members find the members of a stopped peer without loading its data', async () => {
  const snapshot = join(dirOf(3), 'snapshot')
  await rename(snapshot, `${snapshot}-away`)
  const { out } = await ask(3, 'doctor', '--json')
  const members = await ask(3, 'members', '--json')
  await rename(`${snapshot}-away`, snapshot)
  expect(jsonOf(members)).toEqual(running)
  const { checks } = JSON.parse(out) as { readonly checks: readonly { readonly check: string }[] }

  expect(checks.map(({ check }) => check).filter((check) => check.startsWith('round'))).toEqual([
    `round trip to ${host}:${String(ports[0])}`,
    `round trip to ${host}:${String(ports[1])}`,
  ])
})

test('a stopped peer shows all that can be read, and refuses the rest', async () => {
  const stopped = 2
  const tree = await ask(stopped, 'dump', '/app')
  const members = await ask(stopped, 'members', '--json')
  const locks = await ask(stopped, 'locks')
  const sessions = await ask(stopped, 'sessions')
  const refused = await ask(stopped, 'set', '/app', 'x')
  const missing = await ask(stopped, 'dump', '/missing')

  expect([tree.code, tree.out]).toEqual([0, '{"path":"/app","text":"hello"}\n'])
  expect(jsonOf(members)).toEqual(running)
  expect([locks.code, locks.out]).toEqual([0, expect.stringMatching(/^nobody has a lock/)])
  expect([sessions.code, sessions.notes]).toEqual([0, expect.stringContaining('is stopped')])
  expect([refused.code, refused.notes]).toEqual([3, expect.stringContaining('start it')])
  expect([missing.code, missing.notes]).toEqual([1, expect.stringContaining('/missing')])
})
