/** Opens a peer on this thread's event loop, with a directory on disk, TCP links and the system's clock. */
import type { RequestListener } from 'node:http'
import {
  openTcpTransport,
  type Identity,
  type Transport,
  type TransportListener,
} from '@conclave/net'
import { openStore, pageCodec } from '@conclave/storage'
import { systemClock } from '@conclave/runtime'
import { storeChannel } from '../platform/diagnostics.ts'
import { systemEntropy } from '../platform/entropy.ts'
import { startProgramThread } from '../platform/program-thread.ts'
import type { GuestSessions } from './driver/guest-sessions.ts'
import type { PeerOptions } from '../options/options.ts'
import { linkLimitsOf } from '../options/raised-limits.ts'
import type { Peer } from './peer.ts'
import { watchHeap } from './heap-watch.ts'
import { openSocketFiles } from './socket-files.ts'
import { startPeer, type StartedPeer } from './start-peer.ts'
import { openZooKeeperPort } from './zookeeper-port.ts'

/** From this size on, reading a snapshot takes longer than starting a thread for it. */
const largeSnapshotBytes = 16 * 1024 * 1024

/**
 * Opens a peer, with its socket files and its port for ZooKeeper clients. `adminHandler` answers on
 * `admin.address`. `guests` are the sessions of another thread.
 */
export async function openHere(
  options: PeerOptions,
  adminHandler: (peer: Peer) => RequestListener,
  guests?: GuestSessions,
): Promise<StartedPeer> {
  const { dir, id } = options
  const started = await startPeer(options, {
    clock: systemClock,
    entropy: systemEntropy,
    openStore: (replicas, listener) =>
      openStore({
        dir,
        peerId: id,
        codec: pageCodec,
        ...replicas,
        listener,
        clock: systemClock,
        readerThreads: {
          start: () => startProgramThread('reader', id),
          fromBytes: largeSnapshotBytes,
          onMissing: (reason) => storeChannel.publish({ type: 'reader-thread-missing', reason }),
          onFilesUnused: (reason) =>
            storeChannel.publish({ type: 'snapshot-files-unused', reason }),
        },
      }),
    openTransport: (identity, listener) => openTransport(options, identity, listener),
    guests,
  })
  watchHeap(started, systemClock)
  try {
    const endpoint = await openZooKeeperPort(started, systemEntropy, options)
    await openSocketFiles(dir, started.driver.clients, endpoint, adminHandler(started.peer))
    return started
  } catch (error) {
    await started.peer.close({ timeoutMs: 1 }).catch(() => undefined)
    throw error
  }
}

async function openTransport(
  { network, timing, limits }: PeerOptions,
  identity: Identity,
  listener: TransportListener,
): Promise<Transport | null> {
  if (network === null) return null
  return openTcpTransport(
    {
      identity,
      listen: network.listen,
      peers: network.addresses,
      parsePage: (bytes) => pageCodec.parse(bytes),
      silentPeerMs: timing.silentPeerMs,
      limits: linkLimitsOf(limits),
      tls: network.tls,
      clock: systemClock,
      ...(network.secret === null ? {} : { secret: network.secret }),
    },
    listener,
  )
}
