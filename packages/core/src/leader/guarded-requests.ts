/**
 * Lets the lock table see each request before it becomes a txn. A write that a lock guards logs that lock first (L7). A
 * request that the table cannot judge yet is *parked*, and the later requests of its session behind it (L5, L8).
 */
import type { SessionId } from '../ids.ts'
import type { ForwardedRequest, Operation } from '../state/request.ts'
import type { Txn } from '../state/txn.ts'
import type { OwnWrite } from './own-writes.ts'

/** A write must come before the request. */
export type GuardVerdict = 'ready' | 'wait' | OwnWrite

/** The lock table, as the request processor knows it. */
export interface Guards {
  inspect(operations: readonly Operation[]): GuardVerdict
  isInTableFolder(path: string): boolean
  hasMissedDoubt(session: SessionId): boolean
  onApplied(txns: readonly Txn[]): void
}

export class GuardedRequests<Work extends { readonly forwarded: ForwardedRequest }> {
  guards: Guards | undefined
  readonly #parked = new Map<SessionId, Work[]>()
  /** The request for which a write was made. It is not inspected twice, in case its lock cannot be logged. */
  #served: Work | undefined

  /** Parks the request, unless it is `ready` or needs a write first. `expire`: end its session instead, which drops the parked ones. */
  admit(work: Work): 'ready' | 'parked' | 'expire' | OwnWrite {
    if (this.guards === undefined || work === this.#served) return 'ready'
    const { session, request } = work.forwarded
    const parked = this.#parked.size === 0 ? undefined : this.#parked.get(session)
    const hasMissed = this.guards.hasMissedDoubt(session)
    if (hasMissed && request.type === 'close-session') return parked ? 'expire' : 'ready'
    let verdict: GuardVerdict = parked !== undefined || hasMissed ? 'wait' : 'ready'
    if (verdict === 'ready' && request.type === 'transaction')
      verdict = this.guards.inspect(request.operations)
    if (verdict === 'ready') return verdict
    if (verdict !== 'wait') {
      this.#served = work
      return verdict
    }
    if (parked === undefined) this.#parked.set(session, [work])
    else parked.push(work)
    return 'parked'
  }

  /** Removes and returns the parked requests: those of one session, or all. */
  takeParked(session?: SessionId): Work[] {
    if (this.#parked.size === 0) return []
    const sessions = session === undefined ? [...this.#parked.keys()] : [session]
    return sessions.flatMap((one) => {
      const parked = this.#parked.get(one) ?? []
      this.#parked.delete(one)
      return parked
    })
  }
}
