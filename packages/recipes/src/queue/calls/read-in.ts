/** Runs the reads of a queue's calls. */
import { orAborted } from '../../support/abort-signals.ts'
import { inSession } from '../../support/calls/sessions.ts'
import type { Reading } from '../reading/jobs.ts'
import type { QueueLink } from './queue-link.ts'

/** Runs a read, and repeats it in the next session if this one ends. With `group`, it concerns only the jobs of that. */
export function readIn<T>(
  { state, writer }: QueueLink,
  signal: AbortSignal,
  task: (reading: Reading) => Promise<T>,
  group?: string,
): Promise<T> {
  const { layout, tail, host } = state
  const { sessions } = host
  const reading = inSession(sessions, signal, async (session) => {
    const own = { session, layout, tail, clock: sessions.clock, signal }
    if (group === undefined) return task({ ...own, nowMs: state.estimatedMs })
    await session.sync({ signal })
    const batches = async (): Promise<string[]> => {
      const { groups } = await writer.directory.view(session, signal)
      return [...(groups.get(group)?.batches ?? [])]
    }
    return task({ ...own, nowMs: state.estimatedMs, group: { name: group, batches } })
  })
  // Reject with the signal's reason, so that a timeout is reported as `TIMEOUT`. The read would say `ABORTED`.
  return orAborted(reading, signal)
}
