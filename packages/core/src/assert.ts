/**
 * Assertions, also active in production. A broken invariant is a bug of ours, and must stop the peer
 * before the corruption spreads. Input from peers and clients is never asserted, but refused with
 * an error.
 */

/** A rule of docs/internals/PROTOCOL.md is broken. The driver stops the peer and emits `failed`. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError'
}

/** Throws an `InvariantError` with the rule's text, unless the rule holds. */
export function assert(holds: boolean, rule: string): asserts holds {
  if (!holds) throw new InvariantError(rule)
}

/** For the default case of a complete `switch`. */
export function unreachable(value: never): never {
  throw new InvariantError(`unreachable: ${JSON.stringify(value)}`)
}
