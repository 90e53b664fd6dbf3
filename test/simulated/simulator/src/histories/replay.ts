/**
 * Checks a history of client calls against the committed log. Every write must be accounted for, every read must match
 * the state at its position in the log, and these positions must respect real time and each session's order. No search
 * is needed, because zxids give the order.
 *
 * The log comes from the peers, or `logAsTold` reconstructs it from the clients' replies.
 */
import type { HistoryEntry } from '@conclave/sim'
import { CommittedOrder, type LoggedTxn, type Problem } from './committed-order.ts'
import { checkEvents } from './placed-events.ts'
import { checkReads } from './placed-reads.ts'
import { checkWriteOrder } from './placed-writes.ts'
import { accountForWrites } from './write-accounting.ts'

export interface ReplayOptions {
  /** The maximum age of a local read (C9), in µs. Default: no limit. */
  readonly maxStaleUs?: number | undefined
}

export interface ReplayReport {
  readonly problems: readonly Problem[]
  readonly txns: number
  /** The number of writes whose place in the log is certain. */
  readonly placed: number
}

/** Checks a history. `log` must contain everything that was committed during it. */
export function checkReplay(
  entries: readonly HistoryEntry[],
  log: readonly LoggedTxn[],
  { maxStaleUs = Infinity }: ReplayOptions = {},
): ReplayReport {
  const calls = entries.filter((entry) => entry.type === 'call')
  const order = new CommittedOrder(log)
  const { places, problems } = accountForWrites(calls, order)
  const found = [
    ...findDuplicateIds(calls),
    ...(order.problem === null ? [] : [order.problem]),
    ...problems,
    ...checkWriteOrder(places),
    // Reads and events cannot be checked if the log is impossible.
    ...(order.problem === null ? checkReads(calls, { order, places, maxStaleUs }) : []),
    ...(order.problem === null ? checkEvents(entries, places, order) : []),
  ]
  return { problems: found, txns: log.length, placed: places.size }
}

/** Finds calls of a session with the same id. The other results are then unreliable. */
function findDuplicateIds(
  calls: readonly { readonly session: string; readonly id: number }[],
): Problem[] {
  const known = new Set<string>()
  const problems: Problem[] = []
  for (const { session, id } of calls) {
    const name = `${session}#${id}`
    if (known.has(name)) problems.push({ rule: 'C1', text: `the history has two calls ${name}` })
    known.add(name)
  }
  return problems
}
