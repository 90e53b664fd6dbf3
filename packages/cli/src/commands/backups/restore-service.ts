/** `conclave backups restore`: replaces a service's data by that of a file. Without `--force`, it only says what it would do. */
import type { RestoredService } from 'conclave/backup'
import { withoutPassword } from '../../configuration/place-url.ts'
import { UsageError } from '../../configuration/usage.ts'
import type { Invocation } from '../../frame/command.ts'
import { jsonLine, tableOf } from '../../text/printable.ts'
import { sourceFrom } from './backup-file.ts'

interface RestoreFlags {
  readonly force: boolean
  readonly name: string | undefined
  readonly 'min-token': string | undefined
  readonly 'without-tails': boolean
}

const replaced = {
  empty: 'nothing: no service has used this URL',
  open: 'all data of a service that runs, or has crashed',
  closed: 'all data of a service that has stopped',
  broken: 'all data at this URL, whose head is corrupt or deleted',
}

const tokenAdvice =
  'This URL knows no earlier fencing tokens. If a database checks them, restore with its highest token as --min-token.\n'

export async function restoreFile(
  { values: [, url = '', file = ''], limits: { signal }, screen, isJson }: Invocation,
  { force, name, 'min-token': minToken, 'without-tails': withoutTails }: RestoreFlags,
): Promise<void> {
  const { restoreService } = await import('conclave/backup')
  const options = { name, minToken, withoutTails, signal, dryRun: !force }
  const restored = await restoreService(url, sourceFrom(file, screen), options).catch(
    (error: unknown) => {
      if (force && signal.aborted)
        screen.note('the service has either its previous data or the file: run the command again')
      throw error
    },
  )
  const { takenAt, znodeCount, found } = restored
  const facts = tableOf([
    ['file', `${String(znodeCount)} znodes, from ${takenAt.toISOString()}`],
    ['into', withoutPassword(url)],
    ['replaces', replaced[found]],
  ])
  const advice = found === 'empty' && minToken === undefined ? tokenAdvice : ''
  const text = `${facts}\n${force ? nextSteps(restored) : ''}${advice}`
  await screen.write(isJson ? jsonLine({ ...restored, restored: force }) : text)
  if (!force) throw new UsageError('nothing has changed: add --force to restore this file')
}

function nextSteps({ undoAt }: RestoredService): string {
  if (undoAt === undefined)
    return 'The shared storage now has the file. Start the replicas with this URL and empty directories.\n'
  return `The shared storage now has the file. Running replicas stop serving within 10 s. They then restore it by themselves, unless
they have volumes: replace those by empty ones. Nothing is deleted: to undo this, rewind to ${undoAt.toISOString()}.
`
}
