/** Interprets `--to`, `CONCLAVE_TO` and `--dir`. connection.ts opens the sessions. */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { defaultDir } from 'conclave/internal-text'
import { isDatabaseUrl, isPlaceUrl } from '../configuration/place-url.ts'
import { UsageError } from '../configuration/usage.ts'
import { PeerDirectory } from '../directory/peer-directory.ts'

export interface Target {
  /**
   * `servers`: ports for ZooKeeper clients, or a local socket. `service`: a value of the replicas' option `ensemble`.
   * `either`: plain addresses, which can be both.
   */
  readonly type: 'servers' | 'service' | 'either'
  /** As `connect` takes them, or for a service as the option `ensemble` does. */
  readonly servers: string
  /** `servers` without their chroot, if they can have one. */
  readonly rootServers?: string
  readonly bucket?: string
  readonly directory?: PeerDirectory
  /** True if commands on znodes wait for the peer of `directory`, as for any server, instead of reading its files. */
  readonly waitsForPeer?: boolean
  /** What else to try if nobody answers. */
  readonly advice?: string
}

/** The port of `conclave serve` without flags. */
const defaultServers = 'zk://127.0.0.1:2181'
const serviceAdvice =
  'to reach a service, pass the URL of its shared storage as --to "$ENSEMBLE" and set SECRET, or pass the data directory of a peer on this machine as --dir'
const peerPortAdvice =
  'if that is the port which replicas use among themselves, SECRET must be their secret; status, sessions and doctor need the URL of their shared storage as --to, or --dir'

/** Throws a `UsageError`. */
export function targetOf(flags: {
  readonly to: string | undefined
  readonly dir: string | undefined
}): Target {
  const { to = process.env['CONCLAVE_TO'] ?? '', dir } = flags
  if (dir !== undefined) {
    if (flags.to !== undefined) throw new UsageError('pass --to or --dir, not both')
    return localTarget(dir)
  }
  if (to === '' && existsSync(resolve(defaultDir))) return localTarget(defaultDir)
  if (to === '') return { type: 'servers', servers: defaultServers, advice: serviceAdvice }
  // In `unix:2181`, unix is a host.
  const [, place, chroot] = /^unix:(?!\d+(?:[,/]|$))(.+?)(:\/.*)?$/.exec(to) ?? []
  if (place !== undefined) {
    // Files know no chroot, and `unix://` is the documented way to wait for the peer.
    const waitsForPeer = chroot !== undefined || to.includes('://')
    return { ...localTarget(place, chroot), waitsForPeer }
  }
  if (!isDatabaseUrl(to)) refusePassword(to)
  if (isPlaceUrl(to)) return { type: 'service', servers: to, bucket: to }
  if (/^\s*(dns|srv):\/\/|^[^/]*\?/i.test(to)) return { type: 'service', servers: to }
  const servers = to.includes('://') ? to : `zk://${to}`
  if (/^[^/]*:(?!2181\b)\d+\s*$/.test(to))
    return { type: 'either', servers, advice: peerPortAdvice }
  const rootServers = servers.replace(/([^:/])\/[^,]*$/, '$1')
  return {
    type: 'servers',
    servers,
    rootServers,
    ...(to === 'standalone' && { advice: serviceAdvice }),
  }
}

function localTarget(dir: string, chroot = ''): Target {
  const directory = new PeerDirectory(dir)
  const rootServers = `unix:${directory.dir}`
  return { type: 'servers', servers: rootServers + chroot, rootServers, directory }
}

/**
 * Rejects `user:password@host`, because commands print the servers. An @ is legal in a path, as in `host:2181/a@b`. A
 * password with a slash, as in `user:pa/ss@host`, differs from that by its non-numeric "port".
 */
function refusePassword(to: string): void {
  if (/^[^/]*(@|:\d*[^\d\s\]:,/][^\]:,/]*\/.*@)/.test(to.replace(/^\s*\w+:\/\//, '')))
    throw new UsageError('--to has a user and a password before an @: put them into --auth-file')
}
