/** Reading ZooKeeper configurations: the resulting options, warnings and errors. */
import { generateKeyPairSync } from 'node:crypto'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { configurationOf } from '../src/configuration/configuration.ts'
import { readFlags } from '../src/configuration/serve-flags.ts'
import { readZooCfg } from '../src/configuration/zoo-cfg.ts'
import { folderWith } from './temporary-folder.ts'
import { imageZooCfg, sampleZooCfg } from './usual-zoo-cfg.ts'

const servers = [
  'server.1=zookeeper1:2888:3888',
  'server.2=zookeeper2:2888:3888',
  'server.3=zookeeper3:2888:3888',
]

/** Reads a zoo.cfg with these lines. */
async function read(lines: readonly string[], files: Readonly<Record<string, string>> = {}) {
  const folder = await folderWith({ 'zoo.cfg': lines.join('\n'), ...files })
  return readZooCfg(join(folder, 'zoo.cfg'))
}

/** Creates a zoo.cfg that only has a TLS port for clients. */
async function securedCfg(line: string, store = 'nothing'): Promise<string> {
  const lines = ['dataDir=.', 'secureClientPort=2281', 'ssl.keyStore.location=server.pem', line]
  const folder = await folderWith({ 'zoo.cfg': lines.join('\n'), 'server.pem': store })
  return join(folder, 'zoo.cfg')
}

