/**
 * All limits of a transport, each with its reason. An error names the limit that was reached.
 *
 * A link between two peers has two connections (*lanes*): `liveness` for heartbeats, and `data` for the rest, such as
 * pages (batches of txns).
 */

export interface TransportLimits {
  /**
   * Maximum size of a frame on the liveness lane: the session heartbeats of 131,072 sessions, with some
   * reserve.
   */
  readonly maxLivenessBytes: number
  /** Maximum size of a frame of data messages. The largest request can have a frame of its own. */
  readonly maxControlBytes: number
  /** Maximum size of a page. Larger than a normal page, because an oversized txn is sent as a page of its own. */
  readonly maxPageBytes: number
  /** Maximum size of a snapshot chunk. This version sends chunks of about 256 KiB. */
  readonly maxSnapshotChunkBytes: number
  /**
   * Maximum number of bytes that wait to be written on each lane. Beyond it the link breaks: nothing is
   * dropped.
   */
  readonly maxDataQueueBytes: number
  readonly maxLivenessQueueBytes: number
  /**
   * Maximum number of unauthenticated connections. Beyond it, the oldest is closed. The same limit applies separately
   * to TLS handshakes in progress.
   */
  readonly maxUnauthenticated: number
  /** Maximum number of connections of processes that are no replica. Further ones are refused, and try another peer. */
  readonly maxClients: number
  /** The TCP connect timeout. A new attempt resends the SYN sooner than the kernel would. */
  readonly connectDeadlineMs: number
  /**
   * The timeout of each of these steps: the TLS handshake, our handshake, and the arrival of a link's second
   * connection.
   */
  readonly helloDeadlineMs: number
  /**
   * Time without a byte in the middle of a frame of data, after which the link breaks. A frame on the
   * liveness lane must arrive whole within this time, or within the silent-peer deadline if that is longer.
   */
  readonly frameStallMs: number
  /**
   * Time to deliver what was written to a link that is being closed, before its sockets are destroyed.
   */
  readonly farewellMs: number
  /** Delay between attempts to reach a peer. It doubles each time, with jitter. */
  readonly minBackoffMs: number
  readonly maxBackoffMs: number
  /** A link that lasted this long resets the delay, and is dialled again at once. */
  readonly stableLinkMs: number
}

const kib = 1024
const mib = 1024 * kib

export const defaultTransportLimits: TransportLimits = {
  maxLivenessBytes: 4 * mib,
  maxControlBytes: 16 * mib,
  maxPageBytes: 16 * mib,
  maxSnapshotChunkBytes: 4 * mib,
  maxDataQueueBytes: 64 * mib,
  maxLivenessQueueBytes: 4 * mib,
  maxUnauthenticated: 64,
  maxClients: 2_048,
  connectDeadlineMs: 2_000,
  helloDeadlineMs: 5_000,
  frameStallMs: 10_000,
  farewellMs: 1_000,
  minBackoffMs: 10,
  maxBackoffMs: 1_000,
  stableLinkMs: 1_000,
}

/**
 * `maxUnauthenticated` of a peer that serves clients. Hundreds of them arrive at once when another peer stops. With a
 * lower limit, their retries close each other's handshakes, and those of peers, before any has finished.
 */
export const maxUnauthenticatedWithClients = defaultTransportLimits.maxClients
/** Maximum size of a handshake frame, which is all that a stranger can make us store. */
export const maxHandshakeBytes = kib
/** Maximum size of an announcement, whose configuration may have 255 members with long names. */
export const maxAnnouncementBytes = 256 * kib
/** Maximum size of the frame that says why a link is closed. */
export const maxFarewellBytes = kib
/**
 * Maximum number of elements in a decoded frame, and in one list of it. This bounds the memory that a small frame can
 * expand to.
 */
export const maxFrameElements = 524_288
export const maxListLength = 131_072
