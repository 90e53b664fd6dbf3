/** `conclave set`: replaces the value of a znode. */
import { UsageError } from '../../configuration/usage.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand } from '../../frame/command.ts'
import { versionFlag, written } from './written.ts'
import { fileFlag, valueFrom } from './value-argument.ts'
import { pathFrom } from './walk-flags.ts'

export const set = defineCommand({
  name: 'set',
  about: 'Replaces the value of a znode',
  form: 'PATH [VALUE or -]',
  flags: {
    version: versionFlag,
    file: fileFlag,
  },
  details: 'With - it reads the value from stdin. A value that begins with - follows after --.',
  examples: ['set /app/settings on', 'set /app/logo --file logo.png', 'set /app/delta -- -5'],
  isWriting: true,
  async run({ values: [given = '', argument], flags, ensemble, screen, limits, isJson }) {
    const path = pathFrom(given)
    const version = wholeNumber(flags.version, '--version')
    const data = await valueFrom(argument, flags.file, screen)
    if (data === undefined)
      throw new UsageError("pass a value, - for stdin, or --file; '' is empty")
    const { mzxid } = await (await ensemble.session()).set(path, data, { ...limits, version })
    await screen.write(written(path, mzxid, isJson))
    return undefined
  },
})
