/**
 * The fields of a configuration and its members, in the one order that disk and wire share. New fields are only ever added after
 * the others. Reading is not here: a log trusts what it has written, a link trusts nothing.
 */
import type { Configuration, Member, MemberAddress } from './configuration.ts'

/**
 * Returns id, role, address, weight and group, the address for clients, and directory id, zone and whether it
 * has left: up to the last field that the member has, with `null` and 0 for missing ones. The formats number
 * the roles differently, so `role` is the number to write.
 */
export function memberTuple(member: Member, role: number): unknown[] {
  const { id, address, weight, group, clientAddress, directoryId } = member
  const place = [id, role, ...addressFields(address)]
  const counting = [...place, weight ?? 0, group ?? 0]
  const serving = [...counting, ...addressFields(clientAddress)]
  if (directoryId !== undefined) {
    return [...serving, directoryId, member.zone ?? null, Number(member.hasLeft ?? false)]
  }
  if (clientAddress !== undefined) return serving
  if (weight !== undefined || group !== undefined) return counting
  return address === undefined ? place.slice(0, 2) : place
}

/** Returns the fields of a configuration after its members. A listed ensemble has none. */
export function discoveryFields({ cause, supersedes }: Configuration): unknown[] {
  return cause === undefined ? [] : [cause, supersedes ?? []]
}

/** Returns host and port; `null` and 0 if there is no address. */
export function addressFields(address: MemberAddress | undefined): unknown[] {
  return [address?.host ?? null, address?.port ?? 0]
}
