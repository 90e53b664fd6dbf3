/** Sets a watch of a client, within the limits on watches. */
import type { SessionId, WireWatchMode } from '@conclave/core/internal'
import type { EndpointHost } from './words/endpoint-host.ts'

/**
 * Sets a watch, which takes effect before the next change is applied. Returns false if the session or the
 * peer has too many. Setting a watch again needs no capacity.
 */
export function addWatch(
  host: EndpointHost,
  session: SessionId,
  path: string,
  mode: WireWatchMode,
): boolean {
  if (!host.watches.has(session, path, mode) && !host.hasWatchCapacity(session)) return false
  // Also if it is set already: a queued event may remove it before.
  host.submit({ type: 'wire-watch-added', session, path, mode })
  return true
}
