/** `conclave restore`: makes the directory of one peer from a backup. */
import type { RestoreOptions } from 'conclave/backup'
import { isListed, serveFlags } from '../../configuration/serve-options.ts'
import { UsageError } from '../../configuration/usage.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand, type FlagValues } from '../../frame/command.ts'
import { jsonLine } from '../../text/printable.ts'
import { zxidText } from '../../text/znode-text.ts'
import { serveOptionsFrom } from './serve-options-from.ts'
import { sourceFrom } from './source-file.ts'

const flags = {
  dir: serveFlags.dir,
  id: serveFlags.id,
  ensemble: { value: 'LIST', about: 'all peers, as 1=host:port,2=host:port,3=host:port:observer' },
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
must be empty or missing: existing data is never overwritten. If a database checks fencing tokens, pass --min-token.
For an ensemble with discovery, restore one directory without --ensemble, and run conclave recover on it.`,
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

async function placeFrom(given: FlagValues<typeof flags>): Promise<RestoreOptions> {
  if (given.dir === undefined && given.config === undefined) {
    throw new UsageError('restore needs the directory of the new peer: --dir, or --config')
  }
  const options = await serveOptionsFrom(given, flags)
  if (!isListed(options)) {
    // Not done in one step: a script that restores on every replica would make one ensemble of each.
    throw new UsageError(
      `with discovery, restore on one replica only, without --ensemble and --config:
  conclave restore FILE --dir ${options.dir}
  conclave recover --dir ${options.dir}
Then start it, and start the other replicas with empty directories. Stop the former ensemble first.`,
    )
  }
  const { id, dir, ensemble, minToken } = options
  return { id, dir, ensemble, minToken }
}
