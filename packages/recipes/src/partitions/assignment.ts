/**
 * Assigns partitions to members: by weight, and with as few moves as possible. Pure functions, so
 * any member computes the same result from the same znodes.
 */

/** A member that can take partitions. */
export interface WeightedMember {
  /** The id of the member. */
  readonly id: string
  /** Its share, relative to the other members. With 0 it gets nothing. */
  readonly weight: number
}

/** The partitions of each member, by the member's id. */
export type Assignment = ReadonlyMap<string, readonly string[]>

/** Makes up for rounding: a share of 2.9999999999 is 3. */
const tolerance = 1e-9

/**
 * Assigns each partition to one member. The number of partitions of a member is its exact share, rounded down or up.
 * A member keeps what it has in `present`, up to this number. Returns an empty map if no member has a weight.
 */
export function assign(
  partitions: readonly string[],
  members: readonly WeightedMember[],
  present: Assignment,
): Assignment {
  const free = new Set(partitions)
  const held = new Map<string, readonly string[]>()
  for (const { id, weight } of members) {
    // `delete` returns false for a partition that is unknown, or that another member has too.
    const own = weight > 0 ? (present.get(id) ?? []).filter((one) => free.delete(one)) : []
    held.set(id, own)
  }
  const counts = apportion(partitions.length, members, (id) => held.get(id)?.length ?? 0)
  for (const [id, own] of held) {
    const count = counts.get(id) ?? 0
    for (const one of own.slice(count)) free.add(one)
    held.set(id, own.slice(0, count))
  }
  const waiting = partitions.filter((one) => free.has(one))
  const assignment = new Map<string, readonly string[]>()
  let next = 0
  for (const [id, count] of counts) {
    const own = held.get(id) ?? []
    const end = next + count - own.length
    assignment.set(id, [...own, ...waiting.slice(next, end)])
    next = end
  }
  return assignment
}

/** Returns the number of partitions for each member with a weight. Their sum is `count`. */
function apportion(
  count: number,
  members: readonly WeightedMember[],
  heldBy: (id: string) => number,
): Map<string, number> {
  const able = members.filter(({ weight }) => weight > 0)
  const total = able.reduce((sum, { weight }) => sum + weight, 0)
  const shares = able.map(({ id, weight }) => {
    const exact = (count * weight) / total
    const whole = Math.floor(exact + tolerance)
    return { id, whole, fraction: exact - whole, keepsOne: heldBy(id) > whole }
  })
  const counts = new Map(shares.map(({ id, whole }) => [id, whole]))
  const left = count - shares.reduce((sum, { whole }) => sum + whole, 0)
  // Round up first for members that already hold the extra partition, so that it need not move.
  const inOrder = shares
    .filter(({ fraction }) => fraction > tolerance)
    .sort((a, b) => Number(b.keepsOne) - Number(a.keepsOne) || b.fraction - a.fraction)
  for (const { id, whole } of inOrder.slice(0, left)) counts.set(id, whole + 1)
  return counts
}

/** Returns true if both give each member the same partitions, in any order. */
export function isSameAssignment(a: Assignment, b: Assignment): boolean {
  const filled = (one: Assignment): [string, readonly string[]][] =>
    [...one].filter(([, partitions]) => partitions.length > 0)
  const own = filled(a)
  if (own.length !== filled(b).length) return false
  return own.every(([id, partitions]) => {
    const others = new Set(b.get(id))
    return others.size === partitions.length && partitions.every((one) => others.has(one))
  })
}
