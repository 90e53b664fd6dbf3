/** The close of an app, and of the peer that it owns. `shutDown` has the order, and the times of all steps. */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { integerOption } from '@conclave/runtime'
import { orAborted } from '../support/abort-signals.ts'
import type { Task } from '../support/attempt.ts'
import type { Clock } from '../support/clock.ts'
import { Deadline } from '../support/deadline.ts'
import { codeOf } from '../support/error-codes.ts'
import type { Grace } from '../support/grace.ts'
import { noQuorum } from '../support/wait-timeout.ts'

/** The time that functions and handles get after their signals have aborted, unless the caller gives another. */
export const defaultWorkMs = 10_000
/** The time that writes get which were asked for before the close. */
export const flushMs = 2_000
/** The time of the whole close with a peer, within the 30 s that Kubernetes gives a pod. */
const defaultTotalMs = 28_000
/** The part of that time that only the peer may use. Functions get at least as much after a long grace. */
const peerMs = 4_000
/** The time for the release of handles that the close has freed. */
const freeingMs = 1_000
const pollMs = 50
const graceBounds = { min: 0, max: 2 ** 31 - 1, what: 'a time in ms' }

/** Options of `close`. */
export interface CloseOptions extends Call {
  /**
   * The time that locks, `once` and runs of jobs get to finish before their signals abort, in ms. No run of a job begins
   * here meanwhile, and everything else continues. It ends early if calls only wait for other processes. `timeoutMs` counts
   * from its end, unless the app owns its peer: then `timeoutMs` limits the whole close. Default: 0.
   */
  readonly graceMs?: number | undefined
}

/** A peer that closes with an app. */
export interface OwnedPeer {
  /** The longest time that its close waits for the functions of the app; `undefined` if it is in no hurry. */
  readonly workMs: number | undefined
  /** Closes it within `timeoutMs`, including any wait for a successor. */
  close(call: Call & { readonly timeoutMs: number }): Promise<void>
}

/** What a shutdown needs of its app. */
export interface ClosingApp {
  readonly clock: Clock
  readonly grace: Grace
  readonly present: Session | undefined
  readonly isClosing: boolean
  /** The functions and handles that last. */
  readonly tasks: readonly Task[]
  /** The names of all calls and work that have not ended. */
  readonly pending: Iterable<string>
  /** Aborts all work, and frees handles after `handleMs`. Resolves when all has ended, and the session is closed. */
  abort(handleMs: number): Promise<void>
  /** Ends the wait for the ensemble, and tells `onError` that there was no answer for `awaited`. */
  leaveUnanswered(awaited: string, why?: string): void
}

/** Returns the time of a whole close with a peer. Throws `BAD_OPTION`. */
export function totalCloseMs({ graceMs = 0, timeoutMs }: CloseOptions): number {
  integerOption(graceMs, 'graceMs', graceBounds)
  return timeoutMs ?? Math.max(defaultTotalMs, graceMs + 2 * peerMs)
}

/**
 * Closes the app. Without a peer, `timeoutMs` is the time of its functions. Rejects with `TIMEOUT` if a function still runs in
 * the end. That function keeps what it owns until it ends, or its session expires.
 */
