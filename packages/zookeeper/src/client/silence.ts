/** Decides when a client gives up a connection on which nothing arrives. */
import type { ServerConnection } from './server-connection.ts'
import type { ServerFinder } from './server-list.ts'

/** A connection is closed after two thirds of the timeout without any bytes. */
export const silentShare = 2 / 3
/**
 * A client of replicas acts after a quarter of the timeout, in which a live replica answers two pings. By default that is
 * 2.5 s, so the calls in flight are answered before their timeout of 4 s.
 */
const moveShare = 1 / 4
const leastMoveMs = 2_500
/** A replica that wakes from a stall may answer a new connection first. The old one then gets this long. */
const graceMs = 500

export class Silence {
  readonly #finder: ServerFinder | undefined
  /** A second connection to the only replica. If that is answered, the path of the first one has failed. */
  #trial: { readonly end: () => void; answeredMs?: number } | undefined
  #isAnswered = false

  constructor(finder: ServerFinder | undefined) {
    this.#finder = finder
  }

  /** Returns true if the client should hang up. `pongWaitMs` is the age of its unanswered ping. */
  isFinal(
    connection: ServerConnection,
    nowMs: number,
    timeoutMs: number,
    pongWaitMs: number,
  ): boolean {
    const silentMs = nowMs - connection.heardMs
    if (silentMs >= timeoutMs * silentShare) return true
    const moveMs = Math.max(timeoutMs * moveShare, leastMoveMs)
    // A process that was blocked or frozen has sent no ping meanwhile, so the server first gets time to answer one.
    if (this.#finder === undefined || silentMs < moveMs || pongWaitMs < moveMs / 2) {
      this.end()
      return false
    }
    if (this.#finder.knowsOthers) return true
    const trial = (this.#trial ??= { end: this.#try(this.#finder) })
    if (this.#isAnswered) trial.answeredMs ??= nowMs
    return nowMs >= (trial.answeredMs ?? Infinity) + graceMs
  }

  /** Ends the trial, if there is one. */
  end(): void {
    this.#trial?.end()
    this.#trial = undefined
    this.#isAnswered = false
  }

  #try(finder: ServerFinder): () => void {
    return finder.find(
      ({ socket }) => {
        socket.destroy()
        this.#isAnswered = true
      },
      () => undefined,
      true,
    )
  }
}
