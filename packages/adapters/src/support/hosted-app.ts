/** Ties an `App` and its peer to the lifecycle of a web framework. The Fastify plugin and the NestJS module use it. */
import { CoordinationError } from '@conclave/core'
import type { App, CloseOptions } from '@conclave/recipes'
import { checkCall, refuseUnknownKeys, requireBag } from '@conclave/runtime'
import type {
  JoinOptions,
  JoinSource,
  OpenOptions,
  Peer,
  ServiceOptions,
  SharedPeer,
} from 'conclave'
import { closeLimitsOf, joinBy, open, ownedPeer, withDefaults } from 'conclave/internal-host'

/** How an application joins the others. Give either `peer` or `source`. */
export interface AdapterOptions {
  /** The path that all processes of the service join, such as `/billing`. */
  readonly path: string
  /**
   * The options of `open()`, with the defaults of `join`, or a peer of `open()` or `share()`. It closes with the application. Default: none;
   * `source` is then required.
   */
  readonly peer?: OpenOptions | ServiceOptions | Peer | SharedPeer | undefined
  /**
   * Where sessions come from, as for `join`: the options of `share()`, a peer, the address of servers, or a function. A
   * peer that is opened from options closes with the application; a peer that is passed in stays open. Default: none;
   * `peer` is then required.
   */
  readonly source?: JoinSource | undefined
  /**
   * The options of `join`, including credentials and the ACL. `waitForSession` is false by default: the application
   * then starts without a quorum, which may need other processes that start later. Default: `{ waitForSession: false
   * }`.
   */
  readonly join?: JoinOptions | undefined
  /** The limits of the shutdown, such as `{ graceMs: 60_000 }`. Default: those of `close()`. */
  readonly close?: Pick<CloseOptions, 'graceMs' | 'timeoutMs'> | undefined
}

/** Another name for `AdapterOptions`. */
export type HostedAppOptions = AdapterOptions

/** The options that `startApp` knows. */
export const hostedAppKeys = ['path', 'peer', 'source', 'join', 'close'] as const

/** An `App`, and the peer that closes with it. */
export class HostedApp {
  readonly app: App
  readonly #peer: Peer | SharedPeer | undefined
  readonly #closing: CloseOptions

  constructor(app: App, peer: Peer | SharedPeer | undefined, closing: CloseOptions) {
    this.#closing = closing
    this.app = app
    this.#peer = peer
  }

  /** Aborts `shutdownSignal`, and starts the grace period. */
  begin(): void {
    this.app.closer().beginWithHost(this.#closing)
  }

  /** Resolves when no job runs any more. Requests can still use the app. */
  finishRuns(): Promise<void> {
    this.begin()
    return this.app.closer().finishRuns()
  }

  /** Stops the app's tasks, then closes its peer. The peer closes even if a callback does not finish in time. */
  close(): Promise<void> {
    this.begin()
    // The framework has finished its requests, and a `drain` that closes the framework is waiting for this call.
    this.app.closer().endDrain()
    if (this.#peer === undefined) return this.app.close()
    return this.app.closeWith(ownedPeer(this.#peer, 'timeoutMs'), {})
  }

  /** NestJS calls this before it waits for the requests. */
  onModuleDestroy(): Promise<void> {
    return this.finishRuns()
  }

  /** NestJS calls this after all requests have ended. */
  onApplicationShutdown(): Promise<void> {
    return this.close()
  }
}

/** What a framework tells about its own start and end. */
export interface Lifecycle {
  /** Ends the wait for a session. */
  readonly closing?: AbortSignal
  /** Ends the wait for the peer of `source`, which then starts in the background. */
  readonly due?: Promise<void>
  /** Closes the framework after a stop signal that it does not handle itself. */
  readonly close?: () => PromiseLike<unknown>
}

/** Opens the peer if there are options for one, and joins. Rejects like `open` and `join`; then nothing stays open. */
export async function startApp(
  options: AdapterOptions,
  { closing, due, close: closeHost }: Lifecycle = {},
): Promise<HostedApp> {
  refuseUnknownKeys(requireBag(options, 'the options'), hostedAppKeys)
  const { path, peer: given, source, join: joining, close = {} } = options
  const limits = closeLimitsOf(close, 'close')
  if ((given === undefined) === (source === undefined)) {
    throw new CoordinationError('BAD_OPTION', 'pass either the option peer or the option source')
  }
  const peer = given === undefined || 'session' in given ? given : await open(withDefaults(given))
  try {
    checkCall(joining)
    const own = joining?.signal
    const signal = own && closing ? AbortSignal.any([own, closing]) : (own ?? closing)
    const joinOptions = { waitForSession: false, ...joining, signal }
    const host = { limits, close: closeHost }
    const app = await joinBy(peer ?? (source as JoinSource), path, joinOptions, due, host)
    return new HostedApp(app, peer, limits)
  } catch (error) {
    await peer?.close()
    throw error
  }
}
