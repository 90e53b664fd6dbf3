/** Batches `Counter.add`: all pending additions to a counter are summed into one exactly-once write. */
import { CoordinationError, type Session } from '@conclave/core'
import { show } from '@conclave/core/internal'
import { isEnding } from '../support/error-codes.ts'
import { Admission } from '../support/calls/admission.ts'
import type { Sessions } from '../support/calls/sessions.ts'
import { WriteQueue, type Lane } from '../support/writes/write-queue.ts'
import { ExactWriter, WriterName, type TextChange } from './exact-writer.ts'

/** A queue whose calls each add an integer, and resolve with the new count. */
export type Additions = WriteQueue<number, number>

/** The count after an addition, or why it is refused. */
type Sum = number | CoordinationError

/** Returns the queue for all counters of these sessions. */
export function additionsIn(sessions: Sessions): Additions {
  const { clock, entropy } = sessions
  // Reuse one writer id, because a counter remembers only its last 64 writers.
  const name = new WriterName(entropy)
  return new WriteQueue(sessions, {
    name: 'additions to counters',
    limitsOnlyOutages: true,
    admission: new Admission('counters with additions'),
    writerOf(path) {
      const writer = new ExactWriter(path, clock, entropy, name)
      return { write: (...batch) => addAll(writer, ...batch) }
    },
  })
}

async function addAll(
  writer: ExactWriter,
  lane: Lane<number, number>,
  session: Session,
  signal: AbortSignal,
): Promise<void> {
  let taken = [...lane.waiting]
  let sums: readonly Sum[] = []
  const change: TextChange = {
    // Each retry also includes the additions that have arrived meanwhile.
    apply(text) {
      taken = [...lane.waiting]
      sums = sumsOf(
        countOf(text, lane.path),
        taken.map(({ item }) => item),
        lane.path,
      )
      const count = sums.findLast((sum) => typeof sum === 'number')
      if (count === undefined)
        throw (sums[0] as CoordinationError | undefined) ?? new Error('no addition waits')
      lane.onSending(
        taken.map(({ call }) => call),
        finish,
      )
      return String(count)
    },
  }
  // Writes the change, and settles the calls. When called again in a new session, it first resolves the last write's
  // outcome.
  async function finish(present: Session): Promise<void> {
    try {
      // The sum in doubt has an addition that was cancelled, perhaps because its owner's session has ended.
      if (taken.some(({ call }) => call.isSettled)) await writer.withdraw(present, change, '0')
      await writer.write(present, change, signal)
    } catch (error) {
      if (isEnding(error) || present.alive.aborted) throw error
      for (const { call } of taken) call.reject(error)
    }
    for (const [at, sum] of sums.entries()) {
      if (typeof sum === 'number') taken[at]?.call.resolve(sum)
      else taken[at]?.call.reject(sum)
    }
  }
  await writer.inTurn(signal, () => finish(session))
}

/** Parses the text of a counter's znode. Throws `BAD_ARGUMENT` if it is not an integer. */
export function countOf(text: string | undefined, path: string): number {
  if (text === undefined) return 0
  const count = Number(text)
  if (text.trim() !== '' && Number.isSafeInteger(count)) return count
  const message = `counter ${path} has the text ${show(text)}: set the znode to an integer`
  throw new CoordinationError('BAD_ARGUMENT', message, { path })
}

function sumsOf(count: number, additions: readonly number[], path: string): Sum[] {
  return additions.map((by) =>
    Number.isSafeInteger(count + by) ? (count += by) : tooLarge(count + by, path),
  )
}

function tooLarge(sum: number, path: string): CoordinationError {
  const message = `counter ${path} would be ${String(sum)}: it can only count between ±(2^53 - 1)`
  return new CoordinationError('LIMIT_EXCEEDED', message, { path })
}
