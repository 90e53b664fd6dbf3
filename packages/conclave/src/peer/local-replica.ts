/** The replica of this process, as the local reads of web sessions use it. */
import type { Peer } from './api/peer.ts'
import type { InspectedPeer, ZnodeInfo } from './monitoring/inspection.ts'

export interface LocalReplica {
  /** Returns the peer while it runs in this process. That of `share()` can move to another one. */
  hostedPeer(): Peer | undefined
  /** Reads a znode without a session or a quorum, wherever the peer runs. Absent if the peer answers no queries. */
  readonly readZnode: ((path: string) => Promise<ZnodeInfo>) | undefined
}

/**
 * `peer` is `app.peer`: whatever `join` has got, or the application has attached. It can come from another copy of the
 * package, so its members identify it, and not its class.
 */
export function localReplicaOf(peer: unknown): LocalReplica {
  const given = Object(peer) as Partial<Peer & InspectedPeer & { readonly hostedPeer: Peer }>
  return {
    hostedPeer: () => ('role' in given ? (given as Peer) : given.hostedPeer),
    readZnode:
      given.inspect && ((path) => (given as InspectedPeer).inspect({ about: 'znode', path })),
  }
}
