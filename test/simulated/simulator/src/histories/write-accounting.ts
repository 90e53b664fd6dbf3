/**
 * C1: matches each write of a client history with its txn in the committed log. An acknowledged write has exactly one
 * txn, a write that definitely failed has none, and a write with an unknown outcome has at most one. Conversely, every
 * txn of a session must come from a call.
 *
 * A write is matched by the zxid in its reply, or else by its content and the order of the session's calls.
 */
import type { TreeTxn, Txn } from '@conclave/core/internal'
import {
  isWrite,
  textOfData,
  anyDigits,
  withoutDigits,
  callsBySession,
  describeCall,
  type CallEntry,
  type CallResult,
  type WriteStep,
} from '@conclave/sim'
import {
  sessionText,
  type CommittedOrder,
  type LoggedTxn,
  type Problem,
} from './committed-order.ts'

export interface Accounts {
  /** The zxid of each write for which only one txn is possible. */
  readonly places: ReadonlyMap<CallEntry, number>
  readonly problems: readonly Problem[]
}

/** Finds the txn of every write, and all violations. */
export function accountForWrites(calls: readonly CallEntry[], order: CommittedOrder): Accounts {
  const places = new Map<CallEntry, number>()
  const problems: Problem[] = []
  const ownTxns = new Map<string, LoggedTxn[]>()
  const expired = new Set<string>()
  for (const logged of order.txns) {
    const { session, requestId } = logged.txn
    if (session === 0 || requestId === 0) {
      if (logged.txn.type === 'close-session') expired.add(sessionText(logged.txn.closed))
      continue
    }
    const name = sessionText(session)
    const own = ownTxns.get(name)
    if (own === undefined) ownTxns.set(name, [logged])
    else own.push(logged)
  }
  for (const [session, own] of callsBySession(calls.filter(isWrite))) {
    const account = new Account(session, expired.has(session), places)
    for (const call of own) account.matchByZxid(call, order)
    account.matchByContent(own, ownTxns.get(session) ?? [])
    problems.push(...account.problems)
  }
  return { places, problems }
}

/** Returns the zxid of a write from its answer, if the answer contains it. */
export function toldZxid({ outcome, zxid, operation, result }: CallEntry): number | undefined {
  if (zxid !== undefined || outcome !== 'ok') return zxid
  if (operation.type === 'set') return result?.stat?.mzxid
  return operation.type === 'create' ? result?.stat?.czxid : undefined
}

/** The writes of one session. */
class Account {
  readonly problems: Problem[] = []
  readonly #session: string
  /** True if the leader has ended the session, with a txn that has no call. */
  readonly #isExpired: boolean
  readonly #places: Map<CallEntry, number>
  readonly #callByZxid = new Map<number, CallEntry>()

  constructor(session: string, isExpired: boolean, places: Map<CallEntry, number>) {
    this.#session = session
    this.#isExpired = isExpired
    this.#places = places
  }

  /** Assigns the txn of a write whose answer has a zxid. */
  matchByZxid(call: CallEntry, order: CommittedOrder): void {
    const zxid = toldZxid(call)
    if (zxid === undefined || call.outcome === 'unknown') return
    const logged = order.at(zxid)
    const other = this.#callByZxid.get(zxid)
    if (logged === undefined) this.#reportCall(call, 'its zxid is not in the log')
    else if (other !== undefined) this.#reportCall(call, `call ${other.id} has the same zxid`)
    else if (sessionText(logged.txn.session) !== this.#session) {
      this.#reportCall(call, 'the txn at its zxid is of another session')
    } else {
      const difference = differenceOf(call, logged.txn)
      if (difference !== null) this.#reportCall(call, difference)
    }
    this.#callByZxid.set(zxid, call)
    this.#places.set(call, zxid)
  }

