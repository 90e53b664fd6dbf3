/**
 * The znodes of an app's outbox. They exist from the first use of `tx` on.
 *
 *     outbox             the origin of the database, as the sweeper has last seen it
 *     outbox/sweeper     ephemeral: the process that looks for rows each second (sweeper-election.ts)
 *     outbox/moved/7     a move record: the tokens of the rows of the last move (mover.ts)
 */
import { childPath } from '@conclave/core/internal'

export class OutboxLayout {
  readonly root: string
  readonly sweeper: string
  readonly records: string

  constructor(appPath: string) {
    this.root = childPath(appPath, 'outbox')
    this.sweeper = `${this.root}/sweeper`
    this.records = `${this.root}/moved`
  }

  record(index: number): string {
    return `${this.records}/${index}`
  }
}
