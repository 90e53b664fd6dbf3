/**
 * Makes a backup file the newest data of a bucket or database. The file becomes a chain, and the head is rewound to that
 * chain, so replicas treat this like any rewind. restore.ts restores a file into a directory instead.
 *
 * Invariant B4: fencing tokens rise above those of the head, of the file, and of `minToken`.
 */
import type { Call } from '@conclave/core'
import {
  CoordinationError,
  decodeMarker,
  dropSpareSlabs,
  epochOf,
  markerPath,
  maxEpoch,
  profileOf,
  type Chain,
  type ChainStart,
  type Head,
  type Replica,
} from '@conclave/core/internal'
import { callKeys, checkCallOptions, flagOption, machineClock } from '@conclave/runtime'
import {
  backupOfReplica,
  BackupReader,
  beginEpoch,
  epochsSkipped,
  replicaOfBackup,
  type Archive,
} from '@conclave/storage'
import { discoveryOption } from '../../options/discovery-options.ts'
import { minEpochOption } from '../../options/min-token.ts'
import { bytesOf, checkSource, type ByteStream } from './backup-source.ts'
import { findHead, guessHead, nameOption, replaceHead } from './history.ts'
import { usingArchive } from '../../archive/using-archive.ts'
import { withoutTailsIn, type TailOptions } from './omitted-jobs.ts'
import { refuseChangedTails } from './stored-tails.ts'

/** Options of `restoreService`. */
export interface RestoreServiceOptions extends Call, TailOptions {
  /** The `name` of the ensemble that may use the shared storage from now on. Default: the present one, or else that in the URL. */
  readonly name?: string | undefined
  /**
   * The highest fencing token that your database has stored, as a bigint, a number or decimal text. Only a new or emptied
   * prefix needs it. Default: 0.
   */
  readonly minToken?: bigint | number | string | undefined
  /** Checks the file and the URL, and changes nothing. Default: false. */
  readonly dryRun?: boolean | undefined
}

/** The result of `restoreService`; with `dryRun`, the result that it would have. */
export interface RestoredService {
  /** When the file was begun. */
  readonly takenAt: Date
  /** Number of znodes in the file. */
  readonly znodeCount: number
  /** What the URL had before. `open`: an ensemble runs, or has crashed. `broken`: the head is corrupt or deleted. */
  readonly found: 'empty' | 'open' | 'closed' | 'broken'
  /** A rewind to this time undoes the restore; `undefined` if the URL had no data. */
  readonly undoAt: Date | undefined
}

/** A file in memory. */
interface LoadedFile {
  readonly replica: Replica
  readonly takenMs: number
  readonly service: number
  readonly generation: number
}

const what = 'restoreService()'

/**
 * Replaces all data of the service at `backup`, a URL as for `open`, by that of a file. As after `rewindBackup`, a running
 * ensemble stops serving within 10 s and restores it, and nothing is deleted. The URL may also be empty. Needs the memory
 * of the data.
 *
 * One write makes the change, so a failure or an abort never leaves a mixture. Rejects with `BAD_BACKUP` if the file is
 * corrupt, or is not from the service that uses the URL, and with `NOT_EMPTY` if it lacks jobs of a tail that has changed since.
 */
export async function restoreService(
  backup: string,
  source: ByteStream,
  options: RestoreServiceOptions = {},
): Promise<RestoredService> {
  checkSource(source)
  const bag = checkCallOptions(options, [...callKeys, 'name', 'minToken', 'dryRun', 'withoutTails'])
  const { signal, timeoutMs } = options
  const [name, dryRun] = [nameOption(bag['name']), flagOption(bag['dryRun'], 'dryRun')]
  const [minEpoch, withoutTails] = [minEpochOption(bag['minToken']), withoutTailsIn(bag)]
  const file = await readFile(bytesOf(source, what, options))
  const facts = { takenAt: new Date(file.takenMs), znodeCount: file.replica.tree.size }
  try {
    const epoch = firstEpochOf(file, minEpoch)
    return await usingArchive(what, backup, { signal, timeoutMs }, async (archive, { place }) => {
      const found = await inspect(archive, file)
      if (!withoutTails) await refuseChangedTails(file.replica, place, options)
      const nowMs = Math.floor(machineClock.wallMs())
      // Empty replicas refuse a head with another name than theirs.
      const inUrl =
        found === 'empty' || found === 'broken' ? discoveryOption(backup).name : undefined
      const plan = { name: name ?? inUrl, epoch, nowMs }
      const undoMs = (dryRun ? undefined : await write(archive, file, plan))?.undoMs ?? nowMs - 1
      return { ...facts, found, undoAt: found === 'empty' ? undefined : new Date(undoMs) }
    })
  } finally {
    file.replica.tree.discard()
    dropSpareSlabs()
  }
}

