/** The limits and times of the relay for direct channels. */
const kib = 1024
const mib = 1024 * kib

/** The largest frame: a message of 16 MiB, the longest key, and their headers. */
export const maxFrameBytes = 16 * mib + 65 * kib
/** The memory for the frames of all connections of a relay, in both directions. */
export const maxRelayBytes = 48 * mib
/** A large frame is not read if it would leave less than this for small ones. */
export const headroomBytes = 8 * mib
/** The part of the budget for frames that are being read. */
export const maxIncomingBytes = maxRelayBytes / 2
/** A connection skips its waiting messages if they exceed this, not counting the largest. */
export const maxBacklogBytes = maxFrameBytes
/** The most that a stream is given at once. A frame up to this size never waits for room, and counts only once it is read. */
export const windowBytes = 512 * kib
/** The memory that a piece takes in a queue, besides its bytes. */
export const pieceOverheadBytes = 512
/** The publishers whose last number a client remembers. The one that it has known longest gives way. */
export const maxPublishers = 16_384

/** Both ends of a connection send a ping at this interval. */
export const pingMs = 1_000
/** A relay counts as gone after this many intervals without a byte. */
export const relaySilentPings = 4
/** The same for a client, whose event loop the application may block. */
export const clientSilentPings = 30
/** How long clients wait for the first connection to another replica. */
export const patienceMs = 3_000
/** How long a large frame waits for receivers to make room, before they have to give way. */
export const drainMs = 1_000
/** How long each step of an orderly close may take. */
export const farewellMs = 2_000
/** The delay between attempts to connect. It doubles each time. */
export const backoffMs = { first: 25, max: 1_000 }
