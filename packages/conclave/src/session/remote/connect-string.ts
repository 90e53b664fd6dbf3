/**
 * Parses the address of an ensemble: `zk://host:port,host:port/chroot`. Accepts the syntax of ZooKeeper's Java client
 * and of kazoo: spaces around servers, a comma after the last one, a missing port, an IPv6 address in brackets.
 *
 * `unix:directory:/chroot` is a running peer on this machine. As in nginx, a colon ends the directory, which contains
 * slashes itself.
 */
import type { Socket } from 'node:net'
import { join, resolve } from 'node:path'
import { pathFault } from '@conclave/core/internal'
import { Chroot, type Server, type ServerAddress } from '@conclave/zookeeper'
import { badOption, hostOption, portOption } from '@conclave/runtime'
import { clientsSocket, connectToFile } from '../../platform/socket-file.ts'

export interface Ensemble {
  readonly servers: readonly Server[]
  readonly chroot: Chroot
  /** The directory of a `unix:` address. */
  readonly dir?: string
}

const defaultPort = 2181

/** Returns the servers and the chroot. Throws `BAD_OPTION`. */
export function parseConnectString(given: unknown): Ensemble {
  const text = typeof given === 'string' ? given : ''
  const [, place] = /^\s*unix:(.*?)\s*$/is.exec(text) ?? []
  if (place !== undefined) return localPeer(place, given)
  try {
    return remoteServers(text, given)
  } catch (error) {
    // An @ suggests `user:password@host`, so keep the address out of the error message.
    if (!text.includes('@')) throw error
    const hint = 'remove the user and password before the @, and pass them as option auth'
    throw badOption('servers', 'zk://…@…', hint)
  }
}

function remoteServers(text: string, given: unknown): Ensemble {
  const [, list] = /^\s*zk:\/\/(.*?)[\s,]*$/is.exec(text) ?? []
  if (list === undefined || list === '' || list.startsWith('/')) {
    throw badOption('servers', given, "expected 'zk://host:2181,host2:2181'; a path can follow")
  }
  const parts = list.split(',').map(splitPath)
  return { servers: parts.map(({ server }) => serverOf(server)), chroot: chrootOf(parts, given) }
}

/** Parses a `unix:` address. Resolves the directory now, because the working directory can change. */
function localPeer(place: string, given: unknown): Ensemble {
  // On Windows, `C:/data` has a drive, and no chroot.
  const [, found, path = '/'] = /^(.{2,}|[^a-z]):(\/.*)$/is.exec(place) ?? [undefined, place]
  if (found === '') {
    throw badOption(
      'servers',
      given,
      "expected the directory of a running peer, like 'unix:/data/peer-1'",
    )
  }
  const dir = resolve(found)
  const connect = (): Socket => connectToFile(join(dir, clientsSocket))
  return { servers: [{ name: dir, connect }], chroot: chrootAt(withoutLastSlash(path), given), dir }
}

interface Part {
  readonly server: string
  /** Undefined if no slash follows the server. */
  readonly path: string | undefined
}

function splitPath(part: string): Part {
  const text = part.trim()
  const slash = text.indexOf('/')
  if (slash < 0) return { server: text, path: undefined }
  return { server: text.slice(0, slash).trimEnd(), path: withoutLastSlash(text.slice(slash)) }
}

/** Removes a single trailing slash. */
function withoutLastSlash(path: string): string {
  return path.replace(/([^/])\/$/, '$1')
}

/** Returns the chroot, which either follows the last server or is repeated after every server. */
function chrootOf(parts: readonly Part[], given: unknown): Chroot {
  const path = parts.at(-1)?.path ?? '/'
  const isOne =
    parts.slice(0, -1).every((part) => part.path === undefined) ||
    parts.every((part) => (part.path ?? '/') === path)
  if (!isOne) {
    const hint = 'expected one path without a comma, after the last server'
    throw badOption('servers', given, hint)
  }
  return chrootAt(path, given)
}

function chrootAt(path: string, given: unknown): Chroot {
  const fault = pathFault(path)
  if (fault !== null) throw badOption('servers', given, `correct its path: ${fault}`)
  return new Chroot(path)
}

/** Parses `host` or `host:port`. An IPv6 address is in brackets. */
function serverOf(text: string): ServerAddress {
  const [, bracketed, plain, port] = /^(?:\[([^\]]+)\]|([^:]+))(?::(\d*))?$/.exec(text) ?? []
  const host = bracketed ?? plain
  if (host === undefined) {
    const hint = 'expected each as host:port, with an IPv6 address in brackets, like [::1]:2181'
    throw badOption('servers', text, hint)
  }
  return {
    host: hostOption(host, 'servers'),
    port: port === undefined || port === '' ? defaultPort : portOption(Number(port), 'servers'),
  }
}
