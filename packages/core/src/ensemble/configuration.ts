/**
 * The members of the ensemble. A configuration is replicated, and a `configure` txn changes it at
 * run time. It includes the members' addresses, so that a running peer can reach one that was not
 * listed when it started.
 */
import type { DirectoryId, EnsembleId, PeerId } from '../ids.ts'

export type MemberRole = 'voter' | 'observer'

/** The address at which other peers reach a member. */
export interface MemberAddress {
  readonly host: string
  readonly port: number
}

export interface Member {
  readonly id: PeerId
  readonly role: MemberRole
  /** Missing if no peer connects to the member: a standalone peer, or one in a simulation. */
  readonly address?: MemberAddress
  /**
   * The address of the member's port for ZooKeeper clients. Clients can read it; peers do not use
   * it.
   */
  readonly clientAddress?: MemberAddress
  /** How much a voter counts in its group. Default: 1. */
  readonly weight?: number
  /** The group in which a voter counts. Either every voter of a list has one, or none has. */
  readonly group?: number
  /** With discovery: the only data directory that may use this server id. Set for all members or for none. */
  readonly directoryId?: DirectoryId
  /** With discovery: the failure domain, such as a rack. Voters are spread over zones. */
  readonly zone?: string
  /** With discovery: the voter has shut down while no observer was available to replace it. */
  readonly hasLeft?: true
}

/** The highest peer id, which is one byte in the handshake, and the highest group number. */
export const maxPeerId = 255

/** The longest host name that DNS allows. */
export const maxHostLength = 255

/** The longest name of a zone, and the longest cause of a change. */
export const maxZoneLength = 255
export const maxCauseLength = 500

/** The highest weight of a voter. */
export const maxWeight = 65_535

/** The members of an ensemble, by rising id. */
export interface Configuration {
  readonly ensembleId: EnsembleId
  /** 1 when founded, plus one for every change. */
  readonly version: number
  readonly members: readonly Member[]
  /** With discovery: what has changed since the version before, and why. Read it with `causeOf`. */
  readonly cause?: string
  /** With discovery: the ensembles that this one was recovered from, the latest last. */
  readonly supersedes?: readonly EnsembleId[]
}

/** Returns true if server ids are bound to data directories, as with discovery. The leader then manages the members. */
export function isBound(configuration: Configuration | null): boolean {
  return configuration?.members[0]?.directoryId !== undefined
}

/** Returns the member with this directory, if there is one. */
export function memberWith(
  configuration: Configuration | null,
  directoryId: DirectoryId,
): Member | undefined {
  return configuration?.members.find((member) => member.directoryId === directoryId)
}

/** Returns true if the server id `id` is bound to a directory other than `directoryId` (F1). */
export function isBoundToOther(
  configuration: Configuration | null,
  id: PeerId,
  directoryId: DirectoryId | undefined,
): boolean {
  const bound = configuration?.members.find((member) => member.id === id)?.directoryId
  return bound !== undefined && bound !== directoryId
}

/** Returns `host:port`, with brackets around an IPv6 address. */
export function formatAddress({ host, port }: MemberAddress): string {
  return `${host.includes(':') ? `[${host}]` : host}:${String(port)}`
}

export function sameAddress(a: MemberAddress | undefined, b: MemberAddress | undefined): boolean {
  return a?.host === b?.host && a?.port === b?.port
}

/** Returns true for an address to listen on that nobody can connect to, such as `0.0.0.0`. */
export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || /^[0:]+$/.test(host)
}

/** Returns the ids of the voters. */
export function votersOf(members: readonly Member[]): PeerId[] {
  return members.filter((member) => member.role === 'voter').map((member) => member.id)
}

/** Returns true if all voters count the same. A quorum is a simple majority then. */
export function countAlike(members: readonly Member[]): boolean {
  return members.every(({ weight = 1, group }) => weight === 1 && group === undefined)
}

/** The role of a peer in the ensemble; `none` if it receives the log without being a member. */
export type Membership = MemberRole | 'none'

/**
 * Returns true if both lists hold the same ids with the same roles, weights and groups, in any
 * order.
 */
export function sameMembers(a: readonly Member[], b: readonly Member[]): boolean {
  const shown = new Set(a.map(formatMember))
  return a.length === b.length && b.every((member) => shown.has(formatMember(member)))
}

/** Formats members for error messages: `1 voter, 2 voter of weight 2 in group 1, 3 observer`. */
export function formatMembers(members: readonly Member[]): string {
  return members.map(formatMember).join(', ')
}

function formatMember({ id, role, weight = 1, group }: Member): string {
  const ofWeight = weight === 1 ? '' : ` of weight ${String(weight)}`
  const inGroup = group === undefined ? '' : ` in group ${String(group)}`
  return `${String(id)} ${role}${ofWeight}${inGroup}`
}

/** Validates a member list. Returns what is wrong and how to fix it, or `null` if the list is valid. */
export function flawOf(members: readonly Member[]): string | null {
  const voters = members.filter(({ role }) => role === 'voter')
  if (voters.length === 0) return 'no voter would be left: keep one, or close every peer'
  const ids = members.map(({ id }) => id)
  const twice = firstRepeated(ids)
  if (twice !== undefined) return `peer ${String(twice)} is named twice: name each once`
  const odd = ids.find((id) => !isFromOneTo(maxPeerId, id))
  if (odd !== undefined) {
    return `peer ${String(odd)} is no valid id: use a number from 1 to ${String(maxPeerId)}`
  }
  for (const { id, role, address, weight, group } of members) {
    const peer = `peer ${String(id)}`
    if (address !== undefined && address.host.length > maxHostLength) {
      return `${peer} has a host of ${String(address.host.length)} letters: expected the name or address of one`
    }
    if (role === 'observer' && (weight ?? group) !== undefined) {
      return `${peer} is an observer, which counts in no quorum: leave out its weight and group`
    }
    if (!isFromOneTo(maxWeight, weight ?? 1)) {
      const advice = `give it one from 1 to ${String(maxWeight)}, or make it an observer`
      return `${peer} has the weight ${String(weight)}: ${advice}`
    }
    if (!isFromOneTo(maxPeerId, group ?? 1)) {
      return `${peer} is in group ${String(group)}: number groups from 1 to ${String(maxPeerId)}`
    }
  }
  const apart = voters.filter(({ group }) => group === undefined).map(({ id }) => id)
  if (apart.length === 0 || apart.length === voters.length) return null
  return `voters ${apart.join(', ')} are in no group, others are: give every voter one, or none`
}

function firstRepeated(ids: readonly PeerId[]): PeerId | undefined {
  const seen = new Set<PeerId>()
  for (const id of ids) {
    if (seen.has(id)) return id
    seen.add(id)
  }
  return undefined
}

function isFromOneTo(max: number, value: number): boolean {
  return Number.isInteger(value) && value >= 1 && value <= max
}
