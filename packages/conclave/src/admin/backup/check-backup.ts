/** Tests whether a peer could use the bucket, database or folder of the option `backup`. */
import type { Call } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import type { Archive } from '@conclave/storage'
import type { ArchiveLocation } from '../../archive/url/archive-options.ts'
import { skipsVerification } from '../../archive/url/postgres-options.ts'
import { refuseAborted } from '../../platform/cancellation.ts'
import { usingArchive } from '../../archive/using-archive.ts'

/** One test of `checkBackup`. */
export interface BackupCheck {
  /** `read` includes that no object of the newest data is missing or archived. `write` includes the conditional writes that keep a second ensemble out, and that a listing shows an object as soon as it is written. */
  readonly access: 'list' | 'read' | 'write' | 'delete'
  /** What is wrong, such as the permission that is missing; `undefined` if nothing is. */
  readonly failure: string | undefined
  /** What works, but is unsafe. With `read`: that a database's certificate is not verified. */
  readonly warning?: string
}

const unverified =
  "the database's certificate is not verified, so whoever can redirect the connection can read and change the data: add sslmode=verify-full to the URL, and sslrootcert=FILE for a private authority"

/** Tries each kind of request that a peer makes to `backup`, a URL as for `open`. Changes no data. */
export function checkBackup(backup: string, call?: Call): Promise<readonly BackupCheck[]> {
  return usingArchive('checkBackup()', backup, call, work)

  async function work(
    archive: Archive,
    { place }: ArchiveLocation,
  ): Promise<readonly BackupCheck[]> {
    const attempts: [BackupCheck['access'], () => Promise<unknown>][] = [
      ['list', () => archive.hasChains()],
      ['read', () => checkData(archive)],
      ['write', () => archive.probe().then(() => archive.checkProbeIsListed())],
      ['delete', () => archive.removeProbe()],
    ]
    const isUnverified = place.type === 'postgres' && skipsVerification(place.login)
    const checks: BackupCheck[] = []
    for (const [access, attempt] of attempts) {
      checks.push({
        access,
        failure: await attempt().then(() => undefined, messageOf),
        ...(access === 'read' && isUnverified && { warning: unverified }),
      })
    }
    refuseAborted(call, 'checkBackup()')
    return checks
  }
}

async function checkData(archive: Archive): Promise<void> {
  const { head } = await archive.readHead()
  if (!head?.chain) return
  if (!(await archive.isComplete(head.chain)))
    throw new Error(
      'objects of its newest data were deleted or archived: remove any rule or job that deletes them, or moves them to offline storage',
    )
  // No list shows the archive tiers of Intelligent-Tiering, or a key of KMS that is gone.
  const chain = await archive.chain(head.chain.id)
  const [oldest] = chain?.snapshot?.parts ?? []
  if (oldest !== undefined) await archive.place.get(oldest.key)
}
