/**
 * Compares reads and syncs with the committed log.
 * - C3: a read shows exactly one state.
 * - C4: a session never reads an older state than before.
 * - C6: a session reads its own writes.
 * - C7, C8: a sync or linearizable read includes everything that was answered before its call.
 * - C9: no read is older than a limit.
 * - C10: everything that is read was written before.
 *
 * A call's "place" is its position in the log, as a zxid. A read without a known zxid gets the earliest
 * matching place that is not older than anything its session has seen. This greedy choice is safe: a later
 * place would only constrain the session's next reads further.
 */
import {
  isWrite,
  returnOf,
  stepsOf,
  textOfData,
  anyDigits,
  withoutDigits,
  writtenPaths,
  describeCall,
  type CallEntry,
  type EntryStat,
} from '@conclave/sim'
import { statOf, type ModelZnode } from '../model/znode.ts'
import type { CommittedOrder, Problem } from './committed-order.ts'
import { HighestBefore, LowestAfter } from './floors.ts'

export interface ReadDependencies {
  readonly order: CommittedOrder
  /** The zxid of each write that has one. */
  readonly places: ReadonlyMap<CallEntry, number>
  /** The maximum age of a local read, in µs. */
  readonly maxStaleUs: number
}

/** Checks all reads and syncs. */
export function checkReads(calls: readonly CallEntry[], context: ReadDependencies): Problem[] {
  return new ReadCheck(calls, context).run()
}

/** A read must not be before `zxid`. Otherwise it violates `rule`. */
interface Bound {
  readonly rule: string
  readonly zxid: number
  readonly why: string
}

/** The zxids that a session has seen, by the time of the answers. */
interface Seen {
  readonly replies: HighestBefore
  readonly writes: HighestBefore
  readonly syncs: HighestBefore
}

class ReadCheck {
  readonly #order: CommittedOrder
  readonly #places: ReadonlyMap<CallEntry, number>
  readonly #maxStaleUs: number
  readonly #calls: readonly CallEntry[]
  readonly #problems: Problem[] = []
  /** Finds the lowest zxid of the writes that began after a given time. */
  readonly #nextCalled: LowestAfter
  /** For all sessions: the answered writes, and all answers. */
  readonly #writes = new HighestBefore()
  readonly #replies = new HighestBefore()
  readonly #seen = new Map<string, Seen>()
  readonly #written: ReadonlySet<string>

