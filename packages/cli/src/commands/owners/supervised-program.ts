/**
 * Runs a program under a lock or leadership, and forwards signals to it. Waits for its whole process tree to exit, so
 * that no process is still running when the next owner starts.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { endOf } from '../../frame/child-process.ts'
import type { Invocation } from '../../frame/command.ts'
import { onOneLine } from '../../text/printable.ts'
import { ProgramProcesses } from './program-processes.ts'

interface Supervision {
  /** Added to the environment. */
  readonly environment: NodeJS.ProcessEnv
  /** Aborts when ownership is lost. All processes then get SIGTERM, and SIGKILL after `killAfterMs`. */
  readonly lost: AbortSignal
  readonly killAfterMs: number
}

/** Time between SIGTERM and SIGKILL for the processes that a failed or interrupted program has left. */
const leftoverGraceMs = 10_000
const pollMs = 100
/** Delays the "waiting" message, because most leftover processes exit quickly. */
const pollsBeforeNote = 10

/** Signals for the whole tree. Others, such as SIGHUP, go to the main process only: they could kill its children. */
const endingSignals: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGQUIT']

/**
 * Runs the program. Returns the exit code of the main process once all descendants have exited.
 *
 * If ownership is lost, all processes get SIGTERM, and SIGKILL after `killAfterMs`. If the main process exits with a
 * failure or after an interrupt, the remaining ones get SIGTERM, and SIGKILL after `leftoverGraceMs`.
 */
export async function runSupervised(
  { program, screen, signals }: Pick<Invocation, 'program' | 'screen' | 'signals'>,
  { environment, lost, killAfterMs }: Supervision,
): Promise<number> {
  lost.throwIfAborted()
  signals.ending.throwIfAborted()
  const [name = ''] = program
  const processes = new ProgramProcesses(program, environment)
  const state = { hasExited: false, isAskedToEnd: false, hasSentTerm: false, hasSentKill: false }
  const over = new AbortController()
  const send = (signal: NodeJS.Signals): void => {
    state.hasSentTerm ||= signal === 'SIGTERM'
    state.hasSentKill ||= signal === 'SIGKILL'
    processes.signalAll(signal)
  }
  const stop = (graceMs: number): void => {
    if (!state.hasSentTerm) send('SIGTERM')
    sleep(graceMs, undefined, { signal: over.signal }).then(
      () => send('SIGKILL'),
      () => undefined,
    )
  }
  const onLost = (): void => stop(killAfterMs)
  const stopPassing = signals.passTo((signal) => {
    // Windows cannot send SIGHUP, and a closing console notifies the program directly.
    if (signal === 'SIGHUP' && process.platform === 'win32') return
    const isEnding = endingSignals.includes(signal)
    state.isAskedToEnd ||= isEnding
    // A terminal sends its signals to the program, too: it must not get them twice.
    const isFromTerminal =
      !processes.hasOwnGroup && process.stdin.isTTY && (signal === 'SIGINT' || signal === 'SIGQUIT')
    if (!isEnding && !state.hasExited) processes.main.kill(signal)
    else if (!isFromTerminal) send(signal)
    if (isEnding && state.hasExited) stop(leftoverGraceMs)
  })
  lost.addEventListener('abort', onLost, { once: true })
  try {
    const code = await endOf(processes.main, name)
    state.hasExited = true
    // Stop leftovers only after a failure or an interrupt. After success, let background processes finish.
    if (code !== 0 || state.isAskedToEnd) stop(leftoverGraceMs)
    for (let polls = 0; processes.areLeft(); polls += 1) {
      if (polls === pollsBeforeNote) {
        screen.note(onOneLine(`conclave: ${name} has ended; waiting for processes that it started`))
      }
      // Repeat the kill, in case a process was forked during the last scan.
      if (state.hasSentKill) send('SIGKILL')
      await sleep(pollMs)
    }
    return code
  } finally {
    over.abort()
    lost.removeEventListener('abort', onLost)
    stopPassing()
    processes.close()
  }
}
