/** The change that turns rows of the outbox into jobs. outbox/mover.ts explains the *move record* that it sets. */
import type { CoordinationError, ReadResult, Session } from '@conclave/core'
import { findEach } from '../../support/calls/find-each.ts'
import type { CheckedJob } from '../arguments.ts'
import { textOf } from '../format/stored-json.ts'
import { addJobs, deferred, type Change } from './changes.ts'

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

/** Move records by their paths. A missing one is `undefined`. */
export type Records = ReadonlyMap<string, ReadResult | undefined>

/** Reads the move records that these calls need. */
export async function readRecords(
  session: Session,
  calls: readonly { readonly item: Change }[],
): Promise<Records> {
  const paths = calls.flatMap(({ item }) => item.record ?? [])
  const found = await findEach(session, paths, { read: 'linearizable' })
  return new Map(paths.map((path, at) => [path, found[at]]))
}

/** Returns the tokens in the text of a move record. */
export function tokensIn(recorded: string): string[] {
  return recorded === '' ? [] : recorded.split(' ')
}

/** Does nothing if the record has changed, because the rows may be among those that another mover has taken. */
export function moveRows({ path, recorded, rows }: Move): Change<Moved> {
  const adding = addJobs(rows.map(({ job }) => job))
  return {
    ...adding,
    record: path,
    isOptional: true,
    apply(draft, context) {
      const stored = context.recordAt(path)
      // Tokens never repeat, unlike the versions of a znode after a restore.
      const isUnchanged = (stored === undefined ? '' : textOf(stored.data)) === recorded
      if (!isUnchanged || draft.records.has(path)) return { count: 0 }
      // A row is never the repeat of an add that has rejected.
      const admitted = adding.apply(draft, { ...context, repeated: () => undefined })
      if (admitted === deferred) return deferred
      const tokens = rows.slice(0, admitted.placed.length).map(({ token }) => token)
      if (tokens.length > 0) draft.setRecord(path, tokens.join(' '), stored?.stat.version)
      return { count: tokens.length, refusal: admitted.refusal }
    },
  }
}
