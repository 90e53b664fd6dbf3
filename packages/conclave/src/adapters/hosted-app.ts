/** Ties an `App` and its peer to the lifecycle of a web framework. The Fastify plugin and the NestJS module use it. */
import { CoordinationError } from '@conclave/core'
import type { App, CloseOptions } from '@conclave/recipes'
import { checkCall, isRecord, refuseUnknownKeys, requireBag } from '@conclave/runtime'
import type { OpenOptions, ReplicaOptions } from '../options/options.ts'
import type { Peer } from '../peer/api/peer.ts'
import type { SharedPeer } from '../peer/api/shared-peer.ts'
import { closeLimitsOf } from '../join/close-on-signals.ts'
import { joinBy, type JoinOptions, type JoinSource } from '../join/join.ts'
import { ownedPeer } from '../join/owned-peer.ts'
import { open } from '../open.ts'

/** How an application joins the others. Give either `peer` or `source`. */
export interface AdapterOptions {
  /** The path that all processes of the service join, such as `/billing`. */
  readonly path: string
  /**
   * The options of `open()`, or a peer of `open()` or `share()`. It closes with the application. Default: none;
   * `source` is then required.
   */
  readonly peer?: OpenOptions | ReplicaOptions | Peer | SharedPeer | undefined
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
  /** The limits of `app.close()` at the shutdown, such as `{ graceMs: 20_000 }`. Default: those of `close()`. */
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

  /** Stops the app's tasks, then closes its peer. The peer closes even if a callback does not finish in time. */
  close(): Promise<void> {
    // The framework has finished its requests, and a `drain` that closes the framework is waiting for this call.
    this.app.closer().endDrain()
    if (this.#peer === undefined) return this.app.close(this.#closing)
    return this.app.closeWith(ownedPeer(this.#peer, 'timeoutMs'), this.#closing)
  }

  /** NestJS calls this before it waits for the requests. */
  onModuleDestroy(): void {
    this.app.closer().announce()
  }

  /** NestJS calls this after all requests have ended. */
  onApplicationShutdown(): Promise<void> {
    return this.close()
  }
}

/**
 * Opens the peer if there are options for one, and joins. Rejects like `open` and `join`; then nothing stays open.
 * `closing` ends the wait for a session, and `due` the wait for the peer of `source`, which then starts in the
 * background.
 */
export async function startApp(
  options: AdapterOptions,
  closing?: AbortSignal,
  due?: Promise<void>,
): Promise<HostedApp> {
  refuseUnknownKeys(requireBag(options, 'the options'), hostedAppKeys)
  const { path, peer: given, source, join: joining, close = {} } = options
  const limits = closeLimitsOf(close, 'close')
  if ((given === undefined) === (source === undefined)) {
    throw new CoordinationError('BAD_OPTION', 'pass either the option peer or the option source')
  }
  const peer = given === undefined || 'session' in given ? given : await open(given)
  try {
    checkCall(joining)
    const own = joining?.signal
    const signal = own && closing ? AbortSignal.any([own, closing]) : (own ?? closing)
    const joinOptions = {
      waitForSession: false,
      ...joining,
      closeOnSignals: withLimits(joining?.closeOnSignals, limits),
      signal,
    }
    const app = await joinBy(peer ?? (source as JoinSource), path, joinOptions, due)
    return new HostedApp(app, peer, limits)
  } catch (error) {
    await peer?.close()
    throw error
  }
}

/** Lets the limits of the option `close` also hold if a drain runs out of time, and so begins the close itself. */
function withLimits(
  given: JoinOptions['closeOnSignals'],
  limits: CloseOptions,
): JoinOptions['closeOnSignals'] {
  return isRecord(given) && given['drain'] !== undefined ? { ...limits, ...given } : given
}
