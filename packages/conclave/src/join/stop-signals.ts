/**
 * The option `closeOnSignals`: closes apps on SIGTERM and SIGINT, and then ends the process. One pair of listeners
 * serves all apps of the process, and exists only while one of them is open.
 */
import { constants } from 'node:os'
import process from 'node:process'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { inspect } from 'node:util'
import { CoordinationError, isError, messageOf } from '@conclave/core/internal'
import { systemClock } from '@conclave/runtime'
import { warn } from '../platform/warning.ts'

const signals = ['SIGTERM', 'SIGINT'] as const

/**
 * Signals within this time count as one: a terminal sends Ctrl-C to the whole process group, and npm forwards it too.
 */
const duplicateSignalMs = 100
/** The error codes with which a shutdown rejects pending calls. */
const shutdownCodes: readonly string[] = ['SESSION_CLOSED', 'ABORTED', 'PEER_CLOSED']

const closers = new Set<() => Promise<void>>()
let signalledMs: number | undefined
let hasFailed = false

/** Registers `close` to run at the first stop signal. Returns a function that unregisters it. */
export function onStopSignal(close: () => Promise<void>): () => void {
  // Run first: the application's `once` listeners would otherwise be removed before `hasOwnListener` counts them.
  if (closers.size === 0) for (const signal of signals) process.prependListener(signal, onSignal)
  closers.add(close)
  return () => {
    if (!closers.delete(close) || closers.size > 0 || signalledMs !== undefined) return
    for (const signal of signals) process.off(signal, onSignal)
  }
}

/** Closes all apps at the first signal, and exits at once at a second one. */
function onSignal(signal: NodeJS.Signals): void {
  if (signalledMs === undefined) {
    signalledMs = systemClock.nowMs()
    void closeAll(!hasOwnListener(signal))
  } else if (systemClock.nowMs() - signalledMs > duplicateSignalMs) {
    process.off('exit', onEarlyExit)
    exit(128 + constants.signals[signal])
  }
}

async function closeAll(endsProcess: boolean): Promise<void> {
  // Shutdown rejects pending calls. An unhandled rejection must not end the process before its peer has left the
  // ensemble cleanly.
  const holdsErrors = process.listenerCount('uncaughtException') === 0
  if (holdsErrors) process.on('uncaughtException', onUncaught)
  if (!endsProcess) process.once('exit', onEarlyExit)
  for (const result of await Promise.allSettled(Array.from(closers, (close) => close()))) {
    if (result.status === 'fulfilled') continue
    warn('CONCLAVE_CLOSE_FAILED', messageOf(result.reason))
    process.exitCode ??= 1
  }
  // Let Node print warnings and report unhandled rejections first.
  await nextTurn()
  process.off('uncaughtException', onUncaught)
  if (hasFailed) exit(1)
  if (endsProcess) exit(process.exitCode)
}

function exit(code: typeof process.exitCode): never {
  // The application has asked for this with `closeOnSignals`.
  // oxlint-disable-next-line no-restricted-properties
  process.exit(code)
}

/** Emits the warning directly, because `emitWarning` needs another tick, which an exiting process does not have. */
function onEarlyExit(): void {
  if (closers.size === 0) return
  const message =
    'the process exits before its app has closed, so others take over only when its session expires; await app.close() before process.exit()'
  const warning = Object.assign(new Error(message), {
    name: 'ConclaveWarning',
    code: 'CONCLAVE_CLOSE_FAILED',
  })
  process.emit('warning', warning)
}

function onUncaught(error: unknown): void {
  // Node's own calls reject with an `AbortError`, which has the reason of the signal as its cause.
  const reason = isError(error) && error.name === 'AbortError' ? error.cause : error
  if (reason instanceof CoordinationError && shutdownCodes.includes(reason.code)) return
  hasFailed = true
  warn('CONCLAVE_CLOSE_FAILED', `nothing has caught this error during the close: ${inspect(error)}`)
}

/**
 * Returns true if the application listens for the signal too. Ignores the listeners of `signal-exit`, which many
 * libraries load, and which only acts if there is no other listener.
 */
function hasOwnListener(signal: NodeJS.Signals): boolean {
  const emitters: unknown[] = [
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
    Reflect.get(process, '__signal_exit_emitter__'),
  ]
  const passiveCount = emitters.reduce<number>(
    (sum, one) => sum + ((one as { readonly count?: number } | undefined)?.count ?? 0),
    0,
  )
  return process.listenerCount(signal) > 1 + passiveCount
}
