/** The limits of the endpoint, a peer's server for ZooKeeper clients, with the reason for each. */

export interface EndpointLimits {
  /** Maximum length of a request: ZooKeeper's jute.maxbuffer. A longer one closes its connection. */
  readonly maxFrameBytes: number
  /**
   * Maximum number of connections from one IP address, as ZooKeeper's maxClientCnxns; 0 for no limit. Does not apply to
   * clients on the local socket.
   */
  readonly maxAddressConnections: number
  /** Maximum number of connections in total. */
  readonly maxConnections: number
  /** Maximum number of new connections per second; 0 for no limit. */
  readonly maxConnectionsPerSecond: number
  /**
   * Maximum number of unanswered requests per connection. A long request counts once per KiB. At the
   * limit, the connection is not read.
   */
  readonly maxOutstanding: number
  /**
   * The same for all connections together, as ZooKeeper's globalOutstandingLimit. At the limit, each
   * connection may have one request. ZooKeeper's default of 1,000 is too low: it would already throttle ten clients
   * with a hundred requests each.
   */
  readonly maxAllOutstanding: number
  /**
   * Time slice for one connection's reads, after which it yields the event loop. Some reads are slow, such as counting
   * all descendants, and a peer that is blocked for a second is considered failed.
   */
  readonly maxTurnMs: number
  /** Size of a connection's output buffer at which reading pauses. */
  readonly highWaterBytes: number
  /**
   * The budget for the output of all connections: see output-budget.ts. Watch events cannot wait at their source, so a
   * connection is closed if they make its own output exceed this size. A `multiRead` with a longer answer is refused.
   */
  readonly maxUnwrittenBytes: number
  /** The output that a connection may have even if the budget is used up, so that small replies are still batched. */
  readonly guaranteedOutputBytes: number
  /** Maximum number of new sessions whose clients must still authenticate. Further such clients wait. */
  readonly maxUnauthenticatedSessions: number
  /** The same for the clients from one IP address. */
  readonly maxAddressUnauthenticatedSessions: number
  /** How long an unauthenticated session still counts toward these limits after its connection has closed. */
  readonly authFailureDelayMs: number
  /** Time for the handshake, including SASL where it is required. */
  readonly handshakeMs: number
  /** Time for a client to close its side after the last bytes. Without a session, also the time to write them. */
  readonly lingerMs: number
}

const kib = 1024
const mib = 1024 * kib

export const defaultEndpointLimits: EndpointLimits = {
  maxFrameBytes: 0xfffff,
  maxAddressConnections: 60,
  maxConnections: 10_000,
  maxConnectionsPerSecond: 0,
  maxOutstanding: 4_096,
  maxAllOutstanding: 16_384,
  maxTurnMs: 10,
  highWaterBytes: mib,
  maxUnwrittenBytes: 32 * mib,
  guaranteedOutputBytes: 64 * kib,
  maxUnauthenticatedSessions: 512,
  maxAddressUnauthenticatedSessions: 16,
  authFailureDelayMs: 1_000,
  handshakeMs: 10_000,
  lingerMs: 1_000,
}
