/** Why the archive keeps an ensemble from starting or serving, as data, and as sentences for the status. */
import type { Reason, RoutineStep } from '../../../step/reason.ts'
import {
  describeCopy,
  describeDifference,
  describeMove,
  describeStranger,
  type Difference,
  type Stranger,
} from '../../support/identity-reasons.ts'

export type ArchiveBlocker =
  | { readonly type: 'reading' | 'restoring' | 'opening' | 'closed' }
  | { readonly type: 'failing' | 'stopped'; readonly failure: string }
  | { readonly type: 'head-missing' | 'in-use' | 'data-is-older' | 'nothing-to-restore' }
  | { readonly type: 'claimed'; readonly hostname: string | null }
  | { readonly type: 'empty' | 'inherited' }
  | { readonly type: 'copied'; readonly adoption: string }
  | { readonly type: 'differs'; readonly difference: Difference }
  | { readonly type: 'stranger'; readonly stranger: Stranger }
  | { readonly type: 'no-replacement' | 'drill' }
  | { readonly type: 'leader-stopped' | 'stray' | 'unreached' }
  | { readonly type: 'moved'; readonly to: string }
  | { readonly type: 'incomplete'; readonly from: string }
  | { readonly type: 'foreign'; readonly name: string | null; readonly hasData: boolean }

const routineSteps: Partial<Record<ArchiveBlocker['type'], RoutineStep>> = {
  reading: 'starting',
  opening: 'starting',
  restoring: 'restoring',
}

/** Returns the blocker as the status shows it. */
export function reasonOfBlocker(blocker: ArchiveBlocker, label: string): Reason {
  return {
    reason: describeBlocker(blocker, label),
    routineStep: routineSteps[blocker.type] ?? null,
    ...(blocker.type === 'in-use' && { isHold: true }),
  }
}

/** `label` is the URL of the archive. */
export function describeBlocker(blocker: ArchiveBlocker, label: string): string {
  switch (blocker.type) {
    case 'reading':
      return `waits for an answer from ${label}`
    case 'restoring':
      return `restores the data from ${label}`
    case 'opening':
      return `is taking ownership of ${label}`
    case 'closed':
      return `accepts no writes until the leader has taken ownership of ${label}; the leader's log and status say what it waits for`
    case 'failing':
      return `cannot use ${label}: ${blocker.failure}`
    case 'stopped':
      return `accepts no writes, and answers only local reads, because it cannot write to ${label}. It resumes when the shared storage is back. The cause: ${blocker.failure}`
    case 'leader-stopped':
      return `accepts no writes, and answers only local reads, until the leader can write to ${label}; the leader's status has the failure`
    case 'unreached':
      return `could not be reached by the service at ${label}, so it lets other replicas go first for a minute. Allow connections to its port`
    case 'stray':
      return `could not reach the service at ${label} while that ran, so it lets other replicas go first for a minute`
    case 'head-missing':
      return `${label} has data, but its head was deleted: choose a time with \`conclave backups rewind\`. If that finds no data, empty the table or the prefix, and a replica that has the data continues with it. To begin without data, run \`conclave backups reset\``
    case 'in-use':
      return `waits until the previous replicas have certainly stopped, because another ensemble uses ${label}, or has done so lately. It continues by itself when they have closed, or 15 to 40 s after a crash. If a database has restarted too, that takes 90 s`
    case 'empty':
      return `${label} has no data, so this replica is waiting, in case a running service rewrites it. That is normal for a first deploy, and takes 12 s, or at most 30`
    case 'inherited':
      return `${label} has been restarted, restored or copied, so this replica is waiting, in case a running service writes to it. That takes 12 s, or at most 30`
    case 'copied':
      return describeCopy(label, blocker.adoption)
    case 'differs':
      return describeDifference(blocker.difference, label)
    case 'stranger':
      return describeStranger(blocker.stranger, label)
    case 'moved':
      return describeMove(label, blocker.to)
    case 'incomplete':
      return `${label} is a copy of ${blocker.from}, which may have later writes, so this replica waits to join the running service. If that has ended, run \`conclave backups move\` again`
    case 'claimed': {
      const detail =
        blocker.hostname === null ? 'or starts the service with it' : `on ${blocker.hostname}`
      return `another replica restores the data from ${label}, ${detail}. That is normal: this one joins it afterwards, or takes over if it is silent for 30 s`
    }
    case 'data-is-older':
      return `${label} has newer data than this directory: start all replicas on empty directories. With listed members, restore them from \`conclave backups export\``
    case 'nothing-to-restore':
      return `${label} is empty, and bootstrap is false`
    case 'no-replacement':
      return `${label} cannot replace the corrupt store, because it has no data of that ensemble: check the prefix. To continue with whatever it has, start on an empty directory`
    case 'drill':
      return `this data was restored from a file, and another ensemble uses ${label}, or has done so since. To test the file, start it standalone and without the option backup. To replace the data of that service, run \`conclave backups restore\``
    case 'foreign': {
      const name =
        blocker.name === null ? 'without a name' : `named ${JSON.stringify(blocker.name)}`
      if (blocker.hasData)
        return `${label} belongs to another service, ${name}, and the data in this directory does not. To join that service, use another directory (the option dir). Otherwise give each service its own prefix`
      return `${label} belongs to another service, ${name}: give each service its own prefix, and keep the name of the ensemble`
    }
  }
}

/** What decides whether a voter could continue after the loss of another. */
interface FailoverFacts {
  readonly failure: string | undefined
  /** Another voter whose requests fail. */
  readonly failing: string | undefined
  /** Only in a pair. */
  readonly vote?: {
    readonly isNamed: boolean
    readonly hasOtherHead: boolean
    readonly isSpent: boolean
    readonly isLate: boolean
  }
}

/** Returns why it could not, or `undefined` if it could. */
export function describeFailoverFailure(
  { failure, failing, vote }: FailoverFacts,
  label: string,
): string | undefined {
  if (failure !== undefined) return `this replica cannot use ${label}: ${failure}`
  if (failing !== undefined) return `${failing} cannot use ${label}; its status has the failure`
  if (vote === undefined) return undefined
  if (!vote.isNamed)
    return `the two voters are not known to share ${label}. If that lasts, give both the same URL and version`
  if (vote.hasOtherHead)
    return `${label} has been restarted, restored or copied, and the leader has not renewed the pair there. If that lasts, give both voters the same URL`
  if (vote.isSpent)
    return 'one replica has just continued without the other, which was slow or unreachable. This ends by itself when both run again; if it recurs, check their CPU and network'
  return vote.isLate
    ? 'this replica has just stalled, so it lets the other go first. If that recurs, give it more CPU or memory'
    : undefined
}
