/**
 * Holds back a response of express-session until its session is saved or destroyed. That package sends the headers while
 * it writes, and a browser follows a redirect at once, perhaps to another replica. It also completes the response if the
 * write fails, so this file breaks the response off then.
 */
import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'

/** How many holds each socket has, and what frees it. */
const held = new WeakMap<Socket, { count: number; free(): void }>()

/** Whether the last write of a response's session has failed. A response gets an entry at its first failure. */
const hasFailed = new WeakMap<ServerResponse, boolean>()

export class HeldResponses {
  /** The responses in flight, by the id of their session. `destroy` gets nothing but that id. */
  readonly #byId = new Map<string, Set<ServerResponse>>()

  /** Remembers the response of this session's request, until it has ended. */
  track(session: object): void {
    const { id } = session as { readonly id: string }
    const response = responseOf(session)
    if (response === undefined || socketOf(response) === undefined) return
    const responses = this.#byId.get(id) ?? new Set()
    if (responses.has(response)) return
    this.#byId.set(id, responses.add(response))
    const forget = (): void => {
      if (responses.delete(response) && responses.size === 0) this.#byId.delete(id)
    }
    // Adapters for serverless platforms emit only one of the two.
    response.once('finish', forget).once('close', forget)
  }

  /** Holds the response of this session's request until the write has settled. */
  whileSaving<T>(session: object, write: Promise<T>): Promise<T> {
    this.track(session)
    const response = responseOf(session)
    return holdUntil(write, response === undefined ? [] : [response])
  }

  /** Holds the responses of all requests that have this session until the write has settled. */
  whileDestroying<T>(id: string, write: Promise<T>): Promise<T> {
    const responses = [...(this.#byId.get(id) ?? [])]
    // A response that has begun, such as a stream of events, is not the answer to this logout.
    const unbegun = responses.filter((response) => socketOf(response) !== undefined)
    return holdUntil(write, unbegun)
  }
}

function responseOf(session: object): ServerResponse | undefined {
  return (session as { req?: { res?: ServerResponse } }).req?.res
}

/** Returns the socket of a response that can still be held. That of HTTP/2 carries other requests too. */
function socketOf(response: Partial<ServerResponse> | undefined): Socket | undefined {
  if (response?.req?.httpVersionMajor !== 1 || response.headersSent !== false) return undefined
  const { socket } = response
  return typeof socket?.cork === 'function' && !socket.destroyed ? socket : undefined
}

async function holdUntil<T>(write: Promise<T>, responses: readonly ServerResponse[]): Promise<T> {
  const releases = responses.flatMap((response) => socketOf(response) ?? []).map(hold)
  for (const response of responses) if (hasFailed.has(response)) hasFailed.set(response, false)
  try {
    return await write
  } catch (error) {
    for (const response of responses) refuseSuccess(response)
    throw error
  } finally {
    for (const release of releases) release()
  }
}

/**
 * Breaks off a response that has begun, unless it reports a failure of the server. The handler of any other gets the error,
 * and may still answer with a failure, or write again.
 */
function refuseSuccess(response: ServerResponse): void {
  // Socket.IO passes a stand-in for a response, and keeps its request after the end.
  if (typeof response.destroy !== 'function' || response.writableFinished) return
  if (response.headersSent) {
    if (response.statusCode < 500) response.destroy()
    return
  }
  if (!hasFailed.has(response)) {
    const writeHead = response.writeHead.bind(response)
    response.writeHead = (status: number, ...rest: unknown[]) => {
      if (status < 400 && hasFailed.get(response) === true) response.destroy()
      return Reflect.apply(writeHead, undefined, [status, ...rest]) as ServerResponse
    }
  }
  hasFailed.set(response, true)
}

/** Makes the socket buffer what is written to it, until the returned function is called. */
function hold(socket: Socket): () => void {
  const state = held.get(socket) ?? { count: 0, free: cork(socket) }
  held.set(socket, state)
  state.count += 1
  return () => {
    state.count -= 1
    if (state.count > 0) return
    held.delete(socket)
    state.free()
  }
}

/**
 * Corks the socket, and defers all calls of `uncork` until the returned function is called. Otherwise the end of the
 * response would uncork it, as in `session.destroy(); response.redirect('/')`.
 */
function cork(socket: Socket): () => void {
  // It is put back, and only called on its socket.
  // oxlint-disable-next-line typescript/unbound-method
  const { uncork } = socket
  let count = 1
  socket.cork()
  socket.uncork = () => void (count += 1)
  return () => {
    socket.uncork = uncork
    for (; count > 0; count -= 1) socket.uncork()
  }
}
