/** `importZooKeeper`: makes a backup from the files of a stopped Apache ZooKeeper. */
import { CoordinationError, epochOf, maxEpoch, type Zxid } from '@conclave/core/internal'
import {
  badOption,
  checkCall,
  flagOption,
  refuseUnknownKeys,
  requireBag,
  machineClock,
} from '@conclave/runtime'
import { refuseDatabaseUrl } from '../../options/options.ts'
import { backupOfZnodes, epochsSkipped } from '@conclave/storage'
import { ZxidTooLarge } from '@conclave/zookeeper'
import { refuseAborted } from '../../platform/cancellation.ts'
import type { Progress } from '../backup/dump.ts'
import { importedZnodes } from './imported-znodes.ts'
import { Replay, unusable } from './replay.ts'
import { listFiles, type SourceFile } from './source-files.ts'

/** Options of `importZooKeeper`. */
export interface ImportOptions {
  /** `dataDir` of the `zoo.cfg`: the directory with `version-2`. */
  readonly dataDir: string
  /** `dataLogDir` of the `zoo.cfg`, if it has one. Default: `dataDir`. */
  readonly dataLogDir?: string | undefined
  /**
   * Imports the tree even if it does not match ZooKeeper's digest or logged txns, and reports that to `onNote`. Znodes
   * can be missing or stale then. Default: false.
   */
  readonly allowIncomplete?: boolean | undefined
  /** Called often with the numbers of znodes and bytes read so far. Default: none. */
  readonly onProgress?: ((progress: Progress) => void) | undefined
  /** Called for each thing that is left out, such as a torn record or the ephemeral znodes. Default: none. */
  readonly onNote?: ((note: string) => void) | undefined
  /** Cancels the import when it aborts. Default: none. */
  readonly signal?: AbortSignal | undefined
}

/** The highest importable epoch. It leaves room for the epochs that `restore` skips, and for later elections. */
const lastImportedEpoch = maxEpoch - 2 * epochsSkipped

/**
 * Yields a backup of the persistent znodes that a stopped Apache ZooKeeper 3.5 to 3.9 would serve after its restart.
 * Pass the backup to `restore`. ZooKeeper's files are only read.
 *
 * - `BAD_BACKUP`: a file is corrupt, unsupported or missing, or the tree differs from ZooKeeper's digest. The message names
 *   the file.
 * - `DIR_LOCKED`: the files changed meanwhile, so ZooKeeper still runs.
 * - `LIMIT_EXCEEDED`: ZooKeeper's zxids are too large to be continued.
 * - `STORAGE_FAILED`: a directory or a file cannot be read.
 */
export async function* importZooKeeper(
  options: ImportOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  checkImport(options)
  const { onProgress, onNote = () => undefined } = options
  const [snapshots, logs] = await filesOf(options)
  let bytes = 0
  const replay = new Replay({
    onNote,
    onMismatch(path, why) {
      const advice =
        'A log or a snapshot is missing, or is from another server: put it back, or import the server that was the leader last. To take what these files have, pass allowIncomplete, or --allow-incomplete'
      if (options.allowIncomplete !== true) throw unusable(path, `${why}. ${advice}`)
      onNote(`the import may be incomplete: ${path}: ${why}`)
    },
    onRead(count, znodes) {
      refuseAborted(options, 'importZooKeeper()')
      onProgress?.({ znodes, bytes: (bytes += count) })
    },
  })
  const stamp = stampOf([snapshots, logs])
  try {
    await replay.run(snapshots, logs)
  } catch (error) {
    // If ZooKeeper is still running, report that instead: it explains inconsistent files.
    if (error instanceof CoordinationError && error.code === 'BAD_BACKUP')
      await refuseChanged(options, stamp)
    throw error instanceof ZxidTooLarge ? epochTooHigh(error.epoch) : error
  }
  await refuseChanged(options, stamp)
  const znodes = importedZnodes(replay.tree, onNote)
  // In an incomplete import, the snapshot can have txns that the logs lack.
  const zxid = znodes.reduce(
    (last, one) => Math.max(last, one.mzxid, one.pzxid),
    Number(replay.zxid),
  ) as Zxid
  if (epochOf(zxid) > lastImportedEpoch) throw epochTooHigh(epochOf(zxid))
  for await (const piece of backupOfZnodes(znodes, zxid, machineClock.wallMs())) {
    refuseAborted(options, 'importZooKeeper()')
    yield piece
  }
}

function stampOf(files: readonly SourceFile[][]): string {
  return files.flatMap((kind) => kind.map((one) => one.stamp)).join()
}

async function refuseChanged(options: ImportOptions, stamp: string): Promise<void> {
  if (stamp === stampOf(await filesOf(options))) return
  const message = `the files in ${options.dataDir} changed during the import: stop ZooKeeper, then import again`
  throw new CoordinationError('DIR_LOCKED', message, { path: options.dataDir })
}

function checkImport(options: unknown): void {
  const bag = requireBag(options, 'the argument of importZooKeeper()')
  refuseUnknownKeys(bag, [
    'dataDir',
    'dataLogDir',
    'allowIncomplete',
    'onProgress',
    'onNote',
    'signal',
  ])
  checkCall(bag)
  flagOption(bag['allowIncomplete'], 'allowIncomplete')
  const { dataDir, dataLogDir = dataDir, onProgress, onNote } = bag
  for (const [name, dir] of Object.entries({ dataDir, dataLogDir })) {
    if (typeof dir !== 'string' || dir === '') throw badOption(name, dir, 'expected a directory')
    refuseDatabaseUrl(name, dir, 'a directory')
  }
  for (const [name, callback] of Object.entries({ onProgress, onNote })) {
    if (callback === undefined || typeof callback === 'function') continue
    throw badOption(name, callback, 'expected a function, or leave it out')
  }
}

/** Lists the snapshots and logs. Throws if either kind is missing, because a partial tree would look complete. */
async function filesOf({
  dataDir,
  dataLogDir = dataDir,
}: ImportOptions): Promise<[SourceFile[], SourceFile[]]> {
  const [snapshots, logs] = [
    await listFiles(dataDir, 'snapshot'),
    await listFiles(dataLogDir, 'log'),
  ]
  if (snapshots.length === 0) {
    const message = `${dataDir} has no snapshot of Apache ZooKeeper: name the dataDir of its zoo.cfg, not the dataLogDir`
    throw new CoordinationError('BAD_BACKUP', message, { path: dataDir })
  }
  if (logs.length > 0) return [snapshots, logs]
  const message = `${dataLogDir} has no transaction log of Apache ZooKeeper, so the latest writes could be missing: name the dataLogDir of its zoo.cfg. If there are no logs, start ZooKeeper, connect once, and stop it`
  throw new CoordinationError('BAD_BACKUP', message, { path: dataLogDir })
}

function epochTooHigh(epoch: number): CoordinationError {
  const message = `ZooKeeper has reached epoch ${String(epoch)}, but zxids can only continue from epochs up to ${String(lastImportedEpoch)}, because those of Conclave have 53 bits: move the data with dump and load, and reset the fencing tokens in your database`
  return new CoordinationError('LIMIT_EXCEEDED', message)
}
