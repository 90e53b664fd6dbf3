/** Opens a peer in its own thread. */
import { MessageChannel, type Worker } from 'node:worker_threads'
import { CoordinationError, messageOf } from '@conclave/core/internal'
import { loadLevel } from '@conclave/storage'
import { outsideOfBundle, realClock, warn } from '@conclave/runtime'
import { adviceOnFullHeap } from '../../platform/heap-capacity.ts'
import { startProgramThread } from '../../platform/program-thread.ts'
import {
  askPasswordOf,
  type OpenOptions,
  type ReplicaOptions,
  type PeerOptions,
} from '../../options/options.ts'
import { SharedPeerState } from '../messages/shared-state.ts'
import { publishRelayed, wantedChannels } from '../messages/diagnostics-relay.ts'
import { unpackError } from '../messages/packed-errors.ts'
import { WorkerChannel } from './worker-channel.ts'
import { plainOptions } from './plain-copy.ts'
import type { ProgramData } from '../worker-side/program.ts'
import { answerDiscovery } from './discovery-relay.ts'
import { answerPassword } from './password-relay.ts'
import { ThreadBackend } from './thread-backend.ts'

/**
 * Starts the thread, or uses one that is ready. Resolves when the peer in it is open. Rejects like `open()`. `onIdle` takes
 * over the thread if the peer has stopped for a new store, and the thread can open that.
 */
export async function openInThread(
  given: OpenOptions | ReplicaOptions,
  options: PeerOptions,
  readyThread: Worker | undefined,
  onIdle: (thread: Worker) => void,
): Promise<ThreadBackend> {
  // The id of a thread that has ended is -1.
  const isReady = readyThread !== undefined && readyThread.threadId !== -1
  const worker = isReady ? readyThread : await startThread(options.id, 'peer', options.dir)
  const { port1: port, port2 } = new MessageChannel()
  const urgent = new MessageChannel()
  const sharedState = new SharedPeerState()
  sharedState.appSeenMs = realClock.nowMs()
  const data: ProgramData = {
    port: port2,
    urgentPort: urgent.port2,
    memory: sharedState.memory,
    // `open()` handles the timeout in this thread, and `ApplicationPeer` reports the waits.
    options: {
      ...plainOptions(given),
      dir: options.dir,
      timeoutMs: undefined,
      onWait: undefined,
      databasePassword: undefined,
    },
    hasFunction: options.discovery?.source.type === 'function',
    asksPassword: askPasswordOf(options) !== undefined,
    pausedSinceMs: options.pausedSinceMs,
    channels: wantedChannels(),
    wallAheadMs: realClock.wallMs() - realClock.nowMs(),
  }
  worker.postMessage(data, [data.port, data.urgentPort])
  const thread = new WorkerChannel({
    worker,
    onIdle: () => onIdle(worker),
    port,
    urgentPort: urgent.port1,
    sharedState,
    clock: realClock,
  })
  return new Promise((resolve, reject: (error: Error) => void) => {
    let onEnded = (cause: unknown): void => reject(notStarted(cause))
    worker.once('error', (cause) => onEnded(cause))
    worker.once('exit', (code) => onEnded(`it ended with code ${String(code)}`))
    thread.listen((message) => {
      if (message.type === 'diagnostics') {
        publishRelayed(message.channel, message.message)
      } else if (message.type === 'discover') {
        answerDiscovery(thread, options)
      } else if (message.type === 'ask-password') {
        answerPassword(thread, options, message)
      } else if (message.type === 'warning') {
        warn(message.code, message.message)
      } else if (message.type === 'opened') {
        const backend = new ThreadBackend(options, thread, realClock, message.status)
        onEnded = (cause) => backend.onCrashed(cause)
        resolve(backend)
      } else if (message.type === 'refused') {
        const error = unpackError(message.error)
        onEnded = () => reject(error)
        void thread.end(error)
      }
    })
  })
}

/** Starts a worker that loads the peer's code and waits for its options. The caller handles the worker's events. */
export async function startThread(
  id: number,
  job: 'peer' | 'spare',
  dir?: string,
): Promise<Worker> {
  // Load LevelDB in this thread first: a load error keeps its advice, and the native addon outlives the worker.
  await loadLevel(dir)
  try {
    return await startProgramThread(job, id)
  } catch (error) {
    throw notStarted(error)
  }
}

function notStarted(cause: unknown): CoordinationError {
  const message = `the peer's thread could not start: ${adviceOnFullHeap(cause) ?? adviceOn(cause)}`
  return new CoordinationError('PEER_FAILED', message, { cause })
}

function adviceOn(cause: unknown): string {
  const message = messageOf(cause)
  if (/^Cannot find module.*worker\.cjs/.test(message))
    return `its file worker.cjs is missing; ${outsideOfBundle}`
  if (message.includes('--allow-worker'))
    return 'Node.js runs with --permission: pass --allow-worker'
  return `${message}; try thread: 'inline', which needs no second thread`
}
