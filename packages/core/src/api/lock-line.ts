/**
 * A session's way to the lock table (locks/), and the words that it uses there. Operations and notices are flat JSON
 * lists: a code, its fields, and then the next code. A host passes them on as text.
 */

export type LockValue = number | string

/** Operations of one session. */
export interface LockBatch {
  /** That of the leader's last `list` notice, or one of `lockGenerations`. The leader ignores all other batches. */
  readonly generation: number
  /** Rises with each batch. */
  readonly number: number
  readonly ops: string
}

/** Notices for one session. */
export interface LockNotices {
  readonly generation: number
  /** The number of the last batch that a quorum has, which renews the session's lease on the table (L7); or 0. */
  readonly answered: number
  readonly notices: string
}

export const lockGenerations = {
  /** Asks the leader for a `list` notice. Also marks the notice `off`. */
  hello: 0,
  /** The batch has only `look` or `survey`, which the host answers from its own copy of the table. */
  local: 1,
} as const

export const lockOps = {
  /** id, path, flags: wants the lock. */
  enter: 0,
  /** id, path, flags, token: was granted the lock in an earlier generation. */
  claim: 1,
  /** id, token or 0: releases the lock, or stops waiting. */
  leave: 2,
  /** Every entry of the session has been named in this generation. */
  listed: 3,
  /** text: the name that others see for the entries that follow. */
  name: 4,
  /** id, path, count: asks for so many rows of one lock, or with 0 for its holders. */
  look: 5,
  /** id, path: asks for the rows of all locks at or below the path. */
  survey: 6,
  /** id, path, token: takes the lock from its holders up to that token. */
  revoke: 7,
} as const

export const lockNotices = {
  /** id, token */
  granted: 0,
  /** id, 1 if it only waits for the claims after a loss of the table */
  queued: 1,
  /** id: the lock now lasts as long as the session. */
  logged: 2,
  /** id */
  left: 3,
  /** id, a `LockLoss` */
  lost: 4,
  /** id, a `LockRefusal` */
  refused: 5,
  /** id, the JSON of `LockRow[]`; an empty text asks for the question again. */
  answer: 6,
  /** Begins a generation: name all entries. */
  list: 7,
  /** The session has no way to a table, so its locks are znodes. */
  off: 8,
} as const

export const offNotice: LockNotices = {
  generation: lockGenerations.hello,
  answered: 0,
  notices: JSON.stringify([lockNotices.off]),
}

export const lockFlags = {
  shared: 1,
  /** It does not wait for another owner. */
  try: 2,
  /** Its owner must release it. */
  handle: 4,
  granted: 8,
  /** In `enter`: it is an app's lock, so its folder may switch to the table. */
  switches: 16,
  /** In `claim`: the session was told that it is logged. */
  logged: 32,
  /** In `claim`: its `leave` was sent. */
  leaving: 64,
} as const

/** `missing`: the table does not have it. `fatal`: the same, and the session must end, because it may have late writes (L8). */
export type LockLoss = 'revoked' | 'missing' | 'fatal'

/** `znodes`: the locks of that folder are not in the table. */
export type LockRefusal =
  | 'taken'
  | 'znodes'
  | 'no-folder'
  | 'forbidden'
  | 'bad-path'
  | 'session-full'
  | 'table-full'

/** A holder or waiter. Only a survey has the path. */
export type LockRow = readonly [
  name: string,
  session: string,
  token: number,
  sinceMs: number,
  flags: number,
  path?: string,
]

export interface LockListener {
  /** Batches and notices may have been lost, because the session has a new connection. */
  onConnected(): void
  /** Called after the watch events of all writes that were committed before these notices. */
  onNotices(notices: LockNotices): void
}

/** The clocks of the session's lease. */
export interface LeaseClock {
  nowMs(): number
  wallMs(): number
  after(ms: number, callback: () => void): () => void
}

export interface LockLine {
  readonly clock: LeaseClock
  /** What the session's paths begin with in the ensemble; empty without a chroot. */
  readonly root: string
  /** For how long after an answered batch was sent the session may rely on locks that are not logged. */
  readonly leaseMs: number
  /** The number of the session's writes so far. */
  readonly writeCount: number
  /** Sets the one listener. Call it before `send`. */
  listen(listener: LockListener): void
  /** Sends a batch, or drops it without a connection. */
  send(batch: LockBatch): void
  /** Resolves once no write so far can take effect any more. Returns `undefined` if that is so already. */
  settleWrites(): Promise<unknown> | undefined
  /** Ends the session as expired. */
  expire(message: string): void
  /** Tells the test kit, whose time passes only while something waits, whether the session has entries. */
  setInUse?(isInUse: boolean): void
}
