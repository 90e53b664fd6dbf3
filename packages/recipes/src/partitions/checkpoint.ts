/**
 * Reads and commits the checkpoint (the saved progress) of one partition, fenced by its ownership.
 *
 * Invariant: an owner begins with the last checkpoint that was committed. Each commit checks the version of the owner's
 * znode, which the next owner changes before it reads the checkpoint.
 *
 * The znode holds JSON. If JSON changes the checkpoint, the child `exact` has the digest of that JSON, a space and the exact
 * copy. The digest voids the copy when somebody replaces only the JSON.
 */
import { createHash } from 'node:crypto'
import { TextDecoder } from 'node:util'
import { CoordinationError } from '@conclave/core'
import { childPath, show } from '@conclave/core/internal'
import { isOutcomeUnknown } from '../support/error-codes.ts'
import { findEach } from '../support/calls/find-each.ts'
import { decodeJson, encodeJson, type JsonValue } from '../support/encoding/json-text.ts'
import type { Owner } from '../support/ownership/owner.ts'
import { ensureZnode, isConflict, retry, type Dependencies } from '../support/writes/retry.ts'
import { asPendingWrite } from '../support/calls/binding.ts'
import { pendingWritesOf } from '../support/calls/pending-writes.ts'

const limit = { maxBytes: 65_536, remedy: 'store it elsewhere, and commit a reference' }

export class CheckpointZnode {
  readonly #dependencies: Dependencies
  readonly #path: string
  readonly #exactPath: string
  readonly #owner: Owner
  /** True if the child may have an exact copy. Every commit must then replace it. */
  #hasExact = false
  /** The newest checkpoint that was given. */
  #newest: JsonValue = { text: '', exact: undefined }
  /** The queued write. Commits that arrive before it starts are coalesced into it. */
  #waiting: Promise<void> | undefined
  /** Resolves when all writes have ended. One at a time: a repeated write must not overtake a later one. */
  #written: Promise<void> = Promise.resolve()

  constructor(dependencies: Dependencies, path: string, owner: Owner) {
    this.#dependencies = dependencies
    this.#path = path
    this.#exactPath = childPath(path, 'exact')
    this.#owner = owner
  }

  /**
   * Reads the checkpoint; `undefined` if there is none. A local read is enough: this session wrote the ownership, so it
   * has seen all earlier commits.
   */
  async read(): Promise<unknown> {
    const path = this.#path
    const { signal } = this.#owner
    const znodes = await findEach(this.#dependencies.session, [path, this.#exactPath], { signal })
    const [text = '', child = ''] = znodes.map((znode) => new TextDecoder().decode(znode?.data))
    const [digest, exact] = child.split(' ')
    this.#hasExact = child !== ''
    try {
      if (text === '') return undefined
      return decodeJson(JSON.parse(text), digest === digestOf(text) ? exact : undefined)
    } catch (error) {
      const message = `the checkpoint at ${path} is ${show(text)}: expected JSON; correct the znode, or delete it recursively`
      throw new CoordinationError('BAD_ARGUMENT', message, { path, cause: error })
    }
  }

  /** Resolves when this checkpoint is stored, or one that was given later. */
  readonly commit = async (checkpoint: unknown): Promise<void> => {
    const what = `the checkpoint for ${this.#path}`
    if (checkpoint === undefined) {
      throw new CoordinationError('BAD_ARGUMENT', `${what} is undefined: pass a value, or null`)
    }
    this.#newest = encodeJson(checkpoint, { ...limit, what })
    if (this.#waiting === undefined) {
      this.#waiting = this.#written.then(() => {
        this.#waiting = undefined
        return this.#write(this.#newest)
      })
      this.#written = this.#waiting.catch(() => undefined)
    }
    const waiting = this.#waiting
    await asPendingWrite(pendingWritesOf(this.#dependencies.session), () => waiting)
  }

  async #write({ text, exact }: JsonValue): Promise<void> {
    const { session } = this.#dependencies
    const { proof } = this.#owner
    const child = exact === undefined ? '' : `${digestOf(text)} ${exact}`
    this.#hasExact ||= exact !== undefined
    let wasLost = false
    const write = async (): Promise<void> => {
      try {
        const txn = session.txn().guard(this.#owner).set(this.#path, text)
        if (this.#hasExact) txn.set(this.#exactPath, child)
        await txn.commit()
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
      await ensureZnode(this.#dependencies, this.#hasExact ? this.#exactPath : this.#path)
    }
  }

  #fencedError(cause: unknown, wasLost: boolean): CoordinationError {
    const path = this.#path
    const message = `the commit to ${path} was refused: this function no longer owns the partition; end it when its signal aborts`
    const outcome = wasLost ? 'unknown' : 'not-applied'
    return new CoordinationError('BAD_VERSION', message, { path, cause, outcome })
  }
}

function digestOf(text: string): string {
  return createHash('sha256').update(text).digest('base64')
}