  /** Assigns the txns of the other writes, by their content. */
  matchByContent(own: readonly CallEntry[], txns: readonly LoggedTxn[]): void {
    const groups = new Map<string, { readonly calls: CallEntry[]; readonly txns: LoggedTxn[] }>()
    for (const call of own) {
      const key = keyOfCall(call)
      const group = groups.get(key) ?? { calls: [], txns: [] }
      groups.set(key, group)
      group.calls.push(call)
    }
    for (const logged of txns) {
      if (this.#callByZxid.has(logged.zxid) || logged.txn.type === 'refuse') continue
      const group = groups.get(keyOfTxn(logged.txn))
      if (group !== undefined) group.txns.push(logged)
      else this.#reportTxn(logged, 'no call requested it')
    }
    for (const group of groups.values()) this.#matchGroup(group.calls, group.txns)
  }

  /**
   * Assigns txns, in order, to calls that all have the same content. For example, 2 successful calls and 1 with an
   * unknown outcome need 2 or 3 txns. With 3, each call gets its txn. With 2, none is assigned. Any other count is a
   * violation.
   */
  #matchGroup(calls: readonly CallEntry[], txns: readonly LoggedTxn[]): void {
    const open = calls.filter((call) => !this.#places.has(call))
    const answered = open.filter((call) => call.outcome === 'ok')
    const unknown = open.filter((call) => call.outcome === 'unknown')
    const failed = open.filter((call) => call.outcome === 'not-applied')
    for (const call of answered.slice(txns.length)) {
      // The close of a session succeeds if the session has expired before.
      const isDone = call.operation.type === 'close-session' && this.#isExpired
      if (!isDone) this.#reportCall(call, 'it has no txn')
    }
    for (const [index, logged] of txns.slice(answered.length + unknown.length).entries()) {
      const call = failed[index]
      if (call !== undefined)
        this.#reportCall(call, `it was not applied, but has the txn ${logged.zxid}`)
      else this.#reportTxn(logged, 'there are more such txns than calls')
    }
    // With fewer txns than calls, there is no way to tell which calls were committed.
    const hasTxnForEach = txns.length >= answered.length + unknown.length
    const settled = hasTxnForEach ? [...answered, ...unknown].sort((a, b) => a.id - b.id) : answered
    if (!hasTxnForEach && unknown.length > 0) return
    for (const [index, call] of settled.entries()) {
      const logged = txns[index]
      if (logged !== undefined) this.#places.set(call, logged.zxid)
    }
  }

  #reportCall(call: CallEntry, text: string): void {
    this.problems.push({ rule: 'C1', text: `${describeCall(call)}: ${text}` })
  }

  #reportTxn({ zxid, txn }: LoggedTxn, text: string): void {
    const what = `the ${txn.type} of session ${this.#session} at ${zxid}`
    this.problems.push({ rule: 'C1', text: `${what}: ${text}` })
  }
}

/**
 * Returns the changes of a txn that its client requested, without missing parents that it also
 * created, and descendants that it also deleted.
 */
function requestedChanges(txn: Txn): readonly TreeTxn[] {
  switch (txn.type) {
    case 'create':
    case 'set':
    case 'delete':
    case 'check':
      return [txn]
    case 'create-with-parents':
    case 'delete-subtree':
      return txn.txns.slice(-1)
    case 'transaction':
      return txn.txns
    default:
      return []
  }
}

/** Returns how the txn differs from the call and its answer, or `null`. */
function differenceOf(call: CallEntry, txn: Txn): string | null {
  if (call.outcome === 'not-applied') {
    if (txn.type !== 'refuse') return `it was refused, but the log has a ${txn.type}`
    return txn.code === call.error
      ? null
      : `it was refused with ${call.error ?? 'no code'}, but the log has ${txn.code}`
  }
  if (keyOfTxn(txn) !== keyOfCall(call)) return `the log has another txn, a ${txn.type}`
  const results = call.operation.type === 'transaction' ? call.result?.results : [call.result ?? {}]
  for (const [index, one] of requestedChanges(txn).entries()) {
    const difference = resultDifference(results?.[index], one)
    if (difference !== null) return difference
  }
  return null
}

function resultDifference(result: CallResult | undefined, txn: TreeTxn): string | null {
  if (result?.path !== undefined && result.path !== txn.path) {
    return `its answer has the path ${result.path}, but the log has ${txn.path}`
  }
  const answeredVersion = result?.stat?.version
  if (txn.type !== 'set' || answeredVersion === undefined || answeredVersion === txn.version)
    return null
  return `its answer has version ${answeredVersion}, but the log has ${txn.version}`
}

/** Returns the content of a write, without the digits of sequential names. */
function keyOfCall({ operation, session }: CallEntry): string {
  switch (operation.type) {
    case 'transaction':
      return operation.operations.map((step) => keyOfStep(step)).join('; ')
    case 'create':
    case 'set':
    case 'delete':
      return keyOfStep(operation)
    default:
      return `end ${session}`
  }
}

function keyOfStep(step: WriteStep): string {
  switch (step.type) {
    case 'create': {
      const path = step.sequential === true ? `${step.path}${anyDigits}` : withoutDigits(step.path)
      return `create ${path} ${step.value ?? ''}`
    }
    case 'set':
      return `set ${step.path} ${step.value ?? ''}`
    default:
      return `${step.type} ${step.path}`
  }
}

/** Returns the content of a txn, in the same format as `keyOfCall`. */
function keyOfTxn(txn: Txn): string {
  if (txn.type === 'close-session') return `end ${sessionText(txn.closed)}`
  return requestedChanges(txn).map(keyOfTreeTxn).join('; ')
}

function keyOfTreeTxn(txn: TreeTxn): string {
  switch (txn.type) {
    case 'create':
      return `create ${withoutDigits(txn.path)} ${textOfData(txn.data) ?? ''}`
    case 'set':
      return `set ${txn.path} ${textOfData(txn.data) ?? ''}`
    default:
      return `${txn.type} ${txn.path}`
  }
}
