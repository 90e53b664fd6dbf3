/** Summarizes the configuration of `conclave serve`, for the startup log and for `--check`. */
import type { EnsembleDiscovery, OpenOptions, ZooKeeperPorts } from 'conclave'
import type { Configuration } from './configuration/configuration.ts'
import { isPlaceUrl, withoutPassword } from './configuration/place-url.ts'
import { discoveryIn, hasFixedMembers, type ServeOptions } from './configuration/serve-options.ts'

/** Formats the client addresses, using the port numbers in `ports`. */
export function clientAddressesOf(
  { zookeeper }: ServeOptions,
  ports: Partial<ZooKeeperPorts> | undefined,
): readonly string[] {
  const host = shown(zookeeper?.host ?? '127.0.0.1')
  const secureHost = shown(zookeeper?.secure?.host ?? host)
  const { port, securePort } = ports ?? {}
  return [
    ...(port === undefined ? [] : [`${host}:${String(port)}`]),
    ...(securePort === undefined ? [] : [`${secureHost}:${String(securePort)} over TLS`]),
  ]
}

/** Returns a readable summary of the configuration, without secrets. */
export function planOf({ options, http, source }: Configuration): string {
  const { dir, ensemble, zookeeper, backup } = options
  const { port, secure } = zookeeper ?? {}
  const places = clientAddressesOf(options, { port, securePort: secure?.port })
  const [identity = '', ...others] = hasFixedMembers(options)
    ? memberLines(options)
    : discoveryLines(discoveryIn(ensemble))
  const lines = [
    `${source}: ok`,
    identity,
    `data in ${dir}`,
    ...(backup ? [`uploads to ${withoutPassword(backup).replace(/\?.*|(?<=\/\/).*@/g, '')}`] : []),
    `clients at ${places.join(' and ')}`,
    ...(zookeeper?.requireAuth ? ['clients must authenticate'] : []),
    ...(http === undefined ? [] : [`HTTP at ${shown(http.host)}:${String(http.port)}`]),
    ...others,
    ...(ensemble === 'standalone' ? [] : [`links between peers: ${protectionOf(options)}`]),
  ]
  return `${lines.join('\n')}\n`
}

function memberLines({ id, ensemble }: OpenOptions): readonly string[] {
  const members = ensemble === 'standalone' ? [] : ensemble
  const own = members.find((one) => one.id === id)
  return [
    `peer ${String(id)}${own === undefined ? ', alone' : ` of ${String(members.length)}, ${own.role ?? 'voter'}`}`,
    ...members.map((one) => `member ${String(one.id)} at ${shown(one.host)}:${String(one.port)}`),
  ]
}

function discoveryLines({
  discover,
  voters = 3,
  bootstrap = true,
  address,
  zone = '',
  replaceAfterMs,
}: Partial<EnsembleDiscovery> = {}): readonly string[] {
  const isBucket = isPlaceUrl(String(discover))
  const founders = isBucket ? 'alone' : `with ${String(voters)} empty replicas`
  return [
    `a replica that discovers the others at ${withoutPassword(String(discover))}`,
    isBucket ? 'uploads its data there' : 'with volumes: a lost quorum waits for its disks',
    bootstrap
      ? `joins their ensemble, or bootstraps one ${founders}`
      : 'joins their ensemble, and never bootstraps one',
    ...(address === undefined ? [] : [`reached at ${address}`]),
    ...(zone === '' ? [] : [`in zone ${zone}`]),
    ...(replaceAfterMs === undefined
      ? []
      : [`replaces a replica that is silent for ${String(replaceAfterMs)} ms`]),
  ]
}

function protectionOf({ tls, secret }: ServeOptions): string {
  if (tls !== undefined) return 'TLS with certificates'
  return secret === undefined ? 'not protected' : 'TLS with a shared secret'
}

/** Formats a host for `host:port`, with IPv6 addresses in brackets. */
function shown(host: string): string {
  return host.includes(':') && !host.startsWith('[') ? `[${host}]` : host
}
