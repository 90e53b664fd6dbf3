/**
 * Encodes and decodes ensemble configurations and their members as tuples (positional arrays), for storage and for
 * messages.
 */
import {
  discoveryFields,
  maxCauseLength,
  maxHostLength,
  maxPeerId,
  maxSuperseded,
  maxWeight,
  maxZoneLength,
  memberTuple,
  type Configuration,
  type Member,
  type MemberAddress,
} from '@conclave/core/internal'
import type { Tuple, TupleFormat } from './tuple.ts'

const maxMembers = maxPeerId
const maxPort = 65_535

export function writeConfiguration(configuration: Configuration, format: TupleFormat): unknown[] {
  const { ensembleId, version, members } = configuration
  return [ensembleId, version, writeMembers(members, format), ...discoveryFields(configuration)]
}

export function readConfiguration(tuple: Tuple): Configuration {
  const configuration = {
    ensembleId: tuple.count('ensembleId'),
    version: tuple.count('version'),
    members: readMembers(tuple),
  }
  if (!tuple.more) return configuration
  const cause = tuple.string('cause', maxCauseLength)
  const supersedes = tuple.each('supersedes', (ids) => ids.count('an ensemble id'), maxSuperseded)
  tuple.end()
  return { ...configuration, cause, supersedes }
}

export function readConfigurationOrNull(tuple: Tuple | null): Configuration | null {
  return tuple === null ? null : readConfiguration(tuple)
}

export function writeMembers(members: readonly Member[], { roles }: TupleFormat): unknown[] {
  return members.map((member) => memberTuple(member, roles.indexOf(member.role)))
}

export function readMembers(tuple: Tuple): readonly Member[] {
  return tuple.each('members', (members) => readMember(members.tuple('a member')), maxMembers)
}

/**
 * Reads `[id, role, host, port, weight, group, clientHost, clientPort, directoryId, zone, hasLeft]`. The tuple may end
 * after `role`, `port` or `clientPort`.
 */
function readMember(tuple: Tuple): Member {
  const { isStored, roles } = tuple.format
  const id = isStored ? tuple.count('id') : tuple.integer('id', 1, maxPeerId)
  const member = { id, role: tuple.choice('role', roles) }
  const hasAddressFields = tuple.more
  const address = readAddress(tuple)
  const withAddress = address === null ? member : { ...member, address }
  // An empty address is stored only as a placeholder, so more fields must follow it.
  const needsMore = isStored && hasAddressFields && address === null
  if (!tuple.more && !needsMore) return withAddress
  const weight = tuple.integer('weight', 0, maxWeight)
  const group = tuple.integer('group', 0, maxPeerId)
  const clientAddress = readAddress(tuple)
  const discovery = readDiscoveryFields(tuple)
  tuple.end()
  return {
    ...withAddress,
    ...discovery,
    ...(clientAddress === null ? {} : { clientAddress }),
    ...(weight === 0 ? {} : { weight }),
    ...(group === 0 ? {} : { group }),
  }
}

function readDiscoveryFields(tuple: Tuple): Pick<Member, 'directoryId' | 'zone' | 'hasLeft'> {
  if (!tuple.more) return {}
  const directoryId = tuple.directoryId('directoryId')
  const zone = tuple.stringOrNull('zone', maxZoneLength)
  const hasLeft = tuple.integer('hasLeft', 0, 1) === 1
  return { directoryId, ...(zone === null ? {} : { zone }), ...(hasLeft ? { hasLeft } : {}) }
}

/** Reads an address. Returns `null` if there is none, or if the tuple ends before it. */
export function readAddress(tuple: Tuple): MemberAddress | null {
  if (!tuple.more) return null
  const host = tuple.stringOrNull('host', maxHostLength)
  const port = tuple.integer('port', 0, host === null ? 0 : maxPort)
  return host === null ? null : { host, port }
}
