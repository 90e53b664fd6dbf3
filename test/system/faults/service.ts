/**
 * A Node service that embeds a peer, as an application would. It uses only the public API, and
 * records the calls of its clients. Its parent process controls it over IPC. It reports uncaught
 * errors, because a peer must never cause one in its host.
 */
import { subscribe } from 'node:diagnostics_channel'
import {
  CoordinationError,
  open,
  share,
  type OpenOptions,
  type Peer,
  type SharedPeer,
} from 'conclave'
import { answerRequests, tell } from '../../support/processes/ipc.ts'
import { nowMs } from '../../support/processes/waiting.ts'
import type { PeerStatus } from './peer-process.ts'
import { readAll } from './read-all.ts'
import { Recorder } from './recorder.ts'
import { prepare, Workload, type WorkloadOptions } from './workload.ts'

export type { OpenOptions }
export type EnsembleMember = Exclude<OpenOptions['ensemble'], string>[number]

export interface ServiceOptions {
  readonly open: OpenOptions
  /** Whether it calls `share()` instead of `open()`. Its sessions then use a socket. */
  readonly shares: boolean
  readonly workload: WorkloadOptions
  /** The file for the calls of its clients. */
  readonly recording: string
}

/** The requests of the parent process. */
export type Request =
  | { readonly type: 'status' }
  | { readonly type: 'prepare' }
  | { readonly type: 'begin' }
  | { readonly type: 'end' }
  /** Returns the number of acknowledged writes of its clients. */
  | { readonly type: 'count' }
  | { readonly type: 'memory' }
  | { readonly type: 'wall-clock' }
  /** Blocks the event loop of the application. */
  | { readonly type: 'stall'; readonly ms: number }
  /** Returns all znodes, as a session of this peer reads them. */
  | { readonly type: 'read-all' }
  | { readonly type: 'close' }

/** The events that the service reports without a request. */
export type Notice =
  | { readonly type: 'opened'; readonly damaged: string | undefined }
  | { readonly type: 'refused'; readonly code: string; readonly message: string }
  | { readonly type: 'failed'; readonly code: string; readonly message: string }
  | { readonly type: 'uncaught'; readonly message: string }

const say = (notice: Notice): void => tell(notice)
const options = JSON.parse(process.argv[2] ?? '{}') as ServiceOptions
const recorder = new Recorder(options.recording)
let peer: Peer | SharedPeer | undefined
let workload: Workload | undefined

process.on('uncaughtException', (error) => {
  say({ type: 'uncaught', message: error.stack ?? error.message })
})
process.on('unhandledRejection', (reason) => {
  const message = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason)
  say({ type: 'uncaught', message: `unhandled rejection: ${message}` })
})
answerRequests(answer)
await openPeer()

async function openPeer(): Promise<void> {
  try {
    peer = await (options.shares ? share : open)(options.open)
  } catch (error) {
    if (!(error instanceof CoordinationError)) throw error
    say({ type: 'refused', code: error.code, message: error.message })
    return
  }
  // A shared peer has no events.
  subscribe('conclave:peer', (event) => {
    const { type, error } = event as { readonly type: string; readonly error: CoordinationError }
    if (type === 'failed') say({ type: 'failed', code: error.code, message: error.message })
  })
  say({ type: 'opened', damaged: status().damaged })
}

function status(): PeerStatus {
  const found = opened().status()
  if (!('place' in found)) return found
  const reason = found.failure ?? 'the shared peer does not run'
  const nothing = { leader: undefined, epoch: 0, lastApplied: 0, digest: '', damaged: undefined }
  return found.peer ?? { role: 'looking', ready: false, reason, refusals: [], ...nothing }
}

function opened(): Peer | SharedPeer {
  if (peer === undefined) throw new Error('the peer is not open')
  return peer
}

async function answer(request: Request): Promise<unknown> {
  switch (request.type) {
    case 'status':
      return status()
    case 'prepare':
      return prepare(opened(), recorder)
    case 'begin':
      workload = new Workload(opened(), recorder, options.workload)
      workload.begin()
      return null
    case 'end':
      await workload?.end()
      return null
    case 'count':
      return recorder.writeCount
    case 'memory':
      return process.memoryUsage().rss
    case 'wall-clock':
      return Date.now()
    case 'stall': {
      const end = nowMs() + request.ms
      while (nowMs() < end);
      return null
    }
    case 'read-all':
      return readAll(opened())
    case 'close':
      workload?.onClosing()
      await peer?.close()
      setImmediate(() => process.exit(0))
      return null
  }
}
