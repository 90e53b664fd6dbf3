/** Reads the directory of a stopped peer: its identity and its znodes. Also checks its files for corruption. */
import {
  configPath,
  formatZxid,
  openAcl,
  type Configuration,
  type Replica,
  statOf,
  zeroZxid,
} from '@conclave/core/internal'
import type { AclLine, ReadResult, Zxid } from '@conclave/core'
import { backupStopped, CorruptionError, StoppedStore } from '@conclave/storage'
import { machineClock, nextTurn } from '@conclave/runtime'
import { publicStat } from '../../session/local/session-results.ts'
import { publicAcl } from '../../options/call-arguments.ts'
import { dirOption } from '../../options/options.ts'
import { corruptionError } from '../../peer/opening/recovery.ts'
import type { PeerMember } from '../../peer/api/peer.ts'
import { shownMember } from '../../peer/addresses.ts'

/** A znode in the directory of a stopped peer. */
export interface StoredZnode extends ReadResult {
  /** The path of the znode. */
  readonly path: string
  /** The ACL of the znode. */
  readonly acl: readonly AclLine[]
}

/** What a stopped peer knew of itself and its ensemble. */
export interface DirectoryInfo {
  /** The id of the peer. */
  readonly id: number
  /** The id of its ensemble; 0 if it never joined one. */
  readonly ensembleId: number
  /** The members of the ensemble, as this peer knew them. */
  readonly members: readonly PeerMember[]
  /** The version of that list. It grows with each change; 0 if the peer has none. */
  readonly configurationVersion: number
  /** The write that changed it last, as in `status()`. */
  readonly configurationZxid: Zxid
  /** The last write in its log. Other peers may have later ones. */
  readonly zxid: Zxid
}

/** The data of a stopped peer. */
export interface StoppedPeer extends DirectoryInfo {
  /** Number of znodes, including `/` and those below `/zookeeper`. */
  readonly znodeCount: number
  /** Number of sessions that had not ended. */
  readonly sessionCount: number
  /** The hash of all data at `zxid`. Peers with the same zxid have the same digest. */
  readonly digest: string
  /** All znodes: parents before their children, siblings by name. ACLs do not protect them here. */
  readonly znodes: AsyncIterable<StoredZnode>
  /** Returns one znode; `undefined` if there is none at this path. */
  readonly find: (path: string) => StoredZnode | undefined
  /** Returns the sorted names of its children; `undefined` if there is no such znode. */
  readonly children: (path: string) => string[] | undefined
}

/** The result of checking one part of a directory. */
export interface CheckedPart {
  /** `log`: the write-ahead log. `snapshot`: the state at one position of that log. */
  readonly part: 'log' | 'snapshot'
  /** True if the part is as it was written. */
  readonly ok: boolean
  /** What was found: a sentence for people. */
  readonly detail: string
}

/** The result of `checkDirectory`. */
export interface DirectoryCheck {
  /** True if the peer would open with all of its data. */
  readonly ok: boolean
  /** The id of the peer; 0 if it got its id by discovery. */
  readonly id: number
  /** The id of its ensemble; 0 if it never joined one. */
  readonly ensembleId: number
  /** The verdict of each part. */
  readonly parts: readonly CheckedPart[]
}

/**
 * Returns what a stopped peer knew of itself. Reads and checks the log, but at most one znode of the snapshot, so a
 * large tree takes no longer than a small one. Rejects like `readDirectory`.
 */
export async function inspectDirectory(dir: string): Promise<DirectoryInfo> {
  const store = await StoppedStore.open(dirOption(dir))
  try {
    const found = await store.readLog()
    const configurationZxid = await store.configurationZxidIn(found)
    return infoOf(store, store.configurationIn(found), {
      configurationZxid,
      zxid: found.state.tail.last,
    })
  } catch (error) {
    throw corruptionError(store.path, error)
  } finally {
    await store.close()
  }
}

function infoOf(
  store: StoppedStore,
  configuration: Configuration | null,
  zxids: Pick<DirectoryInfo, 'configurationZxid' | 'zxid'>,
): DirectoryInfo {
  return {
    id: store.peerIdIn(configuration),
    ensembleId: configuration?.ensembleId ?? store.identity.ensembleId,
    members: (configuration?.members ?? []).map((member) => shownMember(member)),
    configurationVersion: configuration?.version ?? 0,
    ...zxids,
  }
}

