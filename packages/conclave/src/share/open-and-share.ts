/** The public `open` and `share`. They import their code when called, so that a client of a service never loads it. */
import type { OpenOptions, ReplicaOptions } from '../options/options.ts'
import type { Peer } from '../peer/api/peer.ts'
import type { SharedPeer } from '../peer/api/shared-peer.ts'

/**
 * Starts a peer of an ensemble in this process. Returns it when it has read its data and listens for the other
 * peers; `peer.ready()` then waits for a leader.
 *
 * If it rejects, nothing stays open:
 *
 * - `BAD_OPTION`: an option is invalid, or `ensemble` is `'standalone'` under `NODE_ENV=production`, without `id` or `backup`.
 * - `DIR_LOCKED`, `DIR_FOREIGN`, `DIR_FORMAT`, `STORAGE_FAILED`: the directory cannot be used.
 *   While another peer uses it, `open` tries again until `timeoutMs` is over, if that is given.
 * - `CONFIG_MISMATCH`: the ensemble was founded with other members than `ensemble` lists, or discovery finds the
 *   data of a standalone peer in the directory.
 * - `LISTEN_FAILED`: the address cannot be used.
 */
export async function open(options: OpenOptions | ReplicaOptions): Promise<Peer> {
  return await (await import('../open.ts')).open(options)
}

/**
 * Uses one peer in all processes of this machine that call it with the same `dir`. The first one opens the peer, as
 * `open` does. If its process ends, another one opens the peer, and the sessions of the others continue.
 *
 * Give the same options in each process. Resolves when the peer runs in any of them. Waits for that without a limit,
 * unless `timeoutMs` or `signal` is given; after 5 s, `onWait` says why. Rejects like `open`, but not because another
 * process uses the directory, unless that runs another service (`CONFIG_MISMATCH`).
 */
export async function share(options: OpenOptions | ReplicaOptions): Promise<SharedPeer> {
  return await (await import('./share.ts')).shareBy(options, undefined, 'share')
}
