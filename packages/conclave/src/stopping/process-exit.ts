/**
 * What happens in the event `exit`, when only the threads of peers still run.
 *
 * After a stop signal, or with the code 0, the exit waits until each app's peer has handed over and closed. Any other exit is a
 * crash: the peer only tells the other replicas, and sessions, members and the directory stay as they are.
 */
import process from 'node:process'
import type { App } from '@conclave/recipes'
import { machineClock, nextMicrotask, warnAtExit } from '@conclave/runtime'

/** The longest delay of a crash by a thread that is busy, and of an orderly exit by the hand-over. */
const maxDelayMs = { crash: 100, close: 5_000 }

/** Asks a peer to close these sessions, and then itself. */
export interface ExitClose {
  readonly sessionIds: readonly string[]
  readonly timeoutMs: number
}

/** A peer that runs in a thread of this process. */
export interface PeerThread {
  readonly dir: string
  /** Blocks until the thread has answered, or `untilMs`. Without `close`, the exit is a crash. */
  readonly tell: (close: ExitClose | undefined, untilMs: number) => void
}

/** The directory of an app's own peer, while this process runs it. */
type DirOf = () => string | undefined

const threads = new Set<PeerThread>()
const apps = new Map<App, DirOf>()
/** The application's `exit` listeners that `onExit` was moved behind. */
const overtaken = new WeakSet<object>()

/** Lets an exit reach the thread. Returns a function that undoes this. */
export function tellAtExit(thread: PeerThread): () => void {
  threads.add(thread)
  updateListeners()
  return () => threads.delete(thread) && updateListeners()
}

/** Lets an exit close the app's session and its peer, until the app has closed. */
export function closeAtExit(app: App, dirOf: DirOf): void {
  apps.set(app, dirOf)
  updateListeners()
  app.closer().onClosed.push(() => apps.delete(app) && updateListeners())
}

function updateListeners(): void {
  process.off('exit', onExit).off('newListener', stayLast)
  if (threads.size + apps.size > 0) process.on('exit', onExit).on('newListener', stayLast)
}

/** The application's listeners run first: they may end child processes, or change the exit code. */
function stayLast(event: unknown, listener: object): void {
  // Another copy of this module also wants to be last.
  if (event !== 'exit' || overtaken.has(listener)) return
  overtaken.add(listener)
  nextMicrotask(updateListeners)
}

function onExit(code: number): void {
  const isSuccess = Number(process.exitCode ?? code) === 0
  const leaving = [...apps].filter(([app]) => isSuccess || app.closer().hasStopSignal)
  for (const [app, dirOf] of leaving) warnOfLosses(app, dirOf())
  const startMs = machineClock.nowMs()
  for (const { dir, tell } of threads) {
    const own = leaving.filter(([, dirOf]) => dirOf() === dir)
    const untilMs = startMs + (own.length > 0 ? maxDelayMs.close : maxDelayMs.crash)
    const sessionIds = own.flatMap(([app]) => app.closer().idleSessionId ?? [])
    const timeoutMs = Math.max(1, untilMs - machineClock.nowMs())
    try {
      tell(own.length > 0 ? { sessionIds, timeoutMs } : undefined, untilMs)
    } catch {
      // It would replace the application's own error and exit code. The others then take the exit for a kill.
    }
  }
}

function warnOfLosses(app: App, dir: string | undefined): void {
  const names = [...new Set(app.closer().running)].slice(0, 20).join(', ')
  const isInline = dir !== undefined && ![...threads].some((thread) => thread.dir === dir)
  if (names === '' && !isInline) return
  const loss =
    names === ''
      ? 'its inline peer has handed over, which can pause the other replicas'
      : `the end of ${names}, so others take over only when its session expires`
  const message = `the process exits before ${loss}; await app.close() before process.exit()`
  warnAtExit('CONCLAVE_CLOSE_FAILED', message)
}
