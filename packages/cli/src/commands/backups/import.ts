/** `conclave import`: makes a backup from the files of a stopped Apache ZooKeeper. */
import { defineCommand } from '../../frame/command.ts'
import { progressOn } from './progress.ts'
import { saveBackup } from './save-backup.ts'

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
