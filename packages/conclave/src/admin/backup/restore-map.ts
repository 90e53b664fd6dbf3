/** Copies one map from the history of a bucket or database into the running service. The recipes know a map's format. */
import type { Call, Session } from '@conclave/core'
import { CoordinationError, dropSpareSlabs, validatePath } from '@conclave/core/internal'
import { copyMap, type CopiedKeys } from '@conclave/recipes'
import {
  badOption,
  callKeys,
  checkCallOptions,
  flagOption,
  type PointInTime,
} from '@conclave/runtime'
import type { LoadedChain } from '@conclave/storage'
import { resolveCall } from '../../options/options.ts'
import { intact, loadAt, pastTime } from './history.ts'
import { znodeAt } from './read-directory.ts'
import { usingArchive } from '../../archive/using-archive.ts'

/** Options of `restoreMap`. `timeoutMs` limits each call of the session. */
export interface RestoreMapOptions extends Call {
  /** The path of the map, such as `/shop/maps/prices`. */
  readonly path: string
  /** A time before the damage. */
  readonly at: PointInTime
  /** Also replaces the values that have changed since. Default: false. */
  readonly overwrite?: boolean | undefined
  /** Only counts the keys, and changes none. Default: false. */
  readonly dryRun?: boolean | undefined
  /** Called often with the counts so far. Default: none. */
  readonly onProgress?: ((keys: CopiedKeys) => void) | undefined
}

/** The result of `restoreMap`; with `dryRun`, the result that it would have. */
export interface RestoredMap extends CopiedKeys {
  /** The time of the last write in the earlier data, or of the snapshot that has it. */
  readonly upTo: Date
}

const keys = [...callKeys, 'path', 'at', 'overwrite', 'dryRun', 'onProgress']
const maxNamedMaps = 10

/**
 * Copies the keys that a map had at a time from `backup`, a URL as for `open`, into the same map of the session's ensemble.
 * Keys keep their time of expiry, and none is deleted. Needs the memory of all data of that time.
 *
 * Rejects like `rewindBackup`, and with `BAD_ARGUMENT` if the map had no keys then. After any other failure, a part may be
 * copied, and another call copies the rest.
 */
export async function restoreMap(
  backup: string,
  session: Session,
  options: RestoreMapOptions,
): Promise<RestoredMap> {
  const bag = checkCallOptions(options, keys)
  const { path, at, onProgress, signal, timeoutMs } = bag as Partial<RestoreMapOptions>
  if (typeof path !== 'string') throw badOption('path', path, 'expected the path of a map')
  validatePath(path)
  const atMs = pastTime(at, 'at', 'restore a map from')
  const copying = {
    overwrite: flagOption(bag['overwrite'], 'overwrite'),
    dryRun: flagOption(bag['dryRun'], 'dryRun'),
    call: resolveCall({ signal, timeoutMs }),
    onProgress,
  }
  const loaded = await usingArchive('restoreMap()', backup, { signal }, async (archive) =>
    intact(await loadAt(archive, atMs)),
  )
  const { replica, upToMs } = loaded
  try {
    refuseMissingMap(loaded, path, atMs)
    const tree = {
      find: (one: string) => znodeAt(replica, one),
      children: (one: string) => replica.tree.childrenOf(one),
    }
    return { upTo: new Date(upToMs), ...(await copyMap(tree, session, path, copying)) }
  } finally {
    replica.tree.discard()
    dropSpareSlabs()
  }
}

/** Throws unless `path` is a map with keys. A limiter has the same znodes in another folder. */
function refuseMissingMap({ replica, upToMs }: LoadedChain, path: string, atMs: number): void {
  const maps = new Set<string>()
  for (const znode of replica.tree.znodes()) {
    const [, map] = /^(.*\/maps\/[^/]+)\/keys\/\d+\/[^/]+$/.exec(znode.path) ?? []
    if (map === path) return
    if (map !== undefined) maps.add(map)
  }
  const named = [...maps].sort().slice(0, maxNamedMaps).join(', ')
  const others = maps.size > maxNamedMaps ? ` and ${String(maps.size - maxNamedMaps)} more` : ''
  const [time, upTo] = [atMs, upToMs].map((ms) => new Date(ms).toISOString())
  throw new CoordinationError(
    'BAD_ARGUMENT',
    `the shared storage has no keys of a map at ${path} for ${time} (its last write by then is from ${upTo}): choose a time before the damage, or check the path. ${maps.size === 0 ? 'No map had keys then' : `These maps had keys then: ${named}${others}`}`,
    { path },
  )
}
