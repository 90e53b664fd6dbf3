/** `conclave inspect`: checks a backup, and says what is in it. */
import { defineCommand } from '../../frame/command.ts'
import { backupJson, backupText } from './backup-text.ts'
import { sourceFrom } from './source-file.ts'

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
