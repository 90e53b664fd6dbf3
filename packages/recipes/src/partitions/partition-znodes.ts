/**
 * The znodes of a partitioner, and what they say:
 *
 * - `members/<id>`: each member with its weight; ephemeral.
 * - `assignment`: who should have what, as JSON: `{ "<member>": ["<partition>", …] }`.
 * - `owners/<partition>`: the id of the member that has it; empty if nobody has. It is persistent, and its version
 *   rises with each owner, so the version proves an ownership. A member that no longer exists owns nothing.
 * - `<root>%checkpoints/<partition>`: the last checkpoint, see checkpoint.ts. It is beside the root, because all members watch
 *   everything below that. No encoded name ends like this.
 *
 * Owner znodes are never deleted, even for unused partitions, because a recreated znode would reuse old versions. So
 * one exists for every partition name ever used.
 */
import { TextDecoder } from 'node:util'
import type { ReadResult } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { membersIn, type Member } from '../group/member.ts'
import type { Assignment } from './assignment.ts'

/** The paths of these znodes. */
export class PartitionPaths {
  readonly root: string
  readonly members: string
  readonly assignment: string
  readonly owners: string

  constructor(root: string) {
    this.root = root
    this.members = childPath(root, 'members')
    this.assignment = childPath(root, 'assignment')
    this.owners = childPath(root, 'owners')
  }

  /** Returns the path of the znode that says who has a partition. */
  owner(partition: string): string {
    return childPath(this.owners, partition)
  }

  /** Returns the path of a partition's checkpoint. */
  checkpoint(partition: string): string {
    return childPath(`${this.root}%checkpoints`, partition)
  }

  /** Returns the path of a member. */
  member(id: string): string {
    return childPath(this.members, id)
  }
}

/** Who has a partition. */
export interface PartitionOwnerRecord {
  /** The id of the member; empty if nobody has it. The member may be gone. */
  readonly owner: string
  /** The version of the znode. */
  readonly version: number
}

/** The parsed state of a partitioner's znodes. Partition names are in their encoded form. */
export interface PartitionState {
  /** The members, the oldest first. */
  readonly members: readonly Member[]
  readonly assignment: Assignment
  /** `undefined` if there is no assignment yet. */
  readonly assignmentVersion: number | undefined
  readonly owners: ReadonlyMap<string, PartitionOwnerRecord>
}

/** Parses the znodes of a view. Malformed data counts as missing. */
export function readState(
  paths: PartitionPaths,
  znodes: ReadonlyMap<string, ReadResult>,
): PartitionState {
  const decoder = new TextDecoder()
  const owners = new Map<string, PartitionOwnerRecord>()
  const prefix = `${paths.owners}/`
  for (const [path, { data, stat }] of znodes) {
    if (!path.startsWith(prefix)) continue
    owners.set(path.slice(prefix.length), { owner: decoder.decode(data), version: stat.version })
  }
  const assignment = znodes.get(paths.assignment)
  return {
    members: membersIn(paths.members, znodes),
    assignment: readAssignment(decoder.decode(assignment?.data)),
    assignmentVersion: assignment?.stat.version,
    owners,
  }
}

/** Returns an assignment as the text of its znode. */
export function formatAssignment(assignment: Assignment): string {
  return JSON.stringify(Object.fromEntries([...assignment].filter(([, own]) => own.length > 0)))
}

function readAssignment(text: string): Assignment {
  const assignment = new Map<string, readonly string[]>()
  let rows: unknown
  try {
    rows = JSON.parse(text)
  } catch {
    return assignment
  }
  for (const [id, partitions] of Object.entries(rows ?? {})) {
    if (!Array.isArray(partitions)) continue
    assignment.set(
      id,
      partitions.filter((one): one is string => typeof one === 'string'),
    )
  }
  return assignment
}
