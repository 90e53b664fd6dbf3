/** The retry loop of all recipes, and which errors are worth another attempt. */
import type { Session } from '@conclave/core'
import { whenAborted } from '../abort-signals.ts'
import { Backoff } from '../backoff.ts'
import type { Clock } from '../clock.ts'
import type { Entropy } from '../entropy.ts'
import { codeOf, ignoring, isEnding, isOutcomeUnknown } from '../error-codes.ts'

const afterFailure = { fromMs: 20, upToMs: 2_000 }
const afterConflict = { fromMs: 5, upToMs: 1_000 }
const conflicts: readonly unknown[] = ['BAD_VERSION', 'NODE_EXISTS', 'NO_NODE', 'NOT_EMPTY']

/** The dependencies of a recipe that works in a single session. */
export interface Dependencies {
  readonly session: Session
  readonly clock: Clock
  readonly entropy: Entropy
}

/** Options of `retry`. */
export interface RetryOptions {
  /** Pass `retry` if each attempt rereads the znodes that it changes. Default: `reject`. */
  readonly onConflict?: 'retry' | 'reject'
  /** Cancels the retries. They always stop when the session ends. */
  readonly signal?: AbortSignal
}

/** Runs an idempotent operation, and retries transient errors with backoff. Rejects when the session ends. */
export async function retry<T>(
  { session, clock, entropy }: Dependencies,
  attempt: () => Promise<T>,
  { onConflict, signal = session.alive }: RetryOptions = {},
): Promise<T> {
  const backoff = new Backoff(onConflict === 'retry' ? afterConflict : afterFailure, clock, entropy)
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      await confirmEnding(error, signal, session.alive)
      const isRetryable = isTransient(error) || (onConflict === 'retry' && isConflict(error))
      if (!isRetryable || signal.aborted || session.alive.aborted) throw error
    }
    await backoff.wait(signal)
  }
}

/** Creates a znode with its ancestors, unless it exists. */
export async function ensureZnode(dependencies: Dependencies, path: string): Promise<void> {
  const create = (): Promise<unknown> =>
    dependencies.session.create(path, undefined, { parents: true })
  await retry(dependencies, create).catch(ignoring('NODE_EXISTS'))
}

/**
 * If the error means that the session has ended, waits until one of the signals aborts. A closing session rejects calls
 * before its `alive` aborts, and callers check `alive` to decide whether to continue in a new session.
 */
export async function confirmEnding(error: unknown, ...signals: AbortSignal[]): Promise<void> {
  if (isEnding(error)) await whenAborted(...signals)
}

/** Returns true for errors that are worth a retry: an unknown outcome, or `BUSY`. */
export function isTransient(error: unknown): boolean {
  return isOutcomeUnknown(error) || codeOf(error) === 'BUSY'
}

/** Returns true if a write was refused because another one has changed its znodes first. */
export function isConflict(error: unknown): boolean {
  return conflicts.includes(codeOf(error))
}
