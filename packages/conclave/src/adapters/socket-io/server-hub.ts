/**
 * Passes the messages of one Socket.IO server to its namespaces, and keeps track of who owes an answer. A server that
 * leaves, or does not have the namespace, counts as one without clients: so no request waits for it until it times out.
 */
import { clearTimeout, setTimeout } from 'node:timers'
import { MessageType, type ClusterMessage, type ClusterResponse } from 'socket.io-adapter'
import type { Link, LinkListener } from './link.ts'

/** The answer of a server that has none to `serverSideEmit`. */
export const noAnswer = Symbol('no answer')
/** The time after which Socket.IO gives up a request that has no limit of its own. */
export const defaultRequestMs = 5_000

/** The adapter of one namespace. */
export interface Receiver {
  receive(message: ClusterMessage | ClusterResponse): void
  onGap(): void
}

/** Says that a server does not have the namespace of a request. */
interface Absence {
  readonly type: 'absent'
  readonly data: { readonly requestId: string }
}

interface Request {
  readonly message: ClusterMessage
  readonly asked: ReadonlySet<string>
  readonly missing: Set<string>
  readonly timer: NodeJS.Timeout
}

/** What a message has if it is a request or an answer. */
interface Asking {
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
]

export class ServerHub implements LinkListener {
  readonly link: Link
  /** By the names of their namespaces. */
  readonly receivers = new Map<string, Receiver>()
  /** By their ids, until they are answered or time out. */
  readonly #requests = new Map<string, Request>()

  constructor(linkTo: (listener: LinkListener) => Link) {
    this.link = linkTo(this)
  }

  send(message: ClusterMessage): Promise<unknown> {
    const { requestId, opts } = (message as Asking).data ?? {}
    if (requestId !== undefined) {
      const forget = (): boolean => this.#requests.delete(requestId)
      const timer = setTimeout(forget, opts?.flags?.timeout ?? defaultRequestMs).unref()
      const asked = this.link.others
      this.#requests.set(requestId, { message, asked, missing: new Set(asked), timer })
    }
    return this.link.send(message)
  }

  onMessage(given: unknown, from: string): void {
    if (answerTypes.includes((given as Absence).type)) {
      this.#onAnswer(given as ClusterResponse | Absence, from)
      return
    }
    const message = given as ClusterMessage
    const receiver = this.receivers.get(message.nsp)
    const requestId = (message as Asking).data?.requestId
    // The base class answers to `uid`, which must then name the server.
    if (receiver !== undefined) receiver.receive({ ...message, uid: from })
    else if (requestId !== undefined)
      void this.link.send({ type: 'absent', data: { requestId } }, from)
  }

  onLeft(servers: readonly string[]): void {
    for (const requestId of this.#requests.keys()) {
      for (const server of servers) this.#onAnswer({ type: 'absent', data: { requestId } }, server)
    }
  }

  onGap(): void {
    for (const receiver of this.receivers.values()) receiver.onGap()
  }

  #onAnswer(answer: ClusterResponse | Absence, from: string): void {
    const { requestId } = answer.data
    const request = this.#requests.get(requestId)
    if (request === undefined) return
    const { message, asked, missing, timer } = request
    // The base class only counts, so each server that was asked must count once, and no other.
    if (!(answer.type === MessageType.BROADCAST_ACK ? asked.has(from) : missing.delete(from)))
      return
    if (missing.size === 0 && message.type !== MessageType.BROADCAST) {
      clearTimeout(timer)
      this.#requests.delete(requestId)
    }
    const receiver = this.receivers.get(message.nsp)
    receiver?.receive(answer.type === 'absent' ? emptyAnswer(message, requestId, from) : answer)
  }
}

function emptyAnswer(
  { type, nsp }: ClusterMessage,
  requestId: string,
  uid: string,
): ClusterResponse {
  if (type === MessageType.BROADCAST) {
    return {
      uid,
      nsp,
      type: MessageType.BROADCAST_CLIENT_COUNT,
      data: { requestId, clientCount: 0 },
    }
  }
  return type === MessageType.FETCH_SOCKETS
    ? { uid, nsp, type: MessageType.FETCH_SOCKETS_RESPONSE, data: { requestId, sockets: [] } }
    : {
        uid,
        nsp,
        type: MessageType.SERVER_SIDE_EMIT_RESPONSE,
        data: { requestId, packet: noAnswer },
      }
}
