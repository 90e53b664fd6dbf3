/** Reads from a status whether writes wait for the shared storage. */
import type { Status, StorageOutage } from '../api/peer.ts'

type WithBackup = Pick<Status, 'backup'>

/** Returns why writes wait, from the first request that fails or is slow. */
export function storageFailureOf({ backup }: WithBackup): string | undefined {
  return backup?.commitsWait === true ? backup.failure : undefined
}

/** Returns true if the shared storage is what stops the writes, and no quorum is missing too. */
export function waitsForStorage(
  status: WithBackup & Pick<Status, 'leader' | 'silentVoters'>,
): boolean {
  const hasQuorum = status.leader !== undefined || status.silentVoters.length === 0
  return hasQuorum && storageFailureOf(status) !== undefined
}

/** Returns the latest outages, newest first. */
export function outagesOf({ backup }: WithBackup): readonly StorageOutage[] {
  return backup?.outages ?? []
}

export function currentOutageOf(status: WithBackup): StorageOutage | undefined {
  return outagesOf(status).find(({ untilMs }) => untilMs === undefined)
}
