/**
 * Writes znodes as lines of JSON, from any session or a stopped peer. A dump is for people and for moves between
 * ensembles. Unlike a backup, it has no versions and zxids.
 */
import { CoordinationError, parseQuota } from '@conclave/core/internal'
import type { AclLine, Call, ZnodeSource } from '@conclave/core'
import { callKeys, refuseUnknownKeys, requireBag } from '@conclave/runtime'
import { resolveCall } from '../../options/options.ts'
import { quotaReading } from '../../session/session-quotas.ts'
import { SwitchedFolders } from './switched-folders.ts'
import { DumpedParents, type Unreadable } from './dumped-parents.ts'
import { znodesBelow, type FoundZnode } from './dumped-tree.ts'
import { dumpedData, type DumpedZnode } from './dumped-znode.ts'
import {
  refuseOmitted,
  tailsAmong,
  withoutTailsIn,
  type OmittedJobs,
  type TailOptions,
} from './omitted-jobs.ts'

/** The progress of a `dump` or a `load`. */
export interface Progress {
  /** Number of znodes so far. */
  readonly znodes: number
  /** Size of their data so far, in bytes. */
  readonly bytes: number
}

/** Options of `dump`. */
export interface DumpOptions extends Call, TailOptions {
  /** Called often with what was written so far. Default: none. */
  readonly onProgress?: ((progress: Progress) => void) | undefined
  /**
   * Allows a dump without the znodes that the session may not read, and is called for each of their parents. Default:
   * `dump` rejects with `NO_AUTH`.
   */
  readonly onUnreadable?: ((unreadable: Unreadable) => void) | undefined
  /**
   * Allows a dump above 32 MiB to contain only some of the writes that happen meanwhile, and is called for the znodes
   * that they have changed. Default: `dump` rejects with `BAD_VERSION`.
   */
  readonly onChanged?: ((path: string) => void) | undefined
}

/** The limits of a batch of znodes, whose ACLs are read concurrently and whose lines are written together. */
const maxBatchCount = 256
const maxBatchBytes = 1024 * 1024

/**
 * Yields a znode and all znodes below it, as they are at one zxid, with a line of JSON for each: `path`, the data as
 * `text` or as `base64`, the `acl` unless it is open, and `ephemeralOwner`. Sequence numbers and quotas follow at the
 * end. A remote session reads a tree above 32 MiB znode by znode, and rejects with `BAD_VERSION` if it changes meanwhile.
 *
 * Leaves out the znodes below `/zookeeper`, and those that are deleted meanwhile. Rejects with `NO_NODE`, and with
 * `NO_AUTH` if the session may not read a znode, or a password hash in an ACL. Rejects with `NOT_EMPTY` if jobs wait in the
 * tail of a queue. Then the lines so far are incomplete.
 */
export async function* dump(
  session: ZnodeSource,
  path = '/',
  options: DumpOptions = {},
): AsyncGenerator<Uint8Array, void, undefined> {
  const bag = requireBag(options, 'the last argument of dump()')
  const { onProgress, onUnreadable = refuseUnreadable, onChanged = refuseChanged } = options
  const call = { signal: options.signal, timeoutMs: options.timeoutMs }
  refuseUnknownKeys(bag, ['onProgress', 'onUnreadable', 'onChanged', 'withoutTails', ...callKeys])
  resolveCall(call)
  const withoutTails = withoutTailsIn(bag)
  const tails: OmittedJobs[] = []
  const parents = new DumpedParents()
  const switched = new SwitchedFolders()
  let batch: FoundZnode[] = []
  let batchBytes = 0
  let progress: Progress = { znodes: 0, bytes: 0 }
  const take = async (): Promise<Uint8Array> => {
    const lines = await Promise.all(batch.map((znode) => lineOf(session, znode, switched, call)))
    const found = lines.filter((line) => line !== undefined)
    progress = { znodes: progress.znodes + found.length, bytes: progress.bytes + batchBytes }
    batch = []
    batchBytes = 0
    onProgress?.(progress)
    return Buffer.from(found.join(''))
  }
  const findings = {
    parents,
    onChanged(one: string) {
      if (!isSystem(one)) onChanged(one)
    },
  }
  for await (const znode of znodesBelow(session, path, call, findings)) {
    if (isSystem(znode.path)) continue
    if (!withoutTails) tails.push(...tailsAmong([znode]))
    batch.push({ ...znode, data: switched.dataOf(znode.path, znode.data) })
    batchBytes += znode.data.length
    if (batch.length >= maxBatchCount || batchBytes >= maxBatchBytes) yield await take()
  }
  refuseOmitted(tails, 'copy')
  if (batch.length > 0) yield await take()
  for (const one of parents.unreadable()) if (!isSystem(one.path)) onUnreadable(one)
  const isWithin = (of: string): boolean => path === '/' || of === path || of.startsWith(`${path}/`)
  const quotas = (await quotasIn(session, call)).filter((line) => isWithin(line.path))
  const last = [...[...parents.sequences()].map(written), ...quotas.map(written).sort()]
  if (last.length > 0) yield Buffer.from(last.join(''))
}

