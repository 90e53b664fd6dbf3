/** Parses the flags of `conclave serve`. They override the configuration file. */
import { parseArgs } from 'node:util'
import type { EnsembleDiscovery, OpenOptions } from 'conclave'
import { parseServer } from 'conclave/internal'
import { isPlaceUrl } from './place-url.ts'
import { serveFlags, omitUndefined, type HttpAddress, type ServeOptions } from './serve-options.ts'
import { credentialsIn, secretsIn } from './text-file.ts'
import { flagFault, secondsFlag, UsageError } from './usage.ts'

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
  readonly http: Partial<HttpAddress>
  /** Reads the certificates for links between peers; `undefined` without such flags. */
  readonly tls: (() => Promise<NonNullable<OpenOptions['tls']>>) | undefined
}

/** Parses the arguments. Throws a `UsageError`. */
export async function readFlags(args: readonly string[]): Promise<ServeFlags> {
  const values = parsed(args)
  const secretFile = values['secret-file']
  const replaceAfter = values['replace-after']
  const tls = omitUndefined({
    cert: values['tls-cert'],
    key: values['tls-key'],
    ca: values['tls-ca'],
  })
  return {
    tls: Object.keys(tls).length === 0 ? undefined : () => credentialsIn(tls, '.', '--tls-'),
    servername: values['tls-servername'],
    jaasFile: values['jaas-file'],
    discovery: omitUndefined({
      volumes: booleanFlag(values.volumes, '--volumes'),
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
    options: omitUndefined({
      id: numberFlag(values.id, '--id'),
      dir: values.dir,
      ensemble: values.ensemble === undefined ? undefined : ensembleIn(values.ensemble),
      secret: secretFile === undefined ? undefined : await secretsIn(secretFile, '--secret-file'),
      insecure: values.insecure,
      backup: values.backup,
      minToken: values['min-token'],
      maxMemoryBytes: numberFlag(values['max-memory-bytes'], '--max-memory-bytes'),
    }),
    http: omitUndefined({
      port: numberFlag(values['http-port'], '--http-port'),
      host: values['http-host'],
    }),
    zookeeper: omitUndefined({
      port: numberFlag(values.port, '--port'),
      host: values.host,
      requireAuth: requireAuthIn(values),
      fourLetterWords: values.words?.split(',').map((word) => word.trim()),
    }),
  }
}

/** Parses `--ensemble`. Text with `id=` entries is a member list; other forms are left to `open` to validate. */
function ensembleIn(text: string): ServeOptions['ensemble'] {
  if (isPlaceUrl(text)) return text
  // An `=` after `?` belongs to the query string of a discovery URL.
  if (/^[^?]*=/.test(text)) return membersIn(text, '--ensemble')
  if (text === 'standalone' || text.includes(':')) return text
  throw new UsageError(
    `--ensemble: ${text} is not a peer; write dns://name:7000, srv://name or a:7000,b:7000,c:7000 for discovery, or 1=host:port,… for a list of members`,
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

function requireAuthIn(values: ReturnType<typeof parsed>): boolean | undefined {
  if (values['no-require-auth'] !== true) return values['require-auth']
  if (values['require-auth'] !== true) return false
  throw new UsageError('--require-auth and --no-require-auth contradict each other: pass one')
}

function numberFlag(value: string | undefined, flag: string): number | undefined {
  if (value === undefined) return undefined
  if (/^\d+$/.test(value)) return Number(value)
  throw new UsageError(`${flag} is ${value}: expected a number`)
}

function booleanFlag(value: string | undefined, flag: string): boolean | undefined {
  if (value === undefined) return undefined
  if (value === 'true' || value === 'false') return value === 'true'
  throw new UsageError(`${flag} is ${value}: expected true or false`)
}

type Members = Exclude<OpenOptions['ensemble'], 'standalone'>

/** Parses `1=host:port,2=host:port:observer;clientPort`. Throws a `UsageError` that names the argument. */
export function membersIn(list: string, argument: string): Members {
  return list.split(',').map((part) => {
    const [, id, place, port, rest = ''] =
      /^(\d+)=(.+?):(\d+)((?::\w+)?(?:;.+)?)$/.exec(part.trim()) ?? []
    // Repeat the port, because the zoo.cfg syntax requires two. Only the first is used.
    const line = parseServer(Number(id), `${place ?? ''}:${port ?? ''}:${port ?? ''}${rest}`)
    if (typeof line !== 'string') {
      const { id: listed, host, port: listens, role, client } = line
      const clientAddress = client ?? undefined
      return { id: listed, host, port: listens, role, ...omitUndefined({ clientAddress }) }
    }
    throw new UsageError(
      `${argument}: ${part.trim()} is not a peer; write 1=host:port, or 1=host:port:observer;clientPort in quotes`,
    )
  })
}
