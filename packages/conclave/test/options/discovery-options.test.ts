/** The forms of `ensemble` that use discovery, and the lookups that they lead to. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { describe, expect, onTestFinished, test } from 'vitest'
import { listenCandidates } from '../../src/options/network-options.ts'
import {
  resolveOptions,
  resolveSharedOptions,
  type PeerOptions,
} from '../../src/options/options.ts'
import { lookUp, searchNames } from '../../src/peer/discovery/look-up.ts'
import { authority, certificate } from '../certificates.ts'

const resolved = (ensemble: unknown, more: object = {}): PeerOptions =>
  resolveSharedOptions({ dir: 'd', ensemble, secret: 'the secret of this test', ...more })
const at = (host: string, port = 7000): { host: string; port: number } => ({ host, port })

describe('the option ensemble', () => {
  test.each([
    ['dns://shop.internal:7000', { type: 'dns', name: 'shop.internal', port: 7000 }],
    [' DNS:///shop.:7000/\n', { type: 'dns', name: 'shop.', port: 7000 }],
    ['dns://127.0.0.1/shop:1', { type: 'dns', name: 'shop', port: 1, server: '127.0.0.1:53' }],
    ['srv://[::1]:8600/_p._tcp.shop', { type: 'srv', name: '_p._tcp.shop', server: '[::1]:8600' }],
    ['a:7000, [::1]:7000,\n', { type: 'list', addresses: [at('a'), at('::1')] }],
    [['a:7000'], { type: 'list', addresses: [at('a')] }],
  ])('%j is discovery', (ensemble, source) => {
    expect(resolved(ensemble).discovery?.source).toEqual(source)
    expect(resolved({ discover: ensemble }).discovery?.source).toEqual(source)
  })

  test.each(['dns://shop:7000', 'srv://127.0.0.1:8600/shop', 'a:7000,b:7000'])(
    '%s can hold every setting',
    (discover) => {
      const query =
        'name=shop-prod&bootstrap=2&voters=5&zone=1&volumes=true&address=[::1]:1&replaceAfterMs=2000'
      const settings = { name: 'shop-prod', bootstrap: 2, voters: 5, zone: '1', volumes: true }
      const { discovery } = resolved({
        discover,
        ...settings,
        address: '[::1]:1',
        replaceAfterMs: 2_000,
      })

      expect(resolved(`${discover}?${query}\n`).discovery).toEqual(discovery)
      expect(resolved({ discover: `${discover}?${query}`, voters: 5, zone: '' }).discovery).toEqual(
        discovery,
      )
      expect(discovery).toMatchObject({ name: 'shop-prod', founderCount: 2, hasVolumes: true })
    },
  )

  test.each([
    ['', 3],
    ['voters=5&zone=', 5],
    ['bootstrap=False', 0],
  ])('with ?%s, %i replicas begin an ensemble', (query, founderCount) => {
    expect(resolved(`dns://shop:7000?${query}`).discovery).toMatchObject({
      founderCount,
      zone: undefined,
    })
  })

  test.each([
    'dns://shop:7000',
    'dns://shop:7000?volumes=false',
    'srv://shop?volumes=true&shrink=false',
    'a:7000,b:7000?shrink=true',
    { discover: ['a:7000'] },
    { discover: () => [] },
    { discover: 'dns://shop:7000', volumes: false },
    { discover: 'dns://shop:7000', shrink: false },
  ])('a replica refuses %j, with or without backup, and names both ways on', (ensemble) => {
    for (const backup of [undefined, 's3://bucket/shop']) {
      expect(() => resolveOptions({ dir: 'd', insecure: true, ensemble, backup })).toThrow(
        /set volumes=true, or make shared storage the ensemble.*upgrading\.md/,
      )
    }
  })

  test('a standalone peer needs no id, and ignores a secret', () => {
    expect(resolved('standalone', { secret: '' })).toMatchObject({ id: 1, network: null })
  })

  const discover = 'dns://shop:7000'
  test.each([
    ['', {}, 'option ensemble is ""'],
    ['standalon', {}, "expected 'standalone'"],
    ['dns://shop', {}, "'dns://shop:7000'"],
    ['dns://shop:70000', {}, 'from 1 to 65,535'],
    ['http://shop:7000', {}, "expected 'dns://name:7000'"],
    ['srv://shop:7000', {}, 'leave the port out'],
    ['dns://consul/shop:7000', {}, 'IP address of the DNS server'],
    ['a:7000,b', {}, "expected 'host:port'"],
    ['0.0.0.0:7000', {}, 'wildcard'],
    [{}, {}, 'ensemble.discover'],
    [{ discover, voter: 3 }, {}, 'ensemble.voter'],
    [{ discover, voters: 4 }, {}, 'odd number'],
    [{ discover, voters: '3' }, {}, 'ensemble.voters'],
    [{ discover, bootstrap: 'false' }, {}, 'ensemble.bootstrap'],
    [`${discover}?boostrap=2`, {}, 'did you mean ensemble.bootstrap?'],
    [`${discover}?__proto__=2`, {}, 'ensemble.__proto__'],
    [`${discover}?bootstrap=0`, {}, 'ensemble.bootstrap is 0'],
    [`${discover}?bootstrap`, {}, 'ensemble.bootstrap is ""'],
    [`${discover}?shrink=no`, {}, 'ensemble.shrink is "no"'],
    [`${discover}?volumes=none`, {}, 'ensemble.volumes is "none"'],
    [`${discover}?voters=2`, {}, 'odd number'],
    [`${discover}?name=`, {}, 'ensemble.name is ""'],
    [`${discover}?name=a?bootstrap=false`, {}, 'separate settings with &'],
    [`${discover}?name=a;bootstrap=false`, {}, 'separate settings with &'],
    [`${discover}?name=a&name=b`, {}, 'also given as name=b'],
    [
      { discover: `${discover}?bootstrap=false`, bootstrap: true },
      {},
      'also given as bootstrap=false',
    ],
    [{ discover, address: '10.0.0.1' }, {}, 'ensemble.address'],
    [{ discover, zone: 'z'.repeat(256) }, {}, 'at most 255'],
    [{ discover, replaceAfterMs: 15 }, {}, 'ensemble.replaceAfterMs'],
    [discover, { id: 1 }, 'leave id out'],
    [discover, { secret: undefined }, 'option secret is missing'],
    ['127.0.0.1:1,b:1', { secret: undefined }, 'option secret is missing'],
    [{ discover: () => [] }, { secret: undefined }, 'option secret is missing'],
    [
      { discover: () => [] },
      { tls: { ...certificate('server'), ca: authority } },
      'tls.servername',
    ],
  ])('is refused by name: %# %j', (ensemble, more, text) => {
    const message: unknown = expect.stringContaining(text)

    expect(() => resolved(ensemble, more)).toThrow(
      expect.objectContaining({ code: 'BAD_OPTION', message }),
    )
  })
})

test.each([
  [{ host: '::', port: 1 }, [], [at('::', 1)]],
  [{}, [], []],
  [{}, [at('a'), at('b', 1)], [at('::'), at('::', 1)]],
  [{}, [at('127.0.0.1'), at('127.0.0.2')], [at('127.0.0.1'), at('127.0.0.2')]],
  [{ host: '10.0.0.2' }, [at('10.0.0.1', 1), at('10.0.0.2', 2)], [at('10.0.0.2', 2)]],
  [{ port: 9 }, [at('127.0.0.1')], [at('127.0.0.1', 9)]],
])('with listen %j and the replicas %j, a peer tries %j', (listen, discovered, expected) => {
  expect(listenCandidates(listen, discovered)).toEqual(expected)
})

test.each([
  [
    '_p._tcp.shop',
    'search a.b b. # c\noptions timeout:1 ndots:5\n',
    ['_p._tcp.shop.a.b', '_p._tcp.shop.b', '_p._tcp.shop'],
  ],
  ['_p._tcp.shop', 'domain x\r\nsearch\ty\r\n', ['_p._tcp.shop', '_p._tcp.shop.y']],
  ['shop', '# search x\nsearch .\n', ['shop']],
  ['shop.', 'search x\n', ['shop.']],
])('the SRV records of %s, with the settings %j, are asked for as %j', (name, settings, names) => {
  expect(searchNames(name, settings)).toEqual(names)
})

describe('a lookup', () => {
  test('of a silent server, or of a function that hangs, ends when its peer does', async () => {
    const silent = createSocket('udp4').bind(0, '127.0.0.1')
    onTestFinished(() => void silent.close())
    await once(silent, 'listening')
    const ended = new AbortController()
    const sources = [
      `srv://127.0.0.1:${silent.address().port}/shop`,
      () => new Promise(() => undefined),
    ]
    const lookups = sources.map((discover) =>
      lookUp(resolved({ discover }), ended.signal).catch(String),
    )
    await once(silent, 'message')

    ended.abort()

    expect(await Promise.all(lookups)).toEqual([
      expect.stringContaining('ECANCELLED'),
      expect.stringContaining('the peer is closed'),
    ])
  })

  test('returns each address once', async () => {
    const discover = async (): Promise<string[]> => ['a:7000', 'b:7000', 'a:7000']

    expect(await lookUp(resolved({ discover }))).toEqual([at('a'), at('b')])
  })

  test('asks the system for a name, in the family that the peer listens on', async () => {
    const options = resolved('dns://localhost:7000', { listen: { host: '0.0.0.0' } })

    expect(await lookUp(options)).toEqual([at('127.0.0.1')])
  })

  test.each([
    [() => Promise.reject(new Error('no token')), 'ensemble.discover: no token'],
    [() => undefined, 'it has returned undefined'],
    [() => ['10.0.0.1'], "expected 'host:port'"],
    [() => Array.from({ length: 1_001 }, (_, index) => `a:${index + 1}`), 'the limit is 1000'],
  ])('fails with the reason if the function is wrong: %#', async (discover, text) => {
    await expect(lookUp(resolved({ discover }))).rejects.toThrow(text)
  })
})
