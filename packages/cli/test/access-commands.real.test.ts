/** The command line with credentials: JAAS files, ACLs, quotas, and the settings of a protected port. */
import { join } from 'node:path'
import { open, type ZooKeeperOptions } from 'conclave'
import { describe, expect, onTestFinished, test } from 'vitest'
import { configurationOf } from '../src/configuration/configuration.ts'
import { readFlags } from '../src/configuration/serve-flags.ts'
import { aclIn } from '../src/text/znode-text.ts'
import { run } from './captured-screen.ts'
import { folderWith } from './temporary-folder.ts'

const jaas = `Server { a.Module required user_ann="hers" user_bob="his"; };
Client { a.Module required username="ann" password="hers"; };`

async function servedAt(zookeeper: ZooKeeperOptions) {
  const dir = await folderWith({})
  const peer = await open({ id: 1, dir, ensemble: 'standalone', thread: 'inline', zookeeper })
  onTestFinished(() => peer.close({ timeoutMs: 1 }))
  await peer.ready()
  return { dir, to: ['--to', `127.0.0.1:${String(peer.status().zookeeper?.port)}`] }
}

test('an auth file is the same identity in each encoding, or is refused', async () => {
  const text = '\uFEFFann:größe\r\n'
  const utf16 = Buffer.from(text, 'utf16le')
  const folder = await folderWith({
    plain: 'ann:größe',
    marked: text,
    utf16,
    unmarked: utf16.subarray(2),
    latin1: Buffer.from('ann:größe', 'latin1'),
  })
  const { to } = await servedAt({ port: 0 })
  const as = (file: string, ...args: string[]) =>
    run([...to, '--auth-file', join(folder, file), ...args])

  expect((await as('utf16', 'create', '/prices', '12', '--acl', 'auth::all')).code).toBe(0)
  for (const file of ['plain', 'marked']) expect((await as(file, 'get', '/prices')).code).toBe(0)
  for (const file of ['unmarked', 'latin1'])
    expect((await as(file, 'get', '/prices')).notes).toContain('save it as UTF-8')
})

test('commands authenticate with a JAAS file, and read and set ACLs and quotas', async () => {
  const jaasFile = join(await folderWith({ 'jaas.conf': jaas }), 'jaas.conf')
  const { to, dir } = await servedAt({ port: 0, requireAuth: true, sasl: { jaasFile } })
  const asAnn = (...args: string[]) => run([...to, '--jaas-file', jaasFile, ...args])

  expect(await run([...to, 'ls', '/'])).toMatchObject({
    code: 1,
    notes: expect.stringContaining('pass --jaas-file') as string,
  })
  expect((await run([...to, 'status'])).out).toContain('serves alone')
  expect((await run(['--dir', dir, 'create', '/app/open', '--parents'])).code).toBe(0)
  await asAnn('create', '/app/his', '--acl', 'sasl:bob:all')
  await asAnn('once', '/app/job', '--acl', 'auth::all', '--', process.execPath, '-e', '0')
  expect((await asAnn('get-acl', '/app/job')).out).toBe('sasl:ann:rwcda\n')
  expect(
    await asAnn('set-acl', '/app', 'sasl:ann:all,world:anyone:r', '--recursive'),
  ).toMatchObject({
    code: 1,
    notes: '/app/his is left out: this session may not read or change it\n',
  })
  expect((await asAnn('get-acl', '/app/open')).out).toBe('sasl:ann:rwcda\nworld:anyone:r\n')

  await asAnn('set-quota', '/shop', '--count', '1', '--soft-bytes', '9')
  await asAnn('create', '/shop', 'abc')
  expect((await asAnn('create', '/shop/more')).code).toBe(1)
  expect((await asAnn('get-quota', '/shop')).out).toMatch(/znodes +1 +- +1\nbytes +3 +9 +-\n$/)
  expect((await asAnn('set-quota', '/shop')).code).toBe(2)
  await asAnn('set-quota', '/shop', '--remove')
  expect((await asAnn('get-quota', '/shop')).code).toBe(1)
})

test('status and doctor show a port that anybody can use', async () => {
  // Linux and macOS resolve this short form to 127.0.0.1. A peer does not know that.
  const { to } = await servedAt({ port: 0, host: '127.1', requireAuth: false })

  expect((await run([...to, 'status'])).out).toContain(
    'warning: the port for clients on 127.1 admits anybody',
  )
  const { out, code } = await run([...to, 'doctor'])
  expect(out).toMatch(/WARN +peers with an unprotected port.*\n +the port for clients on 127.1/)
  // A busy machine can fail the measurements.
  expect(code).toBe(out.includes('FAIL') ? 1 : 0)
  expect((await run([...to, 'doctor', '--json'])).out).toMatch(
    /unprotected port","ok":true,[^}]*"warning":true,"remedy"/,
  )
})

