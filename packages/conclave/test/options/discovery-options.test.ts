/** The forms of `ensemble` that use discovery, and the lookups that they lead to. */
import { describe, expect, test } from 'vitest'
import { listenCandidates } from '../../src/options/network-options.ts'
import { resolveOptions, type PeerOptions } from '../../src/options/options.ts'
import { lookUp } from '../../src/peer/look-up.ts'
import { authority, certificate } from '../certificates.ts'

const resolved = (ensemble: unknown, more: object = {}): PeerOptions =>
  resolveOptions({ dir: 'd', ensemble, secret: 's', ...more })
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

describe('a lookup', () => {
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