  constructor(calls: readonly CallEntry[], { order, places, maxStaleUs }: ReadDependencies) {
    this.#order = order
    this.#places = places
    this.#maxStaleUs = maxStaleUs
    this.#calls = calls
      .filter((call) => call.outcome === 'ok' || (call.outcome !== 'unknown' && places.has(call)))
      .sort((a, b) => returnOf(a) - returnOf(b) || a.id - b.id)
    this.#nextCalled = new LowestAfter(
      [...places].map(([call, zxid]) => ({ at: call.calledAt, zxid, call })),
    )
    this.#written = writtenValues(calls)
  }

  run(): Problem[] {
    for (const call of this.#calls) {
      const seen = this.#seenBy(call.session)
      const isRead = 'read' in call.operation
      if (isRead) this.#checkWritten(call)
      const zxid = isRead ? this.#checkRead(call, seen) : this.#checkWriteOrSync(call, seen)
      if (zxid === undefined) continue
      const mark = { at: returnOf(call), zxid, call }
      this.#replies.push(mark)
      seen.replies.push(mark)
      if (isWrite(call)) {
        this.#writes.push(mark)
        seen.writes.push(mark)
      }
      if (call.operation.type === 'sync') seen.syncs.push(mark)
    }
    return this.#problems
  }

  #seenBy(session: string): Seen {
    const known = this.#seen.get(session)
    if (known !== undefined) return known
    const seen = {
      replies: new HighestBefore(),
      writes: new HighestBefore(),
      syncs: new HighestBefore(),
    }
    this.#seen.set(session, seen)
    return seen
  }

  /** C10: checks that the value was written. */
  #checkWritten(call: CallEntry): void {
    const value = call.result?.value
    if (value === undefined || value === null || value === '') return
    if (!('path' in call.operation)) return
    const { path } = call.operation
    const isWritten = [path, withoutDigits(path)].some((one) =>
      this.#written.has(`${one} ${value}`),
    )
    if (!isWritten) this.#complain('C10', call, 'no call wrote this value there')
  }

  /**
   * Returns the place of a write or sync. A sync must include everything that was answered before
   * it.
   */
  #checkWriteOrSync(call: CallEntry, { replies }: Seen): number | undefined {
    if (call.operation.type !== 'sync') return this.#places.get(call)
    const floor = this.#writes.before(call.calledAt)
    const before = replies.before(returnOf(call))
    const { zxid } = call
    // The answer has no zxid, so use the lowest place that the sync must have reached.
    if (zxid === undefined) return Math.max(floor?.zxid ?? 0, before?.zxid ?? 0)
    if (floor !== undefined && zxid < floor.zxid) {
      const text = `it is at ${zxid}, but a write was answered before its call`
      this.#complain('C7', call, `${text}: ${describeCall(floor.call)}`)
    }
    if (before !== undefined && zxid < before.zxid) {
      this.#complain('C4', call, `it is at ${zxid}, but its session had seen ${before.zxid}`)
    }
    return zxid
  }

  /**
   * Checks a read and returns its place. If the answer has a zxid, compares the result with the state there. Otherwise
   * looks for a matching state between the read's lower bounds and the first write that began after it. If there is
   * none, reports whether the result matches no state, only a later one or only a stale one, and returns `undefined`.
   */
  #checkRead(call: CallEntry, seen: Seen): number | undefined {
    const bounds = this.#boundsOf(call, seen)
    const { zxid } = call
    if (zxid !== undefined) {
      this.#checkBounds(call, zxid, bounds)
      const differs = this.#difference(call, zxid)
      if (differs !== null) this.#complain('C3', call, `at ${zxid} ${differs}`)
      return zxid
    }
    const lowest = bounds.reduce((highest, bound) => Math.max(highest, bound.zxid), 0)
    const before = this.#nextCalled.after(returnOf(call))
    const found = this.#firstPlace(call, lowest, before)
    if (found !== undefined) return found
    const elsewhere = this.#firstPlace(call, 0, Infinity)
    if (elsewhere === undefined) this.#complain('C3', call, 'no committed state is like this')
    else if (elsewhere >= before) this.#complain('C10', call, 'only a later state is like this')
    else this.#checkBounds(call, this.#lastPlace(call, lowest) ?? elsewhere, bounds)
    return undefined
  }

  #boundsOf(call: CallEntry, seen: Seen): Bound[] {
    const { operation, calledAt } = call
    const bounds: Bound[] = []
    const add = (rule: string, mark: { zxid: number; call: CallEntry } | undefined): void => {
      if (mark !== undefined) bounds.push({ rule, zxid: mark.zxid, why: describeCall(mark.call) })
    }
    // The first rule that is violated is reported, so the strongest one comes first.
    if ('read' in operation && operation.read === 'linearizable') {
      add('C8', this.#replies.before(calledAt))
    }
    add('C6', seen.writes.before(calledAt))
    add('C7', seen.syncs.before(calledAt))
    add('C4', seen.replies.before(returnOf(call)))
    add('C9', this.#writes.before(calledAt - this.#maxStaleUs))
    return bounds
  }

  #checkBounds(call: CallEntry, zxid: number, bounds: readonly Bound[]): void {
    const broken = bounds.find((bound) => zxid < bound.zxid)
    if (broken === undefined) return
    this.#complain(
      broken.rule,
      call,
      `it shows ${zxid}, but must include ${broken.zxid}: ${broken.why}`,
    )
  }

  /**
   * Returns the first place from `lowest` on, and before `before`, at which the result is right.
   */
  #firstPlace(call: CallEntry, lowest: number, before: number): number | undefined {
    if (this.#difference(call, lowest) === null) return lowest
    for (const zxid of this.#changesOf(call, lowest)) {
      if (zxid >= before) return undefined
      if (this.#difference(call, zxid) === null) return zxid
    }
    return undefined
  }

  /** Returns the last place before `lowest` at which the result is right. */
  #lastPlace(call: CallEntry, lowest: number): number | undefined {
    return [...this.#changesOf(call, 0)]
      .filter((zxid) => zxid < lowest)
      .findLast((zxid) => this.#difference(call, zxid) === null)
  }

  /** Returns the zxids after `after` that changed what the call reads. */
  #changesOf({ operation }: CallEntry, after: number): Iterable<number> {
    return 'read' in operation ? this.#order.tree.changesOf(operation.path, after) : []
  }

  /** Returns how the result differs from the state at `zxid`, or `null` if it is right. */
  #difference(call: CallEntry, zxid: number): string | null {
    const { operation, result } = call
    if (!('read' in operation)) return null
    const { tree } = this.#order
    const known = tree.at(operation.path, zxid)
    if (known === null) return result ? 'there was no znode' : null
    if (result === null || result === undefined) return 'there was a znode'
    const { value, names, stat } = result
    if (value !== undefined && (value ?? '') !== (textOfData(known.data) ?? ''))
      return 'it was other data'
    if (names !== undefined) {
      const prefix = operation.path === '/' ? 1 : operation.path.length + 1
      const known = tree.childrenAt(operation.path, zxid).map((path) => path.slice(prefix))
      if (known.sort().join() !== [...names].sort().join())
        return `the children were ${known.join()}`
    }
    return statDifference(stat ?? {}, known)
  }

  #complain(rule: string, call: CallEntry, text: string): void {
    this.#problems.push({ rule, text: `${describeCall(call)}: ${text}` })
  }
}

function statDifference(stat: EntryStat, known: ModelZnode): string | null {
  for (const [name, value] of Object.entries(statOf(known))) {
    const shown = stat[name as keyof EntryStat]
    if (shown !== undefined && shown !== value) return `${name} was ${value}`
  }
  return null
}

/** Returns every value that may have been written, as `path value`. */
function writtenValues(calls: readonly CallEntry[]): Set<string> {
  const written = new Set<string>()
  for (const call of calls) {
    if (call.outcome === 'not-applied') continue
    const paths = writtenPaths(call)
    for (const [index, step] of stepsOf(call).entries()) {
      if (!('value' in step)) continue
      const path = paths[index] ?? `${step.path}${anyDigits}`
      written.add(`${path} ${step.value ?? ''}`)
    }
  }
  return written
}
