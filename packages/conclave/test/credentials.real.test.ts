/** Credentials and ACLs as applications pass them: to `open`, `connect` and `join`. */
import { writeFile } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { inspect } from 'node:util'
import { connect, open, type ConnectOptions, type Session } from 'conclave'
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { authority, certificate } from './certificates.ts'
import { SwitchedProxy } from './remote/switched-proxy.ts'
import { temporaryFolder } from './workspace.ts'
import { served as servedInThread, servedInline as served } from './zookeeper/wire-requests.ts'

const ann = { username: 'ann', password: 'f00dfeed' }
const bob = { username: 'bob', password: 'his password' }
const guarded = {
  requireAuth: true,
  sasl: { users: { ann: ['her old password', ann.password], bob: bob.password } },
}
const acl = [{ permissions: 'all', scheme: 'auth', id: '' }]
const at = (...ports: number[]): string =>
  `zk://${ports.map((port) => `127.0.0.1:${String(port)}`).join()}`

async function connected(servers: string, options?: ConnectOptions): Promise<Session> {
  const session = await connect(servers, options)
  onTestFinished(() => session.close({ timeoutMs: 100 }).catch(() => undefined))
  return session
}

async function fileWith(content: string | Buffer): Promise<string> {
  const file = joinPath(await temporaryFolder(), 'jaas.conf')
  await writeFile(file, content)
  return file
}

describe('connect', () => {
  test('authenticates again on each connection, before its watches and requests', async () => {
    const { port } = await served(guarded)
    const proxy = new SwitchedProxy(port)
    await proxy.listen()
    onTestFinished(() => proxy.close())
    const session = await connected(at(proxy.port), { sasl: ann })
    await session.create('/a', 'x', { acl, mode: 'ephemeral' })
    const watch = session.watch('/a')[Symbol.asyncIterator]()
    await session.sync()
    proxy.cut()

    expect((await session.getAcl('/a')).acl).toEqual([
      { permissions: 'rwcda', scheme: 'sasl', id: 'ann' },
    ])
    await session.set('/a', 'y')
    expect((await watch.next()).done).toBe(false)
    const other = await connected(at(port), { sasl: bob })
    await expect(other.get('/a')).rejects.toMatchObject({ code: 'NO_AUTH' })
  })

  test('says why it is refused', async () => {
    const [{ port }, { port: withoutSasl }] = await Promise.all([served(guarded), served()])
    const stranger = await connected(at(port))

    await expect(connect(at(port), { sasl: { ...ann, password: 'wrong' } })).rejects.toMatchObject({
      code: 'AUTH_FAILED',
      message: expect.stringContaining('does not accept this SASL user and password') as string,
    })
    await expect(connect(at(withoutSasl), { sasl: ann })).rejects.toThrow('has no SASL users')
    const calls = [stranger.get('/'), stranger.create('/a'), stranger.txn().create('/b').commit()]
    for (const result of await Promise.allSettled(calls)) {
      expect(result).toMatchObject({ reason: { code: 'NO_AUTH', outcome: 'not-applied' } })
    }
    await expect(join(at(port), '/shop')).rejects.toThrow('admits only authenticated clients')
    await vi.waitFor(
      () => expect(stranger.alive.reason).toMatchObject({ cause: { code: 'AUTH_FAILED' } }),
      60_000,
    )
    // One server that knows the user is enough.
    await connected(at(withoutSasl, port), { sasl: ann })
  })

  test('refuses a password of a JAAS file that does not decode, but not a comment', async () => {
    const text = '// für\nClient { a.Module required username=ann password="pä"; };'
    const jaasFile = await fileWith(
      Buffer.from(`${text}\nServer { a.B required user_a=b; };`, 'latin1'),
    )
    const { port } = await served({ sasl: { jaasFile } })

    await expect(connect(at(port), { sasl: { jaasFile } })).rejects.toThrow(
      'section Client is not text in UTF-8: save it as UTF-8',
    )
  })

  test('and a peer read one JAAS file, also as Windows saves it', async () => {
    const jaasFile = await fileWith(
      Buffer.from(
        '\ufeffServer { a.Module required user_root="pässword"; };\r\nClient { a.Module required username=root password="pässword"; };',
        'utf16le',
      ),
    )
    const { peer, port } = await served({
      requireAuth: true,
      sasl: { jaasFile },
      superUsers: ['sasl:root'],
    })
    await (
      await peer.session()
    ).create('/a', 'x', { acl: [{ permissions: 'r', scheme: 'sasl', id: 'ann' }] })

    await (await connected(at(port), { sasl: { jaasFile } })).set('/a', 'y')
    await expect(connect(at(port), { sasl: { jaasFile, section: 'Kafka' } })).rejects.toThrow(
      'has no section Kafka, only Server, Client',
    )
  })

  test.each([
    [
      'Kerberos',
      'Client { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true; };',
    ],
    ['system property', 'Client { a.Module required username=a password="${zk.password}"; };'],
    ['jaas.conf:2: ', 'Client { a.Module required username=a;\npassword="f00dfeed"; };'],
    ['needs username', 'Client { a.Module required user_a="f00dfeed"; };'],
  ])('refuses a JAAS file with the words %s', async (words, content) => {
    const sasl = { jaasFile: await fileWith(content) }
    await expect(connect(at(1), { sasl })).rejects.toThrow(words)
  })
})

