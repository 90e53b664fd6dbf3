/** Tells Ctrl-C from the SIGINT with which Fly.io, Nomad and PM2 stop a process. That one means the same as SIGTERM. */
import { closeSync, constants, openSync } from 'node:fs'
import { env, platform } from 'node:process'

/** Returns true for Ctrl-C. `pm2-runtime` passes its terminal on to the processes that it reloads. */
export function isInterrupt(signal: NodeJS.Signals): boolean {
  return signal === 'SIGINT' && env['pm_id'] === undefined && hasTerminal()
}

/** Ctrl-C comes from the controlling terminal, even if a task runner has piped the standard streams. */
function hasTerminal(): boolean {
  // On Windows, only a console sends this signal.
  if (platform === 'win32') return true
  try {
    closeSync(openSync('/dev/tty', constants.O_RDONLY | constants.O_NONBLOCK))
    return true
  } catch {
    return false
  }
}
