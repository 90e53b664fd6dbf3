/** What a bucket's URL as the ensemble implies and refuses, and the addresses that a replica publishes there. */
import { expect, test } from 'vitest'
import { resolveOptions } from '../../src/options/options.ts'
import { hostsOf } from '../../src/peer/discovery/whereabouts.ts'

const resolve = (options: object) =>
  resolveOptions({ dir: 'data', ensemble: 's3://bucket/shop', secret: 'a'.repeat(64), ...options })

test.each([
  's3://bucket/shop',
  'gs://bucket/shop',
  'az://account/container/shop',
  'file:///mnt/shop',
])('%s implies the backup, and a start with one replica', (label) => {
  expect(resolve({ ensemble: ` ${label}\n`, backup: '' })).toMatchObject({
    archive: { label },
    discovery: { founderCount: 1 },
  })
})

test('the query has settings of both kinds, and backup may repeat it', () => {
  const url =
    's3://bucket/shop?endpoint=http://minio:9000&name=prod&keepDays=1&port=7001&bootstrap=false'

  expect(resolve({ ensemble: { discover: url, zone: 'a' }, backup: url })).toMatchObject({
    archive: { keepMs: 86_400_000, place: { endpoint: 'http://minio:9000' } },
    discovery: { name: 'prod', zone: 'a', founderCount: 0 },
    network: { listen: { port: 7001 } },
  })
})

test.each([
  [{ backup: 's3://bucket/other' }, 'leave backup out'],
  [{ ensemble: 's3://bucket/shop?volumes=true' }, 'leave volumes out'],
  [{ ensemble: 's3://bucket/shop?volumes=false' }, 'leave volumes out'],
  [{ ensemble: { discover: 's3://bucket/shop', shrink: false } }, 'leave it out'],
  [{ ensemble: 's3://bucket/shop?bootstrap=3' }, 'means bootstrap=1'],
  [{ ensemble: 's3://bucket/shop?regoin=eu' }, "Write 's3://bucket/shop?region=eu'"],
  [
    { ensemble: 's3://bucket/shop?colour=red' },
    'only these exist: keepDays, adopt, movedToSite, endpoint, region',
  ],
  [{ ensemble: 's3://bucket/shop?port=7001', listen: { port: 7002 } }, 'has the port 7002'],
  [{ ensemble: 's3://key:hunter2@bucket/shop' }, /^(?!.*hunter2).*must not hold credentials/],
  [{ ensemble: 's3://bucket/shop?bucketOutage=stop' }, /bucketOutage.*only these exist/],
  [
    { ensemble: { discover: 's3://bucket/shop', bucketOutage: 'stop' } },
    /no such option, leave it out/,
  ],
  [{ timing: { lockSwitchMs: 5_000 } }, /timing.lockSwitchMs.*no such option, leave it out/],
  [{ ensemble: 's3://bucket/shop?appendsPerSecond=0' }, 'must be a number, and at least 1'],
  [{ secret: undefined }, 'option secret is missing'],
])('refuses %j', (options, advice) => {
  expect(() => resolve(options)).toThrow(advice)
})

test('a host with the name of a scheme is still an address', () => {
  expect(resolve({ ensemble: 's3:7000,az:7000?volumes=true' }).discovery?.source.type).toBe('list')
})

test('a replica publishes its interfaces without loopback and link-local ones, and bridges last', () => {
  const interfaces = {
    lo: [{ address: '127.0.0.1' }, { address: '::1' }],
    docker0: [{ address: '172.17.0.1' }],
    eth0: [{ address: '169.254.172.2' }, { address: 'fe80::1' }],
    eth1: [{ address: '10.0.0.5' }, { address: 'fdaa::5' }],
  }

  expect(hostsOf('::', interfaces)).toEqual(['10.0.0.5', 'fdaa::5', '172.17.0.1'])
  expect(hostsOf('0.0.0.0', interfaces)).toEqual(['10.0.0.5', '172.17.0.1'])
  expect(hostsOf('10.0.0.5', interfaces)).toEqual(['10.0.0.5'])
  expect(hostsOf('::', { lo: interfaces.lo })).toEqual(['127.0.0.1'])
})
