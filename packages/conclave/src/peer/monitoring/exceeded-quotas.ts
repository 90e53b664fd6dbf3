/** Tracks which soft quotas are exceeded in the applied state, for `status()` and diagnostics. */
import type { Quotas } from '@conclave/core/internal'
import { quotaChannel } from '../../platform/diagnostics.ts'

export class ExceededQuotas {
  #exceeded: ReadonlySet<string> = new Set()

  /** The paths with an exceeded quota, sorted. */
  get paths(): readonly string[] {
    return [...this.#exceeded].sort()
  }

  /**
   * Publishes a diagnostics event for each quota that has gone over its limit, or back under it, since the last call.
   */
  update(quotas: Quotas, id: number): void {
    const { exceeded } = quotas
    const before = this.#exceeded
    if (exceeded === before) return
    this.#exceeded = exceeded
    if (!quotaChannel.hasSubscribers) return
    for (const path of new Set([...before, ...exceeded])) {
      if (before.has(path) === exceeded.has(path)) continue
      const type = exceeded.has(path) ? 'exceeded' : 'kept'
      const { limits, usage } = quotas.get(path) ?? { limits: null, usage: null }
      quotaChannel.publish({ type, id, path, limits, usage })
    }
  }
}
