/** Combines the flags and the configuration file into the options of a peer. */
import { dirname, resolve } from 'node:path'
import type { JaasFile, Peer } from 'conclave'
import type { ServeFlags } from './serve-flags.ts'
import {
  defaultHttpAddress,
  discoveryIn,
  omitUndefined,
  type HttpAddress,
  type ServeOptions,
} from './serve-options.ts'
import { credentialsIn, pathOf, readText, secretsIn } from './text-file.ts'
import { reasonOf, UsageError } from './usage.ts'
import { readZooCfg } from './zoo-cfg.ts'
import type { AccessFlags } from './zoo-cfg-security.ts'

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
  readonly http: HttpAddress | undefined
  /** Reads the certificate files again; `undefined` if there are none. */
  readonly renewal: (() => Promise<Renewed>) | undefined
}

/** The configuration without file and flags. */
const defaultConfiguration: Configuration = {
  options: { dir: 'conclave-data', ensemble: 'standalone', zookeeper: { port: 2181 } },
  notes: [],
  source: 'no configuration file',
  http: undefined,
  renewal: undefined,
}

/**
 * Reads the configuration file, if the flags name one, and overrides its settings with the flags. A relative `dir` from
 * the file is relative to the file; `--dir` is relative to the working directory.
 */
export async function configurationOf(flags: ServeFlags & AccessFlags): Promise<Configuration> {
  const { config } = flags
  const read = config === undefined ? defaultConfiguration : await readFileOf(config, flags)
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
      Object.keys(http).length === 0 ? read.http : { ...defaultHttpAddress, ...read.http, ...http },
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
        ? { tls: { ...options.tls, ...(await tls?.()), ...omitUndefined({ servername }) } }
        : {}),
      dir: resolve(
        flags.options.dir === undefined && config !== undefined ? dirname(config) : '.',
        dir,
      ),
      zookeeper: { ...plain, ...options.zookeeper, ...flags.zookeeper, ...saslOf(options, flags) },
    } as ServeOptions,
  }
}

/** Returns the option `sasl` if `--jaas-file` is given. Keeps the JAAS section name from the configuration file. */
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
    '--volumes, --voters, --no-bootstrap, --address, --zone and --replace-after need discovery, such as --ensemble dns://name:7000',
  )
}

function readFileOf(file: string, flags: AccessFlags): Promise<Configuration> {
  return file.toLowerCase().endsWith('.json') ? readJsonFile(file) : readZooCfg(file, flags)
}

type JsonObject = Record<string, unknown>

/**
 * Reads the options of `open()` from a JSON file, leaving validation to `open()`. `cert`, `key`, `ca` and `jaasFile`
 * are file names, and `secretFile` names one or more files with the `secret`, all relative to the JSON file. Throws a
 * `UsageError` for an unreadable file.
 */
export async function readJsonFile(file: string): Promise<Configuration> {
  const { secretFile, ...fields } = requireObject(parse(file, await readText(file)), file)
  const folder = dirname(file)
  if (secretFile !== undefined) {
    const key = `${file}: secretFile`
    const files = [secretFile].flat().map((one) => pathOf(one, folder, key))
    fields['secret'] = await secretsIn(files, key)
  }
  const { tls, zookeeper } = fields
  const sasl = isRecord(zookeeper) ? zookeeper['sasl'] : undefined
  if (isRecord(sasl) && sasl['jaasFile'] !== undefined) {
    sasl['jaasFile'] = pathOf(sasl['jaasFile'], folder, `${file}: zookeeper.sasl.jaasFile`)
  }
  const secure = isRecord(zookeeper) ? zookeeper['secure'] : undefined
  const renewal = async (): Promise<Renewed> => ({
    ...(isRecord(secure)
      ? { zookeeper: await credentialsIn(secure, folder, `${file}: zookeeper.secure.`) }
      : {}),
    ...(isRecord(tls) ? { tls: await credentialsIn(tls, folder, `${file}: tls.`) } : {}),
  })
  const read = await renewal()
  if (isRecord(tls)) fields['tls'] = { ...tls, ...read.tls }
  if (isRecord(zookeeper) && isRecord(secure)) {
    fields['zookeeper'] = { ...zookeeper, secure: { ...secure, ...read.zookeeper } }
  }
  const options = { dir: 'conclave-data', ensemble: 'standalone', ...fields } as ServeOptions
  return {
    options,
    notes: [],
    source: file,
    http: undefined,
    renewal: isRecord(tls) || isRecord(secure) ? renewal : undefined,
  }
}

function parse(file: string, text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    // Strip V8's excerpt of the invalid text, which could contain the secret.
    const reason = reasonOf(error).replace(
      /^Unexpected token .* is not valid JSON$/s,
      'Unexpected token in JSON',
    )
    throw new UsageError(
      `${file}:${String(lineOfMistake(text, reasonOf(error)))}: ${reason}; fix the JSON`,
    )
  }
}

/** Returns the line at which `JSON.parse` has failed with this message. V8 gives no position for an unexpected token. */
function lineOfMistake(text: string, message: string): number {
  const lines = text.trimEnd().split('\n')
  if (!hasUnexpectedToken(text)) {
    const at = /position (\d+)/.exec(message)?.[1] ?? text.length
    return Math.min(text.slice(0, Number(at)).split('\n').length, lines.length)
  }
  // Bisect for the fewest lines that have the token. Fewer lines are only incomplete.
  let [without, having] = [0, lines.length]
  while (having - without > 1) {
    const count = Math.floor((without + having) / 2)
    if (hasUnexpectedToken(`${lines.slice(0, count).join('\n')}\n`)) having = count
    else without = count
  }
  return having
}

function hasUnexpectedToken(text: string): boolean {
  try {
    JSON.parse(text)
    return false
  } catch (error) {
    return reasonOf(error).startsWith('Unexpected token')
  }
}

function requireObject(value: unknown, file: string): JsonObject {
  if (isRecord(value)) return value
  throw new UsageError(`${file} must contain a JSON object with the options of open()`)
}

function isRecord(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
