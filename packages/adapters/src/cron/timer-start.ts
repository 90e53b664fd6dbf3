/**
 * Stores since when the timer of a NestJS job has had its timing. A fire after that time which nobody has claimed was
 * missed, whereas an earlier one precedes the job.
 */
import type { Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { encodeName, housekeeping, systemClock, type App } from '@conclave/recipes'

/** Returns that time. It is now for a new job, and for one whose `timing` has changed. */
export async function timerStartMs(app: App, name: string, timing: string): Promise<number> {
  const path = childPath(childPath(app.path, 'timers'), encodeName(name, 'a job'))
  const session = await housekeeping(() => app.session())
  const znode = await session.find(path, { read: 'linearizable' })
  const text = Buffer.from(znode?.data ?? []).toString()
  const [, startMs, stored] = /^(\d+) (.*)$/s.exec(text) ?? []
  if (stored === timing) return Number(startMs)
  const nowMs = Math.ceil(systemClock.now())
  await store(session, path, `${String(nowMs)} ${timing}`)
  return nowMs
}

async function store(session: Session, path: string, text: string): Promise<void> {
  await session.create(path, text, { parents: true }).catch((error: unknown) => {
    if ((error as { readonly code?: unknown }).code !== 'NODE_EXISTS') throw error
    return session.set(path, text)
  })
}
