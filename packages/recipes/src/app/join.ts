/** `join`, the entry point of the recipes: validates the options, opens the first session, and returns an `App`. */
import { pid } from 'node:process'
import { hostname } from 'node:os'
import type { Call } from '@conclave/core'
import { validatePath } from '@conclave/core/internal'
import { badOption, callKeys, checkCall, checkOptions, withCaller } from '@conclave/runtime'
import { encodeMember, type MemberDetails } from '../group/member.ts'
import { warnOfError } from '../support/application-callbacks.ts'
import { systemClock, type Clock } from '../support/clock.ts'
import { systemEntropy, type Entropy } from '../support/entropy.ts'
import { App, type AppPeer } from './app.ts'
import { ReconnectingSession } from './reconnecting-session.ts'
import { reportingOpener } from './reporting-opener.ts'
import { openerOf, type SessionSource } from './session-source.ts'

/** Options of an `App`. `signal` and `timeoutMs` limit the wait for the first session. */
export interface AppOptions extends Call {
  /**
   * The name of this process, which others see when it holds a lock, leads or is a member. Default: host name, process
   * id and a random part.
   */
  readonly id?: string | undefined
  /**
   * Details of this process, which others read with `app.members()`. Its `name` is the option `id`, unless you set one.
   * Default: nothing else.
   */
  readonly member?: MemberDetails | undefined
  /** Time without a heartbeat until a session expires, in ms. Default: that of the source. */
  readonly sessionTimeoutMs?: number | undefined
  /**
   * Receives background errors: errors of jobs and leaders, lost handles of `acquire`, runs that were lost, and work that is stuck.
   * The second argument names the work. Default: a warning of the process.
   */
  readonly onError?: ((error: unknown, work: string) => void) | undefined
  /**
   * Receives the reason why the app is waiting for a session, at startup or later. Called after 5 s of waiting, and
   * then once for each new reason. Default: the `onWait` of the peer, or a warning of the process with the code
   * `CONCLAVE_WAITING`.
   */
  readonly onWait?: ((message: string) => void) | undefined
  /**
   * Whether `join` waits for the first session. If not, it resolves at once, and the methods of the `App` wait:
   * those with a default time limit for 30 s. Then `health()` says why no session can be opened. Default: true.
   */
  readonly waitForSession?: boolean | undefined
  /** The clock for all waits. Default: that of the machine. Tests pass that of their ensemble. */
  readonly clock?: Clock | undefined
  /** The randomness of ids and backoff. Default: that of the machine. */
  readonly entropy?: Entropy | undefined
}

/** The options that `join` knows. */
export const joinKeys = [
  ...[
    'id',
    'member',
    'sessionTimeoutMs',
    'onError',
    'onWait',
    'waitForSession',
    'clock',
    'entropy',
  ],
  ...callKeys,
]

/**
 * Joins the processes that coordinate at `path`, such as `/billing`. Opens a session, and another one whenever it ends.
 *
 * Rejects if the first session cannot be opened, unless `waitForSession` is false.
 */
export async function join(
  source: SessionSource,
  path: string,
  options: AppOptions = {},
  host: AppPeer<unknown> = { peer: undefined },
): Promise<App> {
  const opener = openerOf(source)
  validatePath(path)
  checkOptions(options, joinKeys, 'join()')
  checkCall(options)
  const { signal, timeoutMs, sessionTimeoutMs, waitForSession = true } = options
  const { clock = systemClock, entropy = systemEntropy, onError = warnOfError } = options
  const { onWait } = options
  if (onWait !== undefined && typeof onWait !== 'function') {
    throw badOption('onWait', onWait, 'expected a function that takes a message, or leave it out')
  }
  const open = reportingOpener(opener, path, { clock, onWait })
  const id = options.id ?? defaultMemberId(entropy)
  const { member = {} } = options
  encodeMember(member)
  const first = waitForSession
    ? await withCaller(open({ signal, timeoutMs, sessionTimeoutMs }))
    : undefined
  const reconnecting = new ReconnectingSession(first, {
    open,
    sessionTimeoutMs,
    clock,
    entropy,
    onError,
    origin: host.source === undefined ? undefined : { source: host.source, path, id: options.id },
  })
  return new App(path, id, reconnecting, member, host)
}

/** Returns a unique, readable process name. */
function defaultMemberId(entropy: Entropy): string {
  return `${hostname()}-${String(pid)}-${entropy.id().slice(0, 6)}`
}
