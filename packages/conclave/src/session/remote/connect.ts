/** `connect`: opens a session over ZooKeeper's client protocol, using real sockets and the system clock. */
import { defaultLimits } from '@conclave/core/internal'
import { CoordinationError, type Session } from '@conclave/core'
import {
  Client,
  defaultClientLimits,
  socketDial,
  type ServerFinder,
  type SessionEnding,
} from '@conclave/zookeeper'
import { deduplicationKey, realClock } from '@conclave/runtime'
import { systemEntropy } from '../../platform/entropy.ts'
import { cancelledBefore, cancellationError, onCancelled } from '../../platform/cancellation.ts'
import { WaitReports, type WaitReason } from '../../platform/wait-reports.ts'
import { resolveConnect, resolveFound, type ConnectOptions } from './connect-options.ts'
import { ApplicationSession } from '../application-session.ts'
import type { NearbyHost } from './remote-read-source.ts'
import { RemoteSession } from './remote-session.ts'

/** The replicas of a service, which a client finds by itself. */
export interface FoundService extends ServerFinder {
  /** Why the last search has found no replica so far. Empty if it has found one. */
  readonly reasons: readonly WaitReason[]
}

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
export function connect(servers: string, options?: ConnectOptions): Promise<Session> {
  return openRemoteSession(servers, options)
}

/** With a `finder`, `servers` only names the service. With `nearby`, they are one peer, which may run in this process. */
export async function openRemoteSession(
  servers: string,
  options?: ConnectOptions,
  { finder, nearby }: { readonly finder?: FoundService; readonly nearby?: NearbyHost } = {},
): Promise<Session> {
  const resolved = finder === undefined ? resolveConnect(servers, options) : resolveFound(options)
  const early = cancelledBefore(options)
  if (early !== undefined) {
    const so = 'no server was tried'
    throw cancellationError(early, `connect ${servers}`, { outcome: 'not-applied', so })
  }
  const { chroot, graceMs, maxFrameBytes, maxBackoffMs, proofs, sessionTimeoutMs, tls } = resolved
  const limits = { ...defaultClientLimits, maxFrameBytes, maxBackoffMs }
  const clock = realClock
  let troubleOf: () => string
  const opening = new Promise<Session>((resolve, reject: (error: Error) => void) => {
    let session: RemoteSession | undefined
    const client = new Client(
      { servers: resolved.servers, finder, sessionTimeoutMs, proofs, sasl: resolved.sasl, limits },
      { clock, random: () => systemEntropy.seed() / seedSpan, dial: socketDial(tls) },
      {
        onOpened: () => {
          release?.()
          session = new RemoteSession(client, {
            clock,
            limits: defaultLimits,
            maxFrameBytes,
            chroot,
            graceMs,
            nearby,
          })
          resolve(new ApplicationSession(session))
        },
        onTime: () => session?.onTime(),
        onEnded: (ending) => {
          release?.()
          if (session === undefined) reject(failureOf(ending, servers))
          else session.onEnding(ending)
        },
      },
    )
    troubleOf = () =>
      finder?.reasons.map(({ text }) => text).join('; ') ||
      (client.trouble ?? 'no server has answered yet')
    const release = onCancelled(options, clock, (cancellation) => {
      reject(
        cancellationError(cancellation, `connect ${servers}`, {
          outcome: 'not-applied',
          so: troubleOf(),
        }),
      )
      client.end({ reason: 'closed' })
    })
    client.start()
  })
  const reports = new WaitReports(clock, () =>
    finder?.reasons.length ? finder.reasons : reasonsOf(troubleOf()),
  )
  return reports.during(`connect ${servers}`, opening, resolved.onWait)
}

/**
 * Converts the last connection failure, formatted as `server: problem`, into reasons for `onWait`. The key omits the
 * problem's digits, so that failures which differ only in a number are reported once.
 */
function reasonsOf(trouble: string): readonly WaitReason[] {
  const advice = 'check the address, and with `conclave status` that a quorum of the servers runs'
  return [
    { key: trouble.replace(/: .*/s, deduplicationKey), text: trouble },
    { key: advice, text: advice },
  ]
}

/** The exclusive upper bound of a seed. */
const seedSpan = 2 ** 48

function failureOf(ending: SessionEnding, servers: string): Error {
  if ('cause' in ending && ending.cause instanceof CoordinationError) return ending.cause
  const message = `connect ${servers} failed: the session ended before it was open`
  return new CoordinationError('SESSION_CLOSED', message, 'cause' in ending ? ending : {})
}
