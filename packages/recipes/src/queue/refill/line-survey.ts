/** What a worker knows of the lines of a tail. If they are too many for one round, the rounds take turns, and more urgent lines are in each. */
import type { Session } from '@conclave/core'
import { isMoreUrgent } from '../format/lines.ts'
import type { QueueState } from '../queue-state.ts'
import type { OpenRecord } from '../tail/tail.ts'

const linesPerRead = 1_000
/** The table is asked again after this time even if the tail has not changed, because it may have lost commits. */
const goodForMs = 5_000

export class LineSurvey {
  /** The lines of this round, in their order. */
  lines: readonly string[] = []
  /** The number of all lines, up to `linesPerRead`. */
  count = 0
  readonly #state: QueueState
  /** The line after which the turn continues; empty at its start. */
  #after = ''
  /** The last line of this round, if further ones follow. */
  #end: string | undefined
  /** The leader's time at which the first delayed row is due. */
  #dueMs = Infinity
  #read: { readonly token: string; readonly after: string; readonly untilMs: number } | undefined

  constructor(state: QueueState) {
    this.#state = state
  }

  /** True if the table had no row. */
  get isEmpty(): boolean {
    return this.count === 0 && this.#dueMs === Infinity
  }

  /** The rows that are due at `nowMs` join their lines. */
  async update(
    session: Session,
    record: OpenRecord,
    nowMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { tail, clock } = this.#state
    const [{ id, token }, after, read] = [record.open, this.#after, this.#read]
    const isCurrent = read?.token === token && clock.localMs < read.untilMs
    if (isCurrent && read.after === after && nowMs < this.#dueMs) return
    this.#read = undefined
    if (!isCurrent) await tail.verify(session, record, signal)
    const linesAfter = (line: string): Promise<string[]> =>
      tail.ask(signal, (table, limit) => table.lines(id, line, linesPerRead, limit))
    this.#dueMs = await tail.ask(signal, (table, limit) => table.lineUp(id, nowMs, limit))
    const first = await linesAfter('')
    const isComplete = first.length < linesPerRead
    const next =
      after === '' || isComplete ? first.filter((line) => line > after) : await linesAfter(after)
    this.count = first.length
    this.lines = [...first.filter((line) => isMoreUrgent(line, next[0] ?? after)), ...next]
    this.#end = next.length === linesPerRead ? next.at(-1) : undefined
    this.#read = { token, after, untilMs: isCurrent ? read.untilMs : clock.localMs + goodForMs }
  }

  /** Ends a round. `lastServed` is set if the round has had no time or no room for the lines after it. */
  endRound(lastServed: string | undefined): void {
    if (lastServed === undefined) this.#after = this.#end ?? ''
    else if (lastServed > this.#after) this.#after = lastServed
  }
}
