/** `conclave backup`: saves all data of a peer, which runs or not, as one file. */
import type { PeerDirectory } from '../../directory/peer-directory.ts'
import { UsageError } from '../../configuration/usage.ts'
import { defineCommand, type Limits } from '../../frame/command.ts'
import { Unanswered } from '../../frame/silence.ts'
import { saveBackup } from './save-backup.ts'

export const backup = defineCommand({
  name: 'backup',
  about: 'Saves all data of a peer as one file',
  form: 'FILE --dir DIRECTORY',
  details: `The peer can run or not. FILE appears, or is replaced, only when the backup is complete and was checked; a symbolic
link stays, and its target gets the backup. It contains passwords of sessions, so only you can read it. With - it goes to
stdout: keep it only if the exit code is 0.`,
  examples: [
    'backup monday.backup --dir data',
    'backup - --dir data | gzip > monday.backup.gz',
    'backup "$(date +%F).backup" --dir data --json | jq -r .sha256',
  ],
  async run({ values: [file = ''], ensemble: { directory }, limits, screen, isJson }) {
    if (directory === undefined) {
      throw new UsageError('backup needs the directory of a peer on this machine: --dir')
    }
    await saveBackup(bytesOf(directory, limits), file, { limits, screen, isJson })
    return undefined
  },
})

async function* bytesOf(directory: PeerDirectory, limits: Limits): AsyncGenerator<Uint8Array> {
  if (!(await directory.isRunning())) {
    const { backupDirectory } = await import('conclave/backup')
    yield* backupDirectory(directory.dir)
    return
  }
  try {
    yield* await directory.open({ path: '/v1/backup', ...limits })
  } catch (error) {
    if ((error as { readonly code?: unknown }).code !== 'TIMEOUT') throw error
    throw new Unanswered(
      `the peer in ${directory.dir} has sent no data for ${String(limits.timeoutMs / 1_000)} s. If it has had no quorum since its start, stop it and repeat this command, which then reads its directory. Otherwise raise --timeout`,
    )
  }
}
