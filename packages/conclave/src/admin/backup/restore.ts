/** Makes a new ensemble from a backup. Checks the options; the storage package creates the directory. */
import type { Zxid } from '@conclave/core'
import type { Member } from '@conclave/core/internal'
import { BackupReader, maxRestoreAttempt, restoreStore } from '@conclave/storage'
import {
  checkCall,
  integerOption,
  refuseUnknownKeys,
  requireBag,
  machineClock,
  type Bag,
} from '@conclave/runtime'
import { ensembleOption, peerIdOption, type EnsembleMember } from '../../options/member-options.ts'
import { minEpochOption } from '../../options/min-token.ts'
import { dirOption } from '../../options/options.ts'
import { refuseAborted } from '../../platform/cancellation.ts'
import { bytesOf, checkSource, type ByteStream } from './backup-source.ts'
import { refuseOmitted, searchForTails, withoutTailsIn, type TailOptions } from './omitted-jobs.ts'

/** Options of `restore`. The first three are the same as for `open`. */
export interface RestoreOptions extends TailOptions {
  /** The id of the peer that will use the directory, as `ensemble` lists it; from 1 to 255. */
  readonly id: number
  /** The directory for this peer's data. It must be empty or missing. */
  readonly dir: string
  /** All peers of the new ensemble, the same list at every peer; or `'standalone'`. */
  readonly ensemble: 'standalone' | readonly EnsembleMember[]
  /**
   * Numbers successive restores. To replace an ensemble that was itself restored, from any backup, pass a higher number
   * than last time, the same at every peer. This keeps the replaced ensemble's peers out of the new one. For attempts
   * up to 15, it also keeps fencing tokens increasing without `minToken`. From 1 to 100. Default: 1.
   */
  readonly attempt?: number | undefined
  /**
   * The highest fencing token that your database has stored, as a bigint, a number or decimal text; the same for every
   * peer. All new tokens are above it, whatever was restored before. Default: 0.
   */
  readonly minToken?: bigint | number | string | undefined
  /** Cancels the restore when it aborts. Default: none. */
  readonly signal?: AbortSignal | undefined
}

/** The result of `restore`. */
export interface Restored {
  /** The id of the new ensemble. It must be the same at every peer. */
  readonly ensembleId: number
  /** The last zxid in the new directory. */
  readonly zxid: Zxid
}

const keys = ['id', 'dir', 'ensemble', 'attempt', 'minToken', 'withoutTails', 'signal']

/**
 * Creates the directory of one peer from a backup. Do this for every peer of the new ensemble, with the same file and
 * the same `ensemble`; then `open` all of them: the first start needs every voter. All data is as it was, but the old
 * sessions and their ephemeral znodes are gone.
 *
 * The new ensemble has an id of its own, so its peers and those of the old one refuse each other. Its zxids are above
 * all zxids of the old ensemble. A failed restore leaves no restored data behind, and rejects with:
 *
 * - `BAD_BACKUP`: the file is corrupt, cut short, or no backup.
 * - `DIR_FOREIGN`: the directory is not empty. Nothing is ever overwritten.
 * - `DIR_LOCKED`: a peer, or another restore, uses the directory.
 * - `NOT_EMPTY`: the file lacks jobs that were in the tail of a queue.
 * - `STORAGE_FAILED`: the file cannot be read, or the directory cannot be written.
 */
export async function restore(source: ByteStream, options: RestoreOptions): Promise<Restored> {
  checkSource(source)
  const bag = requireBag(options, 'the second argument of restore()')
  refuseUnknownKeys(bag, keys)
  checkCall(bag)
  const peerId = peerIdOption(bag['id'], 'id')
  const dir = dirOption(bag['dir'])
  const members = membersOption(bag, peerId)
  const attempt = attemptOption(bag)
  const minEpoch = minEpochOption(bag['minToken'])
  const search = withoutTailsIn(bag)
    ? undefined
    : searchForTails((tails) => refuseOmitted(tails, 'restore'))
  refuseAborted(options, 'restore()')
  const backup = await BackupReader.open(bytesOf(source, 'restore()', options), search)
  return restoreStore(backup, { dir, peerId, members, attempt, minEpoch, clock: machineClock })
}

function membersOption({ ensemble }: Bag, id: number): readonly Member[] {
  if (ensemble === 'standalone') return [{ id, role: 'voter' }]
  return [...ensembleOption(ensemble, id)].sort((a, b) => a.id - b.id)
}

function attemptOption({ attempt }: Bag): number {
  if (attempt === undefined) return 1
  return integerOption(attempt, 'attempt', { min: 1, max: maxRestoreAttempt, what: 'a number' })
}
