/** Members that get another address while the ensemble runs, because they move to another machine. */
import { join } from 'node:path'
import type { OpenOptions } from 'conclave'
import { expect, test } from 'vitest'
import { resolveOptions } from '../../src/options/options.ts'
import { MemberAddresses } from '../../src/peer/addresses.ts'
import { ensembleOptions, freePorts, openPeer, temporaryFolder } from '../workspace.ts'

const patience = { timeoutMs: 60_000 }
const [first, second, old, present] = [7_001, 7_002, 7_003, 7_004].map((port) => ({
  host: '127.0.0.1',
  port,
})) as [Address, Address, Address, Address]

interface Address {
  readonly host: string
  readonly port: number
}

/** Returns the addresses at which peer 1 dials peer 3, which its options list at `old`. */
function dialled(addresses: MemberAddresses, version: number, address: Address): number[] {
  const members = [first, second, address].map((place, index) => {
    return { id: index + 1, role: 'voter' as const, address: place }
  })
  const configuration = { ensembleId: 1, version, members }
  const all = addresses.dialled({ configuration, configurationBefore: null, isMember: true })
  return all.filter(({ id }) => id === 3).map(({ port }) => port)
}

function addressesOfPeerOne(): MemberAddresses {
  const ensemble = [first, second, old].map((place, index) => ({ id: index + 1, ...place }))
  return new MemberAddresses(resolveOptions({ id: 1, dir: 'data', ensemble }))
}

test('a member is dialled at the address in the options, whatever the founder had listed', () => {
  expect(dialled(addressesOfPeerOne(), 1, present)).toEqual([old.port])
})

test('a member that moves is first dialled at its new address', () => {
  const addresses = addressesOfPeerOne()
  dialled(addresses, 1, old)

  expect(dialled(addresses, 2, present)).toEqual([present.port, old.port])
  expect(dialled(addresses, 3, { host: '0.0.0.0', port: 7_005 })).toEqual([7_005, old.port])
})

test('a peer that was restarted after the move dials both addresses', () => {
  expect(dialled(addressesOfPeerOne(), 2, present)).toEqual([old.port, present.port])
})

test('a member whose machine is lost joins again at another address', async () => {
  const options = await ensembleOptions(3)
  const peers = await Promise.all(options.map(openPeer))
  await Promise.all(peers.map((peer) => peer.ready(patience)))
  const [lost, one, other] = peers as [(typeof peers)[0], (typeof peers)[0], (typeof peers)[0]]
  await lost.close()
  const [port = 0] = await freePorts(1)

  const { members } = await one.reconfigure({ change: [{ id: 1, port }], ...patience })

  expect(members.find(({ id }) => id === 1)).toMatchObject({ host: '127.0.0.1', port })
  const listed = options[0]!.ensemble as Exclude<OpenOptions['ensemble'], 'standalone'>
  const ensemble = listed.map((member) => (member.id === 1 ? { ...member, port } : member))
  const dir = join(await temporaryFolder(), 'new')
  const moved = await openPeer({ ...options[0]!, dir, ensemble })
  await moved.ready(patience)

  // Its options still have the old address of peer 1, which is now needed for a quorum.
  await Promise.all([one.close(), other.close()])
  const returned = await openPeer(options[1]!)
  await Promise.all([moved.ready(patience), returned.ready(patience)])
  expect(returned.status().silentVoters).toEqual([3])
})
