/** The limits and times of the relay for direct channels. */
const kib = 1024
const mib = 1024 * kib

/** The largest frame: a message of 16 MiB, the longest key, and their headers. */
export const maxFrameBytes = 16 * mib + 65 * kib
/** A connection skips messages while more than this waits to be written. So two of the largest fit into one burst. */
export const maxQueuedBytes = maxFrameBytes
/** All clients of a relay share this limit too, because each of them may hold different messages. */
export const maxSharedBytes = 64 * mib
/** A client with less than this waiting is not held to the shared limit, so slow clients cost it nothing. */
export const reservedBytes = 256 * kib
/** Answers are never skipped. A connection that lets this much wait is closed. */
export const maxUnreadBytes = 4 * maxFrameBytes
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
/** How long each step of an orderly close may take. */
export const farewellMs = 2_000
/** The delay between attempts to connect. It doubles each time. */
export const backoffMs = { first: 25, max: 1_000 }
