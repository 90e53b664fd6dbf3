/** `conclave check`: whether the log and the snapshot of a stopped peer are as they were written. */
import { serveFlags } from '../../configuration/serve-options.ts'
import { UsageError } from '../../configuration/usage.ts'
import { defineCommand } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { verdict } from '../../frame/screen.ts'
import { jsonLine, onOneLine } from '../../text/printable.ts'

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
    const found = await checkDirectory(dir)
    if (isJson) await screen.write(jsonLine(found))
    for (const { part, ok, detail } of isJson ? [] : found.parts) {
      await screen.write(`${verdict(screen, ok)}  ${part.padEnd(8)}  ${onOneLine(detail)}\n`)
    }
    return found.ok ? exitCodes.done : exitCodes.refused
  },
})
