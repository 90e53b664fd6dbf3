/**
 * Keeps the peer of a data directory running in exactly one process of this machine, the host. The directory lock
 * decides which process that is.
 *
 * The other processes stay connected to the host's socket, and so notice when the host exits or crashes. So that they
 * do not all race to open the peer, one is chosen in advance as the *standby*. It holds an advisory lock file, the
 * *turn* (turn.ts), and keeps a worker thread ready.
 */
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { CoordinationError, messageOf } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import { isInUse } from '@conclave/storage'
import { deduplicationKey, warn, type Clock } from '@conclave/runtime'
import type { OpenOptions, ReplicaOptions } from '../options/options.ts'
import type { Peer } from '../peer/api/peer.ts'
import type { PeerPlace } from '../peer/api/shared-peer.ts'
import { adminSocket, clientsSocket, connectToFile } from '../platform/socket-file.ts'
import { openWith } from '../open.ts'
import { SpareThread } from './spare-thread.ts'
import { endTurn, isStandbyOld, replaceTurn, takeTurn } from './turn.ts'

/** The interval between attempts to become the standby, while another process hosts the peer. */
const standbyPollMs = 1_000
/** The initial poll interval while another process is opening the peer. */
const pollAfterMs = 20
/** The poll interval doubles up to this limit, because frequent polls slow down the process that opens the peer. */
const maxPollAfterMs = 100
/** After this many polls, try to open the directory anyway: the files that name its owner can be stale. */
const maxPolls = 100
/** The maximum backoff after a failed attempt to open the peer. */
const maxBackoffMs = 5_000
/** A peer must run for this long to reset the backoff. */
const stableAfterMs = 10_000
/** Errors that no retry can fix: the directory does not match the options. */
const fatalCodes: readonly string[] = ['CONFIG_MISMATCH', 'DIR_FOREIGN', 'DIR_FORMAT']

export interface KeeperListener {
  /** The peer was found or opened for the first time. */
  onFound(): void
  /** The first attempt to open the peer has failed, and is not retried. Nothing is open. */
  onRefused(error: unknown): void
}

export class PeerKeeper {
  readonly #options: OpenOptions | ReplicaOptions
  readonly #dir: string
  readonly #clock: Clock
  readonly #listener: KeeperListener
  readonly #stop = new AbortController()
  readonly #ended: Promise<void>
  /** Where the peer runs: in this process (`here`), in another one (`elsewhere`), or `nowhere`. */
  #place: PeerPlace = 'nowhere'
  /** Since when `#place` is `nowhere`. */
  #nowhereSinceMs: number | undefined
  #peer: Peer | undefined
  /** Set while this process is the standby. */
  #spare: SpareThread | undefined
  #failure: string | undefined
  /** Set once this process can never open the peer. */
  #fatalError: CoordinationError | undefined
  #fatal = new AbortController()
  /** The last warning with its digits removed, to suppress repeats. */
  #warnedOf: string | undefined
  #isFound = false
  #wasElsewhere = false
  #backoffMs = pollAfterMs

  /** Immediately starts to find or open the peer. */
  constructor(
    options: OpenOptions | ReplicaOptions,
    dir: string,
    clock: Clock,
    listener: KeeperListener,
  ) {
    this.#options = options
    this.#dir = dir
    this.#clock = clock
    this.#listener = listener
    this.#ended = this.#run()
  }

  get place(): PeerPlace {
    return this.#place
  }

  /** For how long no process has run the peer, in ms. */
  get nowhereMs(): number {
    return this.#nowhereSinceMs === undefined ? 0 : this.#clock.nowMs() - this.#nowhereSinceMs
  }

  /** The peer, if it runs in this process. */
  get peer(): Peer | undefined {
    return this.#peer
  }

  /** Why the peer could not be reached or opened the last time; `undefined` if it could. */
  get failure(): string | undefined {
    return this.#failure
  }

  /** Aborts, with the error as its reason, when this process can never open the peer and no other one runs it. */
  get fatal(): AbortSignal {
    return this.#fatal.signal
  }

