/**
 * SIGTERM and SIGINT, for the whole process. At the first of them, each app ends the work that it has started. The
 * process ends only where Node would have ended it: at a signal for which nobody else listens, when a cluster worker
 * loses its primary, or when the event loop is empty. The listeners exist only while an app is open.
 */
import cluster from 'node:cluster'
import { constants } from 'node:os'
import process from 'node:process'
import { inspect } from 'node:util'
import { CoordinationError, isError, messageOf } from '@conclave/core/internal'
import {
  letGoOfProcess,
  machineClock,
  nextTick,
  nextTurn,
  sleep,
  takeHoldOfProcess,
  warn,
} from '@conclave/runtime'
import { isInterrupt } from './interrupt.ts'

const signals = ['SIGTERM', 'SIGINT'] as const
/** Within this time, Ctrl-C counts once: a terminal sends it to the whole process group, and npm forwards it too. */
const duplicateMs = 500
/** How long a signal that the process has raised gets to end it. */
const raisedSignalMs = 100
/** So many different uncaught errors of a close are reported. */
const maxFailures = 10
/** The error codes with which a shutdown rejects pending calls. */
const shutdownCodes: readonly string[] = ['SESSION_CLOSED', 'ABORTED', 'PEER_CLOSED']
/** Marks the listeners of all copies of this module. Two copies must not leave the signal to each other. */
const listenerMark = Symbol.for('conclave.stop-signals')

/** An open app. */
export interface StoppingApp {
  /** True if its options ask for an exit with 0 in place of the signal. */
  readonly exitsWithZero: boolean
  /** Ends the work that it has started, and stays usable. Only the first call counts. */
  retire(signal: NodeJS.Signals): void
  /** Finishes the requests, and closes it. `endsProcess` is false if the event loop has become empty. */
  close(endsProcess: boolean): Promise<void>
}

type Phase =
  | { readonly type: 'running' }
  /** The application's listener decides when the process ends. */
  | { readonly type: 'retiring'; readonly signal: NodeJS.Signals }
  /** The apps close, and then the process ends. */
  | { readonly type: 'ending'; hurriesFromMs: number; readonly failures: Set<string> }

const apps = new Set<StoppingApp>()
let phase: Phase = { type: 'running' }

/** Lets stop signals reach the app. Returns a function that unregisters it. */
export function onStopSignal(app: StoppingApp): () => void {
  if (apps.size === 0) {
    for (const signal of signals) listenIfMissing(signal)
    cluster.worker?.on('disconnect', onPrimaryGone)
  }
  apps.add(app)
  if (phase.type === 'retiring') app.retire(phase.signal)
  return () => {
    if (apps.delete(app) && apps.size === 0 && phase.type !== 'ending') stopListening()
  }
}

/** Listens before the others, because Node removes a `once` listener when it calls it. */
function listenIfMissing(signal: NodeJS.Signals): void {
  if (!process.listeners(signal).includes(onSignal)) process.prependListener(signal, onSignal)
}

function stopListening(): void {
  phase = { type: 'running' }
  process.off('removeListener', onListenerRemoved).off('beforeExit', onEmptyLoop)
  for (const signal of signals) process.off(signal, onSignal)
  cluster.worker?.off('disconnect', onPrimaryGone)
  takeHoldOfProcess()
  // Node reports the rejections of the last close at the end of this turn.
  void nextTurn().then(
    () => phase.type === 'running' && process.off('uncaughtException', onUncaught),
  )
}

function onSignal(signal: NodeJS.Signals): void {
  if (phase.type === 'ending') {
    if (isInterrupt(signal) && machineClock.nowMs() >= phase.hurriesFromMs) void raise(signal)
    return
  }
  if (otherListenerCount(signal) === 0) return void end(signal)
  // A library may end the process only if it is the sole listener.
  process.off(signal, onSignal)
  if (phase.type === 'retiring') return
  enter({ type: 'retiring', signal }, signal)
  // Before Node's own listener, which gives a signal without a listener its default action back.
  process.prependListener('removeListener' as 'exit', onListenerRemoved as () => void)
  process.on('beforeExit', onEmptyLoop)
  letGoOfProcess()
}

Object.assign(onSignal, { [listenerMark]: true })

function enter(next: Phase, signal: NodeJS.Signals): void {
  phase = next
  process.off('uncaughtException', onUncaught).on('uncaughtException', onUncaught)
  // A server that closes tells the primary, which the same signal may just have ended.
  if (cluster.worker?.listenerCount('error') === 0) cluster.worker.on('error', () => undefined)
  for (const app of apps) app.retire(signal)
}

