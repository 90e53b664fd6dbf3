import { resolve } from 'node:path'
import { CoordinationError } from '@conclave/core'
import { authority, certificate } from '../certificates.ts'
import { describe, expect, test } from 'vitest'
import type { EnsembleMember } from '../../src/options/member-options.ts'
import { resolveOptions } from '../../src/options/options.ts'
import { resolveSessionOptions } from '../../src/options/session-options.ts'

const three: readonly EnsembleMember[] = [
  { id: 1, host: '127.0.0.1', port: 7001 },
  { id: 2, host: '127.0.0.1', port: 7002 },
  { id: 3, host: '127.0.0.1', port: 7003 },
]
const good = { id: 1, dir: './data/1', ensemble: three }

/** Returns the message with which `open` refuses the options, and checks the code of the error. */
function refusal(options: unknown): string {
  try {
    resolveOptions(options)
  } catch (error) {
    expect(error).toBeInstanceOf(CoordinationError)
    expect((error as CoordinationError).code).toBe('BAD_OPTION')
    expect((error as CoordinationError).outcome).toBe('not-applied')
    return (error as CoordinationError).message
  }
  throw new Error('the options were accepted')
}

/** Returns valid options with these changes. */
function having(changes: Record<string, unknown>): unknown {
  return { ...good, ...changes }
}

/** Returns valid options with changes of the first member. */
function firstHaving(changes: Record<string, unknown>): unknown {
  return having({ ensemble: [{ ...three[0], ...changes }, three[1], three[2]] })
}

