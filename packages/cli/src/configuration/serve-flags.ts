/** The flags of `conclave serve`. They override the configuration file. */
import { parseArgs } from 'node:util'
import type { EnsembleDiscovery, OpenOptions } from 'conclave'
import { secondsFlag } from './seconds-flag.ts'
import { credentialsIn } from './certificate-files.ts'
import { flagFault } from './flag-fault.ts'
import { membersIn } from './members-text.ts'
import { serveFlags } from './serve-description.ts'
import type { ServeOptions } from './serve-options.ts'
import { decode, readBytes } from './text-file.ts'
import { UsageError } from './usage-error.ts'
import { without } from './without.ts'
import type { HttpPlace } from './zoo-cfg-admin.ts'

/** The values of the flags. Flags that were not given are missing. */
export interface ServeFlags {
  readonly config: string | undefined
  readonly isHelpWanted: boolean
  /** Only show what the peer would do. */
  readonly isCheck: boolean
  readonly ignoresZooKeeperData: boolean
  readonly options: Partial<Omit<OpenOptions, 'ensemble'> & Pick<ServeOptions, 'ensemble'>>
  readonly discovery: Partial<EnsembleDiscovery>
  readonly servername: string | undefined
  readonly jaasFile: string | undefined
  readonly zookeeper: NonNullable<OpenOptions['zookeeper']>
  readonly http: Partial<HttpPlace>
  /** Reads the certificates for links between peers; `undefined` without such flags. */
  readonly tls: (() => Promise<NonNullable<OpenOptions['tls']>>) | undefined
}

/** Parses the arguments. Throws a `UsageError`. */
export async function readFlags(args: readonly string[]): Promise<ServeFlags> {
  const values = parsed(args)
  const secretFile = values['secret-file']
  const replaceAfter = values['replace-after']
  const tls = without({
    cert: values['tls-cert'],
    key: values['tls-key'],
    ca: values['tls-ca'],
  })
  return {
    tls: Object.keys(tls).length === 0 ? undefined : () => credentialsIn(tls, '.', '--tls-'),
    servername: values['tls-servername'],
    jaasFile: values['jaas-file'],
    discovery: without({
      voters: numberFlag(values.voters, '--voters'),
      bootstrap: values['no-bootstrap'] === true ? false : undefined,
      address: values.address,
      zone: values.zone,
      replaceAfterMs:
        replaceAfter === undefined ? undefined : secondsFlag(replaceAfter, '--replace-after'),
    }),
    config: values.config,
    isHelpWanted: values.help === true,
    isCheck: values.check === true,
    ignoresZooKeeperData: values['ignore-zookeeper-data'] === true,
    options: without({
      id: numberFlag(values.id, '--id'),
      dir: values.dir,
      ensemble: values.ensemble === undefined ? undefined : ensembleIn(values.ensemble),
      secret: secretFile === undefined ? undefined : await secretsIn(secretFile, '--secret-file'),
      insecure: values.insecure,
      minToken: values['min-token'],
    }),
    http: without({
      port: numberFlag(values['http-port'], '--http-port'),
      host: values['http-host'],
    }),
    zookeeper: without({
      port: numberFlag(values.port, '--port'),
      host: values.host,
      requireAuth: values['require-auth'],
      fourLetterWords: values.words?.split(',').map((word) => word.trim()),
    }),
  }
}

/** Only a list of members has ids. `open` checks the other forms. */
function ensembleIn(text: string): ServeOptions['ensemble'] {
  if (text.includes('=')) return membersIn(text, '--ensemble')
  if (text === 'standalone' || text.includes(':')) return text
  throw new UsageError(
    `--ensemble: ${text} is not a peer; write dns://name:7000, srv://name or a:7000,b:7000,c:7000 for discovery, or 1=host:port,… for a list of members`,
  )
}

const minSecretLength = 16

/** Reads one secret from each file. There are two while the secret of an ensemble changes. */
export async function secretsIn(
  files: readonly string[],
  key: string,
): Promise<string | readonly string[]> {
  const secrets = [...new Set((await Promise.all(files.map((file) => secretIn(file, key)))).flat())]
  return secrets.length === 1 ? (secrets[0] as string) : secrets
}

/**
 * Reads a secret from a file. Spaces and empty lines around it, and the kind of its line breaks, do not
 * count: nobody sees them in an editor, but the secrets of two peers would differ. Version 0.1 counted them,
 * so a file that has some gives two secrets: that version's first, then the text.
 */
async function secretIn(file: string, key: string): Promise<readonly string[]> {
  const bytes = await readBytes(file, { before: `${key}: ` })
  const exact = bytes.toString('utf8').replace(/\r?\n$/, '')
  const text = decode(bytes).text.replaceAll('\r\n', '\n').trim()
  const secrets = [...new Set([exact, text])].filter(({ length }) => length >= minSecretLength)
  if (secrets.length > 0) return secrets
  throw new UsageError(
    `${key}: the secret in ${file} has ${String(text.length)} characters, at least ${String(minSecretLength)} are needed; write 32 random bytes into it, as text`,
  )
}

type FlagOptions = {
  readonly [Name in keyof typeof serveFlags]: {
    readonly type: (typeof serveFlags)[Name] extends { readonly value: string }
      ? 'string'
      : 'boolean'
  }
}

const flagOptions = Object.fromEntries(
  Object.entries(serveFlags).map(([name, flag]) => [
    name,
    { type: 'value' in flag ? 'string' : 'boolean' },
  ]),
) as FlagOptions

function parsed(args: readonly string[]) {
  try {
    const options = { ...flagOptions, 'secret-file': { type: 'string', multiple: true } } as const
    return parseArgs({ args: [...args], options }).values
  } catch (error) {
    throw flagFault(error, { command: 'serve', flags: serveFlags })
  }
}

function numberFlag(value: string | undefined, flag: string): number | undefined {
  if (value === undefined) return undefined
  if (/^\d+$/.test(value)) return Number(value)
  throw new UsageError(`${flag} is ${value}: expected a number`)
}
