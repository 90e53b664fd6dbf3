/** The `Owner` interface: the abort signal, fencing token and ownership proof that a callback receives. */
import type { Call } from '@conclave/core'
import { isOwner } from '@conclave/runtime'

/**
 * A znode with a version that only this owner has. Once another process is the owner, the znode has another version or
 * is gone.
 */
export interface OwnershipProof {
  /** The path of the znode. */
  readonly path: string
  /** The version that the znode has for this owner only. */
  readonly version: number
}

/** The ownership of a lock, a leadership, a partition or a run of a job. At most one process has it at a time. */
export interface Owner {
  /**
   * Aborts when the ownership ends, or is no longer certain. That happens before another process can become the owner,
   * so stop the work then.
   */
  readonly signal: AbortSignal
  /**
   * The fencing token: each owner has a higher one than all owners before it. Send it along with writes to
   * other systems, and let them refuse a lower one than the highest that they have seen.
   */
  readonly token: bigint
  /** For `txn().guard(owner)`, which makes a write fail once the ownership is over. */
  readonly proof: OwnershipProof
}

/** Returns `options.signal` if the options of a call are an `Owner`, a copy of one, or `HeldLocks`. */
export function ownerSignalOf(options: Call | undefined): AbortSignal | undefined {
  return options !== undefined && isOwner(options) ? options.signal : undefined
}

/**
 * Returns a getter of an owner's class as the descriptor of an own, enumerable field. A copy such as
 * `{ ...held, timeoutMs }` has only those, and must still be an owner.
 */
export function enumerableGetter(prototype: Owner, key: keyof Owner): PropertyDescriptor {
  return { ...Object.getOwnPropertyDescriptor(prototype, key), enumerable: true }
}
