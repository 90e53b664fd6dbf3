/** `conclave get-quota` and `conclave set-quota`: the limits of a subtree. */
import { UsageError } from '../../configuration/usage.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { jsonLine, onOneLine, tableOf } from '../../text/printable.ts'
import { pathFrom } from './walk-flags.ts'

export const getQuota = defineCommand({
  name: 'get-quota',
  about: 'Shows the limits of a subtree, and how much of them is used',
  form: 'PATH',
  details: 'The exit code is 1 if this path has no quota.',
  examples: ['get-quota /app', 'get-quota /app --json'],
  async run({ values: [given = ''], ensemble, screen, limits, isJson }) {
    const path = pathFrom(given)
    const quota = await (await ensemble.session()).getQuota(path, limits)
    if (quota === undefined) {
      screen.note(onOneLine(`conclave: ${path} has no quota`))
      return exitCodes.refused
    }
    const { used, soft, hard } = quota
    const row = (name: string, key: 'count' | 'bytes'): string[] => [
      name,
      ...[used, soft, hard].map((amount) => String(amount[key] ?? '-')),
    ]
    const rows = [row('znodes', 'count'), row('bytes', 'bytes')]
    await screen.write(
      isJson ? jsonLine({ path, ...quota }) : tableOf(rows, ['QUOTA', 'USED', 'SOFT', 'HARD']),
    )
    return undefined
  },
})

export const setQuota = defineCommand({
  name: 'set-quota',
  about: 'Replaces the limits of a subtree',
  form: 'PATH',
  flags: {
    count: { value: 'N', about: 'refuse more znodes than this, including PATH' },
    bytes: { value: 'N', about: 'refuse more bytes of data than this' },
    'soft-count': { value: 'N', about: 'only report more znodes than this' },
    'soft-bytes': { value: 'N', about: 'only report more bytes than this' },
    remove: { about: 'remove all limits' },
  },
  examples: ['set-quota /app --count 100000 --soft-bytes 50000000', 'set-quota /app --remove'],
  isWriting: true,
  async run({ values: [given = ''], flags, ensemble, screen, limits, isJson }) {
    const path = pathFrom(given)
    const [count, bytes, softCount, softBytes] = (
      ['count', 'bytes', 'soft-count', 'soft-bytes'] as const
    ).map((name) => wholeNumber(flags[name], `--${name}`))
    const hasLimits = (count ?? bytes ?? softCount ?? softBytes) !== undefined
    if (flags.remove === hasLimits) {
      throw new UsageError('pass either limits, such as --count 1000, or --remove')
    }
    const quota = { hard: { count, bytes }, soft: { count: softCount, bytes: softBytes } }
    await (await ensemble.session()).setQuota(path, quota, limits)
    await screen.write(isJson ? jsonLine({ path }) : `${onOneLine(path)}\n`)
    return undefined
  },
})
