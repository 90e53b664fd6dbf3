/**
 * Accesses a local peer through its data directory (`--dir`). A running peer is queried over HTTP on its local socket,
 * which serves all routes of `conclave/http`. A stopped peer's data is read from disk.
 */
import { existsSync } from 'node:fs'
import { request, type IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { join, resolve } from 'node:path'
import { text as textOf } from 'node:stream/consumers'
import { StoppedTree } from './stopped-tree.ts'

/** A request to the peer failed or timed out. */
class Refused extends Error {
  override readonly name = 'Refused'
  readonly code: string | undefined
  readonly outcome: string | undefined

  constructor({ code, message, outcome }: Partial<Refused>) {
    super(message)
    this.code = code
    this.outcome = outcome
  }
}

/** The command needs a running peer. */
class NotRunning extends Error {
  override readonly name = 'NotRunning'
  readonly code = 'NOT_RUNNING'
}

export interface PeerRequest {
  readonly path: string
  /** Sent with POST. Without it, the method is GET. */
  readonly body?: object
  readonly signal: AbortSignal
  /** Idle timeout, before and during the response. Default: no limit. */
  readonly timeoutMs?: number
}

/** Added to the timeout, so that the peer's own, more informative timeout error arrives first. */
const graceMs = 1_000

/** Returns `dir` or, if `dir` is the `dataDir` of a `zoo.cfg`, its subfolder `conclave` with the peer's data. */
export function findPeerDir(dir: string): string {
  const inner = join(dir, 'conclave')
  return !hasPeer(dir) && hasPeer(inner) ? inner : dir
}

export class PeerDirectory {
  readonly dir: string
  #tree: Promise<StoppedTree> | undefined

  constructor(dir: string) {
    this.dir = resolve(findPeerDir(dir))
  }

  /** Returns whether a peer runs there. Rejects if this user may not reach it. */
  async isRunning(): Promise<boolean> {
    const { connectToPeer } = await import('conclave/internal')
    const socket = connectToPeer(this.dir)
    return new Promise((found, reject: (error: Error) => void) => {
      socket.once('connect', () => {
        socket.destroy()
        found(true)
      })
      socket.once('error', (error: NodeJS.ErrnoException) => {
        // A killed peer leaves a stale socket file.
        const isStopped = ['ENOENT', 'ENOTDIR', 'ECONNREFUSED'].includes(error.code ?? '')
        if (isStopped) found(false)
        else reject(error)
      })
    })
  }

  /** Rejects unless a peer runs there. */
  async assertRunning(): Promise<void> {
    if (await this.isRunning()) return
    throw new NotRunning(
      `No peer answers in ${this.dir}: start it. This command needs a running one.`,
    )
  }

  /** Reads the data of the stopped peer, once. */
  tree(): Promise<StoppedTree> {
    return (this.#tree ??= StoppedTree.read(this.dir))
  }

  /** Asks the running peer, and returns its JSON. */
  async ask(peerRequest: PeerRequest): Promise<unknown> {
    return JSON.parse(await this.text(peerRequest))
  }

  /** Asks the running peer, and returns its text. */
  async text(peerRequest: PeerRequest): Promise<string> {
    return textOf(await this.open(peerRequest))
  }

  /** Asks the running peer, and returns the body of its answer. Rejects if the peer has refused. */
  async open({ path, body, signal, timeoutMs }: PeerRequest): Promise<AsyncIterable<Buffer>> {
    await this.assertRunning()
    const { connectToPeer } = await import('conclave/internal')
    const createConnection = (): Socket => connectToPeer(this.dir)
    const headers = { host: 'peer', 'content-type': 'application/json' }
    const method = body === undefined ? 'GET' : 'POST'
    const options = { createConnection, path, method, headers, signal }
    const idleMs = timeoutMs === undefined ? 0 : timeoutMs + graceMs
    const timeoutError = (): Refused =>
      new Refused({
        code: 'TIMEOUT',
        message: `the peer in ${this.dir} has not answered in time`,
        outcome: body === undefined ? 'not-applied' : 'unknown',
      })
    const response = await new Promise<IncomingMessage>((answer, reject) => {
      let incoming: IncomingMessage | undefined
      const outgoing = request(options, (one) => answer((incoming = one)))
      outgoing.on('socket', (socket) => {
        socket
          .setTimeout(idleMs)
          .on('timeout', () => (incoming ?? outgoing).destroy(timeoutError()))
      })
      outgoing.on('error', reject).end(body === undefined ? undefined : JSON.stringify(body))
    })
    if (response.statusCode === 200) return bodyOf(response, idleMs)
    throw new Refused(errorIn(await textOf(response)))
  }
}

function hasPeer(dir: string): boolean {
  return existsSync(join(dir, 'conclave.json'))
}

/** Yields the response body. Pauses the idle timeout while the consumer handles a chunk. */
async function* bodyOf(response: IncomingMessage, idleMs: number): AsyncGenerator<Buffer> {
  const { socket } = response
  for await (const part of response as AsyncIterable<Buffer>) {
    socket.setTimeout(0)
    yield part
    socket.setTimeout(idleMs)
  }
}

/** Returns the error in an answer, which can be JSON or a line of text. */
function errorIn(text: string): Partial<Refused> {
  try {
    const { error } = JSON.parse(text) as { readonly error?: Partial<Refused> }
    if (error !== undefined) return error
  } catch {
    // The body is plain text if the peer's version lacks the route.
  }
  return { message: `the peer has answered: ${text.trim()}` }
}
