/** Runs a program until none of its processes is left, so that none works on under the next owner. */
import { setTimeout as sleep } from 'node:timers/promises'
import { endOf } from '../../frame/child-process.ts'
import type { Invocation } from '../../frame/command.ts'
import { onOneLine } from '../../text/printable.ts'
import { ProgramProcesses } from './program-processes.ts'

interface Supervision {
  /** Added to the environment. */
  readonly environment: NodeJS.ProcessEnv
  /** Ends all processes when it aborts: first with SIGTERM, and after `killAfterMs` with SIGKILL. */
  readonly lost: AbortSignal
  readonly killAfterMs: number
}

/** Time between SIGTERM and SIGKILL for the processes that a failed or interrupted program has left. */
const leftoverGraceMs = 10_000
const pollMs = 100
/** Most processes that a program leaves end before anybody wonders. */
const pollsBeforeNote = 10

/** These ask for the end. Others, such as a request to reopen logs, would kill children that do not expect them. */
const endingSignals: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGQUIT']

/** Returns the exit code of the main process, after the end of all. */
export async function runSupervised(
  { program, screen, signals }: Pick<Invocation, 'program' | 'screen' | 'signals'>,
  { environment, lost, killAfterMs }: Supervision,
): Promise<number> {
  lost.throwIfAborted()
  signals.ending.throwIfAborted()
  const [name = ''] = program
  const processes = new ProgramProcesses(program, environment)
  const state = { hasExited: false, isAskedToEnd: false, isTerminated: false, isKilled: false }
  const over = new AbortController()
  const send = (signal: NodeJS.Signals): void => {
    state.isTerminated ||= signal === 'SIGTERM'
    state.isKilled ||= signal === 'SIGKILL'
    processes.signalAll(signal)
  }
  const stop = (graceMs: number): void => {
    if (!state.isTerminated) send('SIGTERM')
    sleep(graceMs, undefined, { signal: over.signal }).then(
      () => send('SIGKILL'),
      () => undefined,
    )
  }
  const onLost = (): void => stop(killAfterMs)
  const stopPassing = signals.passTo((signal) => {
    // Windows cannot send it, and a console that closes tells the program itself.
    if (signal === 'SIGHUP' && process.platform === 'win32') return
    const isEnding = endingSignals.includes(signal)
    state.isAskedToEnd ||= isEnding
    // A terminal sends its signals to the program, too: it must not get them twice.
    const isOfTerminal =
      !processes.hasOwnGroup && process.stdin.isTTY && (signal === 'SIGINT' || signal === 'SIGQUIT')
    if (!isEnding && !state.hasExited) processes.main.kill(signal)
    else if (!isOfTerminal) send(signal)
    if (isEnding && state.hasExited) stop(leftoverGraceMs)
  })
  lost.addEventListener('abort', onLost, { once: true })
  try {
    const code = await endOf(processes.main, name)
    state.hasExited = true
    // After a success, what runs in the background is part of the work.
    if (code !== 0 || state.isAskedToEnd) stop(leftoverGraceMs)
    for (let polls = 0; processes.areLeft(); polls += 1) {
      if (polls === pollsBeforeNote) {
        screen.note(onOneLine(`conclave: ${name} has ended; waiting for processes that it started`))
      }
      // Again, for a process that was started during the last search.
      if (state.isKilled) send('SIGKILL')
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
