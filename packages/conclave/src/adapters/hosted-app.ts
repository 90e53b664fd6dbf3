/** An `App` with its peer, which begin and end with a web framework. */
import type { App, CloseOptions, SessionSource } from '@conclave/recipes'
import { CoordinationError } from '@conclave/core'
import { checkCall, integerOption, refuseUnknownKeys, requireBag } from '@conclave/runtime'
import type { OpenOptions, ReplicaOptions } from '../options/options.ts'
import type { Peer } from '../peer/peer.ts'
import type { SharedPeer } from '../peer/shared-peer.ts'
import { join, type JoinOptions } from '../join/join.ts'
import { open } from '../open.ts'

/** How an application joins the others. Give either `peer` or `source`. */
export interface HostedAppOptions {
  /** The path that all processes of the service join, such as `/billing`. */
  readonly path: string
  /**
   * The options of `open()`, or a peer of `open()` or `share()`. It closes with the application. Default: none; `source`
   * is then required.
   */
  readonly peer?: OpenOptions | ReplicaOptions | Peer | SharedPeer | undefined
  /**
   * What opens sessions, as for `join`: a peer, which stays open; the address of servers; or a function.
   * Default: none; `peer` is then required.
   */
  readonly source?: SessionSource | string | undefined
  /**
   * The options of `join`, including credentials and the ACL. `waitForSession` is false by default: the application then starts without a
   * quorum, which may need other processes that start later. Default: `{ waitForSession: false }`.
   */
  readonly join?: JoinOptions | undefined
  /** The limits of `app.close()` at the shutdown, such as `{ graceMs: 20_000 }`. Default: those of `close()`. */
  readonly close?: Pick<CloseOptions, 'graceMs' | 'timeoutMs'> | undefined
}

/** The options that `startApp` knows. */
export const hostedAppKeys = ['path', 'peer', 'source', 'join', 'close'] as const

const graceBounds = { min: 0, max: 2 ** 31 - 1, what: 'a time in ms' }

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

  /** Ends all work of the app, then closes its peer. The peer also closes if a function does not end in time. */
  async close(): Promise<void> {
    try {
      await this.app.close(this.#closing)
    } finally {
      await this.#peer?.close()
    }
  }

  /** NestJS calls this after all requests have ended. */
  onApplicationShutdown(): Promise<void> {
    return this.close()
  }
}

/**
 * Opens the peer if there are options for one, and joins. Rejects like `open` and `join`; then nothing stays open.
 * `closing` ends the wait for a session.
 */
export async function startApp(
  options: HostedAppOptions,
  closing?: AbortSignal,
): Promise<HostedApp> {
  refuseUnknownKeys(requireBag(options, 'the options'), hostedAppKeys)
  const { path, peer: given, source, join: joining, close = {} } = options
  // Now, because at the shutdown it is too late to correct them.
  refuseUnknownKeys(requireBag(close, 'the option close'), ['graceMs', 'timeoutMs'])
  integerOption(close.graceMs ?? 0, 'close.graceMs', graceBounds)
  checkCall(close)
  if ((given === undefined) === (source === undefined)) {
    throw new CoordinationError('BAD_OPTION', 'pass either the option peer or the option source')
  }
  const peer = given === undefined || 'session' in given ? given : await open(given)
  try {
    checkCall(joining)
    const own = joining?.signal
    const signal = own && closing ? AbortSignal.any([own, closing]) : (own ?? closing)
    const app = await join(peer ?? (source as SessionSource | string), path, {
      waitForSession: false,
      ...joining,
      signal,
    })
    return new HostedApp(app, peer, close)
  } catch (error) {
    await peer?.close()
    throw error
  }
}
