/** `lock`, `lead` and `once`, on a peer: real processes that run real programs. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Election, join as joinApp, Lock } from 'conclave/recipes'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { run, type Output } from './captured-screen.ts'
import { startCommand } from './command-process.ts'
import { sharedPeer } from './shared-peer.ts'

const shared = sharedPeer()
const ask = (...args: readonly string[]): Promise<Output> => run(['--to', shared().to, ...args])
const patience = { timeout: 60_000, interval: 50 }

describe('lock', () => {
  test('gives the program the token, and returns its exit code', async () => {
    const program = ['sh', '-c', 'cat; echo "token $CONCLAVE_TOKEN"; exit 7']
    const args = ['--to', shared().to, 'lock', '/l/one', '--', ...program]
    const { code, out, notes } = await startCommand(args, { input: 'input\n' }).ended

    expect([code, notes]).toEqual([7, ''])
    expect(out).toMatch(/^input\ntoken \d+\n$/)
    expect(await new Lock(shared().session, '/l/one').holder()).toBe(undefined)
  })

  test('passes each signal on once, and frees the lock after the program', async () => {
    const script = `n=0; trap 'n=$((n+1)); echo "signal $n"; [ $n = 2 ] && exit 5' TERM; echo ready; while :; do sleep 0.05; done`
    let sent = 0
    const args = ['--to', shared().to, 'lock', '/l/two', '--id', 'me', '--', 'sh', '-c', script]
    const { child, ended } = startCommand(args, {
      onOutput: (out) => {
        // A third signal could interrupt the shell before its exit.
        if (sent === 2 || out.split('\n').length - 1 <= sent) return
        sent += 1
        child.kill('SIGTERM')
      },
    })
    const { code, out } = await ended

    expect([code, out]).toEqual([5, 'ready\nsignal 1\nsignal 2\n'])
    expect(await new Lock(shared().session, '/l/two').holder()).toBe(undefined)
  })

  test('ends the program if the lock is lost', async () => {
    const { session, to } = shared()
    const args = ['--to', to, 'lock', '/l/lost', '--', 'sh', '-c', 'echo ready; exec sleep 1000']
    const lose = async (): Promise<void> => {
      const [name = ''] = await session.children('/l/lost')
      await session.delete(`/l/lost/${name}`)
    }
    const { code, notes } = await startCommand(args, { onOutput: () => void lose() }).ended

    expect(code).toBe(1)
    expect(notes).toMatch(/^conclave: ended sh, because its ownership is lost/)
  })

  test('times out after --wait, and says who has the lock', async () => {
    const held = await new Lock(shared().session, '/l/busy', { id: 'billing' }).acquire()
    const atOnce = await ask('lock', '/l/busy', '--wait', '0', '--', 'true')
    const later = await ask('lock', '/l/busy', '--wait', '0.1', '--', 'true')
    await held.release()

    const notes = 'conclave: billing has the lock /l/busy\n'
    expect([atOnce, later]).toEqual([
      { code: 1, out: '', notes },
      { code: 1, out: '', notes },
    ])
    expect((await ask('lock', '/l/busy', '--wait', '0', '--', 'true')).code).toBe(0)
  })

  test('a missing program is misuse', async () => {
    expect((await ask('lock', '/l/none')).code).toBe(2)
    const { code, notes } = await ask('lock', '/l/none', '--', '/no/such/program')
    expect([code, notes]).toEqual([2, expect.stringContaining('cannot run /no/such/program')])
  })
})

test('lead shows the name of the leader while the program runs', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const script = `until [ -e ${folder}/over ]; do sleep 0.02; done; exit 3`
  const leading = ask('lead', '/leader', '--id', 'eu-1', '--', 'sh', '-c', script)
  const election = new Election(shared().session, '/leader')
  await vi.waitFor(async () => expect((await election.leader())?.data).toBe('eu-1'), patience)
  await writeFile(join(folder, 'over'), '')

  expect((await leading).code).toBe(3)
  expect(await election.leader({ read: 'linearizable' })).toBe(undefined)
})

test('once runs a program until it has succeeded', async () => {
  const path = '/once/migration'
  const failed = await ask('once', path, '--', 'sh', '-c', 'exit 4')
  const first = await ask('once', path, '--', 'sh', '-c', 'exit 0')
  const second = await ask('once', path, '--', 'sh', '-c', 'exit 4')

  expect([failed.code, first.code]).toEqual([4, 0])
  expect(second).toEqual({ code: 0, out: '', notes: `${path} has succeeded before\n` })
})

describe('the names of a service', () => {
  async function service(path: string): ReturnType<typeof joinApp> {
    const { to } = shared()
    const app = await joinApp(to.includes('://') ? to : `zk://${to}`, path, { id: 'web-1' })
    onTestFinished(() => app.close())
    await vi.waitFor(async () => expect(await app.members()).toHaveLength(1), patience)
    await shared().session.sync()
    return app
  }

  test('--app names its lock and its once, and refuses a path that nobody has joined', async () => {
    const app = await service('/named')
    await using held = await app.acquire('invoice/7')
    await app.once('schema/2', () => String(held.token))

    const locking = await ask('lock', 'invoice/7', '--app', '/named/', '--wait', '0', '--', 'true')
    expect([locking.code, locking.notes]).toEqual([
      1,
      expect.stringContaining('web-1 has the lock'),
    ])
    const once = await ask('once', 'schema/2', '--app', '/named', '--', 'false')
    expect([once.code, once.notes]).toEqual([0, expect.stringContaining('has succeeded before')])
    for (const words of [['--app', '/nmaed'], []]) {
      const { code, notes } = await ask('lead', 'poller', ...words, '--', 'true')
      expect([code, notes]).toEqual([2, expect.stringContaining('--app')])
    }
  })

  test('--app refuses the path of a lock, and warns of a znode without members', async () => {
    await service('/mistaken')
    const lock = (...words: string[]): Promise<Output> => ask('lock', ...words, '--', 'true')

    expect(await lock('a', '--app', '/mistaken')).toMatchObject({ code: 0, notes: '' })
    expect(await lock('/mistaken/locks/a', '--app', '/mistaken')).toMatchObject({
      code: 2,
      notes: expect.stringContaining('leave out --app') as string,
    })
    expect((await lock('a', '--app', '/')).notes).toContain('/ has no members')
  })

  test('--app gives new znodes the ACL of the service, unless its hashes are hidden', async () => {
    const { session } = shared()
    const everybody = { scheme: 'world', id: 'anyone', permissions: 'rwcd' }
    const acl = [{ scheme: 'ip', id: '127.0.0.1', permissions: 'rwcda' }, everybody]
    await session.create('/guarded', '', { acl })
    const hashed = { scheme: 'digest', id: 'shop:aGFzaA==', permissions: 'rwcda' }
    await session.create('/hashed', '', { acl: [hashed, everybody] })

    expect((await ask('once', 'a', '--app', '/guarded', '--', 'true')).code).toBe(0)
    for (const path of ['/guarded/once', '/guarded/once/a']) {
      expect((await session.getAcl(path, { read: 'linearizable' })).acl).toEqual(acl)
    }
    const refused = await ask('once', 'a', '--app', '/hashed', '--', 'true')
    expect([refused.code, refused.notes]).toEqual([2, expect.stringContaining('as --acl')])
    const given = ['--acl', 'world:anyone:all']
    expect((await ask('once', 'a', '--app', '/hashed', ...given, '--', 'true')).code).toBe(0)
  })

  test('a path that only looks like one of its names gets a warning', async () => {
    await service('/warned')
    const notesOf = async (path: string): Promise<string> =>
      (await startCommand(['--to', shared().to, 'lock', path, '--', 'true']).ended).notes

    expect(await notesOf('/warned/locks/invoice/7')).toContain('write invoice/7 --app /warned')
    expect(await notesOf('/warned/locks/invoice%2F7')).toBe('')
    expect(await notesOf('/no-service/locks/invoice/7')).toBe('')
  })
})
