/**
 * After a loss of the table, tracks the sessions that may hold locks which are not logged. Each lists its locks, ends, or
 * is silent for longer than its lease on the table lasts. The last kind has *missed* the doubt.
 *
 * Invariants: L5 the doubt lasts until no unlisted lock can have a live signal; L8 the writes of a session that has missed
 * a doubt wait until it has shown that it lost no lock.
 */
import type { SessionId } from '../ids.ts'
import type { OwnWrite } from '../leader/own-writes.ts'
import type { Replica } from '../state/replica.ts'
import { markMissed } from './lock-edits.ts'
import { registrationPath, registryPath } from './lock-paths.ts'

export class Doubt {
  readonly #write: (write: OwnWrite) => void
  /** The sessions whose claims are awaited, with their timeouts. */
  readonly #awaited = new Map<SessionId, number>()
  readonly #missed = new Set<SessionId>()
  /** The number of sessions whose miss is being logged. */
  #markingCount = 0
  #sinceMs: number | undefined

  constructor({ tree, sessions }: Replica, isInDoubt: boolean, write: (write: OwnWrite) => void) {
    this.#write = write
    for (const { path, ephemeralOwner, dataLength } of tree.get(registryPath)?.children ?? []) {
      const session = sessions.get(ephemeralOwner)
      if (session === undefined || path !== registrationPath(session.id)) continue
      if (dataLength > 0) this.#missed.add(session.id)
      if (isInDoubt) this.#awaited.set(session.id, session.timeoutMs)
    }
  }

  get isOver(): boolean {
    return this.#awaited.size === 0 && this.#markingCount === 0
  }

  awaits(session: SessionId): boolean {
    return this.#awaited.has(session)
  }

  hasMissed(session: SessionId): boolean {
    return this.#missed.size > 0 && this.#missed.has(session)
  }

  /** Gives up on silent sessions. The time begins with the first call, from which on no other leader serves. */
  tick(nowMs: number): void {
    this.#sinceMs ??= nowMs
    for (const [session, timeoutMs] of this.#awaited) {
      if (nowMs < this.#sinceMs + timeoutMs) continue
      this.#awaited.delete(session)
      this.#missed.add(session)
      this.#markingCount += 1
      const onApplied = (): void => void (this.#markingCount -= 1)
      this.#write({ edit: (editor) => markMissed(editor, session, true), onApplied })
    }
  }

  /** Notes that a session has listed its locks, and has lost none under which it may still write. */
  trust(session: SessionId): void {
    this.#awaited.delete(session)
    if (this.#missed.delete(session))
      this.#write({ edit: (editor) => markMissed(editor, session, false) })
  }

  onEnded(session: SessionId): void {
    this.#awaited.delete(session)
    this.#missed.delete(session)
  }
}
