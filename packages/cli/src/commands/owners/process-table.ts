/** Reads the processes of this machine from `/proc`, which only Linux has in this form. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'

export interface ListedProcess {
  readonly pid: number
  readonly parent: number
  readonly group: number
  readonly session: number
}

export const hasProcessTable = process.platform === 'linux' && existsSync('/proc/self/stat')

/** Lists the live processes. Skips zombies, which may never be reaped in a container. */
export function listProcesses(): readonly ListedProcess[] {
  const names = hasProcessTable ? readdirSync('/proc').filter((name) => /^\d+$/.test(name)) : []
  return names.flatMap((name) => {
    const text = read(`/proc/${name}/stat`)
    // The name of the program comes before these fields, and can contain anything.
    const [state, parent, group, session] = text.slice(text.lastIndexOf(')') + 2).split(' ')
    if (session === undefined || state === 'Z' || state === 'X') return []
    const pid = Number(name)
    return [{ pid, parent: Number(parent), group: Number(group), session: Number(session) }]
  })
}

/** Returns whether a process was started with this `NAME=value` in its environment. */
export function hasVariable(pid: number, variable: string): boolean {
  return read(`/proc/${String(pid)}/environ`)
    .split('\0')
    .includes(variable)
}

/** Reads a `/proc` file. Returns '' if the process has exited or belongs to another user. */
function read(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}
