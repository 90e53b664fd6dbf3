/**
 * Converts a `reconfig` request into the complete new list of members. It starts from the configuration
 * that this peer has applied; if the leader has a newer one, it refuses the request.
 *
 * Deviation: members have one port for peers, the first of ZooKeeper's two.
 */
import {
  countAlike,
  flawOf,
  isAllowed,
  permissions,
  type Identity,
  type Member,
  type Reconfiguration,
  type Replica,
} from '@conclave/core/internal'
import { wireErrors } from '../messages/headers.ts'
import type { ReconfigRequest } from '../messages/writes.ts'
import { parseServerLine } from '../server-line.ts'
import { configPath } from './words/server-texts.ts'

/** The version in a request that applies to any configuration. */
const anyConfiguration = -1

/**
 * Returns the reconfiguration, or the error code of the reply. `accepts` returns false for members that this
 * peer's options forbid.
 */
export function reconfigurationOf(
  request: ReconfigRequest,
  { replica, identities }: { readonly replica: Replica; readonly identities: readonly Identity[] },
  accepts: (members: readonly Member[]) => boolean,
): Reconfiguration | number {
  const { configuration } = replica
  if (configuration === null) return wireErrors.reconfigInProgress
  const znode = replica.tree.get(configPath)
  const currentVersion = znode?.mzxid
  const expectedVersion = Number(request.version)
  if (expectedVersion !== anyConfiguration && expectedVersion !== currentVersion)
    return wireErrors.badVersion
  const members =
    request.newMembers === null
      ? changedMembers(configuration.members, request)
      : membersIn(request.newMembers)
  if (members?.some(({ role }) => role === 'voter') !== true) return wireErrors.badArguments
  // Reject invalid members here, because peer messages cannot encode them. ZooKeeper accepts some of them, such as
  // server.999, and then checks the ACL. To match it, `noAuth` takes precedence over `badArguments`.
  if (flawOf(members) !== null || !accepts(members)) {
    const mayWrite = isAllowed(znode?.acl ?? [], permissions.write, identities)
    return mayWrite ? wireErrors.badArguments : wireErrors.noAuth
  }
  return { type: 'reconfigure', members, version: configuration.version }
}

/** Applies lists of joining and leaving members. As in ZooKeeper, this needs voters of equal weight. */
function changedMembers(
  members: readonly Member[],
  { joining, leaving }: ReconfigRequest,
): readonly Member[] | null {
  if (!countAlike(members)) return null
  const next = new Map(members.map((member) => [member.id, member]))
  for (const text of partsOf(leaving)) {
    if (!/^\d+$/.test(text)) return null
    next.delete(Number(text))
  }
  const joined = membersIn(joining ?? '')
  for (const member of joined ?? []) next.set(member.id, member)
  return joined === null ? null : [...next.values()]
}

/** Parses members separated by commas or newlines. A line with the version is ignored. */
function membersIn(text: string): readonly Member[] | null {
  const members: Member[] = []
  const votingById = new Map<number, Pick<Member, 'weight' | 'group'>>()
  for (const part of partsOf(text)) {
    if (part.startsWith('version=') || readWeightOrGroup(part, votingById)) continue
    const line = parseServerLine(part)
    if (typeof line === 'string') return null
    const { id, role, host, port, client } = line
    const clientAddress = client === null ? {} : { clientAddress: client }
    members.push({ id, role, address: { host, port }, ...clientAddress })
  }
  return members.map((one) => (one.role === 'voter' ? { ...one, ...votingById.get(one.id) } : one))
}

/** Parses `weight.<id>=<weight>` or `group.<group>=<id>:<id>…`. Returns false for any other line. */
function readWeightOrGroup(
  line: string,
  votingById: Map<number, Pick<Member, 'weight' | 'group'>>,
): boolean {
  const match = /^(weight|group)\.(\d+)\s*=\s*(\d+(?::\d+)*)$/.exec(line)
  if (match === null) return false
  const [, kind, number, values = ''] = match
  if (kind === 'weight') {
    const id = Number(number)
    votingById.set(id, { ...votingById.get(id), weight: Number(values) })
    return true
  }
  for (const id of values.split(':').map(Number)) {
    votingById.set(id, { ...votingById.get(id), group: Number(number) })
  }
  return true
}

function partsOf(text: string | null): readonly string[] {
  return (text ?? '').split(/[,\n]/).flatMap((part) => (part.trim() === '' ? [] : [part.trim()]))
}