export async function shutDown(
  app: ClosingApp,
  options: CloseOptions,
  peer?: OwnedPeer,
): Promise<void> {
  const { signal, graceMs = 0, timeoutMs } = options
  const totalMs = totalCloseMs(options)
  const endMs = peer === undefined ? Infinity : app.clock.now() + totalMs
  const leftMs = (): number => Math.max(1, Math.round(endMs - app.clock.now()))
  const untilPeerMs = (): number => Math.max(1, leftMs() - Math.ceil(Math.min(peerMs, totalMs / 2)))

  // 1. Calls and runs may finish by themselves.
  if (graceMs > 0 && !app.isClosing) await giveGrace(app, Math.min(graceMs, untilPeerMs()), signal)

  // 2. All signals abort. Functions end and release what they own, accepted writes are flushed, and the session closes.
  const workMs = Math.min((peer === undefined ? timeoutMs : peer.workMs) ?? Infinity, untilPeerMs())
  const isLimited = workMs !== Infinity && (peer === undefined || peer.workMs !== undefined)
  const closed = app.abort(isLimited ? workMs : Math.min(defaultWorkMs, workMs))
  const ended = awaitWork(app, closed, { signal, timeoutMs: workMs })
  if (peer === undefined) return ended
  await ended.catch(() => undefined)
  const isOutlasted = functionsOf(app).length > 0
  // A session without heartbeats lasts at least two thirds of its timeout.
  const coveredUntilMs = Math.min(endMs, app.clock.now() + ((app.present?.timeoutMs ?? 0) * 2) / 3)

  // 3. The peer gives its vote away, also if a function still runs: a replica that is killed as a voter can cost the quorum.
  await peer.close({ signal, timeoutMs: leftMs() })
  if (!isOutlasted) return ended

  // 4. Such a function may continue for as long as no other process can have what it owns.
  const isCovered = (): boolean =>
    app.clock.now() + pollMs < coveredUntilMs && signal?.aborted !== true
  while (functionsOf(app).length > 0 && isCovered()) await app.clock.sleep(pollMs)
  if (functionsOf(app).length > 0) return ended
  const releasing = new Deadline({ timeoutMs: Math.min(freeingMs, leftMs()) }, app.clock, 'close')
  if (
    !(await releasing.awaitAtMost(
      closed.then(
        () => true,
        () => false,
      ),
    ))
  )
    app.leaveUnanswered(
      listOf(app.pending),
      'a function has ended only after the peer had to close',
    )
}

async function giveGrace(
  app: ClosingApp,
  ms: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  // Without a quorum, only a function that still runs has a use for the time.
  const isInVain = (): boolean =>
    app.present?.state !== 'connected' && app.tasks.every(({ kind }) => kind === 'lasting')
  const over = app.grace.give(ms, isInVain)
  // A caller that cancels the wait still closes the app.
  await (signal === undefined ? over : orAborted(over, signal)).catch(() => undefined)
}

/** Waits until the app is closed, and decides how the call ends if that takes too long. */
async function awaitWork(app: ClosingApp, closed: Promise<void>, call: Call): Promise<void> {
  const hasHandles = app.tasks.some(({ kind }) => kind === 'handle')
  const cause = await new Deadline(call, app.clock, 'close').during((signal) =>
    orAborted(closed, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error
      return error
    }),
  )
  if (cause === undefined) return
  const notClosed = (reason: string): CoordinationError =>
    new CoordinationError('TIMEOUT', `the app is not closed yet: ${reason}`, {
      outcome: 'unknown',
      cause,
    })
  const functions = functionsOf(app)
  if (functions.length > 0) {
    throw notClosed(
      `${listOf(functions)} still runs although its signal aborted; let the function end when that happens, and do not await close() in it`,
    )
  }
  // The reason belongs to whoever aborted: it is passed on as it is.
  // oxlint-disable-next-line typescript/only-throw-error
  if (codeOf(cause) !== 'TIMEOUT') throw cause
  const freeing = new Deadline({ timeoutMs: freeingMs }, app.clock, 'close')
  if (hasHandles && (await freeing.awaitAtMost(closed.then(() => true)))) return
  const awaited = listOf(app.pending)
  if (app.present?.state === 'connected') {
    throw notClosed(
      `it waits for ${awaited}; ${noQuorum}, or a function that was passed to it has not ended`,
    )
  }
  // No function runs, and the ensemble frees the rest when the session expires.
  app.leaveUnanswered(awaited)
}

/** Returns the names of the functions that run. */
function functionsOf({ tasks }: ClosingApp): string[] {
  return tasks.flatMap(({ kind, name }) => (kind === 'handle' ? [] : [name]))
}

function listOf(names: Iterable<string>): string {
  return [...new Set(names)].slice(0, 20).join(', ') || 'the end of its session'
}
