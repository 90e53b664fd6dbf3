/** Checks the options for the links between peers: where to listen, and what protects the port. */
import { TextEncoder } from 'node:util'
import { CoordinationError, isBytes, isWildcard, type MemberAddress } from '@conclave/core/internal'
import type { PeerAddress, PeerTls } from '@conclave/net'
import {
  badOption,
  flagOption,
  hostOption,
  portOption,
  refuseUnknownKeys,
  requireBag,
  type Bag,
} from '@conclave/runtime'
import { certificateNames, type AddressSource, type Discovery } from './discovery-options.ts'
import type { ListedMember } from './member-options.ts'
import { linkTlsOption } from './tls-options.ts'
import { checkWhitespace, refuseWeakSecrets } from './weak-credentials.ts'

export interface NetworkOptions extends Protection {
  /** With discovery, a missing host or port is derived from the discovered addresses: see `listenCandidates`. */
  readonly listen: Partial<MemberAddress>
  /** The listed addresses of all peers, including this one. */
  readonly addresses: readonly PeerAddress[]
}

export interface Protection {
  /** `null` only on loopback, with `tls`, or when `insecure` says so. */
  readonly secret: readonly Uint8Array[] | null
  /** `null` leaves encryption to the secret. */
  readonly tls: PeerTls | null
  readonly insecure: boolean
}

/** Every address of this machine. */
const anyHost = '::'
const defaultRegistryPort = 7_000

/**
 * Refuses network options of a standalone peer. A secret is ignored, so the same code runs in development and
 * production.
 */
export function refuseNetworkOptions(bag: Bag): void {
  for (const key of ['listen', 'tls', 'insecure']) {
    if (bag[key] === undefined) continue
    throw new CoordinationError(
      'BAD_OPTION',
      `option ${key} is given, but ensemble is 'standalone', which has no network: leave ${key} out, or list the peers in ensemble`,
    )
  }
}

/** Returns the network options of a peer whose ensemble is a fixed list of members. */
export function listedNetwork(
  bag: Bag,
  listed: readonly ListedMember[],
  self: ListedMember,
): NetworkOptions {
  const listen = { ...self.address, ...listenOption(bag) }
  const addresses = listed.map(({ id, address }) => ({ id, ...address }))
  const network = { listen, addresses, ...protectionOption(bag, null) }
  refuseExposure(network, listed)
  return network
}

/** Returns the network options of a peer that finds the others by discovery. */
export function discoveredNetwork(bag: Bag, { source, address }: Discovery): NetworkOptions {
  const port = 'port' in source ? source.port : undefined
  const known = port === undefined ? {} : { host: anyHost, port }
  const listen = { ...known, ...address, ...listenOption(bag) }
  if (source.type === 'registry' && port !== undefined && listen.port !== port) {
    const hint = `listen.port or ensemble.address has the port ${String(listen.port)}; keep one`
    throw badOption('ensemble.port', port, hint)
  }
  const network = { listen, addresses: [], ...protectionOption(bag, source) }
  const listed = source.type === 'list' ? source.addresses : [{ host: listen.host ?? anyHost }]
  const places = listed.map((one) => ({ address: one }))
  const isAnywhere = listen.host === undefined && !listed.every(({ host }) => isLoopback(host))
  refuseExposure(isAnywhere ? { ...network, listen: { host: anyHost } } : network, places)
  return network
}

/**
 * Returns the candidate addresses to listen on. A peer takes the first free one, so replicas on one machine can share
 * an address list. Returns none while the port is unknown.
 */
export function listenCandidates(
  { host, port }: Partial<MemberAddress>,
  discovered: readonly MemberAddress[],
): readonly MemberAddress[] {
  const fitting = discovered.filter((one) => port === undefined || one.port === port)
  if (port !== undefined && (host !== undefined || fitting.length === 0)) {
    const isLocal = discovered.length > 0 && discovered.every((one) => isLoopback(one.host))
    return [{ host: host ?? (isLocal ? '127.0.0.1' : anyHost), port }]
  }
  const named = fitting.filter((one) => one.host === host)
  return (named.length > 0 ? named : fitting).map((one) => ({
    host: host ?? (isLoopback(one.host) ? one.host : anyHost),
    port: one.port,
  }))
}

