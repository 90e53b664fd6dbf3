/**
 * Orders a session's local reads, for the linearizability check. A local read is served by the session's own peer and
 * can be stale, but never shows an older state than the session has already seen.
 */
import { returnOf, tellsOfTree, type CallEntry } from './entry.ts'

/** Returns the calls of each session, in order. */
export function callsBySession(calls: readonly CallEntry[]): Map<string, CallEntry[]> {
  const sessions = new Map<string, CallEntry[]>()
  for (const call of calls) {
    const own = sessions.get(call.session)
    if (own === undefined) sessions.set(call.session, [call])
    else own.push(call)
  }
  for (const own of sessions.values()) own.sort((a, b) => a.id - b.id)
  return sessions
}

export function isLocalRead({ operation }: CallEntry): boolean {
  return 'read' in operation && operation.read === 'local'
}

/**
 * Calls `visit` for each successful local read among one session's calls, in order. `earlier` has the calls that were
 * answered before the read and not yet passed to `visit`. For the sequence write A, read B, write C, read D, the visits
 * are (B, [A]) and (D, [B, C]).
 */
export function walkLocalReads(
  own: readonly CallEntry[],
  visit: (read: CallEntry, earlier: readonly CallEntry[]) => void,
): void {
  // Only answers that reveal the tree's state matter. Sort them by the time of the answer.
  const answered = own.filter(tellsOfTree).sort((a, b) => returnOf(a) - returnOf(b) || a.id - b.id)
  let next = 0
  for (const read of own) {
    if (!isLocalRead(read) || read.outcome !== 'ok') continue
    const earlier: CallEntry[] = []
    for (;;) {
      const call = answered[next]
      if (call === undefined || call.id >= read.id || returnOf(call) > read.calledAt) break
      earlier.push(call)
      next += 1
    }
    visit(read, earlier)
  }
}

/**
 * Returns, for each local read, a lower bound for the time of the state that it shows: when the session began its
 * latest answered call other than a local read.
 */
export function earliestOfLocalReads(calls: readonly CallEntry[]): Map<CallEntry, number> {
  const earliest = new Map<CallEntry, number>()
  for (const own of callsBySession(calls).values()) {
    let since = -Infinity
    walkLocalReads(own, (read, earlier) => {
      for (const call of earlier) {
        // A local read may be stale, so its call time does not raise the bound.
        if (!isLocalRead(call)) since = Math.max(since, call.calledAt)
      }
      earliest.set(read, since)
    })
  }
  return earliest
}
