/**
 * D3: the result of a create or set has the znode's stat after that txn: versions, zxids, times,
 * counts and lengths. The path in the result of a create belongs to the znode that this txn
 * created, even if the request was sent several times (R4).
 */
import { formatZxid, type WriteResult, type Zxid } from '@conclave/core/internal'
import type { Call, SessionHistory } from '../../observed/history.ts'
import { parentPathOf } from '../../model/paths.ts'
import type { Invariant, Observed, ObservedPeer } from '../../observed/observation.ts'
import { demand } from '../../kernel/violation.ts'
import { statDifferences } from './stat-of-model.ts'

export class ResultStat implements Invariant {
  readonly id = 'D3'
  readonly #observed: Observed

  constructor(observed: Observed) {
    this.#observed = observed
  }

  onAnswer(_peer: ObservedPeer, _session: SessionHistory, { request, answer }: Call): void {
    if (answer?.type !== 'reply' || request === null) return
    const { result, zxid } = answer
    if (result.type !== 'transaction') {
      if (request.type === 'create' || request.type === 'set') this.#check(request, result, zxid)
      return
    }
    const operations = request.type === 'transaction' ? request.operations : []
    const changes = this.#observed.changesAt(zxid)
    demand(
      operations.length === result.results.length,
      this.id,
      () => `${operations.length} operations have ${result.results.length} results`,
    )
    for (const [index, operation] of operations.entries()) {
      const returned = result.results[index]
      if (returned?.type !== 'create' && returned?.type !== 'set') continue
      const path = returned.type === 'create' ? returned.path : operation.path
      // A result is from the moment of its operation. Skip it if the same txn changes the znode
      // again.
      const touched = changes.filter((one) => one.path === path || parentPathOf(one.path) === path)
      if (touched.length === 1) this.#check(operation, returned, zxid)
    }
  }

  #check(asked: { readonly path: string }, result: WriteResult, zxid: Zxid): void {
    if (result.type !== 'create' && result.type !== 'set') return
    const path = result.type === 'create' ? result.path : asked.path
    const known = this.#observed.model.tree.at(path, zxid)
    const madeHere = result.type === 'create' ? known?.czxid : known?.mzxid
    const differences =
      known === null || madeHere !== zxid
        ? 'the stat of another change'
        : statDifferences(result.stat, known)
    demand(
      differences === '',
      this.id,
      () => `the ${result.type} of ${path} at ${formatZxid(zxid)} returns ${differences}`,
    )
  }
}
