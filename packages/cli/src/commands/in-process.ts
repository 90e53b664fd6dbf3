/** Runs a CLI command with the real stdio and signal handlers of this process. */
import { ProcessSignals } from '../frame/process-signals.ts'
import { processScreen } from '../frame/screen.ts'
import { runProgram } from './program.ts'

/** Returns the exit code. The first signal aborts the command and closes its session; a second forces an exit. */
export function runInProcess(args: readonly string[]): Promise<number> {
  const signals = new ProcessSignals()
  return Promise.race([runProgram(args, { screen: processScreen, signals }), signals.forced])
}
