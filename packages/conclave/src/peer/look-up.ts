/** One lookup of discovery: asks DNS, the list or the application's function for the addresses of the replicas. */
import dns from 'node:dns'
import { isIP } from 'node:net'
import { formatAddress, messageOf, show, type MemberAddress } from '@conclave/core/internal'
import { systemClock } from '@conclave/runtime'
import { addressOption, type AddressSource } from '../options/discovery-options.ts'
import type { PeerOptions } from '../options/options.ts'

const lookupDeadlineMs = 5_000
/** Each address is probed again and again. An ensemble has at most 255 members. */
const maxAddresses = 1_000

type Resolver = Pick<dns.promises.Resolver, 'resolve4' | 'resolve6' | 'resolveSrv'>

/** Returns each address once. Rejects within five seconds, with a message that names the source. */
export async function lookUp({
  discovery,
  network,
}: Pick<PeerOptions, 'discovery' | 'network'>): Promise<readonly MemberAddress[]> {
  if (discovery === null) return []
  const { source } = discovery
  // A peer that listens on one family cannot find itself, or be probed, at the addresses of the other.
  const host = network?.listen.host ?? '::'
  let cancel = (): void => undefined
  const deadline = new Promise<never>((_, reject) => {
    const late = (): void => reject(new Error(`no answer within ${String(lookupDeadlineMs)} ms`))
    cancel = systemClock.after(lookupDeadlineMs, late)
  })
  try {
    const found = await Promise.race([ask(source, host === '::' ? 0 : isIP(host)), deadline])
    const unique = [...new Map(found.map((one) => [formatAddress(one), one])).values()]
    if (unique.length <= maxAddresses) return unique
    throw new Error(`${String(unique.length)} addresses, the limit is ${String(maxAddresses)}`)
  } catch (error) {
    const name = 'name' in source ? `the lookup of ${source.name}` : 'ensemble.discover'
    throw new Error(`${name}: ${reasonOf(error)}`, { cause: error })
  } finally {
    cancel()
  }
}

async function ask(source: AddressSource, family: number): Promise<readonly MemberAddress[]> {
  switch (source.type) {
    case 'list':
      return source.addresses
    case 'dns': {
      const hosts = await hostsOf(source.name, family, source.server)
      return hosts.map((host) => ({ host, port: source.port }))
    }
    case 'srv': {
      const { server } = source
      const records = await resolverAt(server).resolveSrv(source.name)
      // Connections resolve names with the system, which does not know those of another server.
      const targets = records.map(async ({ name, port }) => {
        // A target without an address is like a replica that does not answer.
        const [host = name] =
          server === undefined ? [] : await hostsOf(name, family, server).catch(() => [])
        return { host, port }
      })
      return Promise.all(targets)
    }
    case 'function': {
      const found = await source.call()
      if (Array.isArray(found)) return found.map((one) => addressOption(one, 'ensemble.discover()'))
      throw new Error(`it has returned ${show(found)}; expected an array of 'host:port' strings`)
    }
  }
}

/** Asks the system first, which knows its hosts file and search domains, and then the servers of `dns.setServers`. */
async function hostsOf(name: string, family: number, server?: string): Promise<readonly string[]> {
  if (server === undefined) {
    const found = await dns.promises.lookup(name, { all: true, family }).catch(() => null)
    if (found !== null) return found.map(({ address }) => address)
  }
  const resolver = resolverAt(server)
  const answers = await Promise.allSettled([
    family === 6 ? [] : resolver.resolve4(name),
    family === 4 ? [] : resolver.resolve6(name),
  ])
  const hosts = answers.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
  const failed = answers.find((one) => one.status === 'rejected')
  if (hosts.length === 0 && failed !== undefined) throw failed.reason
  return hosts
}

function resolverAt(server: string | undefined): Resolver {
  if (server === undefined) return dns.promises
  const resolver = new dns.promises.Resolver({ timeout: 1_000, tries: 2 })
  resolver.setServers([server])
  return resolver
}

function reasonOf(error: unknown): string {
  const { code } = Object(error) as { readonly code?: unknown }
  const isUnknown = code === dns.NOTFOUND || code === dns.NODATA
  return isUnknown ? 'the name is not in DNS yet, or is misspelt' : messageOf(error)
}
