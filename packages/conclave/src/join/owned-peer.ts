/** Peers that an app owns and closes at its shutdown: those that `join` opens, or that a framework adapter is given. */
import { localMsOf, serveStoppingClients, systemClock, type OwnedPeer } from '@conclave/recipes'
import {
  defaultGraceMs,
  isRecord,
  planPeerClose,
  machineClock,
  voterWorkMs,
} from '@conclave/runtime'
import type { SourceOptions } from '../client/client-options.ts'
import type { OpenOptions, ReplicaOptions } from '../options/options.ts'
import { hostOf } from '../peer/host.ts'
import { CloseBudget } from '../peer/close-budget.ts'
import type { Peer } from '../peer/api/peer.ts'
import type { SharedPeer } from '../peer/api/shared-peer.ts'

/** Returns true if the source of `join` is the options of `share()`, or of a client. */
export function isPeerOptions(source: unknown): source is SourceOptions {
  if (!isRecord(source) || 'session' in source) return false
  // Both have defaults. But a promise of a peer, or a pool, must not pass for empty options.
  const kind = (source.constructor as { readonly name: string } | undefined)?.name
  return 'dir' in source || 'ensemble' in source || kind === 'Object'
}

/** Opens a shared peer. Imports lazily, so that clients never load LevelDB. For `due`, see `shareBy`. */
export async function sharePeer(
  options: OpenOptions | ReplicaOptions,
  due?: Promise<void>,
): Promise<{ readonly peer: SharedPeer; readonly owned: OwnedPeer }> {
  const [{ shareBy }, { resolveOptions }] = await Promise.all([
    import('../share/share.ts'),
    import('../options/options.ts'),
  ])
  const hasDiscovery = resolveOptions(options).discovery !== null
  const peer = await shareBy(options, due, 'join')
  return { peer, owned: ownedPeer(peer, hasDiscovery ? voterWorkMs : undefined) }
}

/** Returns a function that gives the directory of a shared peer while this process runs it. */
export function hostedDirOf(peer: SharedPeer | undefined): () => string | undefined {
  const host = hostOf(peer)
  return () => (host?.hostedPeer === undefined ? undefined : String(host.identity))
}

/**
 * Wraps a peer for the app's shutdown. `workMs` is how long the shutdown waits for callbacks before it closes the peer.
 */
export function ownedPeer(peer: Peer | SharedPeer, workMs: OwnedPeer['workMs']): OwnedPeer {
  const close: OwnedPeer['close'] = ({ signal, timeoutMs }) =>
    peer.close(new CloseBudget({ signal, ...planPeerClose(timeoutMs) }, machineClock))
  const announceStop = (): void => hostOf(peer)?.announceStop()
  return { workMs, close, announceStop, ephemerals: () => ephemeralsOn(peer) }
}

/** Lets a peer without an app serve its stopping clients after a stop signal, for the default grace period. Never rejects. */
export async function awaitStoppingClients(peer: Peer): Promise<void> {
  const startMs = localMsOf(systemClock)
  const period = { startMs, untilMs: startMs + defaultGraceMs() }
  await serveStoppingClients(systemClock, () => ephemeralsOn(peer), period).catch(() => undefined)
}

/** Returns none if another process runs the peer. */
async function ephemeralsOn(peer: Peer | SharedPeer): Promise<string[]> {
  const host = hostOf(peer)
  if (host?.hostedPeer === undefined) return []
  const sessions = await host.inspect({ about: 'sessions' })
  return sessions.flatMap((one) => (one.host === peer.id ? one.ephemerals : []))
}
