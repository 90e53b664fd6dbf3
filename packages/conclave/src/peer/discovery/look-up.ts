/**
 * Performs one discovery lookup: gets the replicas' addresses from DNS, a static list or the application's callback. Only
 * `recover` reads a registry here; a peer does that with archive/registrar.ts.
 *
 * `dns.lookup` (getaddrinfo) cannot be cancelled, and occupies one of the two threads that Node.js has for all lookups
 * of the process. So it gets no timeout here: the next lookup starts only after it, and even a late answer is used.
 */
import dns from 'node:dns'
import { readFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { formatAddress, messageOf, show, type MemberAddress } from '@conclave/core/internal'
import { onAbort, machineClock } from '@conclave/runtime'
import { Registry } from '@conclave/storage'
import type { ArchiveLocation } from '../../archive/url/archive-options.ts'
import { addressOption, type AddressSource } from '../../options/discovery-options.ts'
import type { PeerOptions } from '../../options/options.ts'
import { openArchive } from '../../archive/open-archive.ts'

/** The application's function may never settle. It is called again after this time. */
const functionDeadlineMs = 30_000
/** The timeout doubles with each retry, so a DNS server has 14 s in total. */
const queryOptions = { timeout: 2_000, tries: 3 }
/** Bounds the probing, which repeats for each address. An ensemble has at most 255 members. */
const maxAddresses = 1_000

/** What all queries of one lookup have in common. */
interface Lookup {
  /** 4 or 6, or 0 for both. */
  readonly family: number
  readonly resolver: dns.promises.Resolver
  readonly signal: AbortSignal
}

/**
 * Returns the distinct addresses, or rejects with a message that names the source. `signal` cancels everything except a
 * `dns.lookup` in flight.
 */
export async function lookUp(
  { discovery, network }: Pick<PeerOptions, 'discovery' | 'network'>,
  signal: AbortSignal = new AbortController().signal,
): Promise<readonly MemberAddress[]> {
  if (discovery === null) return []
  const { source } = discovery
  // A peer that listens on one family cannot find itself, or be probed, at the addresses of the other.
  const host = network?.listen.host ?? '::'
  try {
    signal.throwIfAborted()
    const found = await ask(source, host === '::' ? 0 : isIP(host), signal)
    const unique = [...new Map(found.map((one) => [formatAddress(one), one])).values()]
    if (unique.length <= maxAddresses) return unique
    throw new Error(`${String(unique.length)} addresses, the limit is ${String(maxAddresses)}`)
  } catch (error) {
    const subject = 'name' in source ? source.name : 'location' in source && source.location.label
    const name = subject === false ? 'ensemble.discover' : `the lookup of ${subject}`
    const reason =
      source.type !== 'registry' && isNameNotFound(error)
        ? 'the name is not in DNS yet, or is misspelt, or has records only for ready replicas'
        : messageOf(error)
    throw new Error(`${name}: ${reason}`, { cause: error })
  }
}

/** Queries the source. A DNS name goes to the system's resolver first, unless a DNS server is configured. */
async function ask(
  source: AddressSource,
  family: number,
  signal: AbortSignal,
): Promise<readonly MemberAddress[]> {
  if (source.type === 'list') return source.addresses
  if (source.type === 'registry') return readRegistry(source.location)
  if (source.type === 'function') return callDiscover(source.call, signal)
  if (source.type === 'dns' && source.server === undefined) {
    const hosts = await askSystem(source.name, family)
    if (hosts !== null) return hosts.map((host) => ({ host, port: source.port }))
  }
  // A separate resolver can be cancelled without affecting the application's queries.
  const resolver = new dns.promises.Resolver(queryOptions)
  resolver.setServers(source.server === undefined ? dns.promises.getServers() : [source.server])
  const forget = onAbort(signal, () => resolver.cancel())
  try {
    const lookup = { family, resolver, signal }
    if (source.type === 'srv') return await servicesOf(source, lookup)
    const hosts = await hostsOf(source.name, lookup)
    return hosts.map((host) => ({ host, port: source.port }))
  } finally {
    forget()
  }
}

async function readRegistry(location: ArchiveLocation): Promise<MemberAddress[]> {
  const archive = openArchive(location)
  const { members, entries } = await new Registry(archive)
    .read()
    .finally(() => archive.place.close())
  return [...members, ...entries].flatMap(({ addresses }) => addresses)
}

async function callDiscover(
  discover: () => unknown,
  signal: AbortSignal,
): Promise<MemberAddress[]> {
  const { promise: givenUp, reject: giveUp } = Promise.withResolvers<never>()
  const cancel = machineClock.after(functionDeadlineMs, () =>
    giveUp(new Error(`no answer within ${String(functionDeadlineMs)} ms`)),
  )
  const forget = onAbort(signal, () => giveUp(new Error('the peer is closed')))
  try {
    const found = await Promise.race([discover(), givenUp])
    if (Array.isArray(found)) return found.map((one) => addressOption(one, 'ensemble.discover()'))
    throw new Error(`it has returned ${show(found)}; expected an array of 'host:port' strings`)
  } finally {
    cancel()
    forget()
  }
}

/**
 * Resolves with getaddrinfo, which honours the hosts file and search domains. Returns `null` on failure, so that the
 * caller can try the servers of `dns.setServers`.
 */
function askSystem(name: string, family: number): Promise<readonly string[] | null> {
  return dns.promises.lookup(name, { all: true, family }).then(
    (found) => found.map(({ address }) => address),
    () => null,
  )
}

async function hostsOf(name: string, { family, resolver, signal }: Lookup): Promise<string[]> {
  signal.throwIfAborted()
  const answers = await Promise.allSettled([
    family === 6 ? [] : resolver.resolve4(name),
    family === 4 ? [] : resolver.resolve6(name),
  ])
  const hosts = answers.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
  const failed = answers.find((one) => one.status === 'rejected')
  if (hosts.length === 0 && failed !== undefined) throw failed.reason
  return hosts
}

async function servicesOf(
  { name, server }: AddressSource & { readonly type: 'srv' },
  lookup: Lookup,
): Promise<readonly MemberAddress[]> {
  const settings =
    server === undefined ? await readFile('/etc/resolv.conf', 'utf8').catch(() => '') : ''
  const records = await firstRecords(searchNames(name, settings), lookup)
  // With a custom DNS server, resolve the targets here: a connection would use the system resolver.
  const targets = records.map(async ({ name: target, port }) => {
    // A target without an address is like a replica that does not answer.
    const [host = target] =
      server === undefined ? [] : await hostsOf(target, lookup).catch(() => [])
    return { host, port }
  })
  return Promise.all(targets)
}

/** Returns the SRV records of the first name that exists. Any other failure ends the search: a later name may be another service. */
async function firstRecords(names: readonly string[], lookup: Lookup): Promise<dns.SrvRecord[]> {
  const [name = '', ...later] = names
  lookup.signal.throwIfAborted()
  return lookup.resolver.resolveSrv(name).catch((error: unknown) => {
    if (later.length === 0 || !isNameNotFound(error)) throw error
    return firstRecords(later, lookup)
  })
}

/** Returns the names to ask for, in the order of resolv.conf(5). Node.js uses the search domains only for addresses. */
export function searchNames(name: string, resolvConf: string): readonly string[] {
  if (name.endsWith('.')) return [name]
  const last = (pattern: RegExp): string | undefined =>
    [...resolvConf.matchAll(pattern)].at(-1)?.[1]
  const domains = last(/^(?:search|domain)[ \t]+([^#;\n]*)/gm)?.match(/\S*[^\s.]/g) ?? []
  const minDots = Number(last(/^options\b.*\bndots:(\d+)/gm) ?? 1)
  const searched = domains.map((domain) => `${name}.${domain}`)
  return name.split('.').length > minDots ? [name, ...searched] : [...searched, name]
}

function isNameNotFound(error: unknown): boolean {
  const { code } = Object(error) as { readonly code?: unknown }
  return code === dns.NOTFOUND || code === dns.NODATA
}
