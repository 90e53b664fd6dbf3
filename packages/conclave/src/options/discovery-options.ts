/** Checks the forms of the option `ensemble` that discover the peers instead of listing them. */
import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import {
  defaultVoterCount,
  isWildcard,
  maxHostLength,
  maxNameLength,
  maxPeerId,
  maxZoneLength,
  type FormationOptions,
  type MemberAddress,
} from '@conclave/core/internal'
import {
  badOption,
  durationOption,
  flagOption,
  hostOption,
  integerOption,
  portOption,
  refuseUnknownKeys,
  type Bag,
} from '@conclave/runtime'
import type { StoredIdentity } from '@conclave/storage'
import {
  archiveOption,
  isArchiveUrl,
  settingsIn,
  type ArchiveLocation,
} from '../archive/url/archive-options.ts'

/** The option `ensemble` of identical replicas, which find each other and keep their ensemble alive. */
export interface EnsembleDiscovery {
  /**
   * Where the replicas are. `'s3://bucket/shop'`, `'postgres://user:password@host/shop'`, or any other URL of the option
   * `backup`: they register there, and keep their data there. That implies `bootstrap: 1`; `?port=7001`
   * sets their port. In a database's URL, each of Conclave's settings begins with `conclave.`: `?conclave.port=7001`.
   * `'dns://shop.internal:7000'`: at the A and AAAA records of this name. `'srv://name'`: at
   * its SRV records. Both can name a DNS server first: `'srv://127.0.0.1:8600/name'`. `'a:7000,b:7000,c:7000'`, or an
   * array: at these addresses. A function returns `'host:port'` strings, and is called every few seconds. Replicas that
   * are not ready must be included. A string can end with the other settings:
   * `'dns://shop.internal:7000?volumes=true&name=shop-prod'`.
   */
  readonly discover:
    | string
    | readonly string[]
    | (() => readonly string[] | PromiseLike<readonly string[]>)
  /**
   * Confirms that each replica comes back with its directory. A replica needs `true` unless `discover` is shared storage, and
   * `false` is refused. No
   * acknowledged write is lost while the volumes survive, and the service may have to wait for them. Default: none.
   */
  readonly volumes?: boolean | undefined
  /**
   * The name of this service and environment, such as `'shop-prod'`. Replicas with different names never mix, even if
   * stale DNS lists one for the other. A replica without a name matches any. Default: none.
   */
  readonly name?: string | undefined
  /**
   * How many replicas vote, if there are that many: 1, 3, 5, 7 or 9. The others are observers. With shared storage, two
   * replicas both vote unless this is 1. Default: 3, or as many as the ensemble has if that is more.
   */
  readonly voters?: number | undefined
  /**
   * How many empty replicas may form a new ensemble; `true` means `voters`. A number at or below half of the replicas
   * can make two ensembles. With `false`, a loss of all data, or a split of discovery, stops the replicas instead of
   * starting them empty. Default: true.
   */
  readonly bootstrap?: boolean | number | undefined
  /**
   * The `'host:port'` at which the others reach this peer. Default: the discovered address at which it finds itself; with
   * shared storage, that of `listen`, or else those of its network interfaces.
   */
  readonly address?: string | undefined
  /** The failure domain of this replica, such as an availability zone. Voters are spread over zones. Default: none. */
  readonly zone?: string | undefined
  /**
   * Time until a silent replica is removed and its vote goes to an observer, in ms; at least 1,000. With shared storage as the
   * `ensemble`, the vote of a killed replica moves after at most 2 s. Default: 15,000.
   */
  readonly replaceAfterMs?: number | undefined
}

/** Where the addresses of the replicas come from. */
export type AddressSource =
  | { readonly type: 'list'; readonly addresses: readonly MemberAddress[] }
  | { readonly type: 'dns'; readonly name: string; readonly port: number; readonly server?: string }
  | { readonly type: 'srv'; readonly name: string; readonly server?: string }
  | { readonly type: 'function'; readonly call: () => unknown }
  | { readonly type: 'registry'; readonly location: ArchiveLocation; readonly port?: number }

