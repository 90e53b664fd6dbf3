/** What the tunnel needs from the database. conclave implements it with a table of PostgreSQL. */

/**
 * The mailbox of one process. Its calls never overlap, each has a time limit, and an error says what to do. Letters of
 * one sender arrive in order. A crash of the database can lose some, and a failed call may have sent its letters.
 *
 * With `isDormant`, a call borrows a connection that the process has anyway.
 */
export interface Mailbox {
  /** Sends one letter to each of the named mailboxes. */
  send(letters: ReadonlyMap<string, Buffer>, isDormant: boolean): Promise<void>
  /** Returns the letters that have arrived since the last successful call. */
  take(isDormant: boolean): Promise<readonly Buffer[]>
  /** True while each new letter is followed by a call of `onRing`. */
  readonly hasBell: boolean
  /** The space that all mailboxes have taken at the last measurement. It includes letters that are deleted but not freed. */
  readonly tableBytes: number
  /** Ends the call in flight. */
  close(): void
}

export type OpenMailbox = (name: string, onRing: () => void) => Mailbox

/** An error of a mailbox that lasts until an operator acts. It is reported even while the tunnel is dormant. */
export class MailboxDenied extends Error {}
