/**
 * Commands that create a new ensemble from existing data: `restore` uses a backup, and `recover` the directory of a
 * peer that survived the loss of its quorum.
 */
import type { Recovered, RecoverOptions, RestoreOptions } from 'conclave/backup'
import {
  hasFixedMembers,
  serveFlags,
  type ServeOptions,
} from '../../configuration/serve-options.ts'
import { withoutPassword } from '../../configuration/place-url.ts'
import { reasonOf, UsageError } from '../../configuration/usage.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand, type Flags, type FlagValues } from '../../frame/command.ts'
import { shellWord, jsonLine, onLines, tableOf } from '../../text/printable.ts'
import { zxidText } from '../../text/znode-text.ts'
import { addressText } from '../ensemble/words.ts'
import { sourceFrom } from './backup-file.ts'
import { tailsFlag } from './tails-flag.ts'

const restoreFlags = {
  dir: serveFlags.dir,
  id: serveFlags.id,
  ensemble: { value: 'LIST', about: 'all peers, as 1=host:port,2=host:port,3=host:port:observer' },
  config: { value: 'FILE', about: 'read dir, id and ensemble from the file of conclave serve' },
  attempt: {
    value: 'N',
    about: 'after an earlier restore, of any file: a higher number than then; default: 1',
  },
  'min-token': serveFlags['min-token'],
  ...tailsFlag,
} as const

export const restore = defineCommand({
  name: 'restore',
  about: 'Makes the directory of a peer from a backup',
  form: 'FILE --dir DIRECTORY',
  flags: restoreFlags,
  details: `Restore the same file on every peer of the new ensemble, each with its own --id and --dir, and with the same --attempt and
--min-token. Then start all of them: the first start needs every voter. Without --ensemble, the peer is alone. Its directory
must be empty or missing: existing data is never overwritten. If a database checks fencing tokens, pass --min-token.
For an ensemble with discovery, restore one directory without --ensemble, and run conclave recover on it.
For a service with a bucket or a database, use conclave backups restore instead.`,
  examples: [
    'restore monday.backup --dir data',
    'restore monday.backup --dir data --id 1 --ensemble 1=a:7000,2=b:7000,3=c:7000',
    'restore monday.backup --dir data --attempt 2 --min-token 42958262894597',
    'restore monday.backup --config /etc/conclave/zoo.cfg',
  ],
  async run({ values: [file = ''], flags: given, limits: { signal }, screen, isJson }) {
    const place = await restoreOptionsFrom(given)
    const attempt = wholeNumber(given.attempt, '--attempt', 1)
    const { restore: restoreInto } = await import('conclave/backup')
    const source = sourceFrom(file, screen)
    const options = { ...place, attempt, withoutTails: given['without-tails'], signal }
    const { ensembleId, zxid } = await restoreInto(source, options)
    const { id, dir } = place
    const shown = { id, dir, ensembleId, zxid: zxidText(zxid) }
    const text = `restored peer ${String(id)} in ${dir}, at zxid ${shown.zxid}\n`
    await screen.write(isJson ? jsonLine(shown) : text)
    return undefined
  },
})

async function restoreOptionsFrom(given: FlagValues<typeof restoreFlags>): Promise<RestoreOptions> {
  if (given.dir === undefined && given.config === undefined) {
    throw new UsageError('restore needs the directory of the new peer: --dir, or --config')
  }
  const options = await serveOptionsFrom(given, restoreFlags)
  if (!hasFixedMembers(options)) {
    // With discovery, restoring takes two commands on purpose. With one, a script that runs it on every replica would
    // create one ensemble per replica.
    const dir = shellWord(withoutPassword(options.dir))
    throw new UsageError(
      `with discovery, restore on one replica only, without --ensemble and --config:
  conclave restore FILE --dir ${dir}
  conclave recover --dir ${dir}
Then start it, and start the other replicas with empty directories. Stop the previous ensemble first.`,
    )
  }
  const { id, dir, ensemble, minToken } = options
  return { id, dir, ensemble, minToken }
}

const recoverFlags = {
  dir: { value: 'DIRECTORY', about: 'the data of the survivor' },
  ensemble: {
    value: 'WHERE',
    about: 'where the replicas are, as for serve; default: only the previous members are asked',
  },
  config: { value: 'FILE', about: 'read dir, ensemble, secret and TLS from the file of serve' },
  'secret-file': { value: 'FILE', about: 'the secret that all peers share' },
  'tls-cert': { value: 'FILE', about: 'with TLS between peers: the certificate of this peer' },
  'tls-key': serveFlags['tls-key'],
  'tls-ca': serveFlags['tls-ca'],
  'tls-servername': serveFlags['tls-servername'],
  'min-token': serveFlags['min-token'],
  backup: {
    value: 'URL',
    about: 'the shared storage of the service: refuse if that has newer data',
  },
  force: { about: 'do not ask the other replicas; two ensembles may work afterwards' },
  'next-start': { about: 'change nothing now, and let the next start of the replica do it' },
} as const

