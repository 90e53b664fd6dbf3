/** The commands that make backups and check data: `backup`, `import`, `inspect` and `check`. */
import { serveFlags } from '../../configuration/serve-options.ts'
import { UsageError } from '../../configuration/usage.ts'
import { findPeerDir, type PeerDirectory } from '../../directory/peer-directory.ts'
import { defineCommand, type Limits } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { verdict } from '../../frame/screen.ts'
import { Unanswered } from '../../frame/silence.ts'
import { jsonLine, onOneLine } from '../../text/printable.ts'
import { backupJson, backupText, progressOn, saveBackup, sourceFrom } from './backup-file.ts'
import { tailsFlag } from './tails-flag.ts'

export const backup = defineCommand({
  name: 'backup',
  about: 'Saves all data of a peer as one file',
  form: 'FILE --dir DIRECTORY',
  flags: tailsFlag,
  details: `The peer can run or not. FILE appears, or is replaced, only when the backup is complete and was checked; a symbolic
link stays, and its target gets the backup. It contains passwords of sessions, so only you can read it. With - it goes to
stdout: keep it only if the exit code is 0.`,
  examples: [
    'backup monday.backup --dir data',
    'backup - --dir data | gzip > monday.backup.gz',
    'backup "$(date +%F).backup" --dir data --json | jq -r .sha256',
  ],
  async run({ values: [file = ''], flags, ensemble: { directory }, limits, screen, isJson }) {
    if (directory === undefined) {
      throw new UsageError('backup needs the directory of a peer on this machine: --dir')
    }
    const { refuseOmitted } = await import('conclave/internal')
    await saveBackup(
      bytesOf(directory, limits),
      file,
      { limits, screen, isJson },
      ({ omitted }) => {
        if (!flags['without-tails']) refuseOmitted(omitted, 'copy')
      },
    )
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

export const importCommand = defineCommand({
  name: 'import',
  about: 'Makes a backup from the files of Apache ZooKeeper',
  form: 'DATA_DIR FILE',
  flags: {
    'log-dir': { value: 'DIRECTORY', about: 'dataLogDir of the zoo.cfg, if it has one' },
    'allow-incomplete': {
      about: 'import although files are missing, or the digest of ZooKeeper differs',
    },
  },
  details: `DATA_DIR is dataDir of the zoo.cfg. Stop ZooKeeper first, and take the server that was the leader last. Its files are
only read. FILE gets all persistent znodes with their stats, ACLs and quotas: give it to conclave restore.`,
  examples: [
    'import /var/lib/zookeeper zookeeper.backup',
    'import /data zookeeper.backup --log-dir /datalog',
  ],
  async run(invocation) {
    const { values, flags, limits, screen } = invocation
    const [dataDir = '', file = ''] = values
    const { importZooKeeper } = await import('conclave/backup')
    const progress = progressOn(screen)
    async function* bytes(): AsyncGenerator<Uint8Array> {
      try {
        yield* importZooKeeper({
          dataDir,
          dataLogDir: flags['log-dir'],
          allowIncomplete: flags['allow-incomplete'],
          signal: limits.signal,
          onProgress: progress.show,
          onNote: (note) => screen.note(note),
        })
      } finally {
        progress.end()
      }
    }
    await saveBackup(bytes(), file, invocation)
    return undefined
  },
})

export const inspect = defineCommand({
  name: 'inspect',
  about: 'Checks a backup, and shows what is in it',
  form: 'FILE',
  details:
    'It reads every byte. The exit code is 1 if the file is corrupt, cut short, or no backup.',
  examples: ['inspect monday.backup', 'inspect monday.backup --json | jq -r .sha256'],
  async run({ values: [file = ''], limits: { signal }, screen, isJson }) {
    const { inspectBackup } = await import('conclave/backup')
    const info = await inspectBackup(sourceFrom(file, screen), { signal })
    await screen.write(isJson ? backupJson(info) : backupText(info))
    return undefined
  },
})

export const check = defineCommand({
  name: 'check',
  about: 'Checks the log and the snapshot of a stopped peer',
  form: '--dir DIRECTORY',
  flags: { dir: serveFlags.dir },
  details: 'It reads every byte, and changes none. The exit code is 1 if something is corrupt.',
  examples: ['check --dir data', 'check --dir data --json'],
  async run({ flags: { dir }, screen, isJson }) {
    if (dir === undefined) throw new UsageError('check needs the directory of a peer: --dir')
    const { checkDirectory } = await import('conclave/backup')
    const found = await checkDirectory(findPeerDir(dir))
    if (isJson) await screen.write(jsonLine(found))
    for (const { part, ok, detail } of isJson ? [] : found.parts) {
      await screen.write(`${verdict(screen, ok)}  ${part.padEnd(8)}  ${onOneLine(detail)}\n`)
    }
    return found.ok ? exitCodes.done : exitCodes.refused
  },
})
