/** The change that turns rows of the outbox into jobs. outbox/mover.ts explains the *move record* that it sets. */
import type { CoordinationError } from '@conclave/core'
import type { CheckedJob } from '../arguments.ts'
import { textOf } from '../format/stored-json.ts'
import { deferred, type Change } from './change.ts'
import { addJobs } from './changes.ts'

/** The jobs of some rows, and the move record that was read before the rows. */
export interface Move {
  readonly path: string
  readonly recorded: string
  readonly rows: readonly { readonly token: string; readonly job: CheckedJob }[]
}

export interface Moved {
  /** How many of the first rows are jobs now. */
  readonly count: number
  /** Why the queue has not taken the next one. */
  readonly refusal?: CoordinationError | undefined
}

/** Returns the tokens in the text of a move record. */
export function tokensIn(recorded: string): string[] {
  return recorded === '' ? [] : recorded.split(' ')
}

/** Does nothing if the record has changed, because the rows may be among those that another mover has taken. */
export function moveRows({ path, recorded, rows }: Move): Change<Moved> {
  const adding = addJobs(rows.map(({ job }) => job))
  return {
    reads: { ...adding.reads, records: [path] },
    bytes: adding.bytes,
    jobCount: rows.length,
    isOptional: true,
    apply(draft, context) {
      const stored = context.recordAt(path)
      // Tokens never repeat, unlike the versions of a znode after a restore.
      const isUnchanged = (stored === undefined ? '' : textOf(stored.data)) === recorded
      if (!isUnchanged || draft.records.has(path)) return { count: 0 }
      const admitted = adding.apply(draft, context)
      if (admitted === deferred) return deferred
      const tokens = rows.slice(0, admitted.placed.length).map(({ token }) => token)
      if (tokens.length > 0) draft.setRecord(path, tokens.join(' '), stored?.stat.version)
      return { count: tokens.length, refusal: admitted.refusal }
    },
  }
}
