/**
 * Implements `Files` with a dedicated worker thread for the write-ahead log. libuv's pool is shared with the
 * application, so an append there would queue behind the application's work (`pbkdf2`, `zlib`, file reads).
 *
 * A request is put into shared memory and wakes the thread; the reply is a message. The thread does everything on the
 * write path: opening, preallocating, writing, syncing and closing a segment, and syncing its directory. Reads and
 * removals use the pool.
 *
 * If the thread cannot be started, the pool does everything. If the thread exits later, its current call and all later
 * calls fail.
 */
import { Worker } from 'node:worker_threads'
import { messageOf } from '@conclave/core/internal'
import { nextMicrotask } from '@conclave/runtime'
import {
  createFlags,
  isDurable,
  openFlags,
  pooledFiles,
  type Files,
  type LogFile,
} from '../files/files.ts'
import {
  operations,
  serveLog,
  type LogThreadData,
  type LogThreadReply,
} from './log-thread-program.ts'

/** Files that keep a thread running until they are closed. */
export interface LogThreadFiles extends Files {
  /** Ends the thread, which closes its open files. */
  close(): Promise<void>
}

/**
 * Size of the shared buffer. It holds a whole group commit (`maxWriteBytes`), because two durable writes take twice as
 * long as one. Untouched parts use no physical memory. A larger write becomes a short write, and the caller writes the
 * rest.
 */
const sharedBytes = 8 * 1024 * 1024

/** Buffers of at least this size are copied with `fill` instead of `set`: see `#send`. */
const minFilledBytes = 512

const program = `(${serveLog.toString()})(require('node:fs'), require('node:worker_threads'))`

/** The thread for the next log, if it was prepared. */
let prepared: Promise<LogThread> | undefined

/** Starts the thread for the next log now, so that opening that log does not wait for it. */
export function prepareLogThread(): void {
  prepared ??= LogThread.start(program)
  // `startLogThread` reports the error.
  prepared.catch(() => undefined)
}

/**
 * Starts a thread and returns the files that it writes; calls wait until it runs. If it cannot be
 * started, calls `onMissing` with the reason and uses libuv's pool.
 */
export function startLogThread(
  onMissing: (reason: string) => void,
  source = program,
): LogThreadFiles {
  const started = source === program ? prepared : undefined
  if (started !== undefined) prepared = undefined
  const starting = (started ?? LogThread.start(source)).catch((error: unknown) => {
    onMissing(messageOf(error))
    return null
  })
  return {
    ...pooledFiles,
    async createLogFile(path) {
      const thread = await starting
      return thread === null ? pooledFiles.createLogFile(path) : openOn(thread, path, createFlags)
    },
    async openLogFile(path) {
      const thread = await starting
      return thread === null ? pooledFiles.openLogFile(path) : openOn(thread, path, openFlags)
    },
    async syncDirectory(directory) {
      const thread = await starting
      // Windows cannot sync a directory, and `pooledFiles` knows that.
      if (thread === null || process.platform === 'win32')
        return pooledFiles.syncDirectory(directory)
      await thread.call('sync-directory', 0, 0, [Buffer.from(directory)])
    },
    async close() {
      await (await starting)?.close()
    },
  }
}

async function openOn(thread: LogThread, path: string, flags: number): Promise<LogFile> {
  const file = await thread.call('open', 0, flags, [Buffer.from(path)])
  return {
    isDurable,
    write: (buffers, position) => thread.call('write', file, position, buffers),
    async sync() {
      await thread.call('sync', file)
    },
    async truncate(length) {
      await thread.call('truncate', file, length)
    },
    async close() {
      await thread.call('close', file)
    },
  }
}

interface Call {
  readonly operation: (typeof operations)[number]
  readonly file: number
  /** Depends on the operation: the flags of `open`, the position of `write`, or the length of `truncate`. */
  readonly at: number
  readonly data: readonly Uint8Array[]
  readonly resolve: (result: number) => void
  readonly reject: (error: Error) => void
}

