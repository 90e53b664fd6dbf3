/**
 * Tells the other replicas that this process ends by an uncaught exception or `process.exit()`. The threads of its peers still run
 * then. Nothing is closed: sessions, members and the directory stay as after any crash.
 */
import { machineClock } from '@conclave/runtime'
import type { WorkerChannel } from './worker-channel.ts'

/** The longest delay of the exit by a thread that is busy. */
const maxDelayMs = 100

const threads = new Set<WorkerChannel>()

/** Returns a function that undoes this. */
export function announceAtExit(thread: WorkerChannel): () => void {
  if (threads.size === 0) process.on('exit', announce)
  threads.add(thread)
  return () => {
    threads.delete(thread)
    if (threads.size === 0) process.off('exit', announce)
  }
}

function announce(): void {
  const untilMs = machineClock.nowMs() + maxDelayMs
  for (const thread of threads) {
    try {
      thread.askNow({ type: 'exit' }, untilMs)
    } catch {
      // It would replace the application's own error and exit code. The others then take the exit for a kill.
    }
  }
}
