/**
 * Sends the requests of a remote session, and returns promises of their replies. Limits the number and size of pending
 * requests, and supports cancellation by signal or timeout.
 *
 * Invariant C1: a failed write reports its outcome as `not-applied` or `unknown`.
 */
import { CoordinationError, type Limits, type Zxid } from '@conclave/core/internal'
import type { Call, ReadOptions } from '@conclave/core'
import {
  ClientCall,
  syncForReadRequest,
  wireErrors,
  type Client,
  type ClientRequest,
  type NoAnswer,
  refinedError,
} from '@conclave/zookeeper'
import { divideTimeout, type Clock } from '@conclave/runtime'
import { cancellationError, onCancelled } from '../../platform/cancellation.ts'
import type { SessionLife } from '../session-life.ts'
import { attempt } from '../attempt.ts'
import type { InOrder } from './in-order.ts'
import { noAnswer } from './remote-errors.ts'

/** The answer of a server. The caller decides which errors it reports. */
export type Reply<T> =
  | { readonly type: 'done'; readonly value: T; readonly zxid: Zxid }
  | { readonly type: 'refused'; readonly error: number; readonly zxid: Zxid }

/** Names a call in messages. */
export interface Subject {
  readonly what: string
  readonly path?: string
}

/** The options of reads and writes. */
export type CallOptions = ReadOptions | undefined

export class RemoteCalls {
  readonly clock: Clock
  readonly limits: Limits
  readonly order: InOrder
  readonly #client: Client
  readonly #life: SessionLife
  readonly #maxFrameBytes: number
  #writeCount = 0
  #readCount = 0
  #hasAsked = false

  constructor(
    client: Client,
    life: SessionLife,
    order: InOrder,
    { clock, limits, maxFrameBytes }: { clock: Clock; limits: Limits; maxFrameBytes: number },
  ) {
    this.#client = client
    this.#life = life
    this.order = order
    this.clock = clock
    this.limits = limits
    this.#maxFrameBytes = maxFrameBytes
  }

  /** True after the first call of `ask`. */
  get hasAsked(): boolean {
    return this.#hasAsked
  }

  /** For a call of several requests. The returned function gives the limits of the next one, or throws `TIMEOUT`. */
  remainingLimits(call: Call | undefined, what: string): () => Call {
    const timeOut = (): never => {
      const message = `${what} took longer than its timeoutMs of ${String(call?.timeoutMs)}: nothing came of it`
      throw new CoordinationError('TIMEOUT', message)
    }
    return divideTimeout(call, () => this.clock.nowMs(), timeOut)
  }