describe('open', () => {
  test.each([
    [{ requireAuth: true }, 'no client could authenticate'],
    [{ ...guarded, requireAuth: ['x509'] }, 'no client could authenticate'],
    [{ ...guarded, requireAuth: ['digest'] }, "'digest' accepts any password"],
    [{ sasl: { users: { ann: undefined } } }, 'zookeeper.sasl.users.ann is undefined'],
    [{ sasl: { keytab: 'a' } }, 'Kerberos'],
  ])('refuses %j', async (zookeeper, words) => {
    const options = {
      id: 1,
      dir: 'unused',
      ensemble: 'standalone',
      zookeeper: { port: 0, ...zookeeper },
    }
    await expect(open(options as never)).rejects.toThrow(words)
  })

  test('refuses a port beyond loopback, unless requireAuth is stated', async () => {
    // Nothing is opened after an abort.
    const options = {
      id: 1,
      dir: 'unused',
      ensemble: 'standalone',
      signal: AbortSignal.abort(),
    } as const
    const secure = { ...certificate('server'), ca: authority, port: 0 }
    for (const zookeeper of [
      { port: 0 },
      { port: 0, host: '10.0.0.1', ...guarded },
      { port: 0, host: '10.0.0.2', requireAuth: false },
      { host: '10.0.0.3', secure },
    ])
      await expect(open({ ...options, zookeeper })).rejects.toMatchObject({ code: 'ABORTED' })
    for (const zookeeper of [
      { port: 0, host: '10.0.0.4', sasl: guarded.sasl },
      { port: 0, host: '10.0.0.4' },
      { secure: { ...secure, host: '10.0.0.4', clientAuth: 'want' as const } },
    ]) {
      await expect(open({ ...options, zookeeper })).rejects.toThrow(
        /requireAuth is missing, so .* on 10.0.0.4 admits anybody/,
      )
    }
  })
})

describe('join', () => {
  test('reads inherited options, such as those of a class', async () => {
    const { peer } = await served()
    const app = await join(peer, '/shop', Object.create({ id: 'till-1' }) as object)
    onTestFinished(() => app.close())

    expect(app.id).toBe('till-1')
  })

  test('replaces a session that expires before it has authenticated', async () => {
    await using group = await ensemble()
    const sessions = [await group.peer(1).session(), await group.peer(1).session()]
    await group.expireSession(sessions[0]!)
    const auth = [{ scheme: 'digest', proof: 'shop:secret' }]
    const options = { auth, acl, clock: group.clock }
    await using app = await join(async () => sessions.shift()!, '/shop', options)

    expect(await app.lock('invoice', () => 'locked')).toBe('locked')
  })

  test('gives the ACL to every znode of every recipe, so that another user cannot delete a held lock', async () => {
    const secure = { ...certificate('server'), port: 0 }
    const { peer, port } = await servedInThread({ ...guarded, secure })
    const address = at(peer.status().zookeeper!.securePort!)
    const app = await join(address, '/shop', { sasl: ann, tls: { ca: authority }, acl })
    onTestFinished(() => app.close())
    const other = await connected(at(port), { sasl: bob })
    const root = await peer.session({ superuser: true })
    await app.once('migration', () => undefined)
    await app.counter('orders').add(1)
    await app.members()

    await app.lock('invoice', async (held) => {
      const { proof } = held
      // A guarded write logs the lock.
      await (await app.session()).txn().guard(held).create('/shop/paid').commit()
      await expect(other.delete(proof.path)).rejects.toMatchObject({ code: 'NO_AUTH' })
      const paths = []
      for await (const { path } of root.scan('/shop', { depth: 'subtree' })) paths.push(path)
      expect(paths).toContain(proof.path)
      for (const path of paths)
        expect([path, (await root.getAcl(path)).acl]).toMatchObject([path, [{ id: 'ann' }]])
    })
    const all = [app, await app.session(), peer, peer.status()]
    expect(
      inspect(all, { depth: 12, showHidden: true, getters: true, showProxy: true }),
    ).not.toContain('f00d')
  })
})
