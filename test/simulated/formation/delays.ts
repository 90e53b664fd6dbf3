/**
 * How long the network of a `World` takes. Usually that is up to 3 ms for everything. A real link has two TCP connections,
 * and either can fall behind: a vote, a probe or the end of the link then overtakes a COMMIT that was sent long before.
 */
import type { Route } from '@conclave/net'
import { hash, Random } from '@conclave/sim'

/** A connection keeps its lag, or its lack of one, for this long. */
const spellMs = 2_000

export class Delays {
  /** The most that a connection falls behind. One of three connections lags at any time. */
  maxLagMs = 0
  /** What every data connection lags besides. */
  dataLagMs = 0
  readonly #seed: number
  readonly #random: Random

  constructor(seed: number) {
    this.#seed = seed
    this.#random = new Random(seed, 'delay-data')
  }

  /** Returns the time in ms until a task of the network runs. */
  draw(nowMs: number, route: Route | undefined): number {
    const usualMs =
      this.#random.integer(50, 3_000) / 1_000 + (route?.lane === 'data' ? this.dataLagMs : 0)
    if (route === undefined || this.maxLagMs === 0) return usualMs
    const connection = (route.from * 1_024 + route.to) * 2 + Number(route.lane === 'data')
    const drawn =
      hash(this.#seed, 'delay-liveness', connection, Math.floor(nowMs / spellMs)) %
      (3 * this.maxLagMs)
    return usualMs + (drawn < this.maxLagMs ? drawn : 0)
  }
}
