/** The limits and times of the tunnel. */
const kib = 1024
const mib = 1024 * kib

/** The most bytes of a connection that its reader has not confirmed. It bounds the rows for a dead process, and the wait of a heartbeat. */
export const windowBytes = 256 * kib
/** A reader confirms bytes in steps of this size. */
export const creditBytes = windowBytes / 4
/** The most recipients of one statement. */
export const maxLetterCount = 16

/**
 * The windows bound the unread letters, but a long transaction keeps the dead ones, which must not fill the disk. A table that
 * grows is reported from the first size on, and stops direct messages from the second. All connections stop at the third.
 */
export const maxTableBytes = { quiet: 256 * mib, relay: 2048 * mib, all: 4096 * mib }
/** A table counts as growing for this long after it has grown. */
export const growingMs = 60_000

/** The longest pause between two reads of the mailbox. Without a bell, it is at most a quarter of the time since the last traffic. */
export const pollMs = { busyReplica: 20, idleReplica: 75, client: 200, dormant: 500, bell: 500 }
/** A replica is busy for this long after traffic on the data lane of a link. */
export const busyMs = 10_000
/** The pause after a failed statement: while connections wait for it, and otherwise. */
export const retryMs = { first: 100, later: 1_000 }
/** The connections end once statements have failed for this long. */
export const maxFailingMs = 3_000
/** Each connection sends a keepalive this often, and ends after so many intervals without a packet. Nothing else shows that a process has died. */
export const keepalive = { everyMs: 15_000, maxSilentCount: 2 }
/** A replica becomes dormant this long after its last connection. A probe is often followed by another, or by a link. */
export const lingerMs = 3_000
/** How long `close` waits for the last letters. */
export const farewellMs = 500
/** The least time between two equal warnings. */
export const repeatWarningMs = 60_000
