/**
 * The program of the log thread (log-thread.ts): performs file operations synchronously, one at a time,
 * and sleeps in between.
 *
 * The thread is started from the text of `serveLog`, so that it needs no file of its own in `dist`, in a
 * bundle or in an executable. So the function must be self-contained: no imports, nothing else of this
 * module, and no functions inside it, because bundlers wrap those in helpers that the thread does not
 * have.
 */
import type * as FileSystem from 'node:fs'
import type * as WorkerThreads from 'node:worker_threads'

/** The operations of the thread. A request names one by its index. */
export const operations = ['open', 'write', 'sync', 'truncate', 'close', 'sync-directory'] as const

/** Memory that the thread shares with its owner. It holds one request at a time. */
export interface LogThreadData {
  /** The owner sets this to 1 once it has written a request. The thread resets it to 0 when it takes the request. */
  readonly signal: Int32Array
  /**
   * Four numbers: the operation, the file descriptor, an argument (flags for `open`, a position for `write`, a length
   * for `truncate`), and the number of valid `bytes`.
   */
  readonly request: Float64Array
  /** The bytes to write, or a path. */
  readonly bytes: Uint8Array
  readonly operations: typeof operations
}

/** The fields of a system error, which are lost when an `Error` is sent to another thread. */
export interface SystemFailure {
  readonly message: string
  readonly code: string | undefined
  readonly errno: number | undefined
  readonly syscall: string | undefined
  readonly path: string | undefined
}

/** The reply to a request: the result of the call, or 0 if it has none. */
export type LogThreadReply = number | SystemFailure

/** Replies 0 once it runs, then replies to each request in order. Never returns. */
/* istanbul ignore next -- the counters of a coverage tool do not exist in the thread */
export function serveLog(
  fs: typeof FileSystem,
  { parentPort, workerData }: typeof WorkerThreads,
): void {
  const { signal, request, bytes, operations } = workerData as LogThreadData
  let reply: LogThreadReply = 0
  while (true) {
    parentPort?.postMessage(reply)
    while (Atomics.exchange(signal, 0, 0) === 0) Atomics.wait(signal, 0, 0)
    const operation = operations[request[0] as number] as (typeof operations)[number]
    const file = request[1] as number
    const at = request[2] as number
    const length = request[3] as number
    reply = 0
    try {
      switch (operation) {
        case 'open':
          reply = fs.openSync(Buffer.from(bytes.subarray(0, length)).toString(), at, 0o600)
          break
        case 'write':
          reply = fs.writeSync(file, bytes, 0, length, at)
          break
        case 'sync':
          fs.fdatasyncSync(file)
          break
        case 'truncate':
          fs.ftruncateSync(file, at)
          break
        case 'close':
          fs.closeSync(file)
          break
        case 'sync-directory': {
          const directory = fs.openSync(Buffer.from(bytes.subarray(0, length)).toString(), 'r')
          try {
            fs.fsyncSync(directory)
          } finally {
            fs.closeSync(directory)
          }
        }
      }
    } catch (error) {
      const { message, code, errno, syscall, path } = error as NodeJS.ErrnoException
      reply = { message, code, errno, syscall, path }
    }
  }
}
