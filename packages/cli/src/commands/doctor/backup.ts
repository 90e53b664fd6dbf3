/** The checks of `conclave doctor` for the option `backup`. */
import type { BackupStatus } from 'conclave'
import type { Limits } from '../../frame/command.ts'
import { atMost, type Finding } from './finding.ts'

const maxAgeMs = 60_000

/** Tries the bucket or folder with this process's credentials. */
export async function bucketFindings(url: string, { signal }: Limits): Promise<readonly Finding[]> {
  const { checkBackup } = await import('conclave/backup')
  const checks = await checkBackup(url, { signal })
  return checks.map(({ access, failure }) => failures(`backup: failures to ${access}`, failure))
}

/** Reports what a running leader knows of its uploads. */
export function uploadFindings(backup: BackupStatus | undefined): readonly Finding[] {
  if (backup?.ageMs === undefined) return []
  const { ageMs, failure, votersWithout } = backup
  const lack =
    votersWithout.length === 0
      ? undefined
      : `give the option backup to peers ${votersWithout.join(', ')}`
  const remedy = 'the uploads fail, or the service writes faster than they can follow'
  return [
    failures('backup: failures', failure ?? lack),
    atMost(maxAgeMs, { check: 'backup: age', value: Math.round(ageMs), unit: 'ms', remedy }),
  ]
}

function failures(check: string, failure: string | undefined): Finding {
  return atMost(0, {
    check,
    value: Number(failure !== undefined),
    unit: 'count',
    remedy: failure ?? '',
  })
}
