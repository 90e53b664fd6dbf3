/**
 * Tracks a session's local copies of znodes (values and caches). A new owner waits until they have caught up, so that
 * it sees every write that was acknowledged before the previous owner's release.
 *
 * A session receives a watch event before any reply that reflects the change (W4). So when ownership is granted, all
 * those events have arrived, and a copy only has to drain the queue of its watch, which is usually empty.
 */
import type { Session } from '@conclave/core'
import { link, whenAborted, type Abortable } from '../abort-signals.ts'

/** A local copy of znodes that a watch keeps current. */
export interface Copy {
  /**
   * Resolves when the copy has every change that its session has received so far; `undefined` if it has them already.
   */
  caughtUp(): Promise<void> | undefined
}

const copiesBySession = new WeakMap<Session, Set<Copy>>()

/** Makes new owners in the session wait for the copy, until the returned function is called. */
export function keepCurrent(session: Session, copy: Copy): () => void {
  const copies = copiesBySession.get(session) ?? new Set()
  copiesBySession.set(session, copies.add(copy))
  return () => copies.delete(copy)
}

/** Resolves when all copies have caught up with the session, or one of the signals aborts; `undefined` if none lags. */
export function caughtUp(
  session: Session,
  ...signals: readonly Abortable[]
): Promise<void> | undefined {
  const lagging: Promise<void>[] = []
  for (const copy of copiesBySession.get(session) ?? []) {
    const done = copy.caughtUp()
    if (done !== undefined) lagging.push(done)
  }
  if (lagging.length === 0) return undefined
  const over = link(...signals)
  void Promise.all(lagging).then(() => over.abort(undefined))
  return whenAborted(over)
}