describe('the options of open', () => {
  test('missing options have defaults', () => {
    const options = resolveOptions(good)

    expect(options).toMatchObject({
      id: 1,
      dir: resolve('./data/1'),
      members: [
        { id: 1, role: 'voter' },
        { id: 2, role: 'voter' },
        { id: 3, role: 'voter' },
      ],
      timing: { heartbeatMs: 100, silentPeerMs: 1_000 },
      network: { listen: { host: '127.0.0.1', port: 7001 }, secret: null },
    })
    expect(options.limits.maxDataBytes).toBe(1024 * 1024)
  })

  test('an inline peer has a longer silentPeerMs, because its application may be busy', () => {
    expect(resolveOptions(having({ thread: 'inline' })).timing.silentPeerMs).toBe(3_000)
  })

  test('a standalone peer is one voter without a network', () => {
    const options = resolveOptions({ id: 7, dir: 'd', ensemble: 'standalone', thread: 'inline' })

    expect(options.members).toEqual([{ id: 7, role: 'voter' }])
    expect(options.network).toBeNull()
  })

  test('members are sorted by id', () => {
    const options = resolveOptions(having({ ensemble: [...three].reverse() }))

    expect(options.members.map(({ id }) => id)).toEqual([1, 2, 3])
  })

  test('voters may have weights and groups', () => {
    const ensemble = three.map((member) => ({ ...member, weight: 4 - member.id, group: member.id }))

    expect(resolveOptions(having({ ensemble })).members).toMatchObject([
      { id: 1, weight: 3, group: 1 },
      { id: 2, weight: 2, group: 2 },
      { id: 3, weight: 1, group: 3 },
    ])
  })

  test('an even number of voters is valid, and so are observers', () => {
    const ensemble = [...three.slice(0, 2), { ...three[2], role: 'observer' }]

    expect(resolveOptions(having({ ensemble })).members[2]).toMatchObject({
      id: 3,
      role: 'observer',
    })
  })

  test('a secret can be text or bytes, and is copied', () => {
    const bytes = new Uint8Array([1, 2, 3])
    const { network } = resolveOptions(having({ secret: bytes }))
    bytes[0] = 9

    expect(network?.secret).toEqual([new Uint8Array([1, 2, 3])])
    expect(resolveOptions(having({ secret: ['é', 'new'] })).network?.secret).toEqual([
      new Uint8Array([0xc3, 0xa9]),
      new TextEncoder().encode('new'),
    ])
  })

  test('addresses beyond loopback need a secret, insecure or tls', () => {
    const ensemble = three.map((member) => ({ ...member, host: '10.0.0.7' }))

    expect(
      resolveOptions(having({ ensemble, secret: 'a1'.repeat(8) })).network?.secret,
    ).not.toBeNull()
    expect(resolveOptions(having({ ensemble, insecure: true })).network?.secret).toBeNull()
    const tls = { ...certificate('peer-1'), ca: authority }
    expect(resolveOptions(having({ ensemble, tls })).network?.tls).not.toBeNull()
  })

  test('loopback addresses need no secret', () => {
    for (const host of ['localhost', 'LocalHost', '127.1.2.3', '::1', '0:0:0:0:0:0:0:1', '[::1]']) {
      expect(resolveOptions(firstHaving({ host })).network?.secret).toBeNull()
    }
  })

  test('an IPv6 address may be in brackets', () => {
    const { network, zookeeper } = resolveOptions(
      having({
        listen: { host: '[::1]' },
        zookeeper: { port: 0, host: '[fe80::1%eth0]', requireAuth: false },
      }),
    )

    expect(network?.listen.host).toBe('::1')
    expect(zookeeper?.plain?.host).toBe('fe80::1%eth0')
    expect(() => resolveOptions(having({ listen: { host: '[localhost]' } }))).toThrow('listen.host')
  })

  test('single values of timing and limits can be changed', () => {
    const options = resolveOptions(
      having({ timing: { silentPeerMs: 600 }, limits: { maxDataBytes: 10 } }),
    )

    expect(options.timing).toMatchObject({ heartbeatMs: 100, silentPeerMs: 600 })
    expect(options.limits).toMatchObject({ maxDataBytes: 10, maxPageTxns: 1_000 })
  })

  test('an ensemble has no larger writes than a snapshot can send', () => {
    const limits = { maxDataBytes: 1e9 }

    expect(resolveOptions(having({ limits })).limits.maxDataBytes).toBe(2 ** 25)
    const alone = { id: 1, dir: 'data', ensemble: 'standalone', limits }
    expect(resolveOptions(alone).limits.maxDataBytes).toBe(1e9)
  })

  const refused: readonly [what: string, options: unknown, names: readonly string[]][] = [
    ['no options', undefined, ['open()', 'undefined', 'object']],
    ['options that are a list', [], ['an array', 'object']],
    ['a misspelt key', having({ ensembel: 1 }), ['ensembel', 'did you mean ensemble?']],
    ['a key of another case', having({ DIR: 'x' }), ['DIR', 'did you mean dir?']],
    ['an unknown key', having({ quux: {} }), ['quux', 'known are id, dir']],
    [
      'a password where its digest belongs',
      having({ zookeeper: { port: 0, superDigest: 'super:secret' } }),
      ['zookeeper.superDigest', 'SHA-1'],
    ],
    [
      'session timeouts that the ensemble cannot keep',
      having({ zookeeper: { port: 0, minSessionTimeoutMs: 100 } }),
      ['zookeeper.minSessionTimeoutMs', '100', '3000'],
    ],
    [
      'a secure port without a key',
      having({ zookeeper: { secure: { port: 0, cert: certificate('server').cert } } }),
      ['zookeeper.secure.key', 'missing', 'PRIVATE KEY'],
    ],
    [
      'the key of another certificate',
      having({
        zookeeper: {
          secure: { port: 0, cert: certificate('server').cert, key: certificate('client').key },
        },
      }),
      ['zookeeper.secure', 'key'],
    ],
    [
      'certificates of clients without an authority',
      having({ zookeeper: { secure: { port: 0, ...certificate('server'), clientAuth: 'need' } } }),
      ['zookeeper.secure.clientAuth', 'ca'],
    ],
    ['clients without a port', having({ zookeeper: {} }), ['zookeeper.port', 'TCP port']],
    [
      'an unknown four-letter word',
      having({ zookeeper: { port: 2181, fourLetterWords: ['kill'] } }),
      ['zookeeper.fourLetterWords', 'ruok'],
    ],
    ['no id', having({ id: undefined }), ['id', 'undefined', '1 to 255']],
    ['an id that is text', having({ id: '1' }), ['id', '"1"', '1 to 255']],
    ['an id of 0', having({ id: 0 }), ['id', '0', '1 to 255']],
    ['an id above 255', having({ id: 256 }), ['id', '256', '1 to 255']],
    ['an id that is not listed', having({ id: 9 }), ['id', '9', '1, 2, 3', 'add it']],
    ['no dir', having({ dir: undefined }), ['dir', 'undefined', 'directory']],
    ['an empty dir', having({ dir: '' }), ['dir', '""', 'directory']],
    ['a dir with a zero in it', having({ dir: 'a\0b' }), ['dir', 'directory']],
    ['no ensemble', having({ ensemble: undefined }), ['ensemble', "'standalone'"]],
    ['an empty ensemble', having({ ensemble: [] }), ['ensemble', '[]', '{ id, host, port }']],
    [
      'an unknown word for ensemble',
      having({ ensemble: 'alone' }),
      ['ensemble', '"alone"', "'standalone'"],
    ],
    ['a member that is text', having({ ensemble: ['a:1'] }), ['ensemble[0]', 'a string', 'object']],
    ['a member with no port', firstHaving({ port: undefined }), ['ensemble[0].port', 'TCP port']],
    ['a port of 0', firstHaving({ port: 0 }), ['ensemble[0].port', '0', '1 to 65535']],
    ['a port that is text', firstHaving({ port: '7001' }), ['ensemble[0].port', '"7001"']],
    ['a host with a port', firstHaving({ host: 'a/b' }), ['ensemble[0].host', '"a/b"']],
    ['an empty host', firstHaving({ host: '' }), ['ensemble[0].host', '""']],
    [
      'a wildcard for another peer',
      having({ ensemble: [three[0], { ...three[1], host: '0.0.0.0' }] }),
      ['ensemble[1].host', 'listen.host'],
    ],
    [
      'another wildcard for another peer',
      having({ ensemble: [three[0], { ...three[1], host: '::' }] }),
      ['ensemble[1].host', 'listen.host'],
    ],
    [
      'a wildcard for this peer without a secret',
      firstHaving({ host: '0.0.0.0' }),
      ['secret', '0.0.0.0', 'insecure'],
    ],
    ['a wrong role', firstHaving({ role: 'leader' }), ['ensemble[0].role', "'observer'"]],
    ['a misspelt member key', firstHaving({ prot: 1 }), ['ensemble[0].prot', 'ensemble[0].port?']],
    ['an id twice', firstHaving({ id: 2 }), ['id 2 twice', '[0]', '[1]']],
    ['an address twice', firstHaving({ port: 7002 }), ['127.0.0.1:7002 twice', '[0]', '[1]']],
    ['a weight of 0', firstHaving({ weight: 0 }), ['ensemble[0].weight', "role: 'observer'"]],
    ['half a weight', firstHaving({ weight: 0.5 }), ['ensemble[0].weight', '0.5', '1 to 65535']],
    ['a weight that is text', firstHaving({ weight: '2' }), ['ensemble[0].weight', '"2"']],
    [
      'an observer with a weight',
      firstHaving({ role: 'observer', weight: 2 }),
      ['ensemble[0].weight', '2', 'leave it out'],
    ],
    [
      'an observer in a group',
      firstHaving({ role: 'observer', group: 1 }),
      ['ensemble[0].group', '1', 'make the peer a voter'],
    ],
    [
      'a group that is a name',
      firstHaving({ group: 'a' }),
      ['ensemble[0].group', '"a"', '1 to 255'],
    ],
    [
      'a group for only some voters',
      firstHaving({ group: 1 }),
      ['voters 2, 3 are in no group', 'every voter'],
    ],
    [
      'observers alone',
      having({ ensemble: three.map((member) => ({ ...member, role: 'observer' })) }),
      ['ensemble', "'voter'"],
    ],
    ['an unknown thread', having({ thread: 'main' }), ['thread', '"main"', "'inline'"]],
    ['an invalid onAppStall', having({ onAppStall: true }), ['onAppStall', 'true', "'keep'"]],
    [
      'onAppStall: keep for an inline peer',
      having({ thread: 'inline', onAppStall: 'keep' }),
      ['onAppStall', '"keep"', 'leave thread out'],
    ],
    [
      'peers beyond loopback',
      firstHaving({ host: '10.1.1.1' }),
      ['secret', '10.1.1.1', 'insecure'],
    ],
    [
      'listening beyond loopback',
      having({ listen: { host: '0.0.0.0' } }),
      ['secret', '0.0.0.0', 'insecure'],
    ],
    ['TLS without an authority', having({ tls: certificate('peer-1') }), ['tls.ca', 'missing']],
    ['TLS with half a certificate', having({ tls: { ca: authority } }), ['tls.cert', 'BEGIN']],
    ['an empty secret', having({ secret: '' }), ['secret', 'Uint8Array']],
    ['a secret that is a number', having({ secret: 12345 }), ['secret', 'Uint8Array']],
    ['insecure as text', having({ insecure: 'yes' }), ['insecure', '"yes"', 'true or false']],
    ['listen as text', having({ listen: 'a:1' }), ['listen', 'a string', 'object']],
    ['a listen port as text', having({ listen: { port: 'a' } }), ['listen.port', '"a"']],
    ['an invalid signal', having({ signal: {} }), ['signal', 'AbortSignal']],
    ['a negative timeoutMs', having({ timeoutMs: -1 }), ['timeoutMs', '-1', 'above 0']],
    ['a timeoutMs as text', having({ timeoutMs: '5s' }), ['timeoutMs', '"5s"', 'above 0']],
    ['timing as text', having({ timing: 'fast' }), ['timing', 'a string', 'object']],
    ['a misspelt timing', having({ timing: { heartbeat: 1 } }), ['timing.heartbeatMs?']],
    ['half a heartbeat', having({ timing: { heartbeatMs: 0.5 } }), ['timing.heartbeatMs', '0.5']],
    [
      'a silentPeerMs below three heartbeats',
      having({ timing: { silentPeerMs: 299 } }),
      ['timing.silentPeerMs', '299', 'three times heartbeatMs', '100'],
    ],
    [
      'an electionSettleMs that is not below silentPeerMs',
      having({ timing: { electionSettleMs: 3_000 } }),
      ['timing.electionSettleMs', '3000', 'silentPeerMs'],
    ],
    [
      'a silentPeerMs that no session timeout fits',
      having({ timing: { silentPeerMs: 20_001 } }),
      ['timing.silentPeerMs', '20001', '20000'],
    ],
    ['a limit of 0', having({ limits: { maxDataBytes: 0 } }), ['limits.maxDataBytes', '0']],
    ['a misspelt limit', having({ limits: { maxDataByte: 1 } }), ['limits.maxDataBytes?']],
    [
      'a counter that does not fit into a zxid',
      having({ limits: { maxCounter: 2 ** 32 } }),
      ['limits.maxCounter'],
    ],
  ]

  test.each(refused)('%s: refused, with key, value and advice', (_what, options, names) => {
    const message = refusal(options)

    for (const name of names) expect(message).toContain(name)
  })

  test.each(['listen', 'tls', 'insecure'])('%s: refused for a standalone peer', (key) => {
    const message = refusal({ id: 1, dir: 'd', ensemble: 'standalone', [key]: {} })

    expect(message).toContain(key)
    expect(message).toContain("'standalone'")
  })

  test('a secret is never shown', () => {
    expect(refusal(having({ secret: { key: 'hunter2' } }))).not.toContain('hunter2')
  })
})

