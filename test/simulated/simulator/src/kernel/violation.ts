/** The error that all checks of the simulator throw when an invariant is broken. */

export class Violation extends Error {
  override readonly name = 'Violation'
  /** The invariant's name in docs/internals/PROTOCOL.md, such as Z1, D2 or C7. */
  readonly invariant: string
  /** The message without that name. */
  readonly detail: string

  constructor(invariant: string, detail: string, cause?: unknown) {
    super(`${invariant}: ${detail}`, cause === undefined ? undefined : { cause })
    this.invariant = invariant
    this.detail = detail
  }
}

/** Throws a `Violation` of `invariant` unless `holds` is true. Calls `detail` only in that case. */
export function demand(holds: boolean, invariant: string, detail: () => string): asserts holds {
  if (!holds) throw new Violation(invariant, detail())
}
