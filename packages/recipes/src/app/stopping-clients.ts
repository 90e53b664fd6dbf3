/**
 * Keeps a replica running for the clients that stop together with it, as in a deploy that stops all processes at once. Without it, they
 * could not record the jobs that they finish. A stopping client has a *notice*: an ephemeral znode below its app's path.
 */
import type { Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { housekeeping } from '../support/calls/binding.ts'
import { localMsOf, type Clock } from '../support/clock.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'

const noticePattern = /\/stopping-[\da-f]{32}$/
/** A platform's signals do not arrive at the same moment, and a notice takes a commit. */
const signalSkewMs = 500
const pollMs = 100

export class StopNotice {
  readonly #app: ReconnectingSession
  readonly #appPath: string
  #isPosted = false
  #created: { readonly session: Session; readonly path: string } | undefined

  constructor(app: ReconnectingSession, appPath: string) {
    this.#app = app
    this.#appPath = appPath
  }

  /** Only the first call counts. If it fails, the replica just does not wait. */
  post(): void {
    const session = this.#app.currentSession
    if (this.#isPosted || session === undefined) return
    this.#isPosted = true
    const path = childPath(this.#appPath, `stopping-${this.#app.entropy.id()}`)
    housekeeping(() => session.create(path, undefined, { mode: 'ephemeral' })).then(
      () => (this.#created = { session, path }),
      () => undefined,
    )
  }

  /** For a process whose work has ended. It may exit without closing its session. Never rejects. */
  async withdraw(): Promise<void> {
    const created = this.#created
    if (created !== undefined)
      await housekeeping(() => created.session.delete(created.path)).catch(() => undefined)
  }
}

/**
 * Resolves when no client of the replica has a notice, or at the local time `untilMs`. `ephemerals` returns the paths that the sessions
 * on that replica own. The stop has begun at `startMs`.
 */
export async function serveStoppingClients(
  clock: Clock,
  ephemerals: () => Promise<readonly string[]>,
  { startMs, untilMs }: { readonly startMs: number; readonly untilMs: number },
  signal?: AbortSignal,
): Promise<void> {
  while (localMsOf(clock) < untilMs) {
    const mayBeEarly = localMsOf(clock) < startMs + signalSkewMs
    const isAwaited = (path: string): boolean =>
      noticePattern.test(path) || (mayBeEarly && path.includes('/members/'))
    if (!(await ephemerals()).some(isAwaited)) return
    await clock.sleep(pollMs, signal)
  }
}