async function readFile(bytes: AsyncIterable<Uint8Array>): Promise<LoadedFile> {
  const reader = await BackupReader.open(bytes)
  const replica = await replicaOfBackup(reader)
  const marker = decodeMarker(replica.tree.get(markerPath)?.data)
  return {
    replica,
    takenMs: reader.header.takenMs,
    // Data that never had a bucket gets the same id each time, so that its restore can be repeated.
    service: marker?.service ?? reader.sha256.readUIntBE(0, 6),
    generation: marker?.generation ?? 0,
  }
}

/** The ensemble of the file may have kept running elsewhere, so many epochs are skipped. */
function firstEpochOf({ replica }: LoadedFile, minEpoch: number): number {
  const [own, highest] = [epochOf(replica.end.last), maxEpoch - 2 * epochsSkipped]
  if (own <= highest) return Math.max(own + epochsSkipped, minEpoch)
  throw new CoordinationError(
    'LIMIT_EXCEEDED',
    `the backup is from epoch ${String(own)}, and a restore needs one up to ${String(highest)}: move the data with dump() and load(), and reset the fencing tokens in your database`,
  )
}

/** Returns what the place has. Throws if that belongs to another service. */
async function inspect(archive: Archive, file: LoadedFile): Promise<RestoredService['found']> {
  const { head, version } = await findHead(archive)
  refuseForeign(head ?? (await guessHead(archive, file.service)), file)
  if (head !== null) return head.isClosed ? 'closed' : 'open'
  return version !== null || (await archive.hasChains()) ? 'broken' : 'empty'
}

function refuseForeign(head: Head, { service, takenMs }: LoadedFile): void {
  if (head.service === service) return
  throw new CoordinationError(
    'BAD_BACKUP',
    `it belongs to another service than the file from ${new Date(takenMs).toISOString()}. Check the file and the URL. If both are right, as after a start on an emptied prefix, restore into a new prefix, and give the replicas that URL`,
  )
}

async function write(
  archive: Archive,
  file: LoadedFile,
  plan: { readonly name: string | undefined; readonly epoch: number; readonly nowMs: number },
): Promise<ChainStart | undefined> {
  const { replica, service, takenMs } = file
  // Fail before the upload, which may be long, and would leave an abandoned chain.
  await archive.checkConditionalWrites()
  const prepare = (head: Head): Head => {
    refuseForeign(head, file)
    const [epoch, profile] = [Math.max(head.epoch, plan.epoch), profileOf(head)]
    // The chain gets a generation of its own, so that no other chain stands in for it if it is damaged.
    const generation = Math.max(head.generation, file.generation) + 1
    return { ...head, generation, epoch, profile: profile && { ...profile, epoch } }
  }
  const upload = async ({ generation, epoch }: Head): Promise<Chain> => {
    // If the head is lost, its substitute takes the service and the epoch from this chain.
    const marker = { service, generation, ensembleId: 0, closedAt: replica.end.last }
    beginEpoch(replica, epoch + 1, takenMs, marker)
    const start = { end: replica.end, generation, upToMs: plan.nowMs }
    const chain = await archive.uploadSnapshot(backupOfReplica(replica, takenMs), start)
    // The history lists the chain under the time of the restore, but it has only the writes up to the file's time.
    return { ...chain, upToMs: takenMs }
  }
  return replaceHead(archive, plan.name, upload, { service, prepare })
}
