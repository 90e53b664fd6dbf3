/** `conclave restore`: makes the directory of one peer from a backup. */
import type { RestoreOptions } from 'conclave/backup'
import { serveFlags } from '../../configuration/serve-description.ts'
import type { ServeFlags } from '../../configuration/serve-flags.ts'
import { UsageError } from '../../configuration/usage-error.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand, type FlagValues } from '../../frame/command.ts'
import { jsonLine } from '../../text/printable.ts'
import { zxidText } from '../../text/zxid-text.ts'
import { sourceFrom } from './source-file.ts'

const flags = {
  dir: serveFlags.dir,
  id: serveFlags.id,
  ensemble: serveFlags.ensemble,
  config: { value: 'FILE', about: 'read dir, id and ensemble from the file of conclave serve' },
  attempt: {
    value: 'N',
    about: 'after an earlier restore, of any file: a higher number than then; default: 1',
  },
  'min-token': serveFlags['min-token'],
} as const

export const restore = defineCommand({
  name: 'restore',
  about: 'Makes the directory of a peer from a backup',
  form: 'FILE --dir DIRECTORY',
  flags,
  details: `Restore the same file on every peer of the new ensemble, each with its own --id and --dir, and with the same --attempt and
--min-token. Then start all of them: the first start needs every voter. Without --ensemble, the peer is alone. Its directory
must be empty or missing: existing data is never overwritten. If a database checks fencing tokens, pass --min-token.`,
  examples: [
    'restore monday.backup --dir data',
    'restore monday.backup --dir data --id 1 --ensemble 1=a:7000,2=b:7000,3=c:7000',
    'restore monday.backup --dir data --attempt 2 --min-token 42958262894597',
    'restore monday.backup --config /etc/conclave/zoo.cfg',
  ],
  async run({ values: [file = ''], flags: given, limits: { signal }, screen, isJson }) {
    const place = await placeFrom(given)
    const attempt = wholeNumber(given.attempt, '--attempt', 1)
    const { restore: restoreInto } = await import('conclave/backup')
    const source = sourceFrom(file, screen)
    const { ensembleId, zxid } = await restoreInto(source, { ...place, attempt, signal })
    const { id, dir } = place
    const shown = { id, dir, ensembleId, zxid: zxidText(zxid) }
    const text = `restored peer ${String(id)} in ${dir}, at zxid ${shown.zxid}\n`
    await screen.write(isJson ? jsonLine(shown) : text)
    return undefined
  },
})

/** Reads the flags as `conclave serve` does, so that both mean the same peer. */
async function placeFrom({
  dir,
  id,
  ensemble,
  config,
  'min-token': minToken,
}: FlagValues<typeof flags>): Promise<RestoreOptions> {
  if (dir === undefined && config === undefined) {
    throw new UsageError('restore needs the directory of the new peer: --dir, or --config')
  }
  const { readFlags } = await import('../../configuration/serve-flags.ts')
  const { configurationOf } = await import('../../configuration/configuration.ts')
  const given = Object.entries({ dir, id, ensemble, config, 'min-token': minToken }).flatMap(
    ([name, value]) => (value === undefined ? [] : [`--${name}=${value}`]),
  )
  const parsed: ServeFlags = await readFlags(given)
  const { options } = await configurationOf(parsed)
  return {
    id: options.id,
    dir: options.dir,
    ensemble: options.ensemble,
    minToken: options.minToken,
  }
}
