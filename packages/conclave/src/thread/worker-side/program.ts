/** The program of a peer's thread. Opens the peer, and answers the application's thread until the peer is closed. */
import { getHeapStatistics } from 'node:v8'
import { parentPort, workerData, type MessagePort } from 'node:worker_threads'
import type { ReadResult } from '@conclave/core'
import { formatSessionId, isError, type MemberAddress } from '@conclave/core/internal'
import { alignClock, nextMicrotask, nextTurn, planPeerClose } from '@conclave/runtime'
import { prepareLogThread, serveReader } from '@conclave/storage'
import type { ThreadJob } from '../../platform/program-thread.ts'
import { machineClock } from '@conclave/runtime'
import { CloseBudget } from '../../peer/close-budget.ts'
import { endSessions } from '../../peer/driver/earlier-sessions.ts'
import type { ExitClose } from '../../stopping/process-exit.ts'
import { BackupTable, ownBuffersOf } from '../../peer/backup-table.ts'
import { adminHandler } from '../../http/routing.ts'
import { openHere } from '../../peer/opening/open-here.ts'
import {
  resolveOptions,
  type OpenOptions,
  type ReplicaOptions,
  type PeerOptions,
} from '../../options/options.ts'
import type { PeerEvents } from '../../peer/api/peer.ts'
import type { StartedPeer } from '../../peer/start-peer.ts'
import { ApplicationSessions } from './application-sessions.ts'
import { SharedPeerState } from '../messages/shared-state.ts'
import { DiagnosticsSource } from '../messages/diagnostics-relay.ts'
import type {
  WorkerRequest,
  Reply,
  ToApplication,
  ToPeer,
  UrgentAnswer,
  UrgentRequest,
} from '../messages/messages.ts'
import { MessageBatcher } from '../messages/message-batcher.ts'
import { packError } from '../messages/packed-errors.ts'
import { packMail } from '../messages/packed-mail.ts'
import { unpackRequests } from '../messages/packed-requests.ts'
import type { Packet } from '../messages/packet.ts'
import { PasswordRequests } from './password-requests.ts'
import { SeriesTable } from './series.ts'

/** Enough for a step, and for its messages to reach the sockets. */
const sendingMs = 5

/** The first message to a worker that is to run a peer. */
export interface ProgramData {
  readonly port: MessagePort
  readonly urgentPort: MessagePort
  readonly memory: SharedArrayBuffer
  readonly options: Omit<OpenOptions | ReplicaOptions, 'signal'>
  /** True if `options.ensemble.discover` is a function, which stays in the application's thread. */
  readonly hasFunction: boolean
  /** True if a database needs the function `databasePassword`, which stays there too. */
  readonly asksPassword: boolean
  readonly pausedSinceMs: PeerOptions['pausedSinceMs']
  /** The diagnostics channels to relay. */
  readonly channels: readonly string[]
  /** The wall clock minus the monotonic one, in the application's thread. */
  readonly wallAheadMs: number
}

/** Handles the messages of the application's thread, once the peer is open. */
class PeerService {
  readonly #started: StartedPeer
  readonly #sessions: ApplicationSessions
  readonly #series: SeriesTable
  readonly #backups: BackupTable
  readonly #sharedState: SharedPeerState
  readonly #urgentPort: MessagePort
  readonly #batcher: MessageBatcher<ToApplication>
  readonly #diagnostics: DiagnosticsSource
  /** Cancels unanswered requests, by their number. */
  readonly #controllers = new Map<number, AbortController>()

  constructor(
    started: StartedPeer,
    guests: ApplicationSessions,
    dependencies: {
      readonly sharedState: SharedPeerState
      readonly urgentPort: MessagePort
      readonly batcher: MessageBatcher<ToApplication>
      readonly diagnostics: DiagnosticsSource
    },
  ) {
    this.#started = started
    this.#sessions = guests
    this.#backups = new BackupTable(started.peer)
    this.#sharedState = dependencies.sharedState
    this.#urgentPort = dependencies.urgentPort
    this.#batcher = dependencies.batcher
    this.#diagnostics = dependencies.diagnostics
    this.#series = new SeriesTable(started.driver.state, (part) => this.#batcher.add(part))
  }

  /** Dispatches a message. Watches must learn of missed changes (`tellAllGaps`) before a read can show those. */
  onMessage(message: Exclude<ToPeer, { readonly type: 'discovered' | 'password' }>): void {
    switch (message.type) {
      case 'submit':
        return this.#sessions.submit(message.event)
      case 'ask':
        this.#sessions.tellAllGaps()
        if (message.request.type === 'read')
          return this.#answerRead(message.number, message.request)
        return void this.#answer(message.number, message.request)
      case 'cancel':
        this.#controllers.get(message.number)?.abort()
        return
      case 'ask-now':
        if (message.request.type === 'exit')
          return this.#onExit(message.number, message.request.close)
        return this.#answerNow(message.number, this.#replyNow(message.request))
      case 'begin':
        this.#sessions.tellAllGaps()
        return this.#series.begin(message.series, message.request)
      case 'continue':
        return this.#series.continue(message.series)
      case 'end':
        return this.#series.end(message.series)
      case 'listen':
        return this.#diagnostics.listen(message.channels)
      case 'await-applied':
        return this.#sessions.awaitApplied(message.zxid)
    }
  }

