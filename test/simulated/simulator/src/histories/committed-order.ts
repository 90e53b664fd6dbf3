/**
 * The committed log, for the replay of a history: the txns with their zxids, and the state after
 * each of them. The states come from the simulator's model, which shares no code with the core.
 */
import type { Txn, Zxid } from '@conclave/core/internal'
import { StateModel } from '../model/state-model.ts'
import type { TreeModel } from '../model/tree-model.ts'
import type { ModelChange } from '../model/znode.ts'
import { Violation } from '../kernel/violation.ts'

export interface LoggedTxn {
  readonly zxid: Zxid
  readonly txn: Txn
}

/** A violated invariant with its name in docs/internals/PROTOCOL.md, and a description. */
export interface Problem {
  readonly rule: string
  readonly text: string
}

/** Formats the id of a session as in histories: 16 hexadecimal digits. */
export function sessionText(session: number): string {
  return session.toString(16).padStart(16, '0')
}

export class CommittedOrder {
  readonly txns: readonly LoggedTxn[]
  /** The reason why the log cannot be replayed completely, or `null`. */
  readonly problem: Problem | null
  readonly #model = new StateModel()
  readonly #byZxid = new Map<number, LoggedTxn>()
  readonly #changes = new Map<number, readonly ModelChange[]>()

  constructor(log: readonly LoggedTxn[]) {
    this.txns = log
    this.problem = this.#replay(log)
  }

  get tree(): TreeModel {
    return this.#model.tree
  }

  at(zxid: number): LoggedTxn | undefined {
    return this.#byZxid.get(zxid)
  }

  /** Returns the changes of the txn at this zxid, in order. */
  changesAt(zxid: number): readonly ModelChange[] {
    return this.#changes.get(zxid) ?? []
  }

  /** Returns the changes after `after` and before `before`, in order. */
  changesBetween(after: number, before: number): readonly ModelChange[] {
    return this.txns
      .slice(this.#countUpTo(after), this.#countUpTo(before - 1))
      .flatMap(({ zxid }) => this.changesAt(zxid))
  }

  /** Returns the number of txns up to and including `zxid`. */
  #countUpTo(zxid: number): number {
    let low = 0
    let high = this.txns.length
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.txns[middle]?.zxid ?? 0) <= zxid) low = middle + 1
      else high = middle
    }
    return low
  }

  #replay(log: readonly LoggedTxn[]): Problem | null {
    let last = 0
    for (const logged of log) {
      const { zxid, txn } = logged
      if (zxid <= last) return { rule: 'Z5', text: `the log has ${zxid} after ${last}` }
      last = zxid
      this.#byZxid.set(zxid, logged)
      try {
        this.#changes.set(zxid, this.#model.apply(txn, zxid))
      } catch (error) {
        if (!(error instanceof Violation)) throw error
        return { rule: error.invariant, text: error.detail }
      }
    }
    return null
  }
}
