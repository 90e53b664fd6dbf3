/**
 * Records the latest fire of each task that has run, in one znode that outlasts the fire's claim. A fire that has waited for an outage
 * runs only if it is later than that.
 */
import type { CoordinationError, Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { encodeName, systemClock } from '@conclave/recipes'
import { maxLateMs } from './fire-waits.ts'
import type { Fire } from './fires.ts'

/** A fire takes up to three steps, each of which can be late. */
const mode = { ttlMs: 4 * maxLateMs }
const retryMs = 50
const retried: readonly unknown[] = ['NODE_EXISTS', 'NO_NODE', 'BAD_VERSION', 'BUSY']

/** Returns true if the fire may run. `id` names its claim, by which a lost reply is recognized. */
export async function recordFire(
  session: Session,
  signal: AbortSignal,
  { parent, key, wait }: Fire,
  id: string,
): Promise<boolean> {
  const path = childPath(`${parent}-latest`, encodeName(wait.task, 'a task'))
  // The keys of a task differ only in their times, which sort as text.
  const time = key.slice(wait.task.length + 1)
  const text = `${id} ${time}`
  for (;;) {
    try {
      const latest = await session.find(path, { read: 'linearizable', signal })
      if (latest === undefined) await session.create(path, text, { mode, parents: true, signal })
      else {
        const [latestId, latestTime = ''] = Buffer.from(latest.data).toString().split(' ')
        if (latestTime === time) return latestId === id
        if (latestTime > time) return wait.delay !== 'outage'
        await session.set(path, text, { version: latest.stat.version, signal })
      }
      return true
    } catch (error) {
      const { code, outcome } = error as Partial<CoordinationError>
      // Apache ZooKeeper may lack TTLs, but has no shared storage to wait for.
      if (code === 'UNIMPLEMENTED') return true
      const isRetried = outcome === 'unknown' || retried.includes(code)
      if (!isRetried || signal.aborted || session.alive.aborted) throw error
    }
    await systemClock.sleep(retryMs, signal)
  }
}
