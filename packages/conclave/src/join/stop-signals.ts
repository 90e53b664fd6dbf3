/**
 * Closes the apps of this process on SIGTERM and SIGINT, and then ends the process. One pair of listeners serves all
 * apps, and exists only while one of them is open.
 *
 * Without the option `closeOnSignals`, the process ends as it would without Conclave, only later: by the signal, or when
 * the application's own listener says so. With it, the apps close at the signal in any case, and the exit code is 0.
 */
import { constants } from 'node:os'
import process from 'node:process'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import { CoordinationError, isError, messageOf } from '@conclave/core/internal'
import { machineClock, warn, warnAtExit } from '@conclave/runtime'

const signals = ['SIGTERM', 'SIGINT'] as const

/**
 * Signals within this time count as one: a terminal sends Ctrl-C to the whole process group, and npm forwards it too.
 */
const duplicateSignalMs = 100
/** The least time that the application's other listeners get after one of them has raised the signal at once. */
const otherListenersMs = 10_000
/** Node fires a longer timer at once. */
const maxTimerMs = 2 ** 31 - 1
/** The error codes with which a shutdown rejects pending calls. */
const shutdownCodes: readonly string[] = ['SESSION_CLOSED', 'ABORTED', 'PEER_CLOSED']

/** How long a signal that the process has raised gets to end it. */
const raisedSignalMs = 100
/** Marks the listeners of all copies of this module. Two copies must not leave the signal to each other. */
const listenerMark = Symbol.for('conclave.stop-signals')

/** An open app. */
export interface StoppingApp {
  /** True if it has the option `closeOnSignals`. */
  readonly isExplicit: boolean
  /** The `timeoutMs` of that option, or 0. */
  readonly timeoutMs: number
  /** Notes a signal that is left to the application's own listener. */
  notice(signal: NodeJS.Signals): void
  /** Closes it. `hasListener` is true if the application listens for the signal too. */
  close(signal: NodeJS.Signals, hasListener: boolean): Promise<void>
}

const apps = new Set<StoppingApp>()
let exitAfterMs = otherListenersMs
/** When the apps have begun to close. */
let signalledMs: number | undefined
/** True during the turn of the event loop that has the first signal. A throttled container can stall in it. */
let isFirstTurn = true
let hasFailed = false
let hasClosed = false
/** The application's listeners for the first signal that have not raised it again. */
let unfinishedCount = 0
/** Set once `process.exit` has been replaced. */
let heldExit:
  | { readonly original: typeof process.exit; readonly callbacks: (() => void)[] }
  | undefined
/** The application's first attempt to end the process, which waits until all apps have closed. */
let exitRequest: { readonly code: typeof process.exitCode } | undefined
/** The signals that the process has sent to itself, and has not received yet. */
const raised: NodeJS.Signals[] = []

/** Lets stop signals close the app. Returns a function that unregisters it. */
export function onStopSignal(app: StoppingApp): () => void {
  // Run first: the application's `once` listeners would otherwise be removed before `ownListenerCount` counts them.
  if (apps.size === 0) for (const signal of signals) process.prependListener(signal, onSignal)
  apps.add(app)
  return () => {
    if (!apps.delete(app) || apps.size > 0) return
    // After a signal, stay for a second one. But a listener that has drained and closed the app may raise the signal
    // again, as NestJS does, and then expects its default action.
    if (signalledMs !== undefined && heldExit === undefined) return
    stopListening()
    if (signalledMs === undefined) releaseExit()
  }
}

function stopListening(): void {
  for (const signal of signals) process.off(signal, onSignal)
}

/**
 * Postpones a `process.exit()` until all apps have closed. Calls `onExit` instead, as does a signal that the
 * application raises to end the process. Only for use after a signal.
 */
export function holdExit(onExit: () => void): void {
  // oxlint-disable-next-line no-restricted-properties, typescript/unbound-method
  const held = (heldExit ??= { original: process.exit, callbacks: [] })
  held.callbacks.push(onExit)
  Reflect.set(process, 'exit', (code: typeof process.exitCode) => {
    exitRequest ??= { code }
    for (const callback of held.callbacks) callback()
  })
}

function releaseExit(): void {
  if (heldExit !== undefined) Reflect.set(process, 'exit', heldExit.original)
  heldExit = undefined
}

/**
 * Observes `process.kill`, with which Apollo Server and terminus end the process after their last request. Node does
 * not tell a listener who has sent a signal, so theirs would pass for a duplicate or for a second Ctrl-C.
 */
function observeRaisedSignals(): void {
  // oxlint-disable-next-line typescript/unbound-method
  const { kill } = process
  process.kill = (...args) => {
    const [pid, sent = 'SIGTERM'] = args
    const signal = signals.find((name) => sent === name || sent === constants.signals[name])
    if (pid === process.pid && signal !== undefined) onRaised(signal)
    return kill.apply(process, args)
  }
}

function onRaised(signal: NodeJS.Signals): void {
  if (!process.listeners(signal).includes(onSignal)) return
  raised.push(signal)
  unfinishedCount -= 1
  const [hasListener, isAtOnce] = [ownListenerCount(signal) > 0, isFirstTurn || isDuplicate()]
  // One listener may forward the first signal to another, which then decides when the process ends.
  if (hasListener && isAtOnce) return
  // A `once` listener is gone, but may still work.
  if (unfinishedCount > 0 && isAtOnce) return void exitLater()
  // A duplicate does not change the exit code. A supervisor may take 143 for a failure.
  exitRequest ??= { code: isAtOnce ? undefined : exitCodeOf(signal) }
  // A remaining listener may still be draining, such as that of a second server.
  if (!hasListener) for (const callback of heldExit?.callbacks ?? []) callback()
}

