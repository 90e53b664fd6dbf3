/**
 * Delays the end of the process after an uncaught exception or `process.exit()`. The threads of its peers still run
 * then, so those with a bucket upload their last writes, and hand over a vote that the quorum needs. Nothing is closed:
 * sessions, members and the directory stay as after any crash.
 */
import { systemClock, warnAtExit } from '@conclave/runtime'
import type { WorkerChannel } from './worker-channel.ts'

const maxDelayMs = 3_000
/** The part of that delay which is kept for a peer's answer. */
const answerMs = 100

const threads = new Set<WorkerChannel>()

/** Returns a function that undoes this. */
export function saveAtExit(thread: WorkerChannel): () => void {
  if (threads.size === 0) process.on('exit', onExit)
  threads.add(thread)
  return () => {
    threads.delete(thread)
    if (threads.size === 0) process.off('exit', onExit)
  }
}

function onExit(): void {
  const untilMs = systemClock.nowMs() + maxDelayMs
  const request = { type: 'exit', withinMs: maxDelayMs - answerMs } as const
  // Ask all first, so that they share the delay.
  const asked = Array.from(threads, (thread) => ({ thread, number: thread.sendNow(request) }))
  for (const { thread, number } of asked) {
    // This runs only if the process lives on: a later listener has thrown, or a program has emitted the event itself.
    setImmediate(() => void thread.ask({ type: 'cancel-exit' }).catch(() => undefined))
    const failure = failureOf(thread, number, untilMs)
    if (failure === undefined) continue
    warnAtExit(
      'CONCLAVE_BACKUP_FAILED',
      `this process exits, but its last writes may not be backed up: ${failure}`,
    )
  }
}

/** Never throws: an error from here would replace the application's own, and its exit code. */
function failureOf(thread: WorkerChannel, number: number, untilMs: number): string | undefined {
  try {
    return thread.awaitAnswer(number, untilMs) as string | undefined
  } catch {
    return `the peer's thread has not answered within ${maxDelayMs} ms`
  }
}
