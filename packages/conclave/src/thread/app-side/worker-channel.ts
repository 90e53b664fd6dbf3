/**
 * The connection from the application's thread to the peer's worker: sends messages, receives them in order, and
 * matches replies to requests. A *mail* is the batch of messages from one turn of the worker. An *urgent* request is
 * synchronous. A *series* is a result that is streamed in parts.
 */
import { receiveMessageOnPort, type MessagePort, type Worker } from 'node:worker_threads'
import { CoordinationError, zeroZxid, type Zxid, TransientMap } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import { onAbort, ownHandle, type Clock } from '@conclave/runtime'
import type { SharedPeerState } from '../messages/shared-state.ts'
import type {
  Mail,
  WorkerRequest,
  Reply,
  SeriesPart,
  SeriesRequest,
  ToApplication,
  ToPeer,
  UrgentAnswer,
  UrgentRequest,
} from '../messages/messages.ts'
import { MessageBatcher } from '../messages/message-batcher.ts'
import { unpackError } from '../messages/packed-errors.ts'
import { unpackMail } from '../messages/packed-mail.ts'
import { freeBatches, packRequests } from '../messages/packed-requests.ts'
import type { Packet } from '../messages/packet.ts'
import type { FollowedSeries, Reading, SeriesReader } from './thread-state.ts'

/** Maximum time for reading messages in one turn of the application's event loop. */
const maxTurnMs = 2
/** Number of messages between two checks of the clock. */
const messagesPerClockCheck = 64
/** Maximum time for which a request blocks the application's thread. */
const maxUrgentMs = 5_000

/**
 * A class, because V8 pretenures an object literal once a burst of its objects has survived. Each later request would
 * then take its promise and its result into the old generation.
 */
class OpenRequest {
  readonly resolve: (value: unknown) => void
  readonly reject: (error: Error) => void
  readonly release: (() => void) | undefined
  readonly signal: AbortSignal | undefined

  constructor(
    resolve: OpenRequest['resolve'],
    reject: OpenRequest['reject'],
    release: OpenRequest['release'],
    signal: OpenRequest['signal'],
  ) {
    this.resolve = resolve
    this.reject = reject
    this.release = release
    this.signal = signal
  }
}

/** Answers `next()` after the last part of a series. */
const nothingMore: SeriesPart = { type: 'part', series: 0, isLast: true }

/** Messages that are not answers. They go to the listener. */
export type PeerMessage = Exclude<ToApplication, { readonly type: 'reply' | 'znode' | 'part' }>

/** The worker, and the channels to it. */
export interface ThreadParts {
  readonly worker: Pick<Worker, 'terminate'>
  /** Called instead of terminating a thread that is kept. */
  readonly onIdle?: () => void
  readonly port: MessagePort
  /** Only for answers that block this thread. All other messages stay in `port` until a later turn. */
  readonly urgentPort: MessagePort
  readonly sharedState: SharedPeerState
  readonly clock: Clock
}

export class WorkerChannel {
  readonly sharedState: SharedPeerState
  readonly #ending = new AbortController()
  /** Aborts when the thread is ended. */
  readonly ended: AbortSignal = this.#ending.signal
  readonly #thread: ThreadParts
  readonly #clock: Clock
  readonly #batcher: MessageBatcher<ToPeer>
  readonly #pending = new TransientMap<number, OpenRequest>()
  /** The receivers that wait for a part, by the number of their series. */
  readonly #partReceivers = new TransientMap<number, Reading>()
  #onMessage: (message: PeerMessage) => void = () => undefined
  #afterTurn: () => void = () => undefined
  #lastNumber = 0
  /** True if an urgent request timed out and no answer has arrived since. */
  #isOverdue = false
  readonly #inbox: Mail[] = []
  /** Number of messages that were read from the first mail. */
  #nextIndex = 0
  #isScheduled = false
  /** Number of mails that were read completely, modulo 2 ** 32. */
  #mailCount = 0
  /** The zxid of the newest state that the application may have read. */
  #lastSeen = zeroZxid
  /** The zxid that is pinned for the current turn, if any. */
  #pinned: Zxid | undefined
  #finalError: Error | undefined

