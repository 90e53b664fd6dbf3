/** Says what a shutdown waits for, if it takes longer than a moment after a stop signal. */
import { machineClock, warn, type CancelTimer } from '@conclave/runtime'

/** With this, Ctrl-C gets an answer within a second. */
const reportMs = 800

/** The state of a shutdown. */
export interface StopState {
  /** The number of connections that closed HTTP servers still serve. */
  readonly connectionCount: number
  /** The names of the calls and runs in progress. */
  readonly work: readonly string[]
  /** True while the application's own listener decides when the app closes. */
  readonly awaitsListener: boolean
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
  if (names.length > 0) return ['work', names.join(', ')]
  if (state.awaitsListener)
    return ['listener', 'your listener of that signal to call app.close() or process.exit()']
  return state.isInterrupt ? ['peer', 'its session and its peer to close'] : undefined
}