function refuseUnreadable({ path, count }: Unreadable): never {
  throw new CoordinationError(
    'NO_AUTH',
    `the dump is incomplete, because the session may not read ${String(count)} of the children of ${path}: authenticate() it, or pass onUnreadable to leave them out`,
    { path },
  )
}

function refuseChanged(path: string): never {
  throw new CoordinationError(
    'BAD_VERSION',
    `the dump is not from one moment, because the tree is too large for one read, and ${path} has changed meanwhile: stop the writers, take a backup, or pass onChanged to accept that`,
    { path },
  )
}

/** Returns true for `/zookeeper` and its descendants, which each ensemble maintains itself. */
export function isSystem(path: string): boolean {
  return path === '/zookeeper' || path.startsWith('/zookeeper/')
}

/** Returns the JSON line of a znode, or `undefined` if the znode was deleted after the scan. */
async function lineOf(
  session: ZnodeSource,
  { path, data, stat }: FoundZnode,
  switched: SwitchedFolders,
  call: Call,
): Promise<string | undefined> {
  let acl: readonly AclLine[]
  try {
    acl = switched.aclOf(path, (await session.getAcl(path, call)).acl)
  } catch (error) {
    if (error instanceof CoordinationError && error.code === 'NO_NODE') return undefined
    throw error
  }
  // The server shows `user:x` to a session that may not see the password hash.
  if (acl.some(({ scheme, id }) => scheme === 'digest' && id.endsWith(':x'))) {
    throw new CoordinationError(
      'NO_AUTH',
      `the session may not see the password hashes in the ACL of ${path}: authenticate() it as one that may change that ACL`,
      { path },
    )
  }
  const { ephemeralOwner } = stat
  return written({
    path,
    ...dumpedData(data),
    ...(isOpen(acl) ? {} : { acl }),
    ...(ephemeralOwner === undefined ? {} : { ephemeralOwner }),
  })
}

function written(line: DumpedZnode): string {
  return `${JSON.stringify(line)}\n`
}

function isOpen([first, ...others]: readonly AclLine[]): boolean {
  if (first === undefined) return true
  const isFull = first.permissions === 'all' || first.permissions.length === 5
  return others.length === 0 && isFull && first.scheme === 'world'
}

const quotaRoot = '/zookeeper/quota'
const limitsName = '/zookeeper_limits'
const nothingUsed = { count: 0, bytes: 0 }

/** Returns a line for each quota of the ensemble. */
export async function quotasIn(session: ZnodeSource, call: Call): Promise<readonly DumpedZnode[]> {
  const lines: DumpedZnode[] = []
  if ((await session.exists(quotaRoot, call)) === undefined) return lines
  for await (const znode of session.scan(quotaRoot, { depth: 'subtree', ...call })) {
    if (!znode.path.endsWith(limitsName)) continue
    const of = znode.path.slice(quotaRoot.length, -limitsName.length)
    const { soft, hard } = quotaReading(parseQuota(znode.data), nothingUsed)
    lines.push({ path: of, quota: { soft, hard } })
  }
  return lines
}
