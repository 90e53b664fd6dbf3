/**
 * Delays the end of the process after an uncaught exception or `process.exit()`. The threads of its peers still run
 * then, so those with a bucket upload their last writes, and hand over a vote that the quorum needs. Nothing is closed:
 * sessions, members and the directory stay as after any crash.
 *
 * The delay has two parts around the application's own exit listeners. The first comes before them, because one of them
 * may end the process. It is short, because a process manager may kill the process before they have run.
 */
import { machineClock, warnAtExit } from '@conclave/runtime'
import type { ExitProgress } from '../messages/messages.ts'
import type { WorkerChannel } from './worker-channel.ts'

const delayMs = { first: 1_000, whole: 3_000, hurried: 500 }
/** The part of a delay which is kept for a peer's answer. */
const answerMs = 100

const threads = new Set<WorkerChannel>()
const seenListeners = new WeakSet<object>([beginExit, finishExit])
let hasRaisedMaximum = false
let maxDelayMs = delayMs.whole
/** Set between the two parts of the delay. */
let unfinished: { readonly untilMs: number; readonly restoreExit: () => void } | undefined

/** Returns a function that undoes this. */
export function saveAtExit(thread: WorkerChannel): () => void {
  if (threads.size === 0) listen()
  threads.add(thread)
  return () => {
    threads.delete(thread)
    if (threads.size === 0) stopListening()
  }
}

/** Shortens the delay for a user who insists on the exit. A healthy bucket still gets the last writes. */
export function hurryExit(): void {
  maxDelayMs = delayMs.hurried
}

function listen(): void {
  process.on('newListener', onNewListener)
  process.prependListener('exit', beginExit).on('exit', finishExit)
  // Deno emits no `exit` for an uncaught error.
  if ('Deno' in globalThis) process.on('uncaughtExceptionMonitor', onUncaught)
}

function stopListening(): void {
  process.off('exit', beginExit).off('exit', finishExit)
  process.off('newListener', onNewListener).off('uncaughtExceptionMonitor', onUncaught)
}

/**
 * Keeps the two listeners at the ends. The new one is added only after this event. Each listener causes one move at most,
 * because its owner may answer with a move of its own, as a second copy of this library does.
 */
function onNewListener(event: unknown, listener: object): void {
  if (event !== 'exit') return
  maybeRaiseMaximum()
  if (seenListeners.has(listener)) return
  seenListeners.add(listener)
  queueMicrotask(() => {
    if (threads.size === 0) return
    process.off('exit', beginExit).prependListener('exit', beginExit)
    process.off('exit', finishExit).on('exit', finishExit)
  })
}

/**
 * Makes the two listeners count as one towards Node's warning of a leak. It waits until that is due, because afterwards the
 * process no longer follows `EventEmitter.defaultMaxListeners`.
 */
function maybeRaiseMaximum(): void {
  const maximum = process.getMaxListeners()
  if (hasRaisedMaximum || maximum === 0 || process.listenerCount('exit') !== maximum) return
  hasRaisedMaximum = true
  process.setMaxListeners(maximum + 1)
}

function onUncaught(): void {
  if (process.listenerCount('uncaughtException') > 0) return
  beginExit()
  finishExit()
}

function beginExit(): void {
  const sinceMs = machineClock.nowMs()
  setImmediate(cancelExit)
  const untilMs = sinceMs + maxDelayMs
  const first = progressOf(Math.min(untilMs, sinceMs + delayMs.first), untilMs)
  if (first.every(({ isDone }) => isDone)) return warnOfUnsaved(first)
  unfinished ??= { untilMs, restoreExit: beforeNestedExit(finishExit) }
}

function finishExit(): void {
  const untilMs = takeUnfinished()
  if (untilMs === undefined) return
  warnOfUnsaved(progressOf(untilMs, Math.max(untilMs, machineClock.nowMs() + answerMs)))
}

/** Runs only if the process lives on: a later listener has thrown, or a program has emitted the event itself. */
function cancelExit(): void {
  takeUnfinished()
  for (const thread of threads) void thread.ask({ type: 'cancel-exit' }).catch(() => undefined)
}

/** Returns the end of the delay, if its second part is still to come. */
function takeUnfinished(): number | undefined {
  const taken = unfinished
  unfinished = undefined
  taken?.restoreExit()
  return taken?.untilMs
}

/** A listener that calls `process.exit()` skips all later ones, so this calls `act` first. Returns a function that undoes this. */
function beforeNestedExit(act: () => void): () => void {
  // oxlint-disable-next-line no-restricted-properties, typescript/unbound-method
  const original = process.exit
  Reflect.set(process, 'exit', (...args: Parameters<typeof original>) => {
    act()
    return original.apply(process, args)
  })
  return () => Reflect.set(process, 'exit', original)
}

/**
 * Blocks until all peers are done, or `answerByMs` has come. A thread that hangs gets until `untilMs`. Never throws: an
 * error from here would replace the application's own, and its exit code.
 */
function progressOf(answerByMs: number, untilMs: number): ExitProgress[] {
  const withinMs = Math.max(0, answerByMs - answerMs - machineClock.nowMs())
  const silent = {
    isDone: true,
    failure: `the peer's thread has not answered within ${maxDelayMs} ms`,
  }
  return (
    [...threads]
      // Ask all first, so that they share the delay.
      .map((thread) => ({ thread, number: thread.sendNow({ type: 'exit', withinMs }) }))
      .map(({ thread, number }) => {
        try {
          return thread.awaitAnswer(number, untilMs) as ExitProgress
        } catch {
          return silent
        }
      })
  )
}

function warnOfUnsaved(progress: readonly ExitProgress[]): void {
  for (const { failure } of progress) {
    if (failure === undefined) continue
    const message = `this process exits, but its last writes may not be backed up: ${failure}`
    warnAtExit('CONCLAVE_BACKUP_FAILED', message)
  }
}
