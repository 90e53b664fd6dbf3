/**
 * Fires of jobs: every process has the same timer, and one of them runs the job.
 *
 * Whoever creates the znode of a fire runs it. The znode stays after the run, because a process can ask late: its event
 * loop was busy, or its clock differs. It is deleted after `keepMs`. A fire runs at most once: if its process dies, no
 * other one takes over.
 *
 * Apache ZooKeeper has no TTLs by default. There the znode is persistent and says how long to keep it, and the processes
 * that run later fires delete it.
 */
import { randomUUID } from 'node:crypto'
import { CoordinationError, type Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { Deadline, encodeName, systemClock, type App } from '@conclave/recipes'

/** A fire that a process asks for. */
export interface Fire {
  /** The path above its znode. */
  readonly parent: string
  /** The job and the scheduled time, such as `backup:2026-12-19T03:00:00.000Z`. */
  readonly key: string
  /** Time until the znode is deleted, in ms. Nobody may ask after that. */
  readonly keepMs: number
  /** The longest time for the answer, in ms. */
  readonly timeoutMs: number
}

/** The backoff after a lost reply, or while the peer is too busy. */
const repeatMs = 50
/** The data of a fire's znode: a random id of the claim, and the time to keep it. */
const claimText = /^[0-9a-f-]{36} keepMs=(\d+)$/

/**
 * Returns true if this process shall run the fire, and false if another one does, or the app closes. Rejects with `TIMEOUT` if that is not certain in time: then nobody
 * may run it.
 */
export async function claimFire(source: App | Session, fire: Fire): Promise<boolean> {
  const { key, timeoutMs } = fire
  const path = childPath(fire.parent, encodeName(key, 'a fire'))
  const owner = `${randomUUID()} keepMs=${String(fire.keepMs)}`
  const askedMs = systemClock.now()
  const timeout = (): CoordinationError =>
    new CoordinationError(
      'TIMEOUT',
      `no answer within ${String(timeoutMs)} ms (timeoutMs) on who runs ${key}: this process skips it`,
      { outcome: 'unknown' },
    )
  const isOwn = await new Deadline({ timeoutMs }, systemClock, `fire ${key}`).during(
    async ({ signal }) => {
      for (;;) {
        let session: Session | undefined
        try {
          if (isClosed(source)) return false
          session = 'eachSession' in source ? await source.session({ signal }) : source
          return await claimIn(session, signal, path, owner, fire)
        } catch (error) {
          if (signal.aborted) throw timeout()
          // The app asks again in its next session.
          const hasNext = 'eachSession' in source && session?.alive.aborted === true
          if (!hasNext && !isClosed(source)) throw error
        }
      }
    },
  )
  // A paused process can read the answer before its timers run. By now the znode of another one may be gone.
  if (isOwn && systemClock.now() - askedMs > timeoutMs) throw timeout()
  return isOwn
}

/** A process that leaves runs nothing. */
function isClosed(source: App | Session): boolean {
  return 'eachSession' in source && source.health().state === 'closed'
}

/** Creates the znode, until it is known whose it is. */
async function claimIn(
  session: Session,
  signal: AbortSignal,
  path: string,
  owner: string,
  { parent, keepMs }: Fire,
): Promise<boolean> {
  let hasTtls = true
  for (;;) {
    try {
      const mode = hasTtls ? { ttlMs: keepMs } : 'persistent'
      const { stat } = await session.create(path, owner, { mode, parents: true, signal })
      // If this fails, the next fire deletes them.
      if (!hasTtls) deleteExpired(session, parent, stat.ctime).catch(() => undefined)
      return true
    } catch (error) {
      const { code, outcome } = error as Partial<CoordinationError>
      // It can be our own, if the reply of an earlier attempt was lost.
      if (code === 'NODE_EXISTS') return await isOwnedBy(owner, session, path, signal)
      if (code === 'UNIMPLEMENTED' && hasTtls) {
        hasTtls = false
        continue
      }
      if (signal.aborted || session.alive.aborted || (outcome !== 'unknown' && code !== 'BUSY'))
        throw error
    }
    await systemClock.sleep(repeatMs, signal)
  }
}

/** Deletes the fires whose time to be kept is over at `nowMs`, by the clock of the ensemble's leader. */
async function deleteExpired(session: Session, parent: string, nowMs: number): Promise<void> {
  for await (const { path, data, stat } of session.scan(parent, { depth: 'children' })) {
    const keepMs = Number(claimText.exec(Buffer.from(data).toString())?.[1] ?? Infinity)
    // Another process can be faster.
    if (stat.ctime + keepMs < nowMs) await session.delete(path).catch(() => undefined)
  }
}

async function isOwnedBy(
  owner: string,
  session: Session,
  path: string,
  signal: AbortSignal,
): Promise<boolean> {
  const znode = await session.find(path, { read: 'linearizable', signal })
  return znode !== undefined && Buffer.from(znode.data).toString() === owner
}