/** The checked options of discovery. */
export interface Discovery extends PolicyOptions {
  readonly source: AddressSource
  /** True if `volumes` is set. Clients and tools need not set it. */
  readonly hasVolumes: boolean
}

type PolicyOptions = Omit<FormationOptions, keyof StoredIdentity>

const textKeys = ['name', 'zone', 'address']
const settingKeys = [...textKeys, 'voters', 'bootstrap', 'volumes', 'replaceAfterMs']
/** What the URL of a registry can have beside the settings of its place. */
export const registryKeys = [...settingKeys, 'port']
const defaultReplaceAfterMs = 15_000
const waysOn =
  'without shared storage, each replica must come back with its directory. Either give each one a volume, and set volumes=true, or make shared storage the ensemble, such as \'postgres://host/shop\'. To keep the data of a running service, first follow "From 0.12.0 or earlier" in docs/production/upgrading.md'
const forms =
  "'dns://name:7000', 'srv://name' or 'a:7000,b:7000,c:7000', or a bucket such as 's3://bucket/shop', or a database such as 'postgres://host/shop'"

/** Returns true if the option `ensemble` is neither `'standalone'` nor meant as a list of members. */
export function usesDiscovery(value: unknown): boolean {
  if (Array.isArray(value)) return typeof value[0] === 'string'
  if (typeof value === 'string') return value !== 'standalone'
  return typeof value === 'object' && value !== null
}

/** Checks the option `ensemble`, for which `usesDiscovery` is true. Throws `BAD_OPTION`. */
export function discoveryOption(value: unknown): Discovery {
  const isShort = typeof value === 'string' || Array.isArray(value)
  const given = isShort ? { discover: value } : (value as Bag)
  refuseShrink(given)
  refuseUnknownKeys(given, ['discover', ...settingKeys], 'ensemble.')
  const key = isShort ? 'ensemble' : 'ensemble.discover'
  const location = isArchiveUrl(given['discover'])
    ? archiveOption(given['discover'], key, registryKeys)
    : null
  const bag = location === null ? withQuery(given) : withRegistrySettings(given)
  const { discover, address, port } = bag
  const source: AddressSource =
    location === null
      ? sourceOption(discover, key)
      : {
          type: 'registry',
          location,
          ...(port !== undefined && { port: portOption(port, 'ensemble.port') }),
        }
  const voters = votersOption(bag)
  return {
    source,
    isListFixed: source.type === 'list',
    name: nameOption(bag),
    voters,
    founderCount: founderCountOption(bag, voters ?? defaultVoterCount),
    hasVolumes: volumesOption(bag),
    address: address === undefined ? undefined : addressOption(address, 'ensemble.address'),
    zone: zoneOption(bag),
    replaceAfterMs: replaceAfterOption(bag),
    maxId: maxPeerId,
  }
}

/** Checks the option `backup`, which a registry implies. Throws `BAD_OPTION` if it names another place. */
export function backupOption(given: unknown, discovery: Discovery | null): ArchiveLocation | null {
  if (discovery?.source.type !== 'registry') return archiveOption(given)
  const { location } = discovery.source
  const other = archiveOption(given, 'backup', registryKeys) ?? location
  if (isDeepStrictEqual({ ...other, label: '' }, { ...location, label: '' })) return location
  const hint = `ensemble is ${location.label}, which also keeps the data, and the two URLs or their settings differ; leave backup out`
  throw badOption('backup', other.label, hint)
}

/** Adds the settings that a registry implies, and refuses those that contradict them. */
function withRegistrySettings(given: Bag): Bag {
  const query = settingsIn(String(given['discover']))
  const bag = withSettings(
    given,
    query.filter(([key]) => registryKeys.includes(key)),
  )
  const { volumes, bootstrap = 1 } = bag
  const alternative = "or use 'dns://name:7000?volumes=true' with the option backup"
  if (volumes !== undefined) {
    const hint = `shared storage as the ensemble needs no volumes; leave volumes out, ${alternative}`
    throw badOption('ensemble.volumes', volumes, hint)
  }
  if (bootstrap === 1 || typeof bootstrap === 'boolean')
    return { ...bag, bootstrap: bootstrap === false ? false : 1 }
  const hint = `shared storage as the ensemble means bootstrap=1; leave bootstrap out, ${alternative}`
  throw badOption('ensemble.bootstrap', bootstrap, hint)
}