  /** Sends a request after all earlier ones. A linearizable read gets a `sync` before it. */
  ask<T>(request: ClientRequest<T>, subject: Subject, options: CallOptions): Promise<Reply<T>> {
    return attempt(() => {
      const { what, path } = subject
      if (this.#life.refuses(options)) throw this.#life.refusalOf(what, options, path)
      this.#throwIfBusy(request.isWrite, subject)
      return new Promise((resolve, reject: (error: Error) => void) => {
        let syncError: number = wireErrors.ok
        const call = new ClientCall(request, {
          onAnswer: ({ error: ownError, zxid, body }) => {
            const error =
              syncError === wireErrors.ok ? errorOf(refinedError(ownError, body), zxid) : syncError
            const reply: Reply<T> =
              error === wireErrors.ok
                ? { type: 'done', value: request.read(body, zxid), zxid }
                : { type: 'refused', error, zxid }
            deliver(() => resolve(reply))
            this.noteRefusal(error)
          },
          onNoAnswer: (why, wasSent) => {
            deliver(() => reject(this.#failure(why, wasSent, request.isWrite, subject)))
          },
        })
        this.#throwIfTooLarge(call, subject)
        let isPending = true
        const release = onCancelled(options, this.clock, (cancellation) => {
          if (isPending) {
            this.#client.cancel(call)
            this.#count(request.isWrite, -1)
          }
          const isUnknown = request.isWrite && call.wasSent
          const so = isUnknown
            ? 'it was sent before, so it may be applied or not; read to know'
            : 'nothing came of it'
          const outcome = isUnknown ? 'unknown' : 'not-applied'
          reject(cancellationError(cancellation, what, { outcome, path, so }))
        })
        // A reply can wait for the read of an earlier watch event, so the call stays cancellable until its delivery.
        const deliver = (settle: () => void): void => {
          isPending = false
          this.#count(request.isWrite, -1)
          this.order.run(() => {
            release?.()
            settle()
          })
        }
        this.#count(request.isWrite, 1)
        this.#hasAsked = true
        if (options?.read === 'linearizable') {
          this.#client.submit(syncCall((refusal) => (syncError = refusal)))
        }
        this.#client.submit(call)
      })
    })
  }

  /**
   * Ends the session if a server says that it has expired, so that `alive` has aborted when the caller sees that error.
   */
  noteRefusal(error: number): void {
    if (error === wireErrors.sessionExpired) this.#client.end({ reason: 'expired' })
  }

  #failure(
    why: NoAnswer,
    wasSent: boolean,
    isWrite: boolean,
    { what, path }: Subject,
  ): CoordinationError {
    if (why !== 'over') return noAnswer(why, what, isWrite, path)
    return this.#life.errorFor(what, isWrite && wasSent ? 'unknown' : 'not-applied', path)
  }

  #count(isWrite: boolean, by: 1 | -1): void {
    if (isWrite) this.#writeCount += by
    else this.#readCount += by
  }

  /** Throws `BUSY` if the session has too many unanswered reads or writes. */
  #throwIfBusy(isWrite: boolean, { what, path }: Subject): void {
    const limit = isWrite ? 'maxSessionRequests' : 'maxSessionReads'
    const count = isWrite ? this.#writeCount : this.#readCount
    if (count >= this.limits[limit]) {
      throw busy(
        `${String(count)} ${isWrite ? 'writes' : 'reads'} wait already (${limit})`,
        what,
        path,
      )
    }
  }

  /** Throws if the request is too long for servers, or if too many bytes wait to be sent. */
  #throwIfTooLarge(call: ClientCall, { what, path }: Subject): void {
    const { payloadBytes } = call
    if (payloadBytes > this.#maxFrameBytes) {
      const message = `${what} failed: the request has ${String(payloadBytes)} bytes, and maxFrameBytes is ${String(this.#maxFrameBytes)}: write less at a time, or raise it here and jute.maxbuffer there`
      throw new CoordinationError('LIMIT_EXCEEDED', message, path === undefined ? {} : { path })
    }
    const { maxWaitingBytes } = this.limits
    if (this.#client.unsentBytes + payloadBytes > maxWaitingBytes) {
      throw busy(`${String(maxWaitingBytes)} bytes wait already (maxWaitingBytes)`, what, path)
    }
  }
}

/**
 * Normalizes the error code of a reply. A Conclave peer sends `operationTimeout` with a zxid when it rejects a request
 * under backpressure, which becomes `throttledOp` here. Apache ZooKeeper never sends that combination.
 */
function errorOf(error: number, zxid: Zxid): number {
  return error === wireErrors.operationTimeout && zxid > 0 ? wireErrors.throttledOp : error
}

function busy(why: string, what: string, path: string | undefined): CoordinationError {
  const message = `${what} failed: ${why}: wait for some`
  return new CoordinationError('BUSY', message, path === undefined ? {} : { path })
}

/** Returns a `sync` for a read. `onError` gets the error of its answer before later requests are answered. */
function syncCall(onError: (error: number) => void): ClientCall {
  return new ClientCall(syncForReadRequest(), {
    onAnswer: ({ error }) => onError(error),
    onNoAnswer: () => onError(wireErrors.systemError),
  })
}
