/**
 * Encodes configurations and their members as tuples, in the field order that the disk and wire formats share. New
 * fields may only be appended. Each format has its own decoder, because network input needs stricter validation than
 * the peer's own log.
 */
import type { Configuration, Member, MemberAddress } from './configuration.ts'

/**
 * Returns `[id, role, host, port, weight, group, clientHost, clientPort, directoryId, zone, hasLeft]`. Unset fields are
 * `null` or 0, and trailing groups of unset fields are omitted. The caller passes `role` as a number, because the two
 * formats encode roles differently.
 */
export function memberTuple(member: Member, role: number): unknown[] {
  const { id, address, weight, group, clientAddress, directoryId } = member
  const base = [id, role, ...addressFields(address)]
  const withWeight = [...base, weight ?? 0, group ?? 0]
  const withClientAddress = [...withWeight, ...addressFields(clientAddress)]
  if (directoryId !== undefined) {
    return [...withClientAddress, directoryId, member.zone ?? null, Number(member.hasLeft ?? false)]
  }
  if (clientAddress !== undefined) return withClientAddress
  if (weight !== undefined || group !== undefined) return withWeight
  return address === undefined ? base.slice(0, 2) : base
}

/** Returns the fields that follow the members in a configuration's tuple. Empty for an ensemble without discovery. */
export function discoveryFields({ cause, supersedes }: Configuration): unknown[] {
  return cause === undefined ? [] : [cause, supersedes ?? []]
}

/** Returns host and port; `null` and 0 if there is no address. */
export function addressFields(address: MemberAddress | undefined): unknown[] {
  return [address?.host ?? null, address?.port ?? 0]
}
