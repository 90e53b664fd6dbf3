/** `conclave rm`: deletes a znode, or a subtree. */
import { UsageError } from '../../configuration/usage.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand } from '../../frame/command.ts'
import { jsonLine, onOneLine } from '../../text/printable.ts'
import { pathFrom } from './walk-flags.ts'
import { versionFlag, written } from './written.ts'

export const rm = defineCommand({
  name: 'rm',
  about: 'Deletes a znode',
  form: 'PATH',
  flags: {
    recursive: { about: 'delete everything below it, too, in one step' },
    version: versionFlag,
  },
  examples: ['rm /app/settings', 'rm /app --recursive'],
  isWriting: true,
  async run({ values: [given = ''], flags, ensemble, screen, limits, isJson }) {
    const path = pathFrom(given)
    if (path === '/') throw new UsageError('/ cannot be deleted; name a znode below it')
    const version = wholeNumber(flags.version, '--version')
    const session = await ensemble.session()
    if (flags.recursive) {
      await session.delete(path, { ...limits, version, recursive: true })
      await screen.write(isJson ? jsonLine({ path }) : `${onOneLine(path)}\n`)
    } else {
      // Only a transaction returns the zxid.
      const { zxid } = await session.txn().delete(path, { version }).commit(limits)
      await screen.write(written(path, zxid, isJson))
    }
    return undefined
  },
})
