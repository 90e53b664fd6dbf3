/**
 * Records the calls and reads of a simulation run as its clients saw them, and checks that they are linearizable (C11).
 * This file converts them to `CallEntry`, the input of `checkBlackBox`. That checker splits the znodes into independent
 * groups, and searches each group for an order of calls that explains all results.
 *
 * Several answers and reads can happen at the same virtual time. Each gets a slightly later timestamp than the previous
 * one, so that the checker sees their order.
 */
import type { Operation, WriteRequest, WriteResult } from '@conclave/core/internal'
import {
  checkBlackBox,
  textOfData,
  type BlackBoxReport,
  type CallEntry,
  type CallResult,
  type HistoryOperation,
  type WriteStep,
  type Microseconds,
} from '@conclave/sim'
import { sessionText } from '../histories/committed-order.ts'
import type { Answer, Call, CallHistory, SessionHistory } from '../observed/history.ts'
import type { Reading } from '../observed/observation.ts'
import { demand } from '../kernel/violation.ts'

/** The work limit of the linearizability search, for each group of znodes. It amounts to a few milliseconds. */
const maxSteps = 20_000
/** The gap between the timestamps of two events that happen at the same virtual time. */
const tieBreakUs = 1e-3

export class RecordedHistory {
  readonly #answeredAt = new Map<Call, number>()
  readonly #reads: CallEntry[] = []
  #lastTimestamp = 0

  noteAnswer(call: Call, now: Microseconds): void {
    this.#answeredAt.set(call, this.#nextTimestamp(now))
  }

  noteRead(session: SessionHistory, { path, zxid, found }: Reading, now: Microseconds): void {
    const at = this.#nextTimestamp(now)
    const result = found && {
      value: textOfData(found.data),
      stat: { version: found.stat.version },
    }
    this.#reads.push({
      type: 'call',
      session: sessionText(session.id),
      // Reads have no call id, but the checker orders a session's entries by id. A fraction sorts the read between two
      // calls: 7.000001 comes after call 7 and before call 8.
      id: session.lastCall + 1e-6 * (this.#reads.length + 1),
      operation: { type: 'get', path, read: 'local' },
      calledAt: at,
      returnedAt: at,
      outcome: 'ok',
      result,
      zxid,
    })
  }

  /** Returns all calls, by session, and then all reads. */
  entries({ sessions }: CallHistory): CallEntry[] {
    const calls = [...sessions.values()]
      .flatMap(({ calls }) => calls)
      // Changes of members and ACLs do not affect what this history reads.
      .filter(({ request }) => request?.type !== 'reconfigure' && request?.type !== 'set-acl')
    return [...calls.map((call) => this.#entryOf(call)), ...this.#reads]
  }

  /** Checks that the history is linearizable, and throws a `Violation` if it is not (C11). */
  judge(history: CallHistory): BlackBoxReport {
    const report = checkBlackBox(this.entries(history), { maxSteps })
    demand(report.verdict !== 'violation', 'C11', () => report.problems.join('\n'))
    return report
  }

  #nextTimestamp(now: Microseconds): number {
    this.#lastTimestamp = Math.max(now, this.#lastTimestamp + tieBreakUs)
    return this.#lastTimestamp
  }

  #entryOf(call: Call): CallEntry {
    const { id, session, request, calledAt, answer } = call
    return {
      type: 'call',
      session: sessionText(session),
      id,
      operation: operationOf(request),
      calledAt,
      returnedAt: this.#answeredAt.get(call) ?? null,
      ...outcomeOf(answer),
    }
  }
}

function outcomeOf(
  answer: Answer | null,
): Pick<CallEntry, 'outcome' | 'error' | 'result' | 'zxid'> {
  switch (answer?.type) {
    case 'reply':
      return { outcome: 'ok', result: resultOf(answer.result), zxid: answer.zxid }
    case 'synced':
      return { outcome: 'ok', result: null, zxid: answer.zxid }
    case 'refused':
      return { outcome: 'not-applied', error: answer.refusal.code, zxid: answer.zxid }
    case 'failed':
      return { outcome: answer.outcome, error: answer.code }
    default:
      return { outcome: 'unknown' }
  }
}

/** Converts a request; `null` is a sync. `entries` has already filtered out `reconfigure` and `set-acl`, and no workload sends a batch. */
function operationOf(request: WriteRequest | null): HistoryOperation {
  switch (request?.type) {
    case undefined:
    case 'reconfigure':
    case 'set-acl':
    case 'batch':
      return { type: 'sync' }
    case 'create':
      return { ...createOf(request), parents: request.parents }
    case 'set':
      return setOf(request)
    case 'delete':
      return { ...deleteOf(request), recursive: request.recursive }
    case 'transaction':
      return { type: 'transaction', operations: request.operations.map(stepOf) }
    case 'close-session':
      return { type: 'close-session' }
  }
}

function stepOf(operation: Operation): WriteStep {
  switch (operation.type) {
    case 'create':
      return createOf(operation)
    case 'set':
      return setOf(operation)
    case 'delete':
      return deleteOf(operation)
    case 'check':
      return { ...deleteOf(operation), type: 'check' }
  }
}

type Request<K extends Operation['type']> = Omit<Extract<Operation, { type: K }>, 'type'>
type Step<K extends WriteStep['type']> = Extract<WriteStep, { type: K }>

function createOf({ path, data, mode, sequential }: Request<'create'>): Step<'create'> {
  return {
    type: 'create',
    path,
    value: textOfData(data),
    ephemeral: mode === 'ephemeral',
    reapable: mode === 'container' || typeof mode === 'object',
    sequential,
  }
}

function setOf({ path, data, version }: Request<'set'>): Step<'set'> {
  return { type: 'set', path, value: textOfData(data), version: expected(version) }
}

function deleteOf({ path, version }: Request<'delete'>): Step<'delete'> {
  return { type: 'delete', path, version: expected(version) }
}

/** Returns the expected version, or `undefined` for -1, which accepts every version. */
function expected(version: number): number | undefined {
  return version === -1 ? undefined : version
}

function resultOf(result: WriteResult): CallResult {
  switch (result.type) {
    case 'create':
      return { path: result.path, stat: { version: result.stat.version } }
    case 'set':
      return { stat: { version: result.stat.version } }
    case 'transaction':
      return { results: result.results.map(resultOf) }
    default:
      return {}
  }
}
