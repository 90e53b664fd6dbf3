/**
 * `--timeout` for work that may take any time, such as a dump or the wait for a lock: it ends when the ensemble has
 * stopped answering, however long the work has taken.
 */
import type { Session } from 'conclave'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ZnodeReader } from '../directory/stopped-tree.ts'
import type { Invocation, Limits } from './command.ts'

/** No server has answered. */
export class Unanswered extends Error {
  override readonly name = 'Unanswered'
  readonly code = 'TIMEOUT'
}

type Work<T> = (signal: AbortSignal) => Promise<T>

const maxProbeIntervalMs = 1_000

/**
 * Runs `work`, and asks the ensemble regularly meanwhile. If an answer takes longer than the timeout, it aborts the
 * signal and rejects, without waiting for `work`. Silence does not count while `isExcused` returns true.
 */
export async function whileAnswered<T>(
  reader: Session | ZnodeReader,
  { signal, timeoutMs }: Limits,
  work: Work<T>,
  isExcused: () => boolean = () => false,
): Promise<T> {
  // The data of a stopped peer is in memory.
  if (!('sync' in reader)) return work(signal)
  const [over, silence] = [new AbortController(), new AbortController()]
  const probe = async (): Promise<never> => {
    for (;;) {
      await sleep(Math.min(timeoutMs / 4, maxProbeIntervalMs), undefined, { signal: over.signal })
      // Other errors, such as the end of the session, reach the work too.
      const isSilent = await reader.sync({ timeoutMs, signal: over.signal }).then(
        () => false,
        (error: unknown) => (error as { readonly code?: unknown }).code === 'TIMEOUT',
      )
      if (!isSilent || isExcused()) continue
      throw new Unanswered(
        `no answer for ${String(timeoutMs / 1_000)} s; see conclave status, or raise --timeout`,
      )
    }
  }
  try {
    return await Promise.race([probe(), work(AbortSignal.any([signal, silence.signal]))])
  } catch (error) {
    // Only now: work that takes an abort for its regular end would win the race.
    if (error instanceof Unanswered) silence.abort(error)
    throw error
  } finally {
    over.abort()
  }
}

/** Like `whileAnswered`, for commands whose job is to wait: they outlast an outage, unless `--timeout` was given. */
export function whileWaiting<T>(
  session: Session,
  { limits, hasTimeout }: Pick<Invocation, 'limits' | 'hasTimeout'>,
  work: Work<T>,
  isExcused?: () => boolean,
): Promise<T> {
  return hasTimeout ? whileAnswered(session, limits, work, isExcused) : work(limits.signal)
}
