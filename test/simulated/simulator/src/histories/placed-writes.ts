/**
 * Checks the order of writes in the committed log. C2: if write A returned before write B was called, A precedes B. C5:
 * a session's writes are logged and answered in call order.
 */
import { returnOf, callsBySession, describeCall, type CallEntry } from '@conclave/sim'
import type { Problem } from './committed-order.ts'
import { HighestBefore } from './floors.ts'

/** Checks all writes whose zxid is known. `places` maps each such call to its zxid. */
export function checkWriteOrder(places: ReadonlyMap<CallEntry, number>): Problem[] {
  return [...checkRealTime(places), ...checkSessions(places)]
}

function checkRealTime(places: ReadonlyMap<CallEntry, number>): Problem[] {
  const answered = new HighestBefore()
  const byReturn = [...places].sort(([a], [b]) => returnOf(a) - returnOf(b))
  for (const [call, zxid] of byReturn) answered.push({ at: returnOf(call), zxid, call })
  const problems: Problem[] = []
  for (const [call, zxid] of places) {
    const floor = answered.before(call.calledAt)
    if (floor === undefined || zxid > floor.zxid) continue
    const text = `it is at ${zxid}, but ${floor.zxid} was answered before its call`
    problems.push({
      rule: 'C2',
      text: `${describeCall(call)}: ${text}: ${describeCall(floor.call)}`,
    })
  }
  return problems
}

function checkSessions(places: ReadonlyMap<CallEntry, number>): Problem[] {
  const problems: Problem[] = []
  for (const own of callsBySession([...places.keys()]).values()) {
    let last: CallEntry | undefined
    let lastAnswered: CallEntry | undefined
    for (const call of own) {
      if (last !== undefined && (places.get(call) ?? 0) <= (places.get(last) ?? 0)) {
        const text = `it is at ${places.get(call) ?? 0}, not after ${describeCall(last)}`
        problems.push({ rule: 'C5', text: `${describeCall(call)}: ${text}` })
      }
      last = call
      if (returnOf(call) === Infinity) continue
      if (lastAnswered !== undefined && returnOf(call) < returnOf(lastAnswered)) {
        const text = `it is answered before ${describeCall(lastAnswered)}`
        problems.push({ rule: 'C5', text: `${describeCall(call)}: ${text}` })
      }
      lastAnswered = call
    }
  }
  return problems
}