/** Ends a process that does not end by itself, for example because of a database pool. */
async function exitLater(): Promise<void> {
  await sleep(Math.min(exitAfterMs, maxTimerMs), undefined, { ref: false })
  warn(
    'CONCLAVE_FORCED_EXIT',
    `the process still runs ${String(exitAfterMs)} ms after its stop signal, so it ends as soon as its apps have closed. A listener has asked for that by raising the signal again. If another listener needs longer, raise closeOnSignals.timeoutMs`,
  )
  await nextTurn()
  if (hasClosed) exit(process.exitCode)
  exitRequest ??= { code: undefined }
}

/** Closes the apps at a signal, unless the application is in charge. A signal from outside during that exits at once. */
function onSignal(signal: NodeJS.Signals): void {
  if (signalledMs === undefined) {
    const listenerCount = ownListenerCount(signal)
    const closing = [...apps].filter(({ isExplicit }) => isExplicit || listenerCount === 0)
    if (closing.length === 0) return leaveToApplication(signal)
    unfinishedCount = listenerCount
    void closeAll(closing, signal, listenerCount > 0)
  } else if (raised.includes(signal)) {
    raised.splice(raised.indexOf(signal), 1)
    if (hasClosed && exitRequest !== undefined) exit(exitRequest.code ?? process.exitCode)
  } else if (!isDuplicate()) {
    process.off('exit', onEarlyExit)
    exit(exitCodeOf(signal))
  }
}

Object.assign(onSignal, { [listenerMark]: true })

/**
 * Waits until the application closes its apps or exits. If it removes its listener and raises the signal again, that
 * counts as a first signal.
 */
function leaveToApplication(signal: NodeJS.Signals): void {
  for (const app of apps) app.notice(signal)
  releaseExit()
  holdExit(() => {
    if (signalledMs === undefined) void closeAll([...apps], signal, true)
  })
}

function isDuplicate(): boolean {
  return signalledMs !== undefined && machineClock.nowMs() - signalledMs <= duplicateSignalMs
}

/** Returns the code that a shell reports for a process that this signal has ended. */
function exitCodeOf(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal]
}

async function closeAll(
  closing: readonly StoppingApp[],
  signal: NodeJS.Signals,
  hasListener: boolean,
): Promise<void> {
  signalledMs = machineClock.nowMs()
  void nextTurn().then(() => (isFirstTurn = false))
  exitAfterMs = Math.max(otherListenersMs, ...closing.map(({ timeoutMs }) => timeoutMs))
  // Shutdown rejects pending calls. An unhandled rejection must not end the process before its peer has left the
  // ensemble cleanly.
  const holdsErrors = process.listenerCount('uncaughtException') === 0
  if (holdsErrors) process.on('uncaughtException', onUncaught)
  if (hasListener) {
    process.once('exit', onEarlyExit)
    observeRaisedSignals()
  }
  const results = await Promise.allSettled(closing.map((app) => app.close(signal, hasListener)))
  for (const result of results) {
    if (result.status === 'fulfilled') continue
    warn('CONCLAVE_CLOSE_FAILED', messageOf(result.reason))
    process.exitCode ??= 1
  }
  // Let Node print warnings and report unhandled rejections first.
  await nextTurn()
  process.off('uncaughtException', onUncaught)
  hasClosed = true
  if (hasFailed) exit(1)
  const isByDefault = !hasListener && !closing.some(({ isExplicit }) => isExplicit)
  if (isByDefault && exitRequest === undefined) await endBy(signal)
  if (!hasListener || exitRequest !== undefined) exit(exitRequest?.code ?? process.exitCode)
  releaseExit()
}

/** Ends the process by the signal's default action, so that its parent can tell that it was interrupted. */
async function endBy(signal: NodeJS.Signals): Promise<never> {
  stopListening()
  releaseExit()
  // Process 1 of a container ignores a signal without a listener.
  if (process.pid !== 1) {
    process.kill(process.pid, signal)
    // `signal-exit` gets it first, and raises it once more.
    await sleep(raisedSignalMs)
  }
  exit(exitCodeOf(signal))
}

function exit(code: typeof process.exitCode): never {
  releaseExit()
  // A stop signal, or the application itself, has asked for this.
  // oxlint-disable-next-line no-restricted-properties
  process.exit(code)
}

function onEarlyExit(): void {
  if (apps.size === 0) return
  const message =
    'the process exits before its app has closed, so others take over only when its session expires; await app.close() before process.exit()'
  warnAtExit('CONCLAVE_CLOSE_FAILED', message)
}

function onUncaught(error: unknown): void {
  // Node's own calls reject with an `AbortError`, which has the reason of the signal as its cause.
  const reason = isError(error) && error.name === 'AbortError' ? error.cause : error
  if (reason instanceof CoordinationError && shutdownCodes.includes(reason.code)) return
  hasFailed = true
  warn('CONCLAVE_CLOSE_FAILED', `nothing has caught this error during the close: ${inspect(error)}`)
}

/**
 * Counts the application's listeners for the signal. Ignores those of `signal-exit`, which many
 * libraries load, and which only acts if there is no other listener.
 */
function ownListenerCount(signal: NodeJS.Signals): number {
  const emitters: unknown[] = [
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
    Reflect.get(process, '__signal_exit_emitter__'),
  ]
  const passiveCount = emitters.reduce<number>(
    (sum, one) => sum + ((one as { readonly count?: number } | undefined)?.count ?? 0),
    0,
  )
  return process.listeners(signal).filter((one) => !(listenerMark in one)).length - passiveCount
}