/** Listens again when the last other listener goes. Apollo Server and terminus then raise the signal. */
function onListenerRemoved(event: unknown): void {
  const signal = signals.find((one) => one === event)
  if (signal !== undefined && otherListenerCount(signal) <= 0) listenIfMissing(signal)
}

/** Node exits with 0 right after this event, unless the worker has asked to disconnect. */
function onPrimaryGone(): void {
  const { worker } = cluster
  if (worker === undefined || worker.exitedAfterDisconnect) return
  worker.exitedAfterDisconnect = true
  if (phase.type !== 'ending') void end('SIGTERM', true)
}

function onEmptyLoop(): void {
  void closeAll(false)
}

async function end(signal: NodeJS.Signals, isExit = false): Promise<void> {
  const ending = { type: 'ending' as const, hurriesFromMs: Infinity, failures: new Set<string>() }
  // A duplicate is read only after this turn, which the listeners of `shutdownSignal` can make long.
  void nextTurn().then(() => (ending.hurriesFromMs = machineClock.nowMs() + duplicateMs))
  const exitsWithZero = isExit || [...apps].some((app) => app.exitsWithZero)
  enter(ending, signal)
  await closeAll(true)
  // Let Node print warnings and report unhandled rejections first.
  await nextTurn()
  const hasFailed = ending.failures.size > 0
  if (hasFailed) process.exitCode = 1
  stopListening()
  // The copy of Conclave whose apps close last ends the process.
  if (process.listeners(signal).some((one) => listenerMark in one)) return
  if (exitsWithZero || hasFailed) exit(process.exitCode)
  await raise(signal)
}

async function closeAll(endsProcess: boolean): Promise<void> {
  takeHoldOfProcess()
  for (const result of await Promise.allSettled([...apps].map((app) => app.close(endsProcess)))) {
    if (result.status === 'fulfilled') continue
    warn('CONCLAVE_CLOSE_FAILED', messageOf(result.reason))
    process.exitCode ??= 1
  }
}

/** Ends the process by the signal's default action, so that its parent can tell that it was interrupted. */
async function raise(signal: NodeJS.Signals): Promise<never> {
  stopListening()
  // Process 1 of a container ignores a signal without a listener.
  if (process.pid !== 1) {
    process.kill(process.pid, signal)
    // `signal-exit` gets it first, and raises it once more.
    await sleep(raisedSignalMs)
  }
  exit(128 + constants.signals[signal])
}

function exit(code: typeof process.exitCode): never {
  // oxlint-disable-next-line no-restricted-properties -- Node would have ended the process already
  process.exit(code)
}

/** Ignores the rejections that the shutdown causes. Another error ends the process, but after a close that is under way. */
function onUncaught(error: unknown): void {
  // Node's own calls reject with an `AbortError`, which has the reason of the signal as its cause.
  const reason = isError(error) && error.name === 'AbortError' ? error.cause : error
  if (reason instanceof CoordinationError && shutdownCodes.includes(reason.code)) return
  if (process.listeners('uncaughtException').some((one) => !(listenerMark in one))) return
  if (phase.type === 'ending') {
    // If the log's reader has gone, each warning causes the same error again.
    const { failures } = phase
    if (failures.has(messageOf(error)) || failures.size === maxFailures) return
    failures.add(messageOf(error))
    const message = `nothing has caught this error during the close: ${inspect(error)}`
    return warn('CONCLAVE_CLOSE_FAILED', message)
  }
  process.off('uncaughtException', onUncaught)
  // A throw from this listener would change the exit code to 7.
  nextTick(() => {
    throw error
  })
}

Object.assign(onUncaught, { [listenerMark]: true })

/**
 * Counts the application's listeners for the signal. Ignores those of `signal-exit`, which many libraries load, and
 * which only acts if there is no other listener. Its versions 4 and 3 count them in these two places.
 */
function otherListenerCount(signal: NodeJS.Signals): number {
  const emitters = [
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
    Reflect.get(process, '__signal_exit_emitter__'),
  ] as ({ readonly count?: number } | undefined)[]
  const passiveCount = emitters.reduce((sum, one) => sum + (one?.count ?? 0), 0)
  return process.listeners(signal).filter((one) => !(listenerMark in one)).length - passiveCount
}
