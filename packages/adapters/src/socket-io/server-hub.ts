/**
 * Routes the messages of one Socket.IO server to its namespaces, and tracks the pending replies to its requests, such
 * as `fetchSockets`. Socket.IO's `ClusterAdapter` (the *base class* of the adapters) waits for one reply from each
 * server. So the hub substitutes an empty reply for a server that leaves, only emits, or lacks the namespace.
 * If a request or its reply cannot be sent, or a listener throws, it substitutes a `Failure`.
 *
 * The *link* (link.ts) carries the messages between the servers.
 */
import { clearTimeout, setTimeout } from 'node:timers'
import { CoordinationError } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { Deadline, systemClock } from '@conclave/recipes'
import { MessageType, type ClusterMessage, type ClusterResponse } from 'socket.io-adapter'
import { maxWaitMs, type Address, type Link, type LinkListener } from './link.ts'
import { isReplayed, Recovery } from './recovery.ts'
import type { Retention } from './replay-log.ts'
import { Replies } from './replies.ts'

/** The placeholder for a server that does not reply to `serverSideEmit`. */
export const noAnswer = Symbol('no answer')
/** The time after which Socket.IO gives up a request that has no limit of its own. */
export const defaultRequestMs = 5_000

/** Stands among the answers for a server that could give none. */
export class Failure {
  readonly error: unknown

  constructor(error: unknown) {
    this.error = error
  }
}

/** The adapter of one namespace. */
export interface Receiver {
  /** Returns false for a message that it would never answer. */
  handles(message: ClusterMessage): boolean
  receive(message: ClusterMessage | ClusterResponse): void
  onGap(): void
  /** Disconnects all sockets, which saves their sessions, and admits no more. Returns their connections, still open. */
  shutDown(): readonly { close(): void }[]
}

/** Says that a server does not have the namespace of a request. */
interface Absence {
  readonly type: 'absent'
  readonly data: { readonly requestId: string }
}

/** Says why a server cannot reply. */
interface Refusal {
  readonly type: 'failed'
  readonly data: { readonly requestId: string; readonly reason: string }
}

interface Request {
  readonly id: string
  readonly message: ClusterMessage
  readonly receiver: Receiver
  /** The servers that are expected to answer: all others, except those that only emit. */
  readonly asked: ReadonlySet<string>
  /** The servers whose reply, real or substituted, is still outstanding. */
  readonly missing: Set<string>
  /** For a broadcast: the clients of other servers that it has reached, and their acknowledgements. */
  clientCount: number
  ackCount: number
  readonly end: () => void
}

/** The extra fields of requests and replies. */
interface RequestFields {
  /** The requester's public key, with which replies are encrypted. */
  readonly key?: string
  readonly data?: {
    readonly requestId?: string
    readonly opts?: { readonly flags?: { readonly timeout?: number } }
  }
}

const answerTypes: readonly unknown[] = [
  MessageType.BROADCAST_CLIENT_COUNT,
  MessageType.BROADCAST_ACK,
  MessageType.FETCH_SOCKETS_RESPONSE,
  MessageType.SERVER_SIDE_EMIT_RESPONSE,
  'absent',
  'failed',
]

export class ServerHub implements LinkListener {
  readonly link: Link
  readonly recovery: Recovery | undefined
  /** By the names of their namespaces. */
  readonly receivers = new Map<string, Receiver>()
  isClosed = false
  /** The pending requests by id, until they are answered or time out. */
  readonly #requests = new Map<string, Request>()
  /** The calls that need the link until they have their answers. */
  readonly #holds = new Set<Promise<void>>()
  readonly #replies: Replies

  /** `retention` turns connection state recovery on. */
  constructor(linkTo: (listener: LinkListener) => Link, retention: Retention | undefined) {
    this.link = linkTo(this)
    this.#replies = new Replies(this.link, () => this.hold())
    this.recovery = retention && new Recovery(this.link, retention)
  }

