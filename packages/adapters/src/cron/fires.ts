/**
 * Decides which process runs a *fire*: one scheduled time of a node-cron or NestJS job, whose timer runs in every
 * process.
 *
 * The process that creates the fire's znode runs the job. The znode stays for `keepMs`, because other processes can
 * claim late, after a busy event loop or with clock skew. A fire runs at most once: if its process dies, no other
 * process takes over.
 *
 * A claim that has waited for an outage can arrive after that znode is gone. latest-fires.ts keeps it from running the fire again.
 *
 * Apache ZooKeeper disables TTLs by default. There the znode is persistent and stores its `keepMs`, and the processes
 * that run later fires delete it.
 */
import { randomUUID } from 'node:crypto'
import type { CoordinationError, Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { encodeName, systemClock } from '@conclave/recipes'
import type { FireHost } from './fire-host.ts'
import type { FireWait } from './fire-waits.ts'
import { recordFire } from './latest-fires.ts'

/** A fire that a process wants to claim. */
export interface Fire {
  /** The parent path of the fire's znode. */
  readonly parent: string
  /** The job and the scheduled time, such as `backup:2026-12-19T03:00:00.000Z`. */
  readonly key: string
  /** Time until the znode is deleted, in ms. A later claim would run the fire again. */
  readonly keepMs: number
  readonly wait: FireWait
  /** Runs after this process has won the claim, without a time limit, with the session that has made the claim. */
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
  const { wait } = fire
  const [path, id] = [childPath(fire.parent, encodeName(fire.key, 'a fire')), randomUUID()]
  const owner = `${id} keepMs=${String(fire.keepMs)}`
  const claimant = await wait.step(async (session, signal) =>
    (await claimIn(session, signal, path, owner, fire)) ? session : undefined,
  )
  if (claimant === undefined) return false
  // Another process's claim may have expired during the pause.
  if (wait.delay === 'pause') throw wait.timeoutError()
  if ((await wait.step((...step) => recordFire(...step, fire, id))) !== true) return false
  if (fire.confirm === undefined) return true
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
