/**
 * Backpressure on pending client requests. Reading from a connection pauses when it reaches its own limit, or when all
 * connections together reach the global limit. A connection with nothing pending may always send one request, so other
 * clients cannot starve it.
 */
import type { EndpointLimits } from './endpoint-limits.ts'

const kib = 1024

/** Returns the weight of a request: 1, or 1 per KiB if it is longer. */
export function weightOf(frameBytes: number): number {
  return Math.max(1, Math.ceil(frameBytes / kib))
}

/** The weight of all open requests of all connections. */
export class Outstanding {
  readonly limits: EndpointLimits
  #weight = 0

  constructor(limits: EndpointLimits) {
    this.limits = limits
  }

  add(weight: number): void {
    this.#weight += weight
  }

  /** Returns true if a connection with open requests of this weight must not be read. */
  isOverLimit(own: number): boolean {
    const { maxOutstanding, maxAllOutstanding } = this.limits
    return own >= maxOutstanding || (own > 0 && this.#weight >= maxAllOutstanding)
  }

  /** Returns true if a connection that was stopped may be read again. */
  mayContinue(own: number): boolean {
    const { maxOutstanding, maxAllOutstanding } = this.limits
    return own === 0 || (own < maxOutstanding / 2 && this.#weight < maxAllOutstanding)
  }
}
