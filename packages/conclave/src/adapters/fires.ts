/**
 * Decides which process runs a *fire*: one scheduled time of a node-cron or NestJS job, whose timer runs in every
 * process.
 *
 * The process that creates the fire's znode runs the job. The znode stays for `keepMs`, because other processes can
 * claim late, after a busy event loop or with clock skew. A fire runs at most once: if its process dies, no other
 * process takes over.
 *
 * Apache ZooKeeper disables TTLs by default. There the znode is persistent and stores its `keepMs`, and the processes
 * that run later fires delete it.
 */
import { randomUUID } from 'node:crypto'
import { CoordinationError, type Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { Deadline, encodeName, systemClock } from '@conclave/recipes'
import type { FireHost } from './fire-host.ts'

/** A fire that a process wants to claim. */
export interface Fire {
  /** The parent path of the fire's znode. */
  readonly parent: string
  /** The job and the scheduled time, such as `backup:2026-12-19T03:00:00.000Z`. */
  readonly key: string
  /** Time until the znode is deleted, in ms. A later claim would run the fire again. */
  readonly keepMs: number
  /** The timeout of the claim, in ms. */
  readonly timeoutMs: number
  /** Runs after this process has won the claim, outside `timeoutMs`, with the session that has made the claim. */
  readonly confirm?: ((session: Session) => Promise<void>) | undefined
}

/** The backoff after a lost reply, or while the peer is too busy. */
const retryMs = 50
/** The data of a fire's znode: a random id of the claim, and the time to keep it. */
const claimText = /^[0-9a-f-]{36} keepMs=(\d+)$/

/**
 * Returns true if this process should run the fire, and false if another process has claimed it or the app is closed.
 * Rejects with `TIMEOUT` if the outcome is not known in time; the fire may then not run at all.
 */
export async function claimFire(host: FireHost, fire: Fire): Promise<boolean> {
  const { key, timeoutMs } = fire
  const path = childPath(fire.parent, encodeName(key, 'a fire'))
  const owner = `${randomUUID()} keepMs=${String(fire.keepMs)}`
  const askedMs = systemClock.now()
  const timeout = (): CoordinationError =>
    new CoordinationError(
      'TIMEOUT',
      `no answer within ${String(timeoutMs)} ms on who runs ${key}: this process skips it`,
      { outcome: 'unknown' },
    )
  let claimant: Session | undefined
  const isOwn = await new Deadline({ timeoutMs }, systemClock, `fire ${key}`).during(
    async ({ signal }) => {
      for (;;) {
        let session: Session | undefined
        try {
          if (host.isClosed()) return false
          session = await host.session({ signal })
          claimant = session
          return await claimIn(session, signal, path, owner, fire)
        } catch (error) {
          if (signal.aborted) throw timeout()
          // If an app's session has ended, retry in its next session.
          const hasNext = host.renewsSessions && session?.alive.aborted === true
          if (!hasNext && !host.isClosed()) throw error
        }
      }
    },
  )
  // A paused process can see the reply before its timeout fires. Another process's claim may have expired by then.
  if (isOwn && systemClock.now() - askedMs > timeoutMs) throw timeout()
  if (!isOwn || claimant === undefined || fire.confirm === undefined) return isOwn
  await fire.confirm(claimant)
  return !host.isClosed()
}

/** Tries to create the fire's znode, retrying until its owner is known. Returns true if this process owns it. */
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
      // If the cleanup fails, the next fire repeats it.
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
    await systemClock.sleep(retryMs, signal)
  }
}

/** Deletes the znodes of fires that have expired at `nowMs`, a time on the leader's clock. */
async function deleteExpired(session: Session, parent: string, nowMs: number): Promise<void> {
  for await (const { path, data, stat } of session.scan(parent, { depth: 'children' })) {
    const keepMs = Number(claimText.exec(Buffer.from(data).toString())?.[1] ?? Infinity)
    // Another process may have deleted the znode already.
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
