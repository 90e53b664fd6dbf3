/** Says what a shutdown waits for, if it takes longer than a moment after a stop signal. */
import { machineClock, warn, type CancelTimer } from '@conclave/runtime'

/** With this, Ctrl-C gets an answer within a second. */
const reportMs = 800
/** How long the application gets to end the process after the app has retired, before a warning. */
const listenerMs = 5_000

/** The state of a shutdown. */
export interface StopState {
  /** The number of connections that closed HTTP servers still serve. */
  readonly connectionCount: number
  /** The names of the calls and runs in progress. */
  readonly work: readonly string[]
  /** The time since the runs, leaders and partitions have ended; negative before that. */
  readonly retiredForMs: number
  /** False while the application's own listener decides when the app closes. */
  readonly isClosing: boolean
  /** True if somebody waits at a terminal. After a deploy's signal, the peer's hand-over is not worth a line. */
  readonly isInterrupt: boolean
}

/** Warns once about each kind of wait, until the returned function is called. */
export function reportWaits(signal: string, stateOf: () => StopState): CancelTimer {
  const reported = new Set<string>()
  let cancel: CancelTimer
  const report = (): void => {
    cancel = machineClock.after(reportMs, report)
    const [kind, awaited] = waitOf(stateOf()) ?? []
    if (kind === undefined || reported.has(kind)) return
    reported.add(kind)
    warn('CONCLAVE_STOPPING', `the app stops after ${signal}, and waits for ${String(awaited)}`)
  }
  cancel = machineClock.after(reportMs, report)
  return () => cancel()
}

function waitOf(state: StopState): readonly [kind: string, awaited: string] | undefined {
  const { connectionCount: count, work } = state
  const requests = `the requests of ${String(count)} HTTP ${count === 1 ? 'connection' : 'connections'}`
  const names = [...(count > 0 ? [requests] : []), ...[...new Set(work)].slice(0, 20)]
  if (!state.isClosing && state.retiredForMs >= listenerMs) {
    const advice =
      'close your servers and pools in a listener, or pass closeOnSignals: false if the signal is no stop'
    return [
      'listener',
      `another listener of that signal to end the process. It runs no more jobs or leaders; ${advice}`,
    ]
  }
  if (names.length > 0) return ['work', names.join(', ')]
  return state.isClosing && state.isInterrupt
    ? ['peer', 'its session and its peer to close']
    : undefined
}