class LogThread {
  readonly #worker: Worker
  readonly #bytes = Buffer.from(new SharedArrayBuffer(sharedBytes))
  readonly #shared: LogThreadData = {
    signal: new Int32Array(new SharedArrayBuffer(4)),
    request: new Float64Array(new SharedArrayBuffer(4 * 8)),
    bytes: this.#bytes,
    operations,
  }
  /** Pending calls; the first is in flight. Needs no limit: a log has one write and one purge at a time. */
  readonly #calls: Call[] = []
  /** The reason why all calls fail from now on. */
  #exitError: Error | null = null

  /** Internal: use `start`. */
  constructor(source: string) {
    // oxlint-disable-next-line conclave/own-handles -- it keeps the process alive only during a call
    this.#worker = new Worker(source, {
      eval: true,
      name: 'conclave-log',
      workerData: this.#shared,
      // No flags and no NODE_OPTIONS: loaders and hooks of the application must not run here.
      execArgv: [],
      env: {},
      // Deno itself needs more in a thread, and ends the process at the limit.
      ...('Deno' in globalThis
        ? {}
        : { resourceLimits: { maxOldGenerationSizeMb: 32, maxYoungGenerationSizeMb: 2 } }),
    })
    this.#worker.on('message', (reply: LogThreadReply) => this.#onReply(reply))
    this.#worker.on('error', (error: Error) => this.#onEnd(error))
    this.#worker.on('exit', (code) => this.#onEnd(new Error(`exit code ${code}`)))
  }

  /** Resolves when the thread runs. Rejects if it cannot; then it has ended. */
  static async start(source: string): Promise<LogThread> {
    const thread = new LogThread(source)
    await new Promise((resolve, reject) => {
      // The thread sends one unsolicited reply when it starts. This placeholder call receives it, and is never sent.
      thread.#calls.push({ operation: 'open', file: 0, at: 0, data: [], resolve, reject })
    })
    return thread
  }

  /** Performs an operation on the thread. Calls are performed in order, one at a time. */
  call(
    operation: Call['operation'],
    file: number,
    at = 0,
    data: readonly Uint8Array[] = [],
  ): Promise<number> {
    return new Promise((resolve, reject) => {
      if (this.#exitError !== null) {
        reject(this.#exitError)
        return
      }
      this.#calls.push({ operation, file, at, data, resolve, reject })
      if (this.#calls.length > 1) return
      // As with the pool, an unanswered call keeps the process alive, and an idle log does not.
      this.#worker.ref()
      // Wake the thread in a microtask, after the sockets are written, so that the other peers work in parallel. A
      // woken thread often takes over the waker's CPU core, which would delay the sends.
      nextMicrotask(() => {
        if (this.#exitError === null) this.#send()
      })
    })
  }

  async close(): Promise<void> {
    await this.#worker.terminate()
  }

  #send(): void {
    const { operation, file, at, data } = this.#calls[0] as Call
    const { signal, request } = this.#shared
    const bytes = this.#bytes
    let end = 0
    for (const buffer of data) {
      const fitting = buffer.subarray(0, bytes.length - end)
      // `set` copies most data into shared memory byte by byte. `fill` does not, but takes longer to start.
      if (fitting.length < minFilledBytes) bytes.set(fitting, end)
      else bytes.fill(fitting, end, end + fitting.length)
      end += fitting.length
    }
    request[0] = operations.indexOf(operation)
    request[1] = file
    request[2] = at
    request[3] = end
    Atomics.store(signal, 0, 1)
    Atomics.notify(signal, 0)
  }

  #onReply(reply: LogThreadReply): void {
    // The thread's end can be reported before its last reply.
    if (this.#exitError !== null) return
    const { resolve, reject } = this.#calls.shift() as Call
    if (this.#calls.length > 0) this.#send()
    else this.#worker.unref()
    if (typeof reply === 'number') resolve(reply)
    else reject(Object.assign(new Error(reply.message), reply))
  }

  #onEnd(cause: Error): void {
    this.#exitError ??= new Error(`the thread that writes the log has ended: ${cause.message}`, {
      cause,
    })
    for (const { reject } of this.#calls.splice(0)) reject(this.#exitError)
  }
}
