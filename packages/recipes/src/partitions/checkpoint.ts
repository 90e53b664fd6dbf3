/**
 * Reads and commits the checkpoint (the saved progress) of one partition, fenced by its ownership.
 *
 * Invariant: an owner begins with the last checkpoint that was committed. Each commit checks the version of the owner's
 * znode, which the next owner changes before it reads the checkpoint.
 */
import { TextDecoder } from 'node:util'
import { CoordinationError } from '@conclave/core'
import { show } from '@conclave/core/internal'
import { isOutcomeUnknown } from '../support/error-codes.ts'
import { jsonText } from '../support/encoding/json-text.ts'
import type { Owner } from '../support/ownership/owner.ts'
import { ensureZnode, isConflict, retry, type Dependencies } from '../support/writes/retry.ts'

const maxCheckpointBytes = 65_536

export class CheckpointZnode {
  readonly #dependencies: Dependencies
  readonly #path: string
  readonly #owner: Owner
  /** The newest checkpoint that was given. */
  #text = ''
  /** The queued write. Commits that arrive before it starts are coalesced into it. */
  #waiting: Promise<void> | undefined
  /** Resolves when all writes have ended. One at a time: a repeated write must not overtake a later one. */
  #written: Promise<void> = Promise.resolve()

  constructor(dependencies: Dependencies, path: string, owner: Owner) {
    this.#dependencies = dependencies
    this.#path = path
    this.#owner = owner
  }

  /**
   * Reads the checkpoint; `undefined` if there is none. A local read is enough: this session wrote the ownership, so it
   * has seen all earlier commits.
   */
  async read(): Promise<unknown> {
    const path = this.#path
    const znode = await this.#dependencies.session.find(path, { signal: this.#owner.signal })
    const text = new TextDecoder().decode(znode?.data)
    try {
      return text === '' ? undefined : JSON.parse(text)
    } catch (error) {
      const message = `the checkpoint at ${path} is ${show(text)}: expected JSON; correct or delete the znode`
      throw new CoordinationError('BAD_ARGUMENT', message, { path, cause: error })
    }
  }

  /** Resolves when this checkpoint is stored, or one that was given later. */
  readonly commit = async (checkpoint: unknown): Promise<void> => {
    this.#text = jsonText(checkpoint, `the checkpoint for ${this.#path}`, maxCheckpointBytes)
    if (this.#waiting === undefined) {
      this.#waiting = this.#written.then(() => {
        this.#waiting = undefined
        return this.#write(this.#text)
      })
      this.#written = this.#waiting.catch(() => undefined)
    }
    await this.#waiting
  }

  async #write(text: string): Promise<void> {
    const { session } = this.#dependencies
    const { proof } = this.#owner
    let wasLost = false
    const write = async (): Promise<void> => {
      try {
        await session.txn().guard(this.#owner).set(this.#path, text).commit()
      } catch (error) {
        wasLost ||= isOutcomeUnknown(error)
        throw error
      }
    }
    for (;;) {
      try {
        await retry(this.#dependencies, write)
        return
      } catch (error) {
        if (!isConflict(error)) throw error
        const stat = await session.exists(proof.path, { read: 'linearizable' })
        if (stat?.version !== proof.version) throw this.#fencedError(error, wasLost)
      }
      // This member is still the owner, so the conflict means that the checkpoint's znode does not exist yet.
      await ensureZnode(this.#dependencies, this.#path)
    }
  }

  #fencedError(cause: unknown, wasLost: boolean): CoordinationError {
    const path = this.#path
    const message = `the commit to ${path} was refused: this function no longer owns the partition; end it when its signal aborts`
    const outcome = wasLost ? 'unknown' : 'not-applied'
    return new CoordinationError('BAD_VERSION', message, { path, cause, outcome })
  }
}
