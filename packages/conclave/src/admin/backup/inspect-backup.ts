/** Verifies a whole backup, and summarizes its contents. The file is streamed, so this needs little memory. */
import type { Call, Zxid } from '@conclave/core'
import { BackupReader } from '@conclave/storage'
import { resolveCall } from '../../options/options.ts'
import { shownMember } from '../../peer/addresses.ts'
import type { PeerMember } from '../../peer/api/peer.ts'
import { bytesOf, checkSource, type ByteStream } from './backup-source.ts'
import { searchForTails, type OmittedJobs } from './omitted-jobs.ts'

/** What a backup contains. */
export interface BackupInfo {
  /** The id of the ensemble that the data is from. */
  readonly ensembleId: number
  /** The members of the ensemble at that time. */
  readonly members: readonly PeerMember[]
  /** The id of the peer that made the backup. */
  readonly peerId: number
  /** When the backup was begun. */
  readonly takenAt: Date
  /** The last write that the backup contains. */
  readonly zxid: Zxid
  /** Number of znodes, including `/` and those below `/zookeeper`. */
  readonly znodeCount: number
  /** Number of sessions. A restored ensemble has none of them. */
  readonly sessionCount: number
  /** The jobs that the file lacks, because they were in the tails of queues. */
  readonly omitted: readonly OmittedJobs[]
  /** The hash of all data at `zxid`, as `status()` shows it. */
  readonly digest: string
  /** The size of the file, in bytes. */
  readonly bytes: number
  /** The SHA-256 of the file, as `sha256sum` prints it. */
  readonly sha256: string
}

/**
 * Reads a whole backup, checks every byte of it, and returns what it contains. Rejects with `BAD_BACKUP` if it is
 * corrupt, cut short, or no backup. The message names the place of the corruption.
 */
export async function inspectBackup(source: ByteStream, call?: Call): Promise<BackupInfo> {
  checkSource(source)
  let omitted: OmittedJobs[] = []
  const search = searchForTails((tails) => {
    omitted = tails.map(({ queue, jobCount }) => ({ queue, jobCount }))
  })
  const bytes = bytesOf(source, 'inspectBackup()', resolveCall(call))
  const backup = await BackupReader.open(bytes, search)
  await backup.check()
  const { ensembleId, members, peerId, takenMs, zxid, znodeCount, sessionCount, digest } =
    backup.header
  return {
    ensembleId,
    members: members.map((member) => shownMember(member)),
    peerId,
    takenAt: new Date(takenMs),
    zxid,
    znodeCount,
    sessionCount,
    omitted,
    digest,
    bytes: backup.bytes,
    sha256: backup.sha256.toString('hex'),
  }
}
