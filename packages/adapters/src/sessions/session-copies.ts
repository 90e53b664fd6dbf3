/**
 * The sessions that this process has last read or saved. A copy saves the work of decoding an unchanged entry, and
 * replaces a replica that cannot be reached. local-sessions.ts decides when a copy may be used.
 */
import { digestOf, type Cookie } from './session-format.ts'

/** Beyond either limit, the oldest copies are dropped. */
const limits = { count: 10_000, characters: 16 * 1024 * 1024 }

export interface Copy {
  /** The session as JSON, with its metadata decrypted. */
  readonly text: string
  readonly cookie: Cookie | undefined
  /** The marker of `@fastify/session`. */
  readonly generation: string
  /** By the leader's clock. */
  readonly expiresMs: number
  /** The znode, if the copy comes from a local read. */
  readonly source?: { readonly path: string; readonly mzxid: number }
  /** It shows every write that was acknowledged before this time of the process. */
  currentMs: number
}

export class SessionCopies {
  /** Lets a read that was in flight during a removal know that its result may be outdated. */
  removalCount = 0
  readonly #byId = new Map<string, { readonly copy: Copy; readonly digest: string }>()
  /** So that ending a session by its digest needs no search. */
  readonly #idsByDigest = new Map<string, string>()
  #characterCount = 0

  get(id: string): Copy | undefined {
    return this.#byId.get(id)?.copy
  }

  set(id: string, copy: Copy): void {
    const digest = this.#byId.get(id)?.digest ?? digestOf(id)
    this.drop(id)
    this.#byId.set(id, { copy, digest })
    this.#idsByDigest.set(digest, id)
    this.#characterCount += copy.text.length
    for (const oldest of this.#byId.keys()) {
      if (this.#byId.size <= limits.count && this.#characterCount <= limits.characters) return
      this.drop(oldest)
    }
  }

  drop(id: string): void {
    const kept = this.#byId.get(id)
    if (kept === undefined) return
    this.#characterCount -= kept.copy.text.length
    this.#idsByDigest.delete(kept.digest)
    this.#byId.delete(id)
  }

  /** Drops the copy of a destroyed session, which `key` names by its id or its digest. Without a key, drops all. */
  remove(key?: string): void {
    this.removalCount += 1
    if (key !== undefined) this.drop(this.#idsByDigest.get(key) ?? key)
    else for (const id of this.#byId.keys()) this.drop(id)
  }
}