  /**
   * Lets the last process to shut down take the peer out of the ensemble. A host that closes while others share the
   * peer does not leave the ensemble, so the last process must reopen the peer in order to leave. Waits until some
   * process hosts the peer and is not closing it, and warns if none does within `withinMs`.
   */
  async inherit(withinMs: number, signal: AbortSignal | undefined): Promise<void> {
    if (!this.#wasElsewhere || this.#fatalError !== undefined) return
    const endMs = this.#clock.nowMs() + withinMs
    while (signal?.aborted !== true) {
      const leftMs = endMs - this.#clock.nowMs()
      if (this.#peer !== undefined) {
        // Only a peer that has found its ensemble can leave it.
        const call = { signal, timeoutMs: Math.max(1, leftMs), onWait: () => undefined }
        return this.#peer.ready(call).catch(() => undefined)
      }
      if (this.#place === 'elsewhere' && (await this.#acceptsClients())) return
      if (leftMs <= 0) {
        const message = `this replica closes without having handed over its vote, because no process runs the peer in ${this.#dir}. Keep that directory: the ensemble may need it to start again`
        warn('CONCLAVE_NO_HANDOVER', message)
        return
      }
      await this.#pause(pollAfterMs)
    }
  }

  /**
   * Returns true if the peer accepts clients. A closing peer refuses them once it has decided whether to leave the
   * ensemble.
   */
  #acceptsClients(): Promise<boolean> {
    const socket = connectToFile(join(this.#dir, clientsSocket))
    return new Promise<boolean>((resolve) => {
      socket.once('connect', () => resolve(true)).on('error', () => resolve(false))
    }).finally(() => socket.destroy())
  }

  /** Closes the peer if this process hosts it. Another process then takes over. */
  async close(call?: Call): Promise<void> {
    this.#stop.abort()
    this.#endSpare()
    await this.#peer?.close(call)
    await this.#ended
    await endTurn(this.#dir)
  }

  get #isStopped(): boolean {
    return this.#stop.signal.aborted
  }

  /**
   * Loops until `close()`. Each iteration handles one case:
   * - Another process hosts the peer: wait until the connection to it closes.
   * - There is no host, and this process can never open the peer: report that, and poll.
   * - The directory is free, and this process gets the turn: host the peer until it closes.
   * - Another process is opening the peer: poll with backoff.
   */
  async #run(): Promise<void> {
    let pollCount = 0
    while (!this.#isStopped) {
      const connection = await this.#connectToHost()
      if (connection !== undefined) {
        pollCount = 0
        this.#wasElsewhere = true
        this.#onFound('elsewhere')
        void this.#standBy(connection)
        await this.#untilClosed(connection)
        if (this.#spare === undefined) await this.#pause(pollAfterMs)
        continue
      }
      this.#onLost()
      if (this.#fatalError !== undefined) {
        // Keep polling: a process with other options or a newer version may still open the peer.
        this.#failure = this.#fatalError.message
        this.#fatal.abort(this.#fatalError)
        await this.#pause(standbyPollMs)
        continue
      }
      const isFree = !(await isInUse(this.#dir)) && (await takeTurn(this.#dir))
      if (isFree || pollCount >= maxPolls) {
        pollCount = 0
        await this.#hostPeer()
      } else {
        await this.#pause(Math.min(pollAfterMs * 2 ** pollCount, maxPollAfterMs))
        pollCount += 1
      }
    }
  }

  /** Returns a connection to the process that has the peer, or `undefined` if none can be reached. */
  #connectToHost(): Promise<Socket | undefined> {
    return new Promise((resolve) => {
      const socket = connectToFile(join(this.#dir, adminSocket))
      socket.once('connect', () => resolve(socket))
      socket.on('error', (error) => {
        // Keep an earlier failure, which is more informative than a refused connection.
        this.#failure ??= error.message
        resolve(undefined)
      })
    })
  }

  /**
   * Tries to become the standby, and keeps a spare thread while it is. A standby that started much earlier than this
   * process is replaced. Returns once the connection has closed.
   */
  async #standBy(connection: Socket): Promise<void> {
    if (this.#options.thread === 'inline' || this.#fatalError !== undefined) return
    const isOver = (): boolean => this.#isStopped || connection.destroyed
    for (;;) {
      await this.#pause(standbyPollMs)
      if (isOver()) return
      const isStandby = await takeTurn(this.#dir)
      const shouldReplace = !isStandby && (await isStandbyOld(this.#dir))
      if (isOver()) return
      if (isStandby || shouldReplace) this.#spare ??= new SpareThread(this.#options.id ?? 0)
      else this.#endSpare()
      // Replace the standby only when our thread is ready, so that some process always has a ready thread.
      if (shouldReplace && this.#spare?.isReady === true) await replaceTurn(this.#dir)
    }
  }

  #endSpare(): void {
    this.#spare?.end()
    this.#spare = undefined
  }

  #untilClosed(connection: Socket): Promise<void> {
    const stop = (): void => void connection.destroy()
    if (this.#isStopped) stop()
    this.#stop.signal.addEventListener('abort', stop)
    return new Promise((resolve) => {
      connection.resume().once('close', () => {
        this.#stop.signal.removeEventListener('abort', stop)
        resolve()
      })
    })
  }

  /** Opens the peer, then ends the turn, and waits until the peer is closed. */
  async #hostPeer(): Promise<void> {
    try {
      const { signal } = this.#stop
      const options = { ...this.#options, signal, timeoutMs: undefined }
      const opening = openWith(options, { readyThread: this.#spare?.take() })
      this.#spare = undefined
      this.#peer = await opening.finally(() => endTurn(this.#dir))
      await this.#refuseUnreachable(this.#peer)
      // `close()` may have been called in the meantime.
      if (this.#isStopped) await this.#peer.close()
      else this.#onFound('here')
      const openedMs = this.#clock.nowMs()
      const error = await this.#peer.closed
      if (this.#clock.nowMs() - openedMs >= stableAfterMs) this.#backoffMs = pollAfterMs
      if (error !== undefined) this.#onFailed(error)
    } catch (error) {
      this.#onFailed(error)
    }
    this.#peer = undefined
    this.#onLost()
    if (this.#fatalError !== undefined) return
    await this.#pause(this.#backoffMs)
    this.#backoffMs = Math.min(2 * this.#backoffMs, maxBackoffMs)
  }

  /** Reports a failure of the peer: rejects `share()` if that is still pending, and otherwise emits a warning. */
  #onFailed(error: unknown): void {
    const failure = messageOf(error)
    const known = error instanceof CoordinationError ? error : undefined
    this.#failure = failure
    if (known?.code === 'DIR_LOCKED' || this.#isStopped) return
    if (!this.#isFound) {
      this.#stop.abort()
      return this.#listener.onRefused(error)
    }
    if (fatalCodes.includes(known?.code ?? '')) this.#fatalError = known
    const key = deduplicationKey(failure)
    if (key === this.#warnedOf) return
    this.#warnedOf = key
    const next = this.#fatalError === undefined ? 'is opened again' : 'stays stopped'
    warn('CONCLAVE_PEER_FAILED', `the replica in ${this.#dir} has failed, and ${next}: ${failure}`)
  }

  /** Closes the peer and throws if it has no sockets: no session could reach it, not even those of this process. */
  async #refuseUnreachable(peer: Peer): Promise<void> {
    const { socketFailure } = peer.status()
    if (socketFailure === undefined) return
    await peer.close()
    const message = `the peer in ${this.#dir} can have no socket, which its sessions need: ${socketFailure}`
    throw new CoordinationError('LISTEN_FAILED', message, { path: this.#dir })
  }

  #onLost(): void {
    this.#place = 'nowhere'
    this.#nowhereSinceMs ??= this.#clock.nowMs()
  }

  #onFound(place: PeerPlace): void {
    this.#place = place
    this.#nowhereSinceMs = undefined
    this.#failure = undefined
    if (place === 'elsewhere') this.#backoffMs = pollAfterMs
    if (this.fatal.aborted) this.#fatal = new AbortController()
    if (this.#isFound) return
    this.#isFound = true
    this.#listener.onFound()
  }

  #pause(ms: number): Promise<void> {
    if (this.#isStopped) return Promise.resolve()
    return new Promise((resolve) => {
      const end = (): void => {
        cancel()
        this.#stop.signal.removeEventListener('abort', end)
        resolve()
      }
      const cancel = this.#clock.after(ms, end)
      this.#stop.signal.addEventListener('abort', end)
    })
  }
}
