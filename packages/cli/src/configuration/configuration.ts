/** Combines the flags and the configuration file into the options of a peer. */
import { dirname, resolve } from 'node:path'
import type { JaasFile, Peer } from 'conclave'
import { readJsonFile } from './json-file.ts'
import type { ServeFlags } from './serve-flags.ts'
import { discoveryIn, type ServeOptions } from './serve-options.ts'
import { UsageError } from './usage-error.ts'
import { without } from './without.ts'
import { readZooCfg } from './zoo-cfg.ts'
import { defaultHttpPlace, type HttpPlace } from './zoo-cfg-admin.ts'

export type Renewed = Parameters<Peer['renewCertificates']>[0]

export interface Configuration {
  readonly options: ServeOptions
  /** Warnings about ignored settings, one line each. */
  readonly notes: readonly string[]
  /** The file that the options are from, for messages. */
  readonly source: string
  /** Where Apache ZooKeeper keeps its data with the same `zoo.cfg`. */
  readonly zooKeeperDirs?: readonly string[]
  /** Where to answer HTTP requests; `undefined` for nowhere. */
  readonly http: HttpPlace | undefined
  /** Reads the certificate files again; `undefined` if there are none. */
  readonly renewal: (() => Promise<Renewed>) | undefined
}

/** The configuration without file and flags. */
const alone: Configuration = {
  options: { dir: 'conclave-data', ensemble: 'standalone', zookeeper: { port: 2181 } },
  notes: [],
  source: 'no configuration file',
  http: undefined,
  renewal: undefined,
}

/** Reads the configuration file, if the flags name one. Flags override the file. */
export async function configurationOf(flags: ServeFlags): Promise<Configuration> {
  const { config } = flags
  const read = config === undefined ? alone : await readFileOf(config, flags)
  const { options } = read
  if (flags.options.ensemble !== undefined && config !== undefined) {
    throw new UsageError(`--ensemble and ${config} both list the ensemble; remove one of them`)
  }
  const dir = flags.options.dir ?? options.dir
  // If clients use TLS, there is a plain port only if it is configured.
  const plain = options.zookeeper?.secure === undefined ? { port: 2181 } : {}
  const { tls, http, servername } = flags
  const hasTlsFlags = tls !== undefined || servername !== undefined
  return {
    ...read,
    http:
      Object.keys(http).length === 0 ? read.http : { ...defaultHttpPlace, ...read.http, ...http },
    renewal:
      tls === undefined
        ? read.renewal
        : async () => {
            const renewed = await read.renewal?.()
            return { ...renewed, tls: { ...renewed?.tls, ...(await tls()) } }
          },
    options: {
      ...options,
      ...flags.options,
      ...membershipOf(options, flags),
      ...(hasTlsFlags
        ? { tls: { ...options.tls, ...(await tls?.()), ...without({ servername }) } }
        : {}),
      dir: resolve(
        flags.options.dir === undefined && config !== undefined ? dirname(config) : '.',
        dir,
      ),
      zookeeper: { ...plain, ...options.zookeeper, ...flags.zookeeper, ...saslOf(options, flags) },
    } as ServeOptions,
  }
}

/** Returns the option `sasl` if `--jaas-file` is given. The section is that of the configuration file. */
function saslOf({ zookeeper }: ServeOptions, { jaasFile }: ServeFlags): object {
  const { section } = (zookeeper?.sasl ?? {}) as Partial<JaasFile>
  return jaasFile === undefined ? {} : { sasl: { jaasFile, section } }
}

/** Returns `id` and `ensemble`. Only a peer without discovery has a default id. */
function membershipOf(
  options: ServeOptions,
  flags: ServeFlags,
): Pick<ServeOptions, 'id' | 'ensemble'> {
  const { id, ensemble } = { ...options, ...flags.options }
  const discovery = discoveryIn(ensemble)
  const hasFlags = Object.keys(flags.discovery).length > 0
  if (discovery !== undefined) {
    return { id, ensemble: hasFlags ? { ...discovery, ...flags.discovery } : ensemble }
  }
  if (!hasFlags) return { id: id ?? 1, ensemble }
  throw new UsageError(
    '--voters, --no-bootstrap, --address, --zone and --replace-after need discovery, such as --ensemble dns://name:7000',
  )
}

function readFileOf(file: string, { jaasFile }: ServeFlags): Promise<Configuration> {
  return file.toLowerCase().endsWith('.json') ? readJsonFile(file) : readZooCfg(file, jaasFile)
}
