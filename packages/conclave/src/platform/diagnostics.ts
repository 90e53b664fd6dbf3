/**
 * Events that a peer publishes on `node:diagnostics_channel`. Without subscribers they cost almost nothing.
 * Messages are plain objects with a `type`; subscribers must not change them.
 *
 *   conclave:peer      opened, refused (a link), unreachable (another peer), closing, closed, failed;
 *                      client-refused: a ZooKeeper client's connection exceeded a limit, failed to authenticate, or is too old
 *   conclave:election  role: the peer's role, phase, leader or epoch has changed
 *   conclave:session   opened, ended
 *   conclave:quota     exceeded, kept: a subtree is over its soft limit, or within it again
 *   conclave:store     appended and synced (the log, by sequence number), checkpoint, purge-failed;
 *                      log-thread-missing: why libuv's pool writes the log, not a thread of its own;
 *                      reader-thread-missing: why the peer's own thread reads a large snapshot
 */
import { channel } from 'node:diagnostics_channel'

export const peerChannel = channel('conclave:peer')
export const electionChannel = channel('conclave:election')
export const sessionChannel = channel('conclave:session')
export const quotaChannel = channel('conclave:quota')
export const storeChannel = channel('conclave:store')

export const channelNames = ['peer', 'election', 'session', 'quota', 'store'].map(
  (name) => `conclave:${name}`,
)
