/** The command `salvage`. */
import { serveFlags } from '../../configuration/serve-options.ts'
import { UsageError } from '../../configuration/usage.ts'
import { findPeerDir } from '../../directory/peer-directory.ts'
import { defineCommand } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { onOneLine } from '../../text/printable.ts'
import { saveBackup } from './backup-file.ts'

export const salvage = defineCommand({
  name: 'salvage',
  about: 'Makes a backup from a corrupt store',
  form: 'FILE --dir DIRECTORY',
  flags: {
    dir: serveFlags.dir,
    'allow-incomplete': { about: 'write FILE although the data cannot be verified' },
  },
  details: `It reads the store that the peer has quarantined, or else that of the stopped peer, and changes nothing. It says what
it cannot verify, and then exits with 1. Give FILE to conclave restore.`,
  examples: [
    'salvage salvaged.backup --dir data',
    'salvage salvaged.backup --dir data --allow-incomplete',
  ],
  async run(invocation) {
    const { values, flags, screen } = invocation
    if (flags.dir === undefined)
      throw new UsageError('salvage needs the directory of a peer: --dir')
    const { salvageDirectory } = await import('conclave/backup')
    const { source, backup, removed, doubts } = await salvageDirectory(findPeerDir(flags.dir))
    for (const path of removed)
      screen.note(`left out, as deleted or without a parent: ${onOneLine(path)}`)
    for (const doubt of doubts) screen.note(`not verified, in ${source}: ${doubt}`)
    if (doubts.length === 0) {
      screen.note(`verified: this is all the data of ${source}. Other peers may have later writes`)
    } else if (!flags['allow-incomplete']) {
      screen.note('nothing was written. To take the data as it is, add --allow-incomplete')
      return exitCodes.refused
    }
    await saveBackup(backup, values[0] ?? '', invocation)
    return undefined
  },
})
