/**
 * Detects whether the previous owner of a data directory has died without closing it, for example by `kill -9`.
 *
 * A free lock does not prove that: a worker thread can end and release the lock while its process continues. So the
 * file `lock/holder` identifies the process by pid, host name, start time and kernel boot id. A pid alone can be
 * reused, and in containers it usually is. A host name alone can belong to two machines that share a network volume,
 * for example when a pod on an unreachable node is replaced.
 */
import { readFileSync, readlinkSync } from 'node:fs'
import { hostname } from 'node:os'
import { isError } from '@conclave/core/internal'

/** The longest time for which an application may still rely on a session after its peer has lost the directory. */
const maxTrustMs = 10 * 60_000

/** A result of `ownProcess`, as read from a file and not validated. */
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
 * Returns true if the process in `lock/holder` has certainly exited, so that its sessions can be ended early. Returns
 * false for a process on another host, which cannot be checked.
 *
 * The holder may itself have taken the directory from a live process (`formerHasEnded` is false). That process may
 * still rely on its sessions, so the result is false until `maxTrustMs` after the takeover.
 */
export function hasEnded(holder: Record<string, unknown> | null, wallMs: number): boolean {
  const { pid, host, process: start, boot, startedAt, formerHasEnded = true } = holder ?? {}
  if (typeof pid !== 'number' || host !== hostname() || start === undefined) return false
  const heldMs = wallMs - Date.parse(String(startedAt))
  if (formerHasEnded !== true && !(heldMs > maxTrustMs)) return false
  if (process.platform !== 'linux') return pid !== process.pid && !isRunning(pid)
  if (start === null || boot === null || boot !== bootId()) return false
  // The process has exited if its pid is unused, or now has another start time. /proc may hide the processes of other
  // users: if signal 0 finds such a pid, assume that it is still the same process.
  return (startOf(pid) ?? (isRunning(pid) ? start : null)) !== start
}

/** Returns `ownProcess` plus the pid namespace, which `isDead` needs. */
export function ownProcessInNamespace(): ProcessDescription {
  return { ...ownProcess(), namespace: pidNamespace() }
}

/**
 * Returns true if a process that used a directory, with or without its lock, has certainly exited. A process in another
 * container is invisible, so it only counts as dead if it is among the directory's `crashedOwners`.
 */
export function isDead(
  described: ProcessDescription,
  crashedOwners: readonly ProcessDescription[],
): boolean {
  const isSameProcess = (owner: ProcessDescription): boolean =>
    ['pid', 'host', 'process', 'boot'].every((key) => owner[key] === described[key])
  if (crashedOwners.some(isSameProcess)) return true
  const { pid, host, boot, namespace } = described
  if (typeof pid !== 'number' || namespace !== pidNamespace()) return false
  const isZombie = host === hostname() && boot === bootId() && statOf(pid)?.[0] === 'Z'
  return isZombie || hasEnded(described, 0)
}

/** Returns true if a process that `ownProcess` has described runs on this machine, and is not this one. */
export function isElsewhere(described: Record<string, unknown> | null): boolean {
  const { pid, host, process: start } = described ?? {}
  if (typeof pid !== 'number' || pid === process.pid || host !== hostname()) return false
  // A zombie is dead, although its parent has not reaped it. The shell of a start script may never do so.
  if (statOf(pid)?.[0] === 'Z') return false
  return isRunning(pid) && (typeof start !== 'string' || (startOf(pid) ?? start) === start)
}

/** Returns Linux's random boot id, which all containers on a machine share. */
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

/** Returns the fields of `/proc/<pid>/stat` from field 3 (state) on, or `null` if the file cannot be read. */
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