  constructor(parts: ThreadParts) {
    const { port, sharedState, clock } = parts
    this.#thread = parts
    this.sharedState = sharedState
    this.#clock = clock
    this.#batcher = new MessageBatcher(
      (messages) => {
        if (this.#finalError === undefined) port.postMessage(packRequests(messages))
        freeBatches(messages)
      },
      (callback) => clock.soon(callback),
    )
    port.on('message', (packet: Packet) => {
      this.#inbox.push(unpackMail(packet))
      if (!this.#isScheduled) this.#readMail()
    })
    // After the listener, whose addition makes the port keep the process alive.
    ownHandle(port)
  }

  /**
   * Returns the zxid of the state that the application sees, which stays fixed (*pinned*) for this turn of its event
   * loop. Must be called before a read.
   *
   * That is the peer's last applied zxid only if all mail has been read. Example: if the peer is at zxid 12 and an
   * unread mail has a reply from zxid 10, returning 12 would make that reply go back in time (C6).
   */
  see(): Zxid {
    if (this.#pinned !== undefined) return this.#pinned
    const applied = this.sharedState.lastApplied
    // The peer sends mail before it updates `lastApplied`, so `#lastSeen` can be newer.
    const isNewer = applied > this.#lastSeen && this.sharedState.mailCount === this.#mailCount
    return this.#pin(isNewer ? applied : this.#lastSeen)
  }

  /** Sets the listener for messages, and a callback for the end of each turn that had some. */
  listen(onMessage: (message: PeerMessage) => void, afterTurn: () => void = () => undefined): void {
    this.#onMessage = onMessage
    this.#afterTurn = afterTurn
  }

  send(message: ToPeer): void {
    this.#batcher.add(message)
  }

  /**
   * Sends a request, and resolves with the answer. If `signal` aborts, the peer's thread still
   * answers.
   */
  ask(request: WorkerRequest, signal?: Call['signal']): Promise<unknown> {
    if (this.#finalError !== undefined) return Promise.reject(this.#finalError)
    const number = (this.#lastNumber += 1)
    return new Promise((resolve, reject) => {
      this.send({ type: 'ask', number, request })
      const cancel = (): void => this.send({ type: 'cancel', number })
      const release = signal && onAbort(signal, cancel)
      if (signal?.aborted === true) cancel()
      this.#pending.set(number, new OpenRequest(resolve, reject, release, signal))
    })
  }

  /**
   * Sends a request, and blocks this thread until the answer is there. Throws the peer's error, or
   * `TIMEOUT`. Other messages wait for the next turn, so that nothing else changes within a statement.
   *
   * After a timeout, further requests fail at once, until the peer's thread answers again. The worker may have crashed,
   * which this thread would learn only in its next turn.
   */
  askNow(request: UrgentRequest, untilMs = this.#clock.nowMs() + maxUrgentMs): unknown {
    if (this.#finalError !== undefined) throw this.#finalError
    const number = (this.#lastNumber += 1)
    this.send({ type: 'ask-now', number, request })
    this.#batcher.flush()
    for (;;) {
      const { answerCount } = this.sharedState
      const received = receiveMessageOnPort(this.#thread.urgentPort) as
        | { readonly message: UrgentAnswer }
        | undefined
      if (received !== undefined) this.#isOverdue = false
      // Skip late answers to earlier requests that timed out.
      if (received?.message.number === number) return valueOf(received.message.reply)
      if (received !== undefined) continue
      const leftMs = this.#isOverdue ? 0 : untilMs - this.#clock.nowMs()
      if (leftMs <= 0) {
        this.#isOverdue = true
        throw unanswered()
      }
      this.sharedState.waitForAnswer(answerCount, leftMs)
    }
  }

  /** Starts a series, and returns a reader for its parts. The first part is requested at once. */
  begin(request: SeriesRequest): SeriesReader {
    let waiting: Reading | undefined
    let isOver = false
    const reading: Reading = {
      resolve: (part) => {
        isOver ||= part.isLast
        waiting?.resolve(part)
      },
      reject: (error) => waiting?.reject(error),
    }
    const next = (): Promise<SeriesPart> =>
      new Promise((resolve, reject) => {
        waiting = { resolve, reject }
      })
    let first: Promise<SeriesPart> | undefined = next()
    // `next()` returns this promise later; until then, its rejection must not count as unhandled.
    first.catch(() => undefined)
    const series = this.follow(request, reading)
    return {
      next: () => {
        const part = first ?? (isOver ? Promise.resolve(nothingMore) : next())
        if (first === undefined && !isOver) series.continue()
        first = undefined
        return part
      },
      end: () => {
        isOver = true
        series.end()
        waiting?.resolve(nothingMore)
      },
    }
  }

  /** Starts a series, and passes each part to `reading` as it arrives. `continue()` requests the next part. */
  follow(request: SeriesRequest, reading: Reading): FollowedSeries {
    const series = (this.#lastNumber += 1)
    let isOver = false
    const wait = (): void => {
      if (this.#finalError === undefined) this.#partReceivers.set(series, ownReading)
      else this.#clock.soon(() => reading.reject(this.#finalError as Error))
    }
    const ownReading: Reading = {
      resolve: (part) => {
        isOver ||= part.isLast
        reading.resolve(part)
      },
      reject: reading.reject,
    }
    this.send({ type: 'begin', series, request })
    wait()
    return {
      continue: () => {
        this.send({ type: 'continue', series })
        wait()
      },
      end: () => {
        if (!isOver) this.send({ type: 'end', series })
        isOver = true
        this.#partReceivers.delete(series)
      },
    }
  }

  /** Ends the thread, unless it is kept, and rejects everything unanswered with `error`. */
  async end(error: Error, keepsThread = false): Promise<void> {
    if (this.#finalError === undefined) {
      this.#finalError = error
      this.#ending.abort()
      for (const { reject, release } of this.#pending.values()) {
        release?.()
        reject(error)
      }
      this.#pending.clear()
      for (const { reject } of this.#partReceivers.values()) reject(error)
      this.#partReceivers.clear()
      this.#thread.port.close()
      this.#thread.urgentPort.close()
    }
    if (keepsThread) this.#thread.onIdle?.()
    else await this.#thread.worker.terminate()
  }

  /**
   * Reads at most one mail, or a part of it, per turn. So all reads of a turn see the same state, and a watch
   * that begins in this turn does not report changes that could already be read.
   */
  #readMail(): void {
    const [mail] = this.#inbox
    if (mail === undefined) return
    this.#pin(mail.at)
    const endMs = this.#clock.nowMs() + maxTurnMs
    do {
      const count = Math.min(messagesPerClockCheck, mail.messages.length - this.#nextIndex)
      for (let taken = 0; taken < count; taken += 1) this.#dispatchNext(mail)
    } while (this.#nextIndex < mail.messages.length && this.#clock.nowMs() < endMs)
    if (this.#nextIndex === mail.messages.length) {
      this.#inbox.shift()
      this.#nextIndex = 0
      this.#mailCount = (this.#mailCount + 1) | 0
    }
    if (this.#inbox.length > 0) this.#schedule()
    this.#afterTurn()
  }

  #schedule(): void {
    this.#isScheduled = true
    this.#clock.soon(() => {
      this.#isScheduled = false
      this.#readMail()
    })
  }

  /** Pins the state that the application sees until the end of this turn. Returns its zxid. */
  #pin(zxid: Zxid): Zxid {
    this.#lastSeen = zxid
    this.#pinned = zxid
    this.#clock.soon(this.#endTurn)
    return zxid
  }

  readonly #endTurn = (): void => {
    this.#pinned = undefined
  }

  #dispatchNext({ messages }: Mail): void {
    const message = messages[this.#nextIndex]
    if (message === undefined) return
    this.#nextIndex += 1
    switch (message.type) {
      case 'reply':
        return this.#settle(message.number, message.reply)
      case 'znode':
        return this.#settle(message.number, { value: message.znode })
      case 'part': {
        const reading = this.#partReceivers.get(message.series)
        this.#partReceivers.delete(message.series)
        if (message.error === undefined) reading?.resolve(message)
        else reading?.reject(unpackError(message.error))
        return
      }
      default:
        this.#onMessage(message)
    }
  }

  #settle(number: number, reply: Reply): void {
    const asked = this.#pending.get(number)
    if (asked === undefined) return
    this.#pending.delete(number)
    const { resolve, reject, release, signal } = asked
    release?.()
    if (reply.error === undefined) resolve(reply.value)
    else reject(withReason(unpackError(reply.error), signal))
  }
}

/** Adds the signal's reason to an `ABORTED` error. The reason itself was not sent to the peer's thread. */
function withReason(error: Error, signal: AbortSignal | undefined): Error {
  if (!(error instanceof CoordinationError) || error.code !== 'ABORTED') return error
  const { code, message, outcome, path } = error
  const details = {
    outcome,
    cause: signal?.reason as unknown,
    ...(path === undefined ? {} : { path }),
  }
  return new CoordinationError(code, message, details)
}

function valueOf(reply: Reply): unknown {
  if (reply.error !== undefined) throw unpackError(reply.error)
  return reply.value
}

function unanswered(): CoordinationError {
  return new CoordinationError(
    'TIMEOUT',
    `the peer's thread did not answer within ${String(maxUrgentMs)} ms: the machine or the peer is overloaded; call again later`,
  )
}
