/** Repeats writes that do no harm twice, such as the create of a znode with a name of its own. */
import type { Session } from '@conclave/core'
import { whenAborted } from './abort-signals.ts'
import type { Clock } from './clock.ts'
import type { Entropy } from './entropy.ts'
import { codeOf, isEnding, isOutcomeUnknown } from './error-codes.ts'
import { Backoff } from './backoff.ts'

const backoffBounds = { fromMs: 20, upToMs: 2_000 }

/** What recipes over one session use. */
export interface Dependencies {
  readonly session: Session
  readonly clock: Clock
  readonly entropy: Entropy
}

/** Runs `write`, and again while its result is lost or the peer is too busy. Rejects when the session ends. */
export async function repeatWrite(
  { session, clock, entropy }: Dependencies,
  write: () => Promise<unknown>,
): Promise<void> {
  const backoff = new Backoff(backoffBounds, clock, entropy)
  for (;;) {
    try {
      await write()
      return
    } catch (error) {
      // Its error can arrive before the session says that it is over. A caller looks at the session first.
      if (isEnding(error)) await whenAborted(session.alive)
      if (session.alive.aborted || !isPassing(error)) throw error
    }
    await backoff.wait(session.alive)
  }
}

/** Creates a znode with its ancestors, unless it exists. */
export async function ensureZnode(dependencies: Dependencies, path: string): Promise<void> {
  await repeatWrite(dependencies, async () => {
    try {
      await dependencies.session.create(path, undefined, { parents: true })
    } catch (error) {
      if (codeOf(error) !== 'NODE_EXISTS') throw error
    }
  })
}

/** Returns true if the write may have taken effect, or can succeed in a moment. */
export function isPassing(error: unknown): boolean {
  return isOutcomeUnknown(error) || codeOf(error) === 'BUSY'
}