/**
 * Reads the data of a stopped peer into memory. The peer's files stay as they are. The last writes may never have been
 * committed.
 *
 * Rejects with `DIR_LOCKED` while a peer uses the directory, with `DIR_FOREIGN` if it is not a peer's directory, and
 * with `STORAGE_FAILED` if it is corrupt.
 */
export async function readDirectory(dir: string): Promise<StoppedPeer> {
  const store = await StoppedStore.open(dirOption(dir))
  try {
    const { replica, configuration } = await store.load(await store.readLog())
    return {
      ...infoOf(store, configuration, {
        configurationZxid: replica.tree.get(configPath)?.mzxid ?? zeroZxid,
        zxid: replica.end.last,
      }),
      znodeCount: replica.tree.size,
      sessionCount: replica.sessions.size,
      digest: replica.digest,
      znodes: { [Symbol.asyncIterator]: () => znodesOf(replica) },
      find: (path) => znodeAt(replica, path),
      children: (path) =>
        replica.tree.get(path) === undefined ? undefined : replica.tree.childrenOf(path),
    }
  } catch (error) {
    throw corruptionError(store.path, error)
  } finally {
    await store.close()
  }
}

/**
 * Backs up the data of a stopped peer, for example when too few peers are left for a quorum. The bytes are like those
 * of `peer.backup()`. Rejects like `readDirectory`.
 */
export async function* backupDirectory(dir: string): AsyncGenerator<Uint8Array, void, undefined> {
  const path = dirOption(dir)
  try {
    yield* backupStopped(path, machineClock.wallMs())
  } catch (error) {
    throw corruptionError(path, error)
  }
}

/**
 * Checks every byte of a stopped peer's log and snapshot, and changes none. Reports corruption as `ok: false`. Rejects
 * with `DIR_LOCKED` while a peer uses the directory, and with `DIR_FOREIGN` if it is not a peer's directory.
 */
export async function checkDirectory(dir: string): Promise<DirectoryCheck> {
  const store = await StoppedStore.open(dirOption(dir))
  try {
    const parts = await partsOf(store)
    const { ensembleId } = store.identity
    return { ok: parts.every(({ ok }) => ok), id: store.identity.peerId, ensembleId, parts }
  } finally {
    await store.close()
  }
}

async function partsOf(store: StoppedStore): Promise<readonly CheckedPart[]> {
  try {
    const found = await store.readLog()
    const { state, index } = found
    const range = `${formatZxid(index.start.last)} to ${formatZxid(state.tail.last)}`
    const detail = `${String(index.size)} pages after ${range}`
    return [{ part: 'log', ok: true, detail }, await snapshotOf(store, found)]
  } catch (error) {
    return [{ part: 'log', ok: false, detail: corruptionIn(error) }]
  }
}

async function snapshotOf(
  store: StoppedStore,
  found: Awaited<ReturnType<StoppedStore['readLog']>>,
): Promise<CheckedPart> {
  try {
    const { replica } = await store.load(found)
    const detail = `${String(replica.tree.size)} znodes with the log, digest ${replica.digest}`
    return { part: 'snapshot', ok: true, detail }
  } catch (error) {
    return { part: 'snapshot', ok: false, detail: corruptionIn(error) }
  }
}

/** Returns what is corrupt. Throws all other errors, such as a disk that refuses to read. */
function corruptionIn(error: unknown): string {
  if (error instanceof CorruptionError) return error.message
  throw error
}

async function* znodesOf(replica: Replica): AsyncGenerator<StoredZnode, void, undefined> {
  const waiting = ['/']
  for (let count = 1; ; count += 1) {
    const path = waiting.pop()
    const znode = path === undefined ? undefined : znodeAt(replica, path)
    if (path === undefined || znode === undefined) return
    const below = path === '/' ? '' : path
    for (const name of replica.tree.childrenOf(path).reverse()) waiting.push(`${below}/${name}`)
    yield znode
    if (count % 1_000 === 0) await nextTurn()
  }
}

/** Returns a copy of one znode of the replica. */
export function znodeAt(replica: Replica, path: string): StoredZnode | undefined {
  const znode = replica.tree.get(path)
  if (znode === undefined) return undefined
  return {
    path,
    data: new Uint8Array(znode.data ?? []),
    stat: publicStat(statOf(znode)),
    acl: publicAcl(znode.acl ?? openAcl),
  }
}
