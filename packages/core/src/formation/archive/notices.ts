/** The warnings of a leader that becomes the owner of the archive. Status texts are in reasons.ts. */
import type { ArchiveOptions, Chain } from '../../step/archive.ts'
import type { Warning } from '../support/notices.ts'

export function emptyStartWarning(label: string): Warning {
  const message = `this service begins empty, because the backup at ${label} has no data. That is right for a first deploy. Otherwise check that URL`
  return { type: 'warn', code: 'CONCLAVE_BOOTSTRAP', message }
}

export function replacedChainWarning(
  { label, formatTime }: ArchiveOptions,
  { upToMs }: Chain,
): Warning {
  const time = formatTime(upToMs)
  const message = `the data that an operator has restored or recovered replaces the backup at ${label}, which has writes up to ${time}. Those that this data lacks are lost. To undo that, run \`conclave backups rewind ${label} ${time}\`, and add any settings of the option backup to that URL`
  return { type: 'warn', code: 'CONCLAVE_RESTARTED', message }
}
