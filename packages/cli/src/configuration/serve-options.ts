/**
 * The flags, usage text and option types of `conclave serve`. Imports only types from `conclave`, so that help and
 * completion start quickly.
 */
import type { EnsembleDiscovery, OpenOptions, ReplicaOptions, ZooKeeperPorts } from 'conclave'
import { flagLines } from './usage.ts'

export const serveFlags = {
  config: {
    value: 'FILE',
    about: 'a zoo.cfg, with myid in its dataDir; or a *.json with the options of open()',
  },
  dir: { value: 'DIRECTORY', about: 'the peer’s data' },
  port: { value: 'NUMBER', about: 'port for clients; with 0 the system picks one' },
  host: { value: 'ADDRESS', about: 'address for clients; :: means all addresses of this machine' },
  'jaas-file': { value: 'FILE', about: 'the users of SASL: a JAAS file with a section Server' },
  'require-auth': { about: 'admit only clients that authenticate, by SASL or with a certificate' },
  'no-require-auth': {
    about: 'admit every client beyond loopback too, on a network that you trust',
  },
  id: { value: 'NUMBER', about: 'number of this peer in a list of members; default: 1' },
  ensemble: {
    value: 'WHERE',
    about:
      'discover replicas at s3://…, postgres://…, dns://name:7000, srv://name or a:7000,b:7000; or list peers',
  },
  volumes: {
    value: 'true',
    about:
      'confirms that a replica comes back with its directory; discovery without shared storage needs it',
  },
  voters: { value: 'NUMBER', about: 'with discovery: how many replicas vote; default: 3' },
  'no-bootstrap': { about: 'with discovery: only join an ensemble, and never bootstrap one' },
  address: {
    value: 'HOST:PORT',
    about: 'with discovery: where the others reach this replica; default: it finds itself',
  },
  zone: {
    value: 'NAME',
    about: 'with discovery: the failure domain; voters are spread over zones',
  },
  'replace-after': {
    value: 'SECONDS',
    about: 'with discovery: time until a silent replica is replaced; default: 15',
  },
  backup: {
    value: 'URL',
    about:
      'keep the data at an s3://, gs://, az://, postgres:// or file:// URL, and restore it from there',
  },
  'min-token': {
    value: 'TOKEN',
    about: 'the highest fencing token in your database: all new ones are above it',
  },
  'max-memory-bytes': {
    value: 'N',
    about: "refuse writes that would outgrow this memory; default: the container's limit",
  },
  'secret-file': {
    value: 'FILE',
    about:
      'a secret that all peers share; required unless all peers are on this machine; twice while it changes',
  },
  'tls-cert': {
    value: 'FILE',
    about: 'use TLS between peers: the certificate of this peer, in PEM; replaces the secret',
  },
  'tls-key': { value: 'FILE', about: 'the key of the certificate' },
  'tls-ca': { value: 'FILE', about: 'the authority that signed the certificates of all peers' },
  'tls-servername': {
    value: 'NAME',
    about: 'with discovery: the name in the certificates of all peers; default: that of --ensemble',
  },
  insecure: { about: 'allow peers without secret and TLS, on a network that only they can reach' },
  'http-port': {
    value: 'NUMBER',
    about: 'port for dashboard, probes, metrics and commands; 8080 if there is only --http-host',
  },
  'http-host': { value: 'ADDRESS', about: 'address for HTTP; default: 127.0.0.1' },
  words: { value: 'LIST', about: 'enabled four-letter words, as ruok,srvr; * enables all' },
  'ignore-zookeeper-data': {
    about: 'start although dataDir has data of Apache ZooKeeper, which is not read',
  },
  check: { about: 'check the configuration, show what the peer would do, and start nothing' },
  help: { about: 'show this text' },
} as const

export const usage = `conclave serve [flags]

Runs one peer as a process, with a port for ZooKeeper clients. Without flags it runs alone:
clients connect to 127.0.0.1:2181, and the data is in ./conclave-data.

With --ensemble s3://bucket/shop, postgres://host/shop or 'dns://name:7000?volumes=true', identical replicas find each other,
and need no --id. A list of all peers is fixed, and each has its --id: --ensemble 1=host:port,2=host:port,3=host:port:observer.

${flagLines(serveFlags)}
SIGTERM and SIGINT hand over to another peer and end the process. A second signal ends it at once.
With discovery, the replica also leaves the ensemble. SIGHUP reads the certificates again.
`

/** A peer with an id, or a replica that discovers the others. */
export type ServeOptions = OpenOptions | ReplicaOptions

/** Returns the options of discovery in their long form; `undefined` for a standalone peer or a list of members. */
export function discoveryIn(ensemble: ServeOptions['ensemble']): EnsembleDiscovery | undefined {
  if (typeof ensemble === 'string') {
    return ensemble === 'standalone' ? undefined : { discover: ensemble }
  }
  if (Array.isArray(ensemble)) {
    return typeof ensemble[0] === 'string' ? { discover: ensemble as string[] } : undefined
  }
  // A JSON file may contain anything. `open` checks it later.
  const value: unknown = ensemble
  return typeof value === 'object' && value !== null ? (value as EnsembleDiscovery) : undefined
}

/** Returns true for the options of a standalone peer, or of one in a list of members. */
export function hasFixedMembers(options: ServeOptions): options is OpenOptions {
  return discoveryIn(options.ensemble) === undefined
}

/** Every address of this machine, IPv4 and IPv6. */
export const everyAddress = '::'

/**
 * Converts a `zoo.cfg` host to a listen address. To ZooKeeper, a missing host or `0.0.0.0` means all IPv4 and IPv6
 * addresses, whereas Node.js would bind `0.0.0.0` for IPv4 only.
 */
export function listenHostOf(host: string | undefined): string {
  return host === undefined || host === '0.0.0.0' ? everyAddress : host
}

/** Where `conclave serve` answers HTTP requests. */
export interface HttpAddress {
  readonly host: string
  /** With 0 the system picks a port. */
  readonly port: number
  /** The path of the commands, which is `/commands` by default. */
  readonly commandPath: string
}

/** The default HTTP address and command path. */
export const defaultHttpAddress: HttpAddress = {
  host: '127.0.0.1',
  port: 8080,
  commandPath: '/commands',
}

/** Returns the warning about a port that other machines can use without credentials; `undefined` if there is none. */
export function exposureText(ports: Partial<ZooKeeperPorts> | undefined): string | undefined {
  const remedy =
    'set zookeeper.requireAuth, --require-auth or enforce.auth.enabled (docs/zookeeper/sasl-and-acls.md)'
  return ports?.exposure === undefined ? undefined : `${ports.exposure}; ${remedy}`
}

/** Returns a copy without the `undefined` fields, so that spreading it does not overwrite defaults. */
export function omitUndefined<T extends object>(
  bag: T,
): { [K in keyof T]?: Exclude<T[K], undefined> } {
  const given = Object.entries(bag).filter(([, value]) => value !== undefined)
  return Object.fromEntries(given) as { [K in keyof T]?: Exclude<T[K], undefined> }
}
