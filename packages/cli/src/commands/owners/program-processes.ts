/**
 * Spawns a program and tracks its process tree, so that all its processes can be signalled and awaited.
 *
 * Without a terminal, the program gets its own POSIX session and process group. Node cannot create a group without a
 * session, which detaches the terminal and breaks password prompts and Ctrl-Z. So on a terminal the program stays in
 * our group, and its descendants are found by parent pid and by an inherited environment variable.
 *
 * Daemons that call `setsid` are not tracked in either case.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { closeSync, constants, openSync } from 'node:fs'
import { hasProcessTable, hasVariable, listProcesses, type ListedProcess } from './process-table.ts'

const marker = 'CONCLAVE_OWNER_PID'

/** Kills the program if the CLI dies. Reads a pid or group, and kills it if stdin closes before a second line. */
const watchdogScript = 'read target || exit; read done || kill -9 "$target"'

export class ProgramProcesses {
  readonly main: ChildProcess
  /** False if the program is in the process group of the command, and gets the signals of its terminal. */
  readonly hasOwnGroup = process.platform !== 'win32' && !hasTerminal()
  readonly #watchdog: ChildProcess
  /** Pids from the last scan, remembered so that orphans are still tracked. */
  #known: ReadonlySet<number>

  constructor([name = '', ...args]: readonly string[], environment: NodeJS.ProcessEnv) {
    // Detached, so that a signal to our process group does not kill the watchdog.
    this.#watchdog = spawn('/bin/sh', ['-c', watchdogScript], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    })
    // The watchdog is best effort: the machine may have no shell.
    this.#watchdog.on('error', () => undefined).stdin?.on('error', () => undefined)
    try {
      this.main = spawn(name, args, {
        stdio: 'inherit',
        detached: this.hasOwnGroup,
        env: { ...process.env, ...environment, [marker]: String(process.pid) },
      })
    } catch (error) {
      this.#watchdog.stdin?.end()
      throw error
    }
    const { pid } = this.main
    this.#known = new Set(pid === undefined ? [] : [pid])
    if (pid === undefined) return
    this.#watchdog.stdin?.write(`${String(this.hasOwnGroup ? -pid : pid)}\n`)
  }

  /** Sends a signal to each process, once. */
  signalAll(signal: NodeJS.Signals): void {
    const { pid } = this.main
    if (pid === undefined) return
    // Scan first, because the signal may orphan the children.
    const others = this.#find().filter((one) => (this.hasOwnGroup ? one.group : one.pid) !== pid)
    if (this.hasOwnGroup) kill(-pid, signal)
    else this.main.kill(signal)
    for (const other of others) kill(other.pid, signal)
  }

  /** Returns whether processes are left after the main one has ended. */
  areLeft(): boolean {
    const { pid } = this.main
    if (pid === undefined) return false
    if (!hasProcessTable) return this.hasOwnGroup && kill(-pid, 0)
    // Scan twice: one scan can miss a child whose parent forks and exits during it.
    return this.#find().length > 0 || this.#find().length > 0
  }

  /** Ends the watchdog. */
  close(): void {
    this.#watchdog.stdin?.end(this.main.pid === undefined ? '' : '\n')
  }

  /** Scans the process table for the program's live processes. */
  #find(): readonly ListedProcess[] {
    const all = listProcesses()
    // Match by session, because programs such as `timeout` create their own process groups.
    if (this.hasOwnGroup) return all.filter(({ session }) => session === this.main.pid)
    const own = all.find(({ pid }) => pid === process.pid)
    const sameSession = all.filter((one) => one.session === own?.session && one !== own)
    const variable = `${marker}=${String(process.pid)}`
    const found = new Set(
      sameSession.filter(({ pid }) => this.#known.has(pid) || hasVariable(pid, variable)),
    )
    // Iterating a `Set` visits newly added entries, so this finds all descendants.
    for (const { pid } of found)
      for (const one of sameSession) if (one.parent === pid) found.add(one)
    this.#known = new Set([...found].map(({ pid }) => pid))
    return [...found]
  }
}

function hasTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', constants.O_RDONLY | constants.O_NONBLOCK))
    return true
  } catch {
    return false
  }
}

/** Returns false if no process got the signal. */
function kill(target: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(target, signal)
  } catch {
    return false
  }
}