  /** Makes `close` wait until the returned function is called. */
  hold(): () => void {
    const { promise: hold, resolve } = Promise.withResolvers<void>()
    this.#holds.add(hold)
    return () => {
      this.#holds.delete(hold)
      resolve()
    }
  }

  /**
   * Closes the link unless a namespace uses it. Pending requests get `maxWaitMs`, and then end with the replies so far.
   */
  async close(): Promise<void> {
    const deadline = new Deadline({ timeoutMs: maxWaitMs }, systemClock, 'the adapter')
    while (this.receivers.size === 0 && this.#holds.size > 0) {
      if ((await deadline.awaitAtMost(Promise.all(this.#holds))) === undefined) break
    }
    if (this.receivers.size > 0) return
    this.isClosed = true
    this.recovery?.close()
    await this.link.close()
  }

  /** Sends to all servers. The answers go to `receiver`, even if its namespace has closed by then. */
  send(message: ClusterMessage, receiver: Receiver): Promise<unknown> {
    const { link, recovery } = this
    if (recovery !== undefined && isReplayed(message)) return recovery.send(message)
    const { requestId, opts } = (message as RequestFields).data ?? {}
    if (requestId === undefined) return link.send(message)
    const release = this.hold()
    link.whenStarted(() => {
      const end = (): void => {
        clearTimeout(timer)
        this.#requests.delete(requestId)
        release()
      }
      const timer = setTimeout(end, opts?.flags?.timeout ?? defaultRequestMs).unref()
      this.#trackRequest({ id: requestId, message, receiver, end })
    })
    const onFailed = (error: unknown): void =>
      link.whenStarted(() => {
        const request = this.#requests.get(requestId)
        if (request !== undefined) this.#fail(request, request.missing, error)
      })
    return link.send({ ...message, key: link.seal.publicKey }, undefined, onFailed)
  }

  /** Sends a reply, which is never plain text. `uid` holds the requesting server and its public key, as packed by `onMessage`. */
  answer(uid: string, response: ClusterResponse): void {
    const [server = '', key = ''] = uid.split(' ')
    const to = { server, key }
    this.#replies.send(response, to, (error) => this.#refuse(response.data.requestId, to, error))
  }

  onMessage(given: unknown, from: string): void {
    if (answerTypes.includes((given as Absence).type)) {
      const answer = given as ClusterResponse | Absence | Refusal
      const request = this.#requests.get(answer.data.requestId)
      if (request === undefined) this.#replies.onAnswer(answer.data.requestId, from)
      else if (answer.type === 'failed') this.#onRefusal(request, answer, from)
      else this.#onAnswer(request, answer, from)
      return
    }
    const message = given as ClusterMessage
    const receiver = this.receivers.get(message.nsp)
    const { data, key = '' } = message as RequestFields
    // The base class sends its reply to `uid`, so pack the sender and its public key into that field.
    const uid = `${from} ${key}`
    const requestId = data?.requestId
    try {
      if (receiver?.handles(message) === true) receiver.receive({ ...message, uid })
      else if (requestId !== undefined)
        void this.link.send({ type: 'absent', data: { requestId } }, { server: from })
    } catch (error) {
      if (requestId !== undefined) this.#refuse(requestId, { server: from, key }, error)
      throw error
    }
  }

  onLeft(servers: readonly string[]): void {
    for (const request of this.#requests.values()) this.#substituteReplies(request, servers)
  }

  onGap(): void {
    this.recovery?.log.clear()
    const text = 'this Socket.IO server has missed messages, perhaps a reply; ask again'
    for (const request of this.#requests.values())
      this.#fail(request, request.missing, new CoordinationError('RESULT_LOST', text))
    for (const receiver of this.receivers.values()) receiver.onGap()
  }

  /**
   * With recovery, hands the clients over to the other servers, in the steps of Socket.IO's own `close()`. Their
   * connections close last, so that a client finds its session when it reconnects.
   */
  onAppClosing(): void {
    if (this.recovery === undefined) return
    const connections = [...this.receivers.values()].flatMap((receiver) => receiver.shutDown())
    void this.link.close().then(() => {
      for (const connection of connections) connection.close()
    })
  }

  #trackRequest(given: Pick<Request, 'id' | 'message' | 'receiver' | 'end'>): void {
    const { others, emitters, strangers, isKnown } = this.link
    // The other servers are not known yet, so let the request time out.
    if (!isKnown) return
    const asked = new Set([...others].filter((server) => !emitters.has(server)))
    const request = { ...given, asked, missing: new Set(others), clientCount: 0, ackCount: 0 }
    this.#requests.set(request.id, request)
    if (others.size === 0) this.#onAllReplied(request)
    else this.#substituteReplies(request, emitters)
    if (strangers.length > 0) this.#fail(request, strangers, this.link.strangersError())
  }

  #refuse(requestId: string, to: Address, error: unknown): void {
    const refusal: Refusal = { type: 'failed', data: { requestId, reason: messageOf(error) } }
    this.#replies.send(refusal, to)
  }

  #onRefusal(request: Request, { data }: Refusal, from: string): void {
    const text = `another Socket.IO server could not reply: ${data.reason}`
    const error = new CoordinationError('RESULT_LOST', text)
    if (request.message.type !== MessageType.BROADCAST) return this.#fail(request, [from], error)
    this.link.report(error)
  }

  /** Socket.IO lets only its timeout fail a broadcast. A substitute would make that succeed with answers missing. */
  #fail(request: Request, servers: Iterable<string>, error: unknown): void {
    const { id, message } = request
    if (message.type === MessageType.BROADCAST) return
    for (const server of servers)
      this.#onAnswer(request, substitute(message, id, server, new Failure(error)), server)
  }

  #substituteReplies(request: Request, servers: Iterable<string>): void {
    const absence = { type: 'absent', data: { requestId: request.id } } as const
    for (const server of servers) this.#onAnswer(request, absence, server)
  }

  /**
   * Handles one answer. Each server replies once to a request. For a broadcast, that reply is its number of clients,
   * and one acknowledgement per client follows, so the request stays open until those have arrived too.
   */
  #onAnswer(request: Request, given: ClusterResponse | Absence, from: string): void {
    const { id, message, receiver, asked, missing } = request
    const answer = given.type === 'absent' ? substitute(message, id, from) : given
    if (answer.type === MessageType.BROADCAST_ACK) {
      if (!asked.has(from)) return
      request.ackCount += 1
      receiver.receive(answer)
      if (missing.size === 0 && request.ackCount >= request.clientCount) request.end()
      return
    }
    // The base class only counts replies, so pass on exactly one for each server that was asked.
    if (!missing.delete(from)) return
    if (answer.type === MessageType.BROADCAST_CLIENT_COUNT) {
      request.clientCount += answer.data.clientCount
    } else receiver.receive(answer)
    if (missing.size === 0) this.#onAllReplied(request)
  }

  /** Runs once all servers have replied. For a broadcast, reports the total client count of the other servers. */
  #onAllReplied({ id, message, receiver, clientCount, ackCount, end }: Request): void {
    if (ackCount >= clientCount) end()
    if (message.type === MessageType.BROADCAST) receiver.receive(countOf(message, id, clientCount))
  }
}

function countOf({ nsp }: ClusterMessage, requestId: string, clientCount: number): ClusterResponse {
  const type = MessageType.BROADCAST_CLIENT_COUNT
  return { uid: 'others', nsp, type, data: { requestId, clientCount } }
}

function substitute(
  message: ClusterMessage,
  requestId: string,
  uid: string,
  failure?: Failure,
): ClusterResponse {
  const { type, nsp } = message
  if (type === MessageType.BROADCAST) return countOf(message, requestId, 0)
  const sockets = failure === undefined ? [] : [failure]
  return type === MessageType.FETCH_SOCKETS
    ? { uid, nsp, type: MessageType.FETCH_SOCKETS_RESPONSE, data: { requestId, sockets } }
    : {
        uid,
        nsp,
        type: MessageType.SERVER_SIDE_EMIT_RESPONSE,
        data: { requestId, packet: failure ?? noAnswer },
      }
}