/** Merges the query string of `discover` into the options, so that one environment variable can hold all settings. */
function withQuery(given: Bag): Bag {
  const { discover } = given
  if (typeof discover !== 'string' || !discover.includes('?')) return given
  const at = discover.indexOf('?')
  const query = [...new URLSearchParams(discover.slice(at + 1).trim())]
  refuseShrink(Object.fromEntries(query))
  refuseUnknownKeys(Object.fromEntries(query), settingKeys, 'ensemble.')
  return withSettings({ ...given, discover: discover.slice(0, at) }, query)
}

function withSettings(given: Bag, query: readonly (readonly [string, string])[]): Bag {
  const bag: Record<string, unknown> = { ...given }
  for (const [key, text] of query) {
    if (/[?=]/.test(text)) throw badOption(`ensemble.${key}`, text, 'separate settings with &')
    const value = textKeys.includes(key) ? text : typed(text)
    const other = bag[key]
    // Treat an empty zone as absent: it usually comes from an unset environment variable.
    if (key === 'zone' && (value === '' || other === '')) bag[key] = other || value
    else if (other === undefined || other === value) bag[key] = value
    else throw badOption(`ensemble.${key}`, other, `it is also given as ${key}=${text}; keep one`)
  }
  return bag
}

/** Parses an integer or a boolean. Returns other text unchanged, for the setting's own check to reject. */
function typed(text: string): unknown {
  if (/^\d+$/.test(text)) return Number(text)
  return /^(true|false)$/i.test(text) ? text.toLowerCase() === 'true' : text
}

/** Checks a `'host:port'`. Throws `BAD_OPTION`. */
export function addressOption(value: unknown, key: string): MemberAddress {
  const text = typeof value === 'string' ? value.trim() : ''
  const [, bracketed, plain, digits] = /^(?:\[([\w.:%]+)\]|([\w.-]+)):(\d{1,5})$/.exec(text) ?? []
  const [host = '', port] = [bracketed ?? plain, Number(digits)]
  if (!(port >= 1 && port <= 65_535) || host.length > maxHostLength) {
    const hint = "expected 'host:port', such as '10.0.0.1:7000' or '[fd00::1]:7000'"
    throw badOption(key, value, hint)
  }
  if (!isWildcard(host)) return { host, port }
  const hint =
    'a wildcard address; use one that other peers connect to, and put this one into listen.host'
  throw badOption(key, value, hint)
}

/** Returns the host names that peer certificates are checked against if `tls.servername` is not set. */
function namesOf(source: AddressSource): readonly string[] {
  switch (source.type) {
    case 'list':
      return source.addresses.map(({ host }) => host)
    case 'dns':
      return [source.name.replace(/\.$/, '')]
    case 'srv':
      return [source.name.replace(/^(_[^.]*\.)+|\.$/g, '')]
    case 'function':
    case 'registry':
      return []
  }
}

function sourceOption(value: unknown, key: string): AddressSource {
  if (typeof value === 'function') return { type: 'function', call: value as () => unknown }
  const text = typeof value === 'string' ? value.trim() : ''
  if (text.includes('://')) return dnsOption(text, key)
  const entries = Array.isArray(value) ? value : text.split(/[\s,]+/).filter((one) => one !== '')
  if (entries.length === 0 || (typeof value === 'string' && !text.includes(':'))) {
    const others = key === 'ensemble' ? "'standalone', a list of { id, host, port }" : 'a function'
    throw badOption(key, value, `expected ${others}, ${forms}`)
  }
  return { type: 'list', addresses: entries.map((one) => addressOption(one, key)) }
}