/** The same with a registry, where a peer publishes its port. So it takes any free one if the default is in use. */
export function registryCandidates({
  host = anyHost,
  port,
}: Partial<MemberAddress>): readonly MemberAddress[] {
  return (port === undefined ? [defaultRegistryPort, 0] : [port]).map((one) => ({
    host,
    port: one,
  }))
}

/** Checks `secret`, `tls` and `insecure`. `source` is `null` for a list of members. */
export function protectionOption(bag: Bag, source: AddressSource | null): Protection {
  const tls = bag['tls'] === undefined ? null : requireBag(bag['tls'], 'option tls')
  const names = tls === null || source === null ? undefined : certificateNames(tls, source)
  return {
    secret: secretOption(bag['secret']),
    tls: tls === null ? null : linkTlsOption(tls, names),
    insecure: flagOption(bag['insecure'], 'insecure'),
  }
}

/**
 * Throws `BAD_OPTION` if other machines could connect, without a strong `secret`, `tls` or `insecure`. Ignores
 * members with a wildcard address, which check their own listen address.
 */
export function refuseExposure(
  { listen, secret, tls, insecure }: NetworkOptions,
  places: readonly { readonly address?: { readonly host: string } }[],
): void {
  const hosts = places.flatMap(({ address }) => (address === undefined ? [] : [address.host]))
  const reached = [...hosts.filter((host) => !isWildcard(host)), listen.host ?? []].flat()
  const exposed = reached.find((host) => !isLoopback(host))
  for (const one of secret ?? []) checkWhitespace(one)
  if (tls !== null || exposed === undefined || insecure) return
  const what = exposed === anyHost ? 'this peer' : exposed
  if (secret !== null) return refuseWeakSecrets(secret, what)
  throw new CoordinationError(
    'BAD_OPTION',
    `option secret is missing, but other machines can reach ${what}: give every peer the same secret, or use tls, or pass insecure: true on a private network`,
  )
}

function listenOption({ listen }: Bag): Partial<MemberAddress> {
  if (listen === undefined) return {}
  const bag = requireBag(listen, 'option listen')
  refuseUnknownKeys(bag, ['host', 'port'], 'listen.')
  const { host, port } = bag
  return {
    ...(host === undefined ? {} : { host: hostOption(host, 'listen.host') }),
    ...(port === undefined ? {} : { port: portOption(port, 'listen.port') }),
  }
}

/** Returns the secrets of a standalone peer, for which an invalid value is no error. */
export function ignoredSecretsIn({ secret }: Bag): readonly Uint8Array[] | undefined {
  try {
    return secretOption(secret) ?? undefined
  } catch {
    return undefined
  }
}

/** Checks the secret. Errors do not show its value: they end up in logs. */
function secretOption(value: unknown): readonly Uint8Array[] | null {
  if (value === undefined) return null
  if (Array.isArray(value) && value.length > 0) return value.map(secretBytes)
  return [secretBytes(value)]
}

function secretBytes(value: unknown): Uint8Array {
  if (typeof value === 'string' && value !== '') return new TextEncoder().encode(value)
  if (isBytes(value) && value.length > 0) return Uint8Array.from(value)
  throw new CoordinationError(
    'BAD_OPTION',
    'option secret is empty, or of another type: give every peer the same string or Uint8Array, such as the output of `openssl rand -hex 32`',
  )
}

/** Returns true if only this machine can reach the address. */
export function isLoopback(host: string): boolean {
  return (
    host.toLowerCase() === 'localhost' ||
    /^(::ffff:)?127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/i.test(host) ||
    /^(0{0,4}:){1,7}0{0,3}1$/.test(host)
  )
}
