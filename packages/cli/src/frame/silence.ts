/**
 * Applies `--timeout` to work of unbounded duration, such as a dump or waiting for a lock. The timeout limits how long
 * the ensemble may be unresponsive, not the total time.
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
 * Runs `work` while probing the ensemble with `sync`. If a probe times out, aborts the work's signal and rejects
 * without waiting for `work`. Timeouts are ignored while `isTimeoutPaused` returns true.
 */
export async function whileResponsive<T>(
  reader: Session | ZnodeReader,
  { signal, timeoutMs }: Limits,
  work: Work<T>,
  isTimeoutPaused: () => boolean = () => false,
): Promise<T> {
  // A reader without `sync` holds a stopped peer's data in memory, so there is no ensemble to probe.
  if (!('sync' in reader)) return work(signal)
  const [over, silence] = [new AbortController(), new AbortController()]
  const probe = async (): Promise<never> => {
    for (;;) {
      await sleep(Math.min(timeoutMs / 4, maxProbeIntervalMs), undefined, { signal: over.signal })
      // Ignore other errors, such as session expiry: `work` gets those itself.
      const isSilent = await reader.sync({ timeoutMs, signal: over.signal }).then(
        () => false,
        (error: unknown) => (error as { readonly code?: unknown }).code === 'TIMEOUT',
      )
      if (!isSilent || isTimeoutPaused()) continue
      throw new Unanswered(
        `no answer for ${String(timeoutMs / 1_000)} s; see conclave status, or raise --timeout`,
      )
    }
  }
  try {
    return await Promise.race([probe(), work(AbortSignal.any([signal, silence.signal]))])
  } catch (error) {
    // Abort only after the race has settled. Otherwise work that resolves on abort would hide the timeout.
    if (error instanceof Unanswered) silence.abort(error)
    throw error
  } finally {
    over.abort()
  }
}

/**
 * Like `whileResponsive`, but only with an explicit `--timeout`. By default, blocking commands wait through an outage.
 */
export function whileWaiting<T>(
  session: Session,
  { limits, hasTimeout }: Pick<Invocation, 'limits' | 'hasTimeout'>,
  work: Work<T>,
  isTimeoutPaused?: () => boolean,
): Promise<T> {
  return hasTimeout ? whileResponsive(session, limits, work, isTimeoutPaused) : work(limits.signal)
}
