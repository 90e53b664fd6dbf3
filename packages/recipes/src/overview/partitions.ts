/** Builds the overview's entry for a set of partitions: which process owns which. */
import { decodeName } from '../support/encoding/names.ts'
import { byPath, lastOf, parentOf, placeOf, type Place } from './places.ts'

/** A process to which partitions can be assigned. */
export interface PartitionMember {
  /** The name of the process: the `id` that it gave to `join`, or the number of its session. */
  readonly name: string
  /** The process's session. When the session ends, the process loses its partitions. */
  readonly session: string
  /** Its share, relative to the others. */
  readonly weight: number
  /** The partitions that it has. */
  readonly partitions: readonly string[]
}

/** Partitions that are assigned to processes. */
export interface PartitionsState extends Place {
  /** The processes that take part, the oldest first. */
  readonly members: readonly PartitionMember[]
  /** The partitions that no process has now, such as those of a dead one. */
  readonly free: readonly string[]
}

/** A process's membership znode. Partition sets and groups use the same format. */
export interface FoundMember {
  readonly id: string
  readonly session: string
  readonly weight: number
}

/** Returns the partitions at `path`, from their znodes. `owners` has the id of each partition's owner. */
export function partitionsAt(
  path: string,
  members: readonly FoundMember[],
  owners: ReadonlyMap<string, string>,
  nameOf: (session: string) => string | undefined,
): PartitionsState {
  const owned = new Map<string, string[]>(members.map(({ id }) => [id, []]))
  const free: string[] = []
  for (const [znode, owner] of owners) (owned.get(owner) ?? free).push(decodeName(lastOf(znode)))
  return {
    ...placeOf(path),
    members: members.map(({ id, session, weight }) => ({
      name: nameOf(session) ?? session,
      session,
      weight,
      partitions: (owned.get(id) ?? []).sort(inOrder),
    })),
    free: free.sort(inOrder),
  }
}

/** Returns the owners of the partitions below each of `roots`. */
export function groupOwners(
  owners: ReadonlyMap<string, string>,
  roots: ReadonlySet<string>,
): ReadonlyMap<string, ReadonlyMap<string, string>> {
  const groups = new Map<string, Map<string, string>>()
  for (const [path, owner] of owners) {
    const root = parentOf(parentOf(path))
    if (!roots.has(root)) continue
    const group = groups.get(root) ?? new Map<string, string>()
    groups.set(root, group.set(path, owner))
  }
  return groups
}

/** Compares names so that numbers sort naturally: `2` before `10`. */
function inOrder(a: string, b: string): number {
  return a.length - b.length || byPath({ path: a }, { path: b })
}
