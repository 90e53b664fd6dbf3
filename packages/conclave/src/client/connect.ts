/** The public `connect`: to the addresses of servers, or to a service whose replicas it finds by itself. */
import type { Session } from '@conclave/core'
import { isRecord } from '@conclave/runtime'
import type { ConnectOptions } from '../session/remote/connect-options.ts'
import { connect as connectToServers } from '../session/remote/connect.ts'
import { loadService, type ServiceOptions } from './client-options.ts'

/**
 * Opens a session on the replicas of a service, without becoming one: `connect({ ensemble, secret })`. The session
 * continues while the replicas are replaced. Waits while none runs, and rejects with `AUTH_FAILED` if they refuse the
 * secret or the certificate.
 */
export function connect(service: ServiceOptions, options?: ConnectOptions): Promise<Session>
/**
 * Opens a session on an ensemble outside of this process: Apache ZooKeeper from 3.5, or Conclave peers.
 *
 * `servers` is `zk://host:2181,host2:2181`. A path can follow, which becomes the root of the session:
 * `zk://host:2181/app`. The default port is 2181, and an IPv6 address is in brackets. If a host name has several
 * addresses, all of them are tried.
 *
 * `unix:/data/peer-1` connects to the local peer with that data directory, even if the peer has no client port. The
 * peer must run as the same user. A path can follow after a colon: `unix:/data/peer-1:/app`. The session continues when
 * a process opens the peer again.
 *
 * Tries the servers until one answers, or until `timeoutMs` or `signal` end the call; the error then says what went
 * wrong last, and so does `onWait` after 5 s. Rejects with `BAD_OPTION`, or with `AUTH_FAILED` if the servers reject
 * `auth` or `sasl`. The process keeps running until the session is closed.
 */
// oxlint-disable-next-line typescript/unified-signatures
export function connect(servers: string, options?: ConnectOptions): Promise<Session>
export function connect(
  target: string | ServiceOptions,
  options?: ConnectOptions,
): Promise<Session> {
  if (!isRecord(target) || !('ensemble' in target))
    return connectToServers(target as string, options)
  return loadService(target as ServiceOptions).then((service) => service.connect(options))
}