describe('the options of peer.session', () => {
  const timing = resolveOptions(good).timing

  test('the default timeout is 10 s, or longer if an election needs more', () => {
    expect(resolveSessionOptions(undefined, timing)).toBe(10_000)
    expect(resolveSessionOptions({ sessionTimeoutMs: 3_000 }, timing)).toBe(3_000)
    expect(resolveSessionOptions({}, { ...timing, silentPeerMs: 5_000 })).toBe(15_000)
  })

  test.each([2_999, 60_001, 60_000.5, '10000', Number.NaN])(
    '%s as timeout: refused, with the range',
    (sessionTimeoutMs) => {
      const call = (): number => resolveSessionOptions({ sessionTimeoutMs }, timing)

      expect(call).toThrow(/sessionTimeoutMs is .*3000 to 60000/)
    },
  )

  test('the misspelt key timeout is refused', () => {
    expect(() => resolveSessionOptions({ timeout: 10_000 }, timing)).toThrow(/did you mean/)
  })
})

test('only a peer that lists others limits its writes to 32 MiB', () => {
  const limits = { maxDataBytes: 48 * 2 ** 20, maxTxnBytes: 50 * 2 ** 20 }
  const limitsOf = (ids: readonly number[]): object => {
    const ensemble = ids.map((id) => ({ id, host: '127.0.0.1', port: id }))
    return resolveOptions({ id: 1, dir: 'data', ensemble, limits }).limits
  }

  expect(limitsOf([1])).toMatchObject(limits)
  expect(limitsOf([1, 2])).toMatchObject({ maxDataBytes: 32 * 2 ** 20, maxTxnBytes: 32 * 2 ** 20 })
})
