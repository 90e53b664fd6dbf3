/**
 * Starts a program so that all its processes can be signalled, and waited for.
 *
 * Without a terminal, the program gets a session and a process group of its own. Node can make a group only together
 * with a session, and that would cost a program its terminal: no password prompts, no Ctrl-Z. So on a terminal it stays
 * in the group of the command, and its processes are found by their parents and by a variable that they inherit.
 *
 * A daemon that starts another session belongs to the program in neither case.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { closeSync, constants, openSync } from 'node:fs'
import { hasProcessTable, hasVariable, listProcesses, type ListedProcess } from './process-table.ts'

const marker = 'CONCLAVE_OWNER_PID'

/** Reads whom to kill, and does so if its input then ends without another line: the command was killed. */
const watchdogScript = 'read target || exit; read done || kill -9 "$target"'

export class ProgramProcesses {
  readonly main: ChildProcess
  /** False if the program is in the process group of the command, and gets the signals of its terminal. */
  readonly hasOwnGroup = process.platform !== 'win32' && !hasTerminal()
  readonly #watchdog: ChildProcess
  /** The processes of the last search. They still count when their parent has ended. */
  #known: ReadonlySet<number>

  constructor([name = '', ...args]: readonly string[], environment: NodeJS.ProcessEnv) {
    // In its own session, so that a signal for the group of the command does not end it.
    this.#watchdog = spawn('/bin/sh', ['-c', watchdogScript], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    })
    // The program also runs on a machine without a shell.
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
    // Before the signal, while the children have their parents.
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
    // A search misses a child whose parent starts it and ends meanwhile. The next one finds it.
    return this.#find().length > 0 || this.#find().length > 0
  }

  /** Ends the watchdog. */
  close(): void {
    this.#watchdog.stdin?.end(this.main.pid === undefined ? '' : '\n')
  }

  #find(): readonly ListedProcess[] {
    const all = listProcesses()
    // By session, because programs such as `timeout` make groups of their own.
    if (this.hasOwnGroup) return all.filter(({ session }) => session === this.main.pid)
    const own = all.find(({ pid }) => pid === process.pid)
    const near = all.filter((one) => one.session === own?.session && one !== own)
    const variable = `${marker}=${String(process.pid)}`
    const found = new Set(
      near.filter(({ pid }) => this.#known.has(pid) || hasVariable(pid, variable)),
    )
    // The loop also visits what it adds.
    for (const { pid } of found) for (const one of near) if (one.parent === pid) found.add(one)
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
