/**
 * The servers of an ensemble in the order in which a client tries them: shuffled once, then in rounds.
 * Order and backoff are random, so the clients of a failed server do not all connect to the same next
 * server at the same time.
 */
import type { Socket } from 'node:net'

export interface ServerAddress {
  readonly host: string
  readonly port: number
}

/** A server on this machine that has no port. */
export interface LocalServer {
  /** The name of the server in error messages. */
  readonly name: string
  /** Begins a connection. If that fails, the socket closes with an error. */
  readonly connect: () => Socket
}

/** A replica, with an authenticated connection to the peers' port. */
export interface FoundServer extends ServerAddress {
  readonly socket: Socket
  /** Receives what the replica later says about the others. The bytes are valid only during the call. */
  readonly onAnnouncement: (bytes: Uint8Array) => void
}

export type Server = ServerAddress | LocalServer | FoundServer

/** Finds servers whose addresses change. */
export interface ServerFinder {
  /** Whether it knows more than one server. */
  readonly knowsOthers: boolean
  /**
   * Searches until it calls `onFound`, or until the returned function is called. It continues after `onRefused`, which
   * says that no server accepts the client's credentials. Neither is called within this call. `isResuming` says that the
   * client has a session to continue.
   */
  find(
    onFound: (server: FoundServer) => void,
    onRefused: (cause: Error) => void,
    isResuming: boolean,
  ): () => void
  /**
   * Looks for an ensemble that has replaced that of the last found server, until it calls `onReplaced`, or until the returned
   * function is called. `onReplaced` is not called within this call.
   */
  watchForSuccessor(onReplaced: () => void): () => void
}

/** Returns the name of a server, for messages. */
export function nameOf(server: Server): string {
  return 'name' in server ? server.name : `${server.host}:${String(server.port)}`
}

/** Maximum backoff before an attempt in the first round. It doubles with each round. */
const firstBackoffMs = 100
/** With a `ServerFinder` the list is empty, and this many attempts count as a round. */
const assumedSize = 3

export class ServerList {
  readonly #servers: readonly Server[]
  readonly #random: () => number
  #next = 0
  #failureCount = 0

  /** `random` returns a number from 0 (inclusive) to 1 (exclusive). */
  constructor(servers: readonly Server[], random: () => number) {
    this.#random = random
    this.#servers = shuffled(servers, random)
  }

  get size(): number {
    return this.#servers.length || assumedSize
  }

  /** Returns the server to try next. */
  next(): Server {
    const server = this.#servers[this.#next % this.#servers.length] as Server
    this.#next += 1
    return server
  }

  /** Records a failed attempt or a short-lived connection. */
  onFailed(): void {
    this.#failureCount += 1
  }

  /** Resets the backoff after a stable connection. */
  onStable(): void {
    this.#failureCount = 0
  }

  /** Returns how long to wait before the next attempt. */
  backoffMs(maxMs: number): number {
    const rounds = Math.floor(this.#failureCount / this.size)
    const most = Math.min(maxMs, firstBackoffMs * 2 ** Math.min(rounds, 16))
    // From the second round on, wait at least half the maximum, to avoid hammering an ensemble that is down.
    const least = rounds === 0 ? 0 : most / 2
    return least + this.#random() * (most - least)
  }
}

/** Shuffles with the algorithm of Fisher and Yates. */
function shuffled<T>(items: readonly T[], random: () => number): readonly T[] {
  const order = [...items]
  for (let last = order.length - 1; last > 0; last -= 1) {
    const other = Math.floor(random() * (last + 1))
    const held = order[last] as T
    order[last] = order[other] as T
    order[other] = held
  }
  return order
}