describe('an ACL as text', () => {
  test('has ids with colons and commas', () => {
    expect(aclIn('x509:CN=a,O=b:cr, ip:fe80::a/64:a,auth:all,auth:ann:hers:d')).toEqual([
      { scheme: 'x509', id: 'CN=a,O=b', permissions: 'cr' },
      { scheme: 'ip', id: 'fe80::a/64', permissions: 'a' },
      { scheme: 'auth', id: '', permissions: 'all' },
      { scheme: 'auth', id: '', permissions: 'd' },
    ])
  })

  test.each(['', 'sasl:ann', 'sasl:ann:rx,sasl:bob:r', 'sasl:ann:r,', 'digest:ann:f00dfeed:r'])(
    '%j is refused, and not shown',
    (text) => {
      expect(() => aclIn(text)).toThrow(/^entry 1 of the ACL (?!.*f00d)/)
    },
  )
})

describe('a zoo.cfg', () => {
  async function read(lines: readonly string[], ...flags: string[]) {
    const folder = await folderWith({
      'zoo.cfg': ['dataDir=.', 'clientPort=1', ...lines, 'clientPortAddress=127.0.0.1'].join('\n'),
      'good.conf': jaas,
      'kerberos.conf': 'Server { a.Krb5LoginModule required useKeyTab=true; };',
      'quorum.conf': 'QuorumServer { a.Module required user_peer="p"; };',
      'broken.conf': 'Server {',
    })
    const args = ['--config', join(folder, 'zoo.cfg'), ...flags]
    return { folder, ...(await configurationOf(await readFlags(args))) }
  }

  test('has ZooKeeper’s keys for SASL and for super users', async () => {
    const { options, notes } = await read(
      [
        'authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
        'sessionRequireClientSASLAuth=true',
        'sasl.serverconfig=Peers',
        'superUser=ann',
        'superUser.2=bob',
        'X509AuthenticationProvider.superUser=CN=root',
        'requireClientAuthScheme=sasl',
      ],
      '--jaas-file',
      'jaas.conf',
    )

    expect(options.zookeeper).toMatchObject({
      requireAuth: ['sasl'],
      sasl: { jaasFile: 'jaas.conf', section: 'Peers' },
      superUsers: ['sasl:ann', 'sasl:bob', 'x509:CN=root'],
    })
    expect(notes).toEqual([expect.stringContaining('ZooKeeper ignores it, too')])
  })

  test.each(['missing.conf', 'kerberos.conf', 'quorum.conf', 'broken.conf'])(
    'that names %s, and requires no SASL, gets a warning',
    async (name) => {
      const { options, notes } = await read([`java.security.auth.login.config=${name}`])

      expect(options.zookeeper?.sasl).toBe(undefined)
      expect(notes).toEqual([
        expect.stringMatching(`zoo.cfg:3: .* is ignored, so no client can use SASL: .*${name}`),
      ])
    },
  )

  test('that names a usable JAAS file offers SASL without requiring it', async () => {
    const { options, notes, folder } = await read(['java.security.auth.login.config=good.conf'])

    expect([options.zookeeper?.sasl, notes]).toEqual([{ jaasFile: join(folder, 'good.conf') }, []])
  })

  test('can name the JAAS file, and enforce several schemes', async () => {
    const enforced = ['enforce.auth.enabled=true', 'enforce.auth.schemes=sasl, x509']
    const { options, folder } = await read([
      ...enforced,
      'java.security.auth.login.config=jaas.conf',
    ])

    expect(options.zookeeper).toMatchObject({
      requireAuth: ['sasl', 'x509'],
      sasl: { jaasFile: join(folder, 'jaas.conf') },
    })
  })

  test.each([
    [['sessionRequireClientSASLAuth=true'], 'name a JAAS file with --jaas-file'],
    [
      ['enforce.auth.enabled=true', 'enforce.auth.schemes=sasl,digest'],
      'digest accepts any password',
    ],
  ])('with %j is refused', async (lines, words) => {
    await expect(read(lines)).rejects.toThrow(words)
  })
})
