/** The checks of `conclave doctor` for the option `backup`, and for a bucket as the ensemble. */
import type { BackupStatus } from 'conclave'
import type { ServiceReplica } from 'conclave/internal'
import type { Limits } from '../../frame/command.ts'
import { serviceStates } from '../ensemble/service-status.ts'
import { addressesIn } from '../ensemble/words.ts'
import { indirectRoute, roundTripTo } from './ensemble.ts'
import { atMost, type Finding } from './finding.ts'

const maxAgeMs = 60_000
const withoutTail = 'a full queue will refuse jobs instead of keeping them in the database'

/** Tries the bucket or folder with this process's credentials. */
export async function bucketFindings(url: string, { signal }: Limits): Promise<readonly Finding[]> {
  const { checkBackup } = await import('conclave/backup')
  const checks = await checkBackup(url, { signal })
  return checks.flatMap(({ access, failure, warning }) => [
    failures(`backup: failures to ${access}`, failure),
    ...(warning === undefined ? [] : [warningOf('backup: weak settings', warning)]),
  ])
}

/** Tries the bucket, and then each member that it names. */
export async function serviceFindings(url: string, limits: Limits): Promise<readonly Finding[]> {
  const access = await bucketFindings(url, limits)
  if (!access.every(({ ok }) => ok)) return access
  const { checkTails, inspectService } = await import('conclave/internal')
  const { state, replicas } = await inspectService(url, { signal: limits.signal })
  const obstacle = await checkTails(url, limits)
  const members = replicas.filter(({ role }) => role !== 'waiting')
  const ways = members.map((one) => wayTo(one, state === 'running' ? url : undefined, limits))
  return [
    ...access,
    ...(obstacle === undefined
      ? []
      : [warningOf('obstacles to tails', `${withoutTail}, because ${obstacle}`)]),
    failures('silent service', state === 'silent' ? serviceStates.silent : undefined),
    ...(await Promise.all(ways)).flat(),
  ]
}

/** Measures the first address of the replica that answers. If none does, tries its mailbox at `url`. */
async function wayTo(
  { directoryId, addresses }: ServiceReplica,
  url: string | undefined,
  limits: Limits,
): Promise<readonly Finding[]> {
  const tried = await Promise.all(
    addresses.flatMap(addressesIn).map((one) => roundTripTo(one, limits.timeoutMs)),
  )
  const reached = tried.find(({ value }) => value !== null)
  if (reached !== undefined) return [reached]
  const { checkMailbox } = await import('conclave/internal')
  const mailbox = url === undefined ? undefined : await checkMailbox(url, directoryId, limits)
  const at = addresses.join(', ')
  if (mailbox !== undefined && mailbox.failure === undefined)
    return [indirectRoute(at), failures('refusals of this site', mailbox.whyGuest)]
  const detour =
    mailbox?.failure && `. The route through the database fails too: ${mailbox.failure}`
  const remedy = `nothing answers at ${at}: allow that TCP port between the replicas, and run this command on one of them${detour ?? ''}`
  return tried.slice(0, 1).map((one) => ({ ...one, remedy }))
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

function warningOf(check: string, remedy: string): Finding {
  return { ...failures(check, remedy), ok: true, isWarning: true }
}

function failures(check: string, failure: string | undefined): Finding {
  return atMost(0, {
    check,
    value: Number(failure !== undefined),
    unit: 'count',
    remedy: failure ?? '',
  })
}
