/**
 * An HTTP client for the process that hosts a peer, over the socket named in `admin.address`. With `share`, the host
 * uses this client too, so all processes behave alike. While the peer moves to another process, requests are retried,
 * except for a change that may already have been applied.
 */
import { once } from 'node:events'
import { request, type IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { text as textOf } from 'node:stream/consumers'
import { CoordinationError, messageOf, type ErrorCode, type Outcome } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import { onAbort, type Clock } from '@conclave/runtime'
import { cancellationError, onCancelled, refuseAborted } from '../platform/cancellation.ts'
import { adminSocket, connectToFile } from '../platform/socket-file.ts'

/** A request to a route of `httpHandler`. */
export interface HostRequest {
  /** Names the call in errors. */
  readonly what: string
  readonly path: string
  /** Sent with POST. Without it, the method is GET. */
  readonly body?: object
  /** True if the request changes something. */
  readonly isChange?: boolean
  /** If true, the request is not retried while the peer moves, and rejects with `PEER_CLOSED`. */
  readonly isUrgent?: boolean
}

/** Backoff between two attempts while the peer moves. */
const retryAfterMs = 50

export class HostRequests {
  readonly #dir: string
  readonly #clock: Clock
  readonly #closed: AbortSignal
  readonly #fatal: () => AbortSignal

  /**
   * `closed` rejects all requests with its reason. `fatal()` aborts if the peer can never reopen, which stops retries.
   */
  constructor(dir: string, clock: Clock, closed: AbortSignal, fatal: () => AbortSignal) {
    this.#fatal = fatal
    this.#dir = dir
    this.#clock = clock
    this.#closed = closed
  }

  /** Returns the JSON of the answer. Rejects like `open`. */
  async json(asked: HostRequest, call: Call): Promise<unknown> {
    return this.#withRetries(
      asked,
      call,
      async (response) => JSON.parse(await textOf(response)) as unknown,
    )
  }

  /**
   * Returns the response as soon as its headers arrive. Rejects with the error of the peer, and with `UNIMPLEMENTED` if
   * its version has no such route.
   */
  open(asked: HostRequest, call: Call): Promise<IncomingMessage> {
    return this.#withRetries(asked, call, (response) => Promise.resolve(response))
  }

  /**
   * Sends the request until a running peer answers. `outcome` and `so` track what a cancellation error would say:
   * whether the request may be applied, and what it was waiting for.
   */
  async #withRetries<T>(
    asked: HostRequest,
    call: Call,
    read: (response: IncomingMessage) => Promise<T>,
  ): Promise<T> {
    this.#closed.throwIfAborted()
    refuseAborted(call, asked.what)
    const stop = new AbortController()
    let outcome: Outcome = 'not-applied'
    let so = 'no process runs the peer'
    const onSent = (): void => {
      so = `the peer in ${this.#dir} has not answered`
      if (asked.isChange === true) outcome = 'unknown'
    }
    const release = onCancelled(call, this.#clock, (cancellation) => {
      stop.abort(cancellationError(cancellation, asked.what, { outcome, so }))
    })
    const forget = onAbort(this.#closed, () => {
      stop.abort(new CoordinationError('PEER_CLOSED', messageOf(this.#closed.reason), { outcome }))
    })
    try {
      for (;;) {
        try {
          const response = await this.#send(asked, stop.signal, onSent)
          if (response.statusCode === 200) return await read(response)
          throw this.#refusal(asked, response.statusCode, await textOf(response))
        } catch (thrown) {
          stop.signal.throwIfAborted()
          const error = thrown instanceof CoordinationError ? thrown : lost(asked, thrown, outcome)
          const isMoving = error.code === 'PEER_CLOSED' || error.code === 'PEER_FAILED'
          const mayBeApplied = asked.isChange === true && error.outcome !== 'not-applied'
          if (!isMoving || mayBeApplied || asked.isUrgent === true) throw error
          this.#fatal().throwIfAborted()
          outcome = 'not-applied'
          so = `no process runs the peer (${messageOf(thrown)})`
        }
        await new Promise<void>((resolve) => this.#clock.after(retryAfterMs, resolve))
        stop.signal.throwIfAborted()
      }
    } finally {
      release?.()
      forget()
    }
  }

  async #send(
    { path, body }: HostRequest,
    signal: AbortSignal,
    onSent: () => void,
  ): Promise<IncomingMessage> {
    const socket = connectToFile(join(this.#dir, adminSocket))
    // Connect before sending, to know that a request was never sent, and so is safe to retry.
    await once(socket, 'connect', { signal }).catch((error: unknown) => {
      socket.destroy()
      throw error
    })
    onSent()
    const createConnection = (): Socket => socket
    const method = body === undefined ? 'GET' : 'POST'
    const headers = { host: 'peer', 'content-type': 'application/json' }
    return new Promise<IncomingMessage>((resolve, reject) => {
      request({ createConnection, path, method, headers, signal }, resolve)
        .on('error', reject)
        .end(body === undefined ? undefined : JSON.stringify(body))
    }).catch((error: unknown) => {
      // A replaced `request`, such as a test's mock, can fail without having taken the socket.
      socket.destroy()
      throw error
    })
  }

  #refusal({ what }: HostRequest, status: number | undefined, text: string): CoordinationError {
    if (status === 404) {
      const message = `${what} is not possible yet: the peer in ${this.#dir} runs in a process with an older version of Conclave. Restart that process with this version`
      return new CoordinationError('UNIMPLEMENTED', message)
    }
    const { error } = JSON.parse(text) as { readonly error: AnsweredError }
    const { code = 'BAD_ARGUMENT', message, outcome = 'unknown' } = error
    return new CoordinationError(code, message, { outcome })
  }
}

interface AnsweredError {
  readonly code?: ErrorCode
  readonly message: string
  readonly outcome?: Outcome
}

function lost({ what }: HostRequest, cause: unknown, outcome: Outcome): CoordinationError {
  const message = `${what} has no connection to the process that runs the peer: ${messageOf(cause)}`
  return new CoordinationError('PEER_CLOSED', message, { outcome, cause })
}