describe('a zoo.cfg', () => {
  test('as the sample of ZooKeeper, with three servers', async () => {
    const cfg = sampleZooCfg({ dataDir: 'data', clientPort: 2181, servers })
    const folder = await folderWith({ 'zoo.cfg': cfg, 'data/myid': '2\n' })
    const { options, notes } = await readZooCfg(join(folder, 'zoo.cfg'))

    expect(notes).toEqual([])
    expect(options).toEqual({
      id: 2,
      dir: join(folder, 'data', 'conclave'),
      // Clients must not learn the address of this server alone, so clientPort is not in the list.
      ensemble: [1, 2, 3].map((id) => ({
        id,
        host: `zookeeper${String(id)}`,
        port: 2888,
        role: 'voter',
      })),
      timing: { heartbeatMs: 100, silentPeerMs: 1_333, electionSettleMs: 50 },
      zookeeper: {
        // Every address of both families, as in ZooKeeper.
        host: '::',
        port: 2181,
        minSessionTimeoutMs: 4_000,
        maxSessionTimeoutMs: 40_000,
        maxClientCnxns: 60,
        fourLetterWords: ['srvr'],
        superDigest: undefined,
        reconfigEnabled: false,
        readOnlyMode: false,
        settings: {
          tickTime: 2_000,
          initLimit: 10,
          syncLimit: 5,
          electionPort: 3888,
          quorumPort: 2888,
        },
      },
    })
  })

  test('with all settings that a peer supports', async () => {
    const { options, notes } = await read(
      [
        'tickTime = 1000',
        'dataDir=.',
        'clientPortAddress=127.0.0.1',
        'server.1=[::1]:2888:3888:participant;2181',
        'server.2=b.example:2889:3889|c.example:1:1:observer;0.0.0.0:2182',
        'minSessionTimeout=6000',
        'maxSessionTimeout=50000',
        'maxClientCnxns=0',
        'reconfigEnabled=true',
        'readonlymode.enabled=true',
        'localSessionsEnabled=true',
        'extendedTypesEnabled=true',
        'quorumListenOnAllIPs=true',
        'DigestAuthenticationProvider.superDigest=super:lK75jTNcA+U9vtVEw5vB51mj/w4=',
        '4lw.commands.whitelist=stat, ruok, gtmk',
        'snapCount=1000',
        'metricsProvider.httpPort=7000',
      ],
      { myid: '1' },
    )

    expect(options).toMatchObject({
      id: 1,
      listen: { host: '::' },
      ensemble: [
        { id: 1, host: '::1', port: 2888, role: 'voter' },
        { id: 2, host: 'b.example', port: 2889, role: 'voter' },
      ],
      zookeeper: {
        host: '127.0.0.1',
        port: 2181,
        minSessionTimeoutMs: 6_000,
        maxSessionTimeoutMs: 50_000,
        maxClientCnxns: 0,
        reconfigEnabled: true,
        readOnlyMode: true,
        superDigest: 'super:lK75jTNcA+U9vtVEw5vB51mj/w4=',
        // srvr and isro are always enabled, because ZooKeeper's own scripts use them.
        fourLetterWords: ['stat', 'ruok', 'srvr', 'isro'],
      },
    })
    expect(notes.map((note) => note.replace(/^.*zoo\.cfg/, ''))).toEqual([
      ':15: gtmk is ignored: there is no trace mask',
      ':11: localSessionsEnabled is ignored: every session that writes is replicated',
      ':16: snapCount is ignored: snapshots are written continuously',
      ':17: metricsProvider.httpPort is ignored: the metrics are at /metrics of admin.serverPort',
    ])
  })

  test('in which the server lists itself at 0.0.0.0 makes it listen on every address', async () => {
    const lines = [
      'dataDir=.',
      'clientPort=2181',
      'server.1=0.0.0.0:2888:3888',
      ...servers.slice(1),
    ]
    const { options } = await read(lines, { myid: '1' })

    expect(options).toMatchObject({
      listen: { host: '::' },
      ensemble: [{ host: '0.0.0.0' }, {}, {}],
    })
  })

  test('with no server or one is standalone; the servers can be in dynamicConfigFile', async () => {
    const lines = ['dataDir=.', 'clientPort=2181']
    const dynamic = { 'dynamic.cfg': [...servers, 'version=100000000'].join('\n'), myid: '3' }

    expect((await read(lines)).options).toMatchObject({ id: 1, ensemble: 'standalone' })
    expect((await read([...lines, servers[1]!])).options).toMatchObject({
      id: 2,
      ensemble: 'standalone',
    })
    const listed = await read([...lines, 'dynamicConfigFile=dynamic.cfg'], dynamic)
    expect(listed.options).toMatchObject({ id: 3, ensemble: { length: 3 } })
  })

  test('that is standalone and names no address stays on loopback, until it says who is admitted', async () => {
    const lines = ['dataDir=.', 'clientPort=2181']
    for (const unnamed of [lines, ['dataDir=.', 'server.1=localhost:2888:3888;2181']]) {
      expect(await read(unnamed)).toMatchObject({
        options: { zookeeper: { host: '127.0.0.1' } },
        notes: [expect.stringContaining('so it listens on 127.0.0.1')],
      })
    }
    expect(await read([...lines, 'enforce.auth.enabled=false'])).toMatchObject({
      options: { zookeeper: { host: '::', requireAuth: false } },
      notes: [],
    })
  })

  test('as the container image writes it, with three servers', async () => {
    const listed = [1, 2, 3].map((id) => `server.${String(id)}=zoo${String(id)}:2888:3888;2181`)
    const folder = await folderWith({
      'zoo.cfg': imageZooCfg({ dataDir: 'data', servers: listed }),
      'data/myid': '3\n',
    })
    const { options, notes, http } = await readZooCfg(join(folder, 'zoo.cfg'))

    expect(options).toMatchObject({ id: 3, zookeeper: { port: 2181, host: '::' } })
    expect(http).toEqual({ host: '127.0.0.1', port: 8080, commandPath: '/commands' })
    expect(notes.map((note) => / (\S+) is ignored/.exec(note)?.[1])).toEqual([
      'dataLogDir',
      'autopurge.snapRetainCount',
      'autopurge.purgeInterval',
    ])
  })

  test('with groups and weights says how votes count; a server of weight 0 is an observer', async () => {
    const lines = [
      'dataDir=.',
      'clientPort=1',
      ...servers,
      'group.1=1:2:3',
      'weight.1=2',
      'weight.3=0',
    ]

    const { options } = await read(lines, { myid: '1' })

    expect(options.ensemble).toMatchObject([
      { id: 1, role: 'voter', group: 1, weight: 2 },
      { id: 2, role: 'voter', group: 1 },
      { id: 3, role: 'observer' },
    ])
  })

  test('with only a TLS port for clients opens no plain port', async () => {
    const { options } = await configurationOf(
      await readFlags(['--config', await securedCfg('ssl.clientAuth=none')]),
    )

    expect(options.zookeeper).toMatchObject({ secure: { port: 2281, clientAuth: 'none' } })
    expect(options.zookeeper).not.toHaveProperty('port')
  })

  test('needs the authority of client certificates, unless ssl.clientAuth is none', async () => {
    await expect(readZooCfg(await securedCfg(''))).rejects.toThrow(
      'zoo.cfg:2: secureClientPort is 2281: name the authority that signs client certificates',
    )
  })

  test('accepts a key store with the older encryption', async () => {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    const cipher = { cipher: 'aes-256-cbc', passphrase: 'secret' }
    const key = privateKey.export({ type: 'sec1', format: 'pem', ...cipher })
    expect(key).toContain('DEK-Info: AES-256-CBC')
    const { options } = await readZooCfg(await securedCfg('ssl.clientAuth=none', key))

    expect(options.zookeeper?.secure?.key).toBe(key)
  })

  test('gets a warning for an ignored setting, unless a peer always behaves like that', async () => {
    const lines = ['forceSync=yes', 'forceSync=no', 'ssl.crl=false', 'ssl.crl=true', 'toString=1']
    const warnings = await Promise.all(
      lines.map(
        async (line) =>
          (await read(['dataDir=.', 'clientPort=1', line, 'clientPortAddress=::1'])).notes,
      ),
    )

    expect(warnings.map((notes) => notes.map((note) => note.replace(/^.*cfg:3: /, '')))).toEqual([
      [],
      ['forceSync is ignored: every write is synced to the disk'],
      [],
      [
        'ssl.crl is ignored: revoked certificates are not recognized; replace the authority to exclude one',
      ],
      ['toString is ignored: a peer has no such setting'],
    ])
  })

  test('with a longer maxSessionTimeout than possible gets the maximum and a warning', async () => {
    const { options, notes } = await read([
      'dataDir=.',
      'clientPort=2181',
      'maxSessionTimeout=180000',
    ])

    expect(options.zookeeper?.maxSessionTimeoutMs).toBe(60_000)
    expect(notes[0]).toContain('zoo.cfg:3: session timeout of 180000 ms exceeds the maximum')
  })

  test.each([
    [
      'TLS between peers without certificates',
      ['dataDir=.', 'clientPort=1', 'sslQuorum=true'],
      'zoo.cfg:3: sslQuorum is true: name the file with its key and certificate, as ssl.quorum.keyStore',
    ],
    [
      'TLS between peers without an authority',
      ['dataDir=.', 'clientPort=1', 'sslQuorum=true', 'ssl.quorum.keyStore.location=a.pem'],
      'zoo.cfg:3: sslQuorum is true: name the authority that signs',
    ],
    [
      'an invalid number',
      ['dataDir=.', 'tickTime=2s'],
      'zoo.cfg:2: tickTime is 2s: expected an integer',
    ],
    ['no dataDir', ['tickTime=2000'], 'zoo.cfg: dataDir is missing'],
    ['no port', ['dataDir=.'], 'zoo.cfg: clientPort is missing'],
    [
      'an invalid port',
      ['dataDir=.', 'clientPort=70000'],
      'zoo.cfg:2: clientPort is 70000: expected an integer from 0 to 65535',
    ],
    [
      'an invalid flag',
      ['dataDir=.', 'clientPort=1', 'reconfigEnabled=yes'],
      'zoo.cfg:3: reconfigEnabled is yes: expected true or false',
    ],
    [
      'a server without ports',
      ['dataDir=.', 'server.1=a'],
      'zoo.cfg:2: server.1 is a: it is not host:port:electionPort',
    ],
    [
      'a server with an unknown role',
      ['dataDir=.', 'server.1=a:1:2:witness'],
      'role witness is neither participant nor observer',
    ],
    [
      'a server number that is too high',
      ['dataDir=.', 'server.300=a:1:2'],
      'zoo.cfg:2: server.300 is a:1:2: number the servers from 1 to 255',
    ],
    [
      'no myid',
      ['dataDir=.', ...servers],
      'myid cannot be read: write the number of this server into it, one of 1, 2, 3',
    ],
    [
      'a server in two groups',
      ['dataDir=.', ...servers, 'group.1=1:2', 'group.2=2:3'],
      'zoo.cfg:6: group.2 is 2:3: server 2 is in another group too',
    ],
    [
      'session timeouts that are too short',
      ['dataDir=.', 'clientPort=1', 'minSessionTimeout=50'],
      'zoo.cfg:3: minSessionTimeout is 50: increase it',
    ],
    [
      'a key store that is not PEM',
      ['dataDir=.', 'secureClientPort=1', 'ssl.keyStore.location=a.jks'],
      'zoo.cfg:3: ssl.keyStore.location is a.jks: this is not a PEM file',
    ],
    [
      'required authentication without its schemes',
      ['dataDir=.', 'clientPort=1', 'enforce.auth.enabled=true'],
      'zoo.cfg:3: enforce.auth.enabled is true: add enforce.auth.schemes=sasl, x509 or both',
    ],
    [
      'TLS without a key store',
      ['dataDir=.', 'secureClientPort=1'],
      'zoo.cfg:2: secureClientPort is 1: name the file with its key',
    ],
  ])('with %s is refused, and the error names the place', async (_what, lines, message) => {
    await expect(read(lines)).rejects.toThrow(message)
  })

  test('may have unused key stores of any type', async () => {
    const stores = ['ssl.quorum.keyStore.location=a.jks', 'ssl.trustStore.type=PKCS12']
    await expect(read(['dataDir=.', 'clientPort=1', ...stores])).resolves.toBeDefined()
  })

  test('is refused if myid is not the number of a server', async () => {
    await expect(read(['dataDir=.', 'clientPort=1', ...servers], { myid: '7' })).rejects.toThrow(
      'myid:1: no server has the number 7: write one of 1, 2, 3',
    )
  })
})

test('what a peer does not follow in a zoo.cfg is reported, and the rest works', async () => {
  const { options, notes } = await read([
    'dataDir=.',
    'standaloneEnabled=false',
    '4lw.commands.whitelist=ruok, lead',
    'server.1=a:2888:3888;2181;2281',
  ])

  expect(options.zookeeper).toMatchObject({ port: 2181, fourLetterWords: ['ruok', 'srvr'] })
  expect(notes.map((note) => /:(\d: .*) is ignored/.exec(note)?.[1])).toEqual([
    '4: the secure client address 2281',
    '2: standaloneEnabled',
    // That it stays on loopback.
    undefined,
    '3: lead',
  ])
})

test('two secrets come from two files, by flags or by JSON', async () => {
  const secrets = ['o'.repeat(32), 'n'.repeat(32)] as const
  const folder = await folderWith({
    old: secrets[0],
    new: secrets[1],
    'serve.json': '{ "secretFile": ["old", "new"] }',
  })
  const flags = ['old', 'new'].map((name) => `--secret-file=${join(folder, name)}`)

  for (const given of [flags, [`--config=${join(folder, 'serve.json')}`]]) {
    expect((await configurationOf(await readFlags(given))).options.secret).toEqual(secrets)
  }
})
