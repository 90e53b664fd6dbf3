/**
 * Leaves out requests that ZooKeeper 3.8.0 answers differently from later versions, and so from a
 * peer. 3.8.0 never answered a check outside a multi. Everybody could ask whether a znode exists,
 * and got events of znodes that they may not read. A client had only one kind of watch on a path,
 * there were no watcher types 4 and 5, and a client could remove the watches of others. A multi
 * always used the plain create. ACLs did not know IPv6 addresses, and listed the identities of
 * `auth` once per entry.
 */
import type { WireAcl } from '@conclave/zookeeper'
import type { Random } from '../../system/faults/random.ts'
import type { Action, Program, Record } from './program.ts'
import type { ZooKeeperVersion } from '../../support/processes/apache-zookeeper.ts'

type WatchKind = 'standard' | 'persistent' | 'recursive'

/** Replaces the requests that this version answers differently. */
export function askable(program: Program, version: ZooKeeperVersion, random: Random): Program {
  if (version !== '3.8.0') return program
  const kind = random.pick<WatchKind>(['standard', 'persistent', 'recursive'])
  const actions = program.actions.map((action): Action => {
    return action.type === 'ask' ? { ...action, record: asked(action.record, kind) } : action
  })
  return { ...program, actions }
}

/** Returns whether events contain the zxid of their change. */
export function hasEventZxids(version: ZooKeeperVersion): boolean {
  return version !== '3.8.0'
}

function asked(record: Record, kind: WatchKind): Record {
  switch (record.op) {
    case 'check':
      return { op: 'exists', path: record.path, watch: false }
    case 'exists':
    case 'getData':
    case 'getChildren':
    case 'getChildren2':
      return { ...record, watch: record.watch && kind === 'standard' }
    case 'addWatch':
      if (kind === 'standard') return { op: 'getData', path: record.path, watch: true }
      return { ...record, path: record.path ?? '', mode: kind === 'persistent' ? 0 : 1 }
    case 'checkWatches':
      return { op: 'whoAmI' }
    case 'removeWatches':
      return { ...record, watcherType: 3 }
    case 'setWatches':
    case 'setWatches2': {
      const { data, exist, child, persistent, recursive } = record
      const none: readonly string[] = []
      if (kind === 'standard') return { ...record, persistent: none, recursive: none }
      const other = { ...record, data: none, exist: none, child: none }
      const lists = [...data, ...exist, ...child, ...persistent, ...recursive]
      return kind === 'persistent'
        ? { ...other, persistent: lists, recursive: none }
        : { ...other, persistent: none, recursive: lists }
    }
    case 'multi':
      return { ...record, parts: record.parts.map((part) => readable(plainPart(part))) }
    default:
      return readable(record)
  }
}

/**
 * Replaces every kind of create by the plain one, with only the flags for ephemeral and sequential.
 */
function plainPart(part: Record): Record {
  if (!('flags' in part)) return part
  const { path, data, acl, flags } = part
  return { op: 'create', path, data, acl, flags: flags & 3 }
}

function readable(record: Record): Record {
  return 'acl' in record ? { ...record, acl: forReaders(record.acl) } : record
}

/**
 * Returns the ACL with read permission for everybody, and without entries that 3.8.0 does not know.
 */
function forReaders(acl: WireAcl): WireAcl {
  if (acl === null || acl.length === 0) return acl
  const first = acl.findIndex(({ scheme }) => scheme === 'auth')
  const older = acl.filter(({ scheme, id }, index) => {
    return scheme === 'auth' ? index === first : id !== '::1'
  })
  return [...older, { permissions: 1, scheme: 'world', id: 'anyone' }]
}
