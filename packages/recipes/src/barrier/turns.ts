/**
 * Lets only one group of a process's waiters into a barrier at a time. Each waiter lists all others, so a burst would cost
 * its square. The rest lose nothing by waiting here, because that group is complete.
 */
import { orAborted } from '../support/abort-signals.ts'
import type { Sessions } from '../support/calls/sessions.ts'
import { Gate } from '../support/gate.ts'

interface Line {
  readonly gate: Gate
  count: number
}

const bySessions = new WeakMap<Sessions, Map<string, Line>>()

/** Runs `wait` once fewer than `size` others run. Until then, the signal cancels it. */
export async function inTurn(
  { sessions, path, size }: { sessions: Sessions; path: string; size: number },
  signal: AbortSignal,
  wait: () => Promise<void>,
): Promise<void> {
  const lines = bySessions.get(sessions) ?? new Map<string, Line>()
  const key = `${String(size)} ${path}`
  const line = lines.get(key) ?? { gate: new Gate(size), count: 0 }
  bySessions.set(sessions, lines.set(key, line))
  line.count += 1
  let waiting: Promise<void> | undefined
  const passed = line.gate
    .pass(1, async () => (signal.aborted ? undefined : (waiting = wait())))
    .finally(() => (line.count -= 1) === 0 && lines.delete(key))
  await orAborted(passed, signal).catch(() => undefined)
  // `wait` ends at the signal by itself, and its caller must not withdraw before that.
  if (waiting === undefined) signal.throwIfAborted()
  return waiting
}
