/**
 * The `Transport` interface: links to the other peers of the ensemble. A link has two FIFO lanes, one for liveness
 * messages such as pings, and one for data. A link breaks instead of losing, repeating or reordering messages.
 * `tcp-transport.ts` uses sockets, `memory-transport.ts` works within one process; `test/suite.ts` tests both.
 */
import type {
  Announcement,
  Configuration,
  DirectoryId,
  EnsembleId,
  MemberAddress,
  Message,
  PeerId,
  ProbeResult,
} from '@conclave/core/internal'
import type { RefusalCode } from './refusal.ts'
import type { RelayNetwork, Stream } from './stream.ts'

/**
 * Receives the events of a transport. It is never called inside a call to the transport, or after
 * `close`.
 */
export interface TransportListener {
  /** A link is ready for messages. For each peer, `onLinkUp` and `onLinkDown` alternate. */
  onLinkUp(peer: PeerId, remote: RemotePeer): void
  onLinkDown(peer: PeerId, reason: string): void
  /**
   * All messages of one read, in the order of their lane. A long message of type `requests` may arrive as several
   * messages.
   */
  onMessages(from: PeerId, messages: readonly Message[]): void
  /** A link was refused, by us or by the other side. The same refusal is reported once a minute. */
  onRefused(refusal: LinkRefusal): void
  /** A peer has probed this one. */
  onAnnounced?(announcement: Announcement): void
  /** The relay of another peer has connected, for direct channels. `peer` is 0 for a process that is no replica. */
  onRelayStream?(peer: PeerId, stream: Stream): void
}

/** The identity of the other side when the link was made, proved with the secret. */
export interface RemotePeer {
  readonly address: string
  readonly protocolVersion: number
  /** 0 if the peer was not part of an ensemble yet. */
  readonly ensembleId: EnsembleId
  /** 0 if the peer knew no configuration. */
  readonly configurationVersion: number
  /** Only for a peer with discovery. */
  readonly directoryId?: DirectoryId | undefined
  /** True if the link passes through the database. */
  readonly isIndirect?: boolean
}

/** Why a connection did not become a link. For diagnostics, and for the error of `ready()`. */
export interface LinkRefusal {
  readonly code: RefusalCode
  /** The side that refused. */
  readonly by: 'us' | 'them'
  /** The id that is listed or that was claimed; 0 for a stranger. */
  readonly peer: PeerId
  readonly address: string
  /** The problem, the address and the fix. */
  readonly reason: string
}

/** The identity of a peer in a handshake. It changes when the peer learns its ensemble. */
export interface Identity {
  /** 0 while a peer with discovery is not a member. It has no links then. */
  readonly id: PeerId
  /** 0 matches any. */
  readonly ensembleId: EnsembleId
  readonly configuration: Configuration | null
  /** Only for a peer with discovery. */
  readonly directoryId?: DirectoryId | undefined
}

/** The address of a peer. */
export interface PeerAddress {
  readonly id: PeerId
  readonly host: string
  readonly port: number
}

/** Implements `Transport.roster`. The listed peers can include those of an earlier configuration. */
export function rosterOf(
  { id, configuration }: Identity,
  listed: readonly PeerAddress[],
): ReturnType<RelayNetwork['roster']> {
  const isMember = (peer: PeerId): boolean =>
    configuration?.members.some((one) => one.id === peer && one.hasLeft !== true) ?? true
  const peers = new Set(listed.map((one) => one.id))
  return { id, peers: [...peers].filter((peer) => peer !== id && isMember(peer)) }
}

export interface Transport extends RelayNetwork {
  /** The port that it listens on: the requested one, or the free one that was chosen for port 0. */
  readonly port: number
  /**
   * Sends messages in order, on the link that the listener last saw come up. Drops them if there is none.
   * Breaks the link if its queue would exceed its limit.
   */
  send(to: PeerId, messages: readonly Message[]): void
  /**
   * Delivers sent messages, then breaks the link. `onLinkDown` follows, and the peer is dialled again.
   */
  disconnect(peer: PeerId, reason: string): void
  /**
   * Changes the identity for later handshakes. Breaks links to peers of another ensemble, and all links if the id
   * changes.
   */
  setIdentity(identity: Identity): void
  /**
   * Changes the addresses of the other peers. A peer that is listed with several addresses is dialled at
   * one after the other, in this order, until a link is made. A peer that is no longer listed is not
   * dialled. Its link stays, and it may connect again, like any unlisted peer that knows the secret.
   */
  setPeers(peers: readonly PeerAddress[]): void
  /** Exchanges announcements with the peer at an address, which may be this one. Only with discovery. Never rejects. */
  probe(address: MemberAddress): Promise<ProbeResult>
  /** Delivers sent messages, then frees sockets and timers. Idempotent. */
  close(): Promise<void>
}