  /** Answers a synchronous request, and wakes the application's thread, which blocks until then. */
  #answerNow(number: number, reply: Reply): void {
    const answer: UrgentAnswer = { number, reply }
    this.#urgentPort.postMessage(answer)
    this.#sharedState.answered()
  }

  /** The application's thread is blocked in the event `exit`, so this one closes its sessions for it. */
  #onExit(number: number, close: ExitClose | undefined): void {
    const { driver, peer } = this.#started
    const answer = (): void => this.#answerNow(number, { value: undefined })
    if (close === undefined) {
      driver.announceExit()
      machineClock.after(sendingMs, answer)
      return
    }
    endSessions(driver, peer.id, ({ id }) => close.sessionIds.includes(formatSessionId(id)))
    const limits = { signal: undefined, ...planPeerClose(close.timeoutMs) }
    peer.close(new CloseBudget(limits, machineClock)).then(answer, answer)
  }

  #answerRead(number: number, request: WorkerRequest & { readonly type: 'read' }): void {
    const reply = this.#replyNow(request)
    const { type } = request.read
    const hasZnode = (type === 'get' || type === 'find') && reply.error === undefined
    const znode = hasZnode ? (reply.value as ReadResult | undefined) : undefined
    this.#batcher.add(znode ? { type: 'znode', number, znode } : { type: 'reply', number, reply })
  }

  async #answer(
    number: number,
    request: Exclude<WorkerRequest, { readonly type: 'read' }>,
  ): Promise<void> {
    let reply: Reply
    try {
      reply = { value: await this.#startRequest(number, request) }
    } catch (error) {
      reply = { error: packError(error) }
    }
    this.#controllers.delete(number)
    this.#batcher.add({ type: 'reply', number, reply })
    if (request.type === 'backup' && 'value' in reply)
      this.#batcher.flush(ownBuffersOf(reply.value))
  }

  #startRequest(
    number: number,
    request: Exclude<WorkerRequest, { readonly type: 'read' }>,
  ): Promise<unknown> {
    const { peer } = this.#started
    const controller = new AbortController()
    this.#controllers.set(number, controller)
    const { signal } = controller
    switch (request.type) {
      case 'ready':
        return peer.ready({ signal, timeoutMs: request.timeoutMs })
      case 'handOver':
        return peer.handOver({ to: request.to, signal, timeoutMs: request.timeoutMs })
      case 'announceStop':
        peer.announceStop()
        return Promise.resolve()
      case 'reconfigure':
        return peer.reconfigure({ ...(request.options as object), signal })
      case 'close':
        return peer.close(new CloseBudget({ ...request, signal }, machineClock))
      case 'save':
        return this.#started.driver.save(request)
      case 'inspect':
        return peer.inspect(request.query)
      case 'backup':
        return this.#backups.next(request.backup, { signal, timeoutMs: request.timeoutMs })
      case 'end-backup':
        return this.#backups.end(request.backup)
    }
  }

  #replyNow(request: Exclude<UrgentRequest, { readonly type: 'exit' }>): Reply {
    const { peer } = this.#started
    try {
      switch (request.type) {
        case 'read':
          return { value: this.#started.driver.state.answerNow(request.read, request.identities) }
        case 'status':
          return { value: peer.status() }
        case 'renewCertificates':
          peer.renewCertificates(request.renewed as object)
          return { value: undefined }
      }
    } catch (error) {
      return { error: packError(error) }
    }
  }
}

/** Sends the peer's events to the application's thread. */
function relayEvents(
  { peer, backend }: StartedPeer,
  sharedState: SharedPeerState,
  send: (message: ToApplication) => void,
): void {
  const relay = (name: keyof PeerEvents, onEvent?: () => void): void => {
    peer.on(name, (...args: readonly unknown[]) => {
      onEvent?.()
      const packed = args.map((value) => (isError(value) ? packError(value) : value))
      send({ type: 'event', name, args: packed })
    })
  }
  relay('role', () => {
    sharedState.role = peer.role
  })
  backend.onRenumbered = () => {
    sharedState.id = peer.id
  }
  backend.onRenumbered()
  relay('ready')
  relay('membership')
  relay('failed')
}