function dnsOption(text: string, key: string): AddressSource {
  const [, scheme, authority = '', name = '', digits] =
    /^(dns|srv):\/\/(?:([^/]*)\/)?([\w.-]+)(?::(\d{1,5}))?\/?$/i.exec(text) ?? []
  if (scheme === undefined) throw badOption(key, text, `expected ${forms}`)
  const server = authority === '' ? {} : { server: serverOption(authority, text, key) }
  if (scheme.toLowerCase() === 'srv') {
    if (digits === undefined) return { type: 'srv', name, ...server }
    throw badOption(key, text, 'SRV records have their own ports: leave the port out')
  }
  const port = Number(digits)
  if (port >= 1 && port <= 65_535) return { type: 'dns', name, port, ...server }
  throw badOption(key, text, `expected the peers' port, from 1 to 65,535: 'dns://${name}:7000'`)
}

function serverOption(authority: string, text: string, key: string): string {
  const [, host = '', port = '53'] = /^(\[.*\]|[^:]*)(?::(\d{1,5}))?$/.exec(authority) ?? []
  const isPort = Number(port) >= 1 && Number(port) <= 65_535
  if (isPort && isIP(host.replace(/^\[|\]$/g, '')) !== 0) return `${host}:${port}`
  throw badOption(key, text, "expected the IP address of the DNS server: '127.0.0.1:8600/name'")
}

function votersOption({ voters }: Bag): number | undefined {
  if (voters === undefined) return undefined
  const bounds = { min: 1, max: 9, what: 'the number of voters' }
  const count = integerOption(voters, 'ensemble.voters', bounds)
  if (count % 2 === 1) return count
  const hint = `they tolerate no more failures than ${String(count - 1)}; pass an odd number`
  throw badOption('ensemble.voters', count, hint)
}

function founderCountOption({ bootstrap = true }: Bag, voterCount: number): number {
  if (typeof bootstrap === 'boolean') return bootstrap ? voterCount : 0
  const what = 'true, false, or the number of replicas that bootstrap an ensemble'
  return integerOption(bootstrap, 'ensemble.bootstrap', { min: 1, max: maxPeerId, what })
}

function volumesOption({ volumes }: Bag): boolean {
  if (volumes === false) throw badOption('ensemble.volumes', volumes, waysOn)
  return flagOption(volumes, 'ensemble.volumes')
}

function refuseShrink({ shrink }: Bag): void {
  if (shrink !== undefined) throw badOption('ensemble.shrink', shrink, `leave it out; ${waysOn}`)
}

/** Throws `BAD_OPTION` unless something outlives this replica's process: shared storage, or a volume. */
export function requireLastingData({ source, hasVolumes }: Discovery): void {
  if (source.type !== 'registry' && !hasVolumes)
    throw badOption('ensemble.volumes', undefined, waysOn)
}

function nameOption({ name }: Bag): string | undefined {
  if (name === undefined) return undefined
  if (typeof name === 'string' && /^\S+$/.test(name) && name.length <= maxNameLength) return name
  const hint = `expected 1 to ${String(maxNameLength)} characters without spaces, such as 'shop-prod'`
  throw badOption('ensemble.name', name, hint)
}

/** Checks the zone in these options. */
export function zoneOption({ zone }: { readonly zone?: unknown }): string | undefined {
  // An environment variable that is not set is often empty.
  if (zone === undefined || zone === '') return undefined
  if (typeof zone === 'string' && zone.length <= maxZoneLength) return zone
  throw badOption('ensemble.zone', zone, `expected at most ${String(maxZoneLength)} characters`)
}

function replaceAfterOption({ replaceAfterMs = defaultReplaceAfterMs }: Bag): number {
  return durationOption(replaceAfterMs, 'ensemble.replaceAfterMs', 1_000, Number.MAX_SAFE_INTEGER)
}

/** Checks `tls.servername`, and returns the accepted names. A certificate must match one of them. */
export function certificateNames(tls: Bag, source: AddressSource): readonly string[] {
  const { servername, hostnameVerification } = tls
  if (servername !== undefined) return [hostOption(servername, 'tls.servername')]
  const names = namesOf(source)
  if (names.length > 0 || hostnameVerification === false) return names
  const hint =
    'ensemble has no name to check; pass the name that the certificate of every replica is for'
  throw badOption('tls.servername', servername, hint)
}
