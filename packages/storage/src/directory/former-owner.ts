/**
 * Finds out whether the process that had a directory before has ended without closing it, for example by `kill -9`.
 *
 * A free lock does not prove that: a thread can end, and free the lock, while its process continues. So `lock/holder`
 * also says when its process was started, by the system's own count, and since when the system runs. A process id alone
 * can be used again, and in a container it usually is. A host name alone can be that of two machines with one network
 * share, for example when a pod is replaced whose machine cannot be reached.
 */
import { readFileSync, readlinkSync } from 'node:fs'
import { hostname } from 'node:os'
import { isError } from '@conclave/core/internal'

/** After this time, no application trusts a session any more whose peer has lost the directory. */
const maxTrustMs = 10 * 60_000

/** What `ownProcess` has returned in some process, as it is read from a file. */
export type ProcessDescription = Readonly<Record<string, unknown>>

/** Returns what identifies this process in `lock/holder`. */
export function ownProcess(): {
  readonly pid: number
  readonly host: string
  readonly process: string | null
  readonly boot: string | null
} {
  return { pid: process.pid, host: hostname(), process: startOf(process.pid), boot: bootId() }
}

/**
 * Returns true if `lock/holder` is left from a process that has certainly ended, and so had the one before it. A process
 * on another host cannot be seen.
 */
export function hasEnded(holder: Record<string, unknown> | null, wallMs: number): boolean {
  const { pid, host, process: start, boot, startedAt, formerHasEnded = true } = holder ?? {}
  if (typeof pid !== 'number' || host !== hostname() || start === undefined) return false
  const heldMs = wallMs - Date.parse(String(startedAt))
  if (formerHasEnded !== true && !(heldMs > maxTrustMs)) return false
  if (process.platform !== 'linux') return pid !== process.pid && !isRunning(pid)
  if (start === null || boot === null || boot !== bootId()) return false
  // The system can hide the processes of other users, but not that they run.
  return (startOf(pid) ?? (isRunning(pid) ? start : null)) !== start
}

/** Returns the same as `ownProcess`, for `isDead`. */
export function ownProcessInNamespace(): ProcessDescription {
  return { ...ownProcess(), namespace: pidNamespace() }
}

/**
 * Returns true if a process that has used a directory, with its lock or without, has certainly ended. The processes of
 * another container cannot be seen, so such a one counts only if it is among the `crashedOwners` of the directory.
 */
export function isDead(
  described: ProcessDescription,
  crashedOwners: readonly ProcessDescription[],
): boolean {
  const isIt = (owner: ProcessDescription): boolean =>
    ['pid', 'host', 'process', 'boot'].every((key) => owner[key] === described[key])
  if (crashedOwners.some(isIt)) return true
  const { pid, host, boot, namespace } = described
  if (typeof pid !== 'number' || namespace !== pidNamespace()) return false
  const isZombie = host === hostname() && boot === bootId() && statOf(pid)?.[0] === 'Z'
  return isZombie || hasEnded(described, 0)
}

/** Returns true if a process that `ownProcess` has described runs on this machine, and is not this one. */
export function isElsewhere(described: Record<string, unknown> | null): boolean {
  const { pid, host, process: start } = described ?? {}
  if (typeof pid !== 'number' || pid === process.pid || host !== hostname()) return false
  // Killed, but its parent has not asked for the exit code yet. The shell of a start script may never do so.
  if (statOf(pid)?.[0] === 'Z') return false
  return isRunning(pid) && (typeof start !== 'string' || (startOf(pid) ?? start) === start)
}

/** Returns the id that Linux draws at each start. All containers of a machine see the same. */
function bootId(): string | null {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  } catch {
    return null
  }
}

function pidNamespace(): string | null {
  try {
    return readlinkSync('/proc/self/ns/pid')
  } catch {
    return null
  }
}

/** Returns when a process was started, in ticks since the system's start; `null` if it does not run, or is hidden. */
function startOf(pid: number): string | null {
  return statOf(pid)?.[19] ?? null
}

/** Returns what Linux says of a process, from its state on, which is field 3 of all; `null` if it says nothing. */
function statOf(pid: number): readonly string[] | null {
  try {
    // The name before the last bracket can contain spaces.
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)
    return fields?.split(' ') ?? null
  } catch {
    return null
  }
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    return !(isError(error) && 'code' in error && error.code === 'ESRCH')
  }
}