/** Asks the application's thread to look up the replicas' addresses for discovery. */
class LookupRelay {
  readonly #send: (message: ToApplication) => void
  #pending: Promise<readonly MemberAddress[]> | undefined
  #settle: (found: readonly MemberAddress[] | string) => void = () => undefined

  constructor(send: (message: ToApplication) => void) {
    this.#send = send
  }

  /** Concurrent callers share the lookup in flight. */
  readonly lookUp = (): Promise<readonly MemberAddress[]> =>
    (this.#pending ??= new Promise((resolve, reject) => {
      this.#settle = (found) =>
        typeof found === 'string' ? reject(new Error(found)) : resolve(found)
      this.#send({ type: 'discover' })
    }))

  onDiscovered(found: readonly MemberAddress[] | string): void {
    this.#pending = undefined
    this.#settle(found)
  }
}

/** Resolves the options in this thread. A `discover` callback cannot cross threads, so a placeholder replaces it. */
function optionsOf(
  { options, hasFunction, asksPassword, pausedSinceMs }: ProgramData,
  passwords: PasswordRequests,
): PeerOptions {
  const { ensemble } = options
  const discovery = hasFunction ? { ...(ensemble as object), discover: () => [] } : ensemble
  const databasePassword = asksPassword ? passwords.ask : undefined
  const resolved = resolveOptions({ ...options, ensemble: discovery, databasePassword })
  return { ...resolved, onWait: null, pausedSinceMs }
}

/** A thread that uses more memory than this is not reused, because only its end frees that at once. */
const maxReusedBytes = 64 * 1024 * 1024

function usedBytes(): number {
  const heap = getHeapStatistics()
  return heap.used_heap_size + heap.external_memory
}

/** Opens the peer, sends `opened` or `refused`, serves requests, and sends `closed` at the end. */
async function serve(data: ProgramData, isFirst = true): Promise<void> {
  const { port, urgentPort, memory, options, channels } = data
  alignClock(data.wallAheadMs)
  const sharedState = new SharedPeerState(memory)
  const batcher = new MessageBatcher<ToApplication>((messages, moved) => {
    sharedState.noteMail()
    port.postMessage(packMail({ at: guests.lastApplied, messages }), moved ?? [])
  }, nextMicrotask)
  const send = (message: ToApplication): void => batcher.add(message)
  const diagnostics = new DiagnosticsSource(
    (channel, message) => send({ type: 'diagnostics', channel, message }),
    sharedState,
  )
  diagnostics.listen(channels)
  const keepsStalled = options.onAppStall === 'keep'
  const guests = new ApplicationSessions(sharedState, batcher, { keepsStalled })
  const lookups = new LookupRelay(send)
  const passwords = new PasswordRequests(send)
  let started: StartedPeer
  try {
    started = await openHere(optionsOf(data, passwords), adminHandler, {
      guests,
      lookUp: lookups.lookUp,
      warn: (code, message) => send({ type: 'warning', code, message }),
    })
  } catch (error) {
    send({ type: 'refused', error: packError(error) })
    // Keep the thread running until the application ends it. Otherwise `exit` could arrive before the error.
    port.on('message', () => undefined)
    return
  }
  const { peer, driver } = started
  guests.start(driver)
  relayEvents(started, sharedState, send)
  const service = new PeerService(started, guests, {
    sharedState,
    urgentPort,
    batcher,
    diagnostics,
  })
  const onMessage = (message: ToPeer): void => {
    if (message.type === 'discovered') lookups.onDiscovered(message.found)
    else if (message.type === 'password') passwords.onReply(message.number, message.reply)
    else service.onMessage(message)
  }
  port.on('message', (packet: Packet) => unpackRequests(packet, onMessage))
  // The peer may already lead: opening the port for clients can take long, for example for a DNS lookup.
  sharedState.role = peer.role
  send({ type: 'opened', status: peer.status() })
  const error = await peer.closed
  // Let the answer to `close` go out first.
  await nextTurn()
  sharedState.role = 'looking'
  const reply = error === undefined ? { value: undefined } : { error: packError(error) }
  // A start from a bucket replaces the store once. A new thread would compile the engine and the cloud's SDK again.
  const isReusable = isFirst && error?.code === 'PEER_CLOSED' && usedBytes() < maxReusedBytes
  if (isReusable) parentPort?.once('message', (next: ProgramData) => void serve(next, false))
  diagnostics.listen([])
  send({ type: 'closed', reply, status: peer.status(), isReusable })
}

// A `reader` thread runs no peer. A `spare` thread is started ahead of need, and reports when it has loaded.
const job = workerData as ThreadJob
if (job === 'reader') serveReader(parentPort as MessagePort)
else parentPort?.once('message', (data: ProgramData) => void serve(data))
if (job === 'spare') {
  prepareLogThread()
  parentPort?.postMessage('ready')
}
