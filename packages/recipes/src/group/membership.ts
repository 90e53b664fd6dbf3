/**
 * One member's registration in a group: an ephemeral znode. Its name is a random id that is never used again, so a
 * create whose reply was lost is repeated safely, and a member that is gone stays gone.
 */
import { CoordinationError } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { link } from '../support/abort-signals.ts'
import { codeOf } from '../support/error-codes.ts'
import { retry, type Dependencies } from '../support/writes/retry.ts'
import { ZnodeView } from '../support/ownership/znode-view.ts'
import { encodeMember, type MemberDetails } from './member.ts'

/** What a membership uses. */
export interface MembershipDependencies extends Dependencies {
  /** The znode above the members. */
  readonly folder: string
}

/** The presence of a member, until `leave()` or the end of the session. */
export class Membership implements AsyncDisposable {
  /** The id of the member. */
  readonly id: string
  /** The path of the member's znode, which exists as long as the member is present. */
  readonly path: string
  /** @internal The leader's time when it created the znode, unless that reply was lost. */
  createdMs: number | undefined
  readonly #dependencies: MembershipDependencies
  #leaving: Promise<void> | undefined

  /** @internal Call `Group.join`. */
  constructor(dependencies: MembershipDependencies) {
    this.#dependencies = dependencies
    this.id = dependencies.entropy.id()
    this.path = childPath(dependencies.folder, this.id)
  }

  /** @internal Creates the znode. */
  async begin(details: MemberDetails): Promise<void> {
    const { session } = this.#dependencies
    const data = encodeMember(details)
    await retry(this.#dependencies, async () => {
      try {
        const { stat } = await session.create(this.path, data, { mode: 'ephemeral', parents: true })
        this.createdMs = stat.ctime
      } catch (error) {
        // No other member has this id, so an existing znode comes from an earlier attempt.
        if (codeOf(error) !== 'NODE_EXISTS') throw error
      }
    })
  }

  /** Replaces what the others know about this member. Rejects with `NO_NODE` after `leave()`. */
  async update(details: MemberDetails): Promise<void> {
    const data = encodeMember(details)
    await retry(this.#dependencies, async () => {
      await this.#dependencies.session.set(this.path, data)
    })
  }

  /**
   * Waits until the signal aborts. Rejects if the session ends, and with `NO_NODE` if somebody else has deleted the
   * member's znode: then join again.
   */
  async stay(signal: AbortSignal): Promise<void> {
    const view = new ZnodeView(this.#dependencies.session, this.path, 'node')
    const removed = link(signal)
    await view.follow(removed.signal, () => {
      if (!view.znodes.has(this.path)) removed.abort(removedError(this.path))
    })
    removed.release()
    if (!signal.aborted) throw removed.signal.reason
  }

  /** Leaves the group. Retries the deletion until the znode is gone or the session has ended. Idempotent. */
  leave(): Promise<void> {
    this.#leaving ??= this.#leave()
    return this.#leaving
  }

  /** The same as `leave()`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.leave()
  }

  async #leave(): Promise<void> {
    const { session } = this.#dependencies
    try {
      await retry(this.#dependencies, () => session.delete(this.path))
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE' && !session.alive.aborted) throw error
    }
  }
}

/** Returns the error of a member whose znode was deleted while its session lives. */
export function removedError(path: string): CoordinationError {
  const message = `somebody else has deleted the znode ${path} of this member: join again, and leave such znodes alone`
  return new CoordinationError('NO_NODE', message, { path })
}
