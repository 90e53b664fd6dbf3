/** The memory and CPU time of the processes that are compared. */
import { readFileSync } from 'node:fs'

/** Returns the resident memory of a process. Linux only; NaN elsewhere. */
export function residentBytesOf(pid: number): number {
  if (process.platform !== 'linux') return Number.NaN
  const status = readFileSync(`/proc/${String(pid)}/status`, 'utf8')
  return Number(/^VmRSS:\s*(\d+) kB$/m.exec(status)?.[1]) * 1_024
}

/** Returns the user and system time of a process, in steps of 10 ms, and if asked that of its ended children. Linux only; NaN elsewhere. */
export function cpuMicrosOf(pid: number, children?: 'with ended'): number {
  if (process.platform !== 'linux') return Number.NaN
  const stat = readFileSync(`/proc/${String(pid)}/stat`, 'utf8')
  // The fields from number 3 on follow the name, which may contain spaces.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const times = fields.slice(11, children === undefined ? 13 : 15)
  return times.reduce((sum, ticks) => sum + Number(ticks), 0) * 10_000
}
