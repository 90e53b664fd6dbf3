/** The warnings of a leader that becomes the owner of the archive, and those of cautions.ts. Status texts are in reasons.ts. */
import { shellWord } from '../../../quoting.ts'
import type { ArchiveOptions, Chain } from '../../../step/archive.ts'
import { maxEpoch } from '../../../zxid.ts'
import type { Warning } from '../../support/notices.ts'

export function emptyStartWarning(label: string): Warning {
  const message = `this service begins empty, because ${label} has no data. That is right for a first deploy. Otherwise check that URL`
  return { type: 'warn', code: 'CONCLAVE_BOOTSTRAP', message }
}

export function replacedChainWarning(
  { label, formatTime }: ArchiveOptions,
  { upToMs }: Chain,
): Warning {
  const time = formatTime(upToMs)
  const message = `the data that an operator has restored or recovered replaces the data at ${label}, which has writes up to ${time}. Those that this data lacks are lost. To undo that, run \`conclave backups rewind ${shellWord(label)} ${time}\`, and add any settings of the option backup to that URL`
  return { type: 'warn', code: 'CONCLAVE_RESTARTED', message }
}

export function takenPrefixWarning(label: string): Warning {
  const message = `this service has stopped, because another one uses ${label}. Keep these replicas and their directories: they may have the only copy of the data. First check that URL. If it is right, the prefix was emptied, and a new replica has begun an empty service there. To bring the data back, stop the new replicas, and empty the prefix: in object storage, move all objects out of it; in PostgreSQL, delete its rows from the table. This service then uploads its data, and continues without their writes. Afterwards start them on empty directories`
  return { type: 'warn', code: 'CONCLAVE_PREFIX_TAKEN', message }
}

export function epochsWarning(epoch: number): Warning {
  const message = `this service has used half of its epochs, and cannot elect a leader after the last one. It is at ${String(epoch)} of ${String(maxEpoch)}. End any crash loop, because each takeover skips epochs. Then stop the writers, run \`conclave dump\`, and \`conclave load\` the result into a service with a new prefix and empty directories, without minToken. Its fencing tokens are lower, so reset those that a database has stored`
  return { type: 'warn', code: 'CONCLAVE_EPOCHS_LOW', message }
}

export function emptiedTableWarning(label: string): Warning {
  const message = `the table of this service was dropped or emptied, so the leader uploads all data to ${label} again. No write is lost, but the history for a rewind is. Keep migration tools away from that table: a stopped service would have lost everything`
  return { type: 'warn', code: 'CONCLAVE_TABLE_REPLACED', message }
}

export function foreignDumpWarning(label: string, keptAs: string): Warning {
  const message = `a dump of another service has replaced the table of this one, which continues with its own data, and uploads that to ${label} again. The data of the dump stays in the table. To use it instead, stop all replicas, and start them on empty directories with conclave.prefix=${keptAs} in the URL. To avoid this pause, make the dump with --exclude-schema=conclave`
  return { type: 'warn', code: 'CONCLAVE_TABLE_REPLACED', message }
}
