/** Reads and writes configurations and their members as tuples. */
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
  type MemberRole,
} from '@conclave/core/internal'
import { Tuple } from './tuple.ts'

/** A role is sent as its index. */
const memberRoles: readonly MemberRole[] = ['voter', 'observer']
const maxMembers = maxPeerId
const maxPort = 65_535

export function writeConfiguration(configuration: Configuration): unknown[] {
  const { ensembleId, version, members } = configuration
  return [ensembleId, version, writeMembers(members), ...discoveryFields(configuration)]
}

export function readConfiguration(tuple: Tuple): Configuration {
  const configuration = {
    ensembleId: tuple.count('ensembleId'),
    version: tuple.count('version'),
    members: readMembers(tuple),
  }
  if (!tuple.more) return configuration
  const cause = tuple.string('cause', maxCauseLength)
  const ids = tuple.list('supersedes', maxSuperseded)
  const supersedes = ids.map((id) => new Tuple([id], 'supersedes').count('an ensemble id'))
  tuple.end()
  return { ...configuration, cause, supersedes }
}

export function readConfigurationOrNull(tuple: Tuple | null): Configuration | null {
  return tuple === null ? null : readConfiguration(tuple)
}

export function writeMembers(members: readonly Member[]): unknown[] {
  return members.map((member) => memberTuple(member, memberRoles.indexOf(member.role)))
}

export function readMembers(tuple: Tuple): readonly Member[] {
  return tuple.list('members', maxMembers).map(readMember)
}

function readMember(value: unknown): Member {
  const tuple = new Tuple(value, 'a member')
  const member = { id: tuple.integer('id', 1, maxPeerId), role: tuple.choice('role', memberRoles) }
  const address = readAddress(tuple)
  const placed = address === null ? member : { ...member, address }
  if (!tuple.more) return placed
  const weight = tuple.integer('weight', 0, maxWeight)
  const group = tuple.integer('group', 0, maxPeerId)
  const clientAddress = readAddress(tuple)
  const binding = readBinding(tuple)
  tuple.end()
  return {
    ...placed,
    ...binding,
    ...(clientAddress === null ? {} : { clientAddress }),
    ...(weight === 0 ? {} : { weight }),
    ...(group === 0 ? {} : { group }),
  }
}

function readBinding(tuple: Tuple): Pick<Member, 'directoryId' | 'zone' | 'hasLeft'> {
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
