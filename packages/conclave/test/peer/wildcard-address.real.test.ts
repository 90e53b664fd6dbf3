/** Members that are listed at `0.0.0.0`, as servers list themselves in many ZooKeeper configurations. */
import { expect, test } from 'vitest'
import { refuseExposure } from '../../src/options/network-options.ts'
import { resolveOptions } from '../../src/options/options.ts'
import { MemberAddresses } from '../../src/peer/addresses.ts'
import { ensembleOptions, openPeer } from '../workspace.ts'

const ensemble = [1, 2].map((id) => ({ id, host: '127.0.0.1', port: 7_000 + id }))
const anywhere = { host: '0.0.0.0', port: 7_003 }

test('peers that list themselves at 0.0.0.0 form an ensemble, and can change', async () => {
  const options = (await ensembleOptions(3)).map((one) => {
    if (one.ensemble === 'standalone') throw new Error('an ensemble has members')
    const own = { host: '0.0.0.0' }
    return { ...one, ensemble: one.ensemble.map((m) => (m.id === one.id ? { ...m, ...own } : m)) }
  })
  const peers = await Promise.all(options.map(openPeer))
  await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))

  const leader = peers.find(({ role }) => role === 'leader')!
  const change = peers.filter((peer) => peer !== leader).map(({ id }) => ({ id }))
  const { members } = await leader.reconfigure({
    change: [{ id: leader.id, weight: 2 }, ...change],
  })

  expect(members.find(({ id }) => id === leader.id)).toMatchObject({ weight: 2 })
})

test('a member that is only known at a wildcard address is not dialled', () => {
  const options = resolveOptions({ id: 1, dir: 'data', ensemble })
  const members = [...options.members, { id: 3, role: 'voter' as const, address: anywhere }]
  const configuration = { ensembleId: 1, version: 2, members }
  const known = { configuration, configurationBefore: null, isMember: true }

  expect(new MemberAddresses(options).dialled(known).map(({ id }) => id)).toEqual([2])
})

test('a member moves to a wildcard address without a secret, but not to another machine', () => {
  const { network } = resolveOptions({ id: 1, dir: 'data', ensemble })

  expect(() => refuseExposure(network!, [{ address: anywhere }])).not.toThrow()
  expect(() => refuseExposure(network!, [{ address: { host: '10.1.1.1' } }])).toThrow('secret')
})
