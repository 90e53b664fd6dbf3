/** Unordered reads from a peer in this process, which need no session there. */
import type { Identity } from '@conclave/core/internal'
import type { ReadResult } from '@conclave/core'
import type { ReplicaReading } from '../unordered-reads.ts'
import type { SessionHost } from './session-host.ts'

/** The part of a peer that such reads use. */
export type ReadHost = Pick<SessionHost, 'state' | 'isCurrent' | 'storageTrouble'>

/** Returns the znode, or its absence, if the read is current and needs no other thread. */
export function knownAt(
  host: ReadHost,
  path: string,
  identities: readonly Identity[],
): { readonly value: ReadResult | undefined } | undefined {
  return host.isCurrent(path) ? host.state.latest(path, identities) : undefined
}

/** Rejects like `Session.find`. The caller must have found out `isCurrent` before, never after. */
export async function readAt(
  host: ReadHost,
  path: string,
  identities: readonly Identity[],
  isCurrent: boolean,
): Promise<ReplicaReading> {
  const znode = await host.state.answer({ type: 'find', path }, identities)
  // It is the peer that has answered the session's syncs.
  return { znode, isCurrent, appliedUpTo: Infinity }
}
