/** Turns the tree of Apache ZooKeeper into that of a backup: without ephemerals, and with Conclave's system znodes. */
import {
  ancestorsOf,
  configPath,
  CoordinationError,
  noSession,
  quotaPaths,
  systemRecords,
  usageText,
  type ZnodeRecord,
} from '@conclave/core/internal'
import type { FuzzyTree } from '@conclave/zookeeper'

const knownSchemes = ['world', 'digest', 'ip', 'sasl', 'x509']
const statsPath = /^\/zookeeper\/quota(\/.+)\/zookeeper_stats$/

/** Returns the znodes, parents first. */
export function importedZnodes(tree: FuzzyTree, onNote: (note: string) => void): ZnodeRecord[] {
  const znodes = new Map(systemRecords().map((znode) => [znode.path, znode]))
  const unknownSchemes = new Map<string, string>()
  let ephemeralCount = 0
  for (const znode of tree.znodes()) {
    const { path, data, acl, czxid, mzxid, pzxid, ctime, mtime } = znode
    if (znode.owner !== 0) ephemeralCount += 1
    if (znode.owner !== 0 || path === configPath) continue
    if (acl === undefined) {
      const message = `neither the snapshot nor the logs have the ACL of ${path}. Check the directory of the logs, or import another server of the ensemble`
      throw new CoordinationError('BAD_BACKUP', message, { path })
    }
    for (const { scheme } of acl ?? []) {
      if (!knownSchemes.includes(scheme)) unknownSchemes.set(scheme, path)
    }
    const { version, createCount, aversion, reap } = znode
    znodes.set(path, {
      path,
      data,
      acl,
      czxid,
      mzxid,
      pzxid,
      ctime,
      mtime,
      version,
      createCount,
      aversion,
      reap,
      ephemeralOwner: noSession,
    })
  }
  if (ephemeralCount > 0) onNote(`ephemeral znodes are left out: ${String(ephemeralCount)}`)
  for (const [scheme, path] of unknownSchemes) {
    onNote(
      `ACLs such as that of ${path} use the scheme ${JSON.stringify(scheme)}, which Conclave does not know. They are kept, but those entries admit nobody`,
    )
  }
  countQuotas(znodes)
  return [...znodes.values()]
}

/** Writes the usage of each quota. ZooKeeper does not log it, but counts again when it starts. */
function countQuotas(znodes: Map<string, ZnodeRecord>): void {
  const usages = new Map<string, { count: number; bytes: number }>()
  for (const path of znodes.keys()) {
    const [, limited] = statsPath.exec(path) ?? []
    if (limited !== undefined) usages.set(limited, { count: 0, bytes: 0 })
  }
  if (usages.size === 0) return
  for (const { path, data } of znodes.values()) {
    for (const above of [...ancestorsOf(path), path]) {
      const usage = usages.get(above)
      if (usage === undefined) continue
      usage.count += 1
      usage.bytes += data?.length ?? 0
    }
  }
  for (const [limited, usage] of usages) {
    const { stats } = quotaPaths(limited)
    znodes.set(stats, {
      ...(znodes.get(stats) as ZnodeRecord),
      data: Buffer.from(usageText(usage)),
    })
  }
}