export const recover = defineCommand({
  name: 'recover',
  about: 'Makes a survivor the seed of a new ensemble',
  form: '--dir DIRECTORY',
  flags: recoverFlags,
  details: `Use it when a quorum is gone for good, on one survivor; or to move a stopped standalone peer to discovery. A replica
with discovery may run: it then needs only --dir, and opens again by itself. Writes that only the other peers had are lost,
and all sessions and locks end. The old files are kept. It refuses while a quorum, a survivor with a newer log, or a
recovered ensemble answers. It cannot see a quorum that is only cut off: stop that first.`,
  examples: [
    'recover --dir data',
    'recover --dir data --ensemble dns://shop.internal:7000 --secret-file secret',
    'recover --config /etc/conclave/peer.json',
    'recover --dir data --next-start',
  ],
  async run({ flags: given, screen, isJson }) {
    if (given.dir === undefined && given.config === undefined) {
      throw new UsageError('recover needs the directory of the survivor: --dir, or --config')
    }
    const options = await serveOptionsFrom(given, recoverFlags)
    const { dir, minToken, secret, tls } = options
    const order = { dir, minToken, force: given.force }
    const backup = await import('conclave/backup')
    if (given['next-start']) {
      await backup.orderRecovery(order)
      await screen.write(isJson ? jsonLine({ dir, ordered: true }) : onLines(orderText(dir)))
      return undefined
    }
    const recovered = await backup
      .recover({
        ...order,
        ensemble: otherReplicasIn(options),
        secret,
        tls,
        backup: options.backup,
      })
      .catch(rethrowWithFlagAdvice)
    const shown = { dir, ...recovered, lastZxid: zxidText(recovered.lastZxid), forced: given.force }
    await screen.write(isJson ? jsonLine(shown) : onLines(reportOf(recovered, order)))
    return undefined
  },
})

/** Returns where to look for other replicas: the discovery setting, or the addresses of the other listed members. */
function otherReplicasIn(options: ServeOptions): RecoverOptions['ensemble'] {
  if (!hasFixedMembers(options)) return options.ensemble
  const { id, ensemble } = options
  const others = (ensemble === 'standalone' ? [] : ensemble).filter(
    (member) => member.id !== id && member.host !== '0.0.0.0' && member.host !== '::',
  )
  return others.length === 0 ? undefined : others.map(addressText)
}

/** Rethrows the error with advice that names CLI flags instead of API options. */
function rethrowWithFlagAdvice(error: unknown): never {
  const { code } = Object(error) as { readonly code?: unknown }
  const reason = reasonOf(error)
  if (code === 'DIR_LOCKED') {
    throw new Error(
      `${reason}\nIf another recovery is running, wait for it, and check \`conclave status\`. Otherwise that peer has no discovery: stop it first. If its directory would vanish with it, pass --next-start, and restart only its process.`,
    )
  }
  if (code !== 'PEER_REFUSED') throw error
  const remedy = 'Pass --secret-file, the --tls flags or --config, as for serve; or use --force'
  throw new Error(reason.replace(/Pass the replicas' secret.*$/s, remedy))
}

function reportOf(
  { ensembleId, formerEnsembleId, lastZxid, sessionCount, silent, keptIn, wasRunning }: Recovered,
  { dir, force }: { readonly dir: string; readonly force: boolean },
): string {
  const unanswered = silent.length === 0 ? 'nobody' : silent.join(' ')
  const facts = tableOf([
    ['may be lost', `all writes after zxid ${zxidText(lastZxid)}, also confirmed ones`],
    ['ended', `all sessions (${String(sessionCount)}), with their locks and ephemeral znodes`],
    ['old files', `${keptIn}; delete them when you no longer need them`],
    force ? ['not asked', 'all other replicas, because of --force'] : ['no answer', unanswered],
  ])
  const steps = [
    ...(force || silent.length > 0
      ? [
          'Make sure that the previous replicas are stopped. A quorum that is only cut off keeps running.',
        ]
      : []),
    wasRunning === true
      ? 'Leave this replica running: it opens the new ensemble by itself. At first it is the only voter.'
      : 'Start this replica with discovery, such as s3://BUCKET/PREFIX or dns://NAME:PORT?volumes=true. At first it is the only voter.',
    'Start the other replicas with empty directories. They join it. Do not recover a second one.',
  ].map((step, index) => `  ${String(index + 1)}. ${step}\n`)
  const seed = `${dir} is now the seed of ensemble ${String(ensembleId)}, which replaces ${String(formerEnsembleId)}.`
  return `${seed}\n\n${facts}\nNext\n${steps.join('')}`
}

function orderText(dir: string): string {
  return `The next start with discovery recovers ${dir}, if it is within an hour. Nothing has changed yet.

Writes that this replica does not have will be lost, and all sessions and locks will end. The old files stay in a folder
of the directory. If the recovery is refused, the replica starts as it is, and logs why.

Next
  1. Make sure that the previous replicas are stopped. A quorum that is only cut off keeps running.
  2. Restart the process of this replica, and keep its directory.
  3. Start the other replicas with empty directories. They join it. Do not recover a second one.
`
}

/** Builds peer options from the flags that this command shares with `serve`, so that both interpret them alike. */
async function serveOptionsFrom(
  given: Readonly<Record<string, string | boolean | undefined>>,
  own: Flags,
): Promise<ServeOptions> {
  const { readFlags } = await import('../../configuration/serve-flags.ts')
  const { configurationOf } = await import('../../configuration/configuration.ts')
  const args = Object.entries(given).flatMap(([name, value]) =>
    name in own && name in serveFlags && typeof value === 'string' ? [`--${name}=${value}`] : [],
  )
  return (await configurationOf({ ...(await readFlags(args)), ignoresClients: true })).options
}
