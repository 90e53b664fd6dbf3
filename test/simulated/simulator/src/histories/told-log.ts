/**
 * Reconstructs the committed log from the replies that clients received, for tests that cannot read the peers' log.
 * Each write is placed at the zxid in its reply.
 *
 * This needs a reply with a zxid for every change. If a change may be missing (a write without a reply, or a session
 * whose end no client saw), the result is a reason instead of a log, because an incomplete log would make correct
 * histories look wrong.
 */
import type {
  ErrorCode,
  Operation,
  SessionId,
  Txn,
  TreeRequest,
  Zxid,
} from '@conclave/core/internal'
import {
  isWrite,
  stepsOf,
  describeCall,
  type CallEntry,
  type HistoryEntry,
  type Value,
  type WriteStep,
} from '@conclave/sim'
import { superuser } from '../model/access.ts'
import { decide } from '../model/decide.ts'
import { StateModel } from '../model/state-model.ts'
import { sessionText, type LoggedTxn } from './committed-order.ts'
import { toldZxid } from './write-accounting.ts'

export type ToldLog =
  | { readonly log: readonly LoggedTxn[] }
  /** The reason why there is no log. */
  | { readonly log: null; readonly reason: string }

/** Returns the log, or the reason why it may be incomplete. */
export function logAsTold(entries: readonly HistoryEntry[]): ToldLog {
  const placed: { readonly call: CallEntry; readonly zxid: number }[] = []
  for (const call of entries) {
    if (call.type !== 'call' || !isWrite(call)) continue
    const zxid = toldZxid(call)
    if (call.outcome === 'not-applied' && zxid === undefined) continue
    if (call.outcome === 'unknown' || zxid === undefined) {
      return { log: null, reason: `no client knows the zxid of ${describeCall(call)}` }
    }
    const reapable = stepsOf(call).find((step) => step.type === 'create' && step.reapable === true)
    if (reapable !== undefined && call.outcome === 'ok') {
      return { log: null, reason: `no client knows when the ensemble deletes ${reapable.path}` }
    }
    placed.push({ call, zxid })
  }
  placed.sort((a, b) => a.zxid - b.zxid)
  const draft = new LogDraft(new Set(placed.map(({ call }) => parseInt(call.session, 16))))
  for (const { call, zxid } of placed) {
    const reason = draft.add(call, zxid)
    if (reason !== null) return { log: null, reason }
  }
  const left = draft.ephemerals[0]
  if (left !== undefined)
    return { log: null, reason: `no client knows when the session of ${left} ended` }
  return { log: draft.txns }
}

class LogDraft {
  readonly txns: LoggedTxn[] = []
  readonly #model = new StateModel()

  /** The sessions that are not open yet, in descending order of id. */
  readonly #sessions: number[]

  constructor(sessions: ReadonlySet<number>) {
    this.#sessions = [...sessions].sort((a, b) => b - a)
  }

  /** The paths of ephemerals that still exist. */
  get ephemerals(): readonly string[] {
    return [...this.#model.tree.znodes()].filter((one) => one.owner !== 0).map((one) => one.path)
  }

  /** Adds a write at its zxid. Returns the reason if it is impossible there, or `null`. */
  add(call: CallEntry, zxid: number): string | null {
    this.#openSessions(zxid)
    const session = parseInt(call.session, 16) as SessionId
    if (sessionText(session) !== call.session || !this.#model.isLive(session)) {
      return `session ${call.session} was not open at ${zxid}`
    }
    const head = { timeMs: 0, session, requestId: call.id + 1 }
    const { tree } = this.#model
    if (call.outcome === 'not-applied') {
      const code = call.error as ErrorCode
      this.#append(zxid, { ...head, type: 'refuse', code, path: '', operation: 0, limit: null })
      return null
    }
    // Histories do not record authentication, so bypass the ACL checks.
    const outcome = decide(requestOf(call), { session, identities: [superuser] }, tree)
    if (outcome.type === 'refuse') {
      return `at its zxid, this would be refused (${outcome.code}): ${describeCall(call)}`
    }
    this.#append(zxid, { ...head, ...outcome })
    return null
  }

  /** Opens the sessions before this zxid. The id of a session is the zxid of its txn. */
  #openSessions(before: number): void {
    const head = { timeMs: 0, session: 0 as SessionId, requestId: 0 }
    const password = new Uint8Array()
    for (;;) {
      const session = this.#sessions.at(-1)
      if (session === undefined || !(session < before)) return
      this.#sessions.pop()
      this.#append(session, { ...head, type: 'create-session', timeoutMs: 0, password, host: 1 })
    }
  }

  #append(zxid: number, txn: Txn): void {
    const place = zxid as Zxid
    this.#model.apply(txn, place)
    this.txns.push({ zxid: place, txn })
  }
}

/** Returns the request of a call, in the format of the core. */
function requestOf({ operation }: CallEntry): TreeRequest {
  switch (operation.type) {
    case 'create':
      return { ...operationOf(operation), parents: operation.parents === true } as TreeRequest
    case 'delete':
      return { ...operationOf(operation), recursive: operation.recursive === true } as TreeRequest
    case 'set':
      return operationOf(operation) as TreeRequest
    case 'transaction':
      return { type: 'transaction', operations: operation.operations.map(operationOf) }
    default:
      return { type: 'close-session' }
  }
}

function operationOf(step: WriteStep): Operation {
  const { path } = step
  if (step.type === 'create') {
    const mode = step.ephemeral === true ? 'ephemeral' : 'persistent'
    const sequential = step.sequential === true
    return { type: 'create', path, data: bytesOf(step.value), mode, sequential, acl: null }
  }
  const version = step.version ?? -1
  return step.type === 'set'
    ? { type: 'set', path, data: bytesOf(step.value), version }
    : { type: step.type, path, version }
}

function bytesOf(value: Value): Uint8Array | null {
  return value === null ? null : Uint8Array.from(value, (letter) => letter.charCodeAt(0))
}
