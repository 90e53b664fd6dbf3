/** The shutdown sequence of an app and its peer. `planShutdown` computes the deadline of each step. */
import { CoordinationError, type Call } from '@conclave/core'
import { briefStepMs, planShutdown, type ShutdownFacts } from '@conclave/runtime'
import { orAborted } from '../support/abort-signals.ts'
import { Deadline } from '../support/calls/deadline.ts'
import { codeOf } from '../support/error-codes.ts'
import { noQuorum } from '../support/calls/wait-timeout.ts'
import { localMsOf } from '../support/clock.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'
import { serveStoppingClients } from './stopping-clients.ts'

/** Options of `close`. */
export interface CloseOptions extends Call {
  /**
   * The time that locks, `once` and runs of jobs get to finish before their signals abort, in ms. During this grace
   * period the process starts no job runs; everything else continues. The period ends early if all remaining calls are
   * waiting for other processes and have no timeout. The `timeoutMs` of `close` starts after the grace period, unless
   * the app owns its peer: then it limits the whole close. Default: 0, but 20,000 after SIGTERM and in the shutdown of a
   * framework.
   */
  readonly graceMs?: number | undefined
}

/** A peer that closes with an app. */
export interface OwnedPeer extends NonNullable<ShutdownFacts['peer']> {
  /** Closes it within `timeoutMs`, including any wait for a successor. */
  close(call: Call & { readonly timeoutMs: number }): Promise<void>
  /** Hands over its vote already, and keeps its sessions. */
  readonly announceStop?: () => void
  /** Returns the ephemeral znodes of the sessions that would lose their replica with this process. */
  readonly ephemerals?: () => Promise<readonly string[]>
}

/** The first step of a shutdown on a signal, in which the application finishes its requests. */
export interface DrainStep {
  /** The local time at which the close has begun. All deadlines count from then. */
  readonly startMs: number
  readonly drainMs: number
  /** Resolves when the step has ended, for whatever reason. */
  readonly over: Promise<void>
}

/**
 * Shuts down the app, then the peer. Rejects with `TIMEOUT` if a callback is still running at the deadline. That
 * callback keeps its locks until it ends, or its session expires.
 */
export async function shutDown(
  app: ReconnectingSession,
  options: CloseOptions,
  peer: OwnedPeer | undefined,
  drain: DrainStep | undefined,
): Promise<void> {
  const [{ clock }, { signal, graceMs = 0 }] = [app, options]
  const until = (ms: number) => ({
    signal,
    timeoutMs: Math.max(1, Math.round(ms - localMsOf(clock))),
  })
  let facts: ShutdownFacts = {
    startMs: drain?.startMs ?? localMsOf(clock),
    drainMs: drain?.drainMs,
    peer,
  }

  // 1. The application drains its requests. Everything works, except that no job run starts.
  if (drain !== undefined)
    await resolves(app, drain.over, until(planShutdown(options, facts).drain))

  // 2. Grace period: calls and runs may finish.
  let period: { readonly startMs: number; readonly untilMs: number } | undefined
  if (graceMs > 0 && !app.isClosing) {
    // A framework begins the period before it closes the app.
    const startMs = app.grace.begin()
    period = { startMs, untilMs: Math.min(planShutdown(options, facts).grace, startMs + graceMs) }
    const over = app.grace.give(period.untilMs, () => cannotFinish(app))
    await (signal === undefined ? over : orAborted(over, signal)).catch(() => undefined)
  }

  // 3. All signals abort. Callbacks end and release what they own, accepted writes are flushed, and the session closes.
  facts = { ...facts, abortMs: localMsOf(clock) }
  const { grace, flush, handles, callbacks } = planShutdown(options, facts)
  const closed = app.abort(flush - grace, Math.max(1, Math.round(handles - grace)))
  const ended = awaitWork(app, closed, until(callbacks))
  if (peer === undefined) return ended
  await ended.catch(() => undefined)
  const hasRunningCallbacks = app.callbacks.length > 0

  // 4. Clients that are stopping too get the rest of the grace period.
  if (period !== undefined && peer.ephemerals !== undefined && !hasRunningCallbacks) {
    const serving = serveStoppingClients(clock, peer.ephemerals, period, signal)
    await resolves(app, serving, until(period.untilMs))
  }

  // 5. Close the peer, which hands its vote over to another peer. Do so even if a callback still runs: a replica that
  // is killed while it is a voter can cost the quorum.
  facts = { ...facts, leaveMs: localMsOf(clock), sessionTimeoutMs: app.currentSession?.timeoutMs }
  const last = planShutdown(options, facts)
  await peer.close(until(last.peer))

  // 6. Let a running callback finish while the session's lease still protects its locks.
  if (!hasRunningCallbacks || !(await resolves(app, app.callbacksEnded(), until(last.lease))))
    return ended
  if (await resolves(app, closed, until(Math.min(localMsOf(clock) + briefStepMs, last.peer))))
    return
  app.leaveUnanswered(listOf(app.pending), 'a function has ended only after the peer had to close')
}

/** Returns true if there is no quorum, and only callbacks run that never finish by themselves, such as a leader's. */
export function cannotFinish(app: ReconnectingSession): boolean {
  const isConnected = app.currentSession?.state === 'connected'
  return !isConnected && app.invocations.every(({ kind }) => kind === 'lasting')
}

/** Gives the runs of jobs the grace period, and aborts those that outlast it. Everything else continues. */
export async function finishRuns(app: ReconnectingSession, graceMs: number): Promise<void> {
  const timeoutMs = Math.max(1, Math.round(app.grace.begin() + graceMs - localMsOf(app.clock)))
  if (await resolves(app, Promise.allSettled(app.grace.runs.keys()), { timeoutMs })) return
  await resolves(app, app.stopRuns(), { timeoutMs: briefStepMs })
}

/**
 * Waits until the app is closed. At the deadline, rejects with `TIMEOUT`, unless only an unreachable ensemble is
 * holding it up.
 */
async function awaitWork(
  app: ReconnectingSession,
  closed: Promise<void>,
  call: Call,
): Promise<void> {
  const hasHandles = app.invocations.some(({ kind }) => kind === 'handle')
  const cause = await new Deadline(call, app.clock, 'close').during((signal) =>
    orAborted(closed, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error
      return error as Error
    }),
  )
  if (cause === undefined) return
  let reason = `${listOf(app.callbacks)} still runs although its signal aborted; let the function end when that happens, and do not await close() in it`
  if (app.callbacks.length === 0) {
    if (codeOf(cause) !== 'TIMEOUT') throw cause
    // Unreleased locks from `acquire` (handles) are freed at this same deadline, so allow a moment for that.
    if (hasHandles && (await resolves(app, closed, { timeoutMs: briefStepMs }))) return
    // The ensemble frees the rest when the session expires.
    if (app.currentSession?.state !== 'connected') {
      app.leaveUnanswered(listOf(app.pending))
      return
    }
    const guess = `${noQuorum}, or a function that was passed to it has not ended`
    const trouble = app.storageTrouble
    const why = trouble ? `the service waits for its shared storage, and ${trouble.cause}` : guess
    reason = `it waits for ${listOf(app.pending)}; ${why}`
  }
  const message = `the app is not closed yet: ${reason}`
  throw new CoordinationError('TIMEOUT', message, { outcome: 'unknown', cause })
}

/** Returns true if the step succeeds within the limits. */
export function resolves(
  app: ReconnectingSession,
  step: Promise<unknown>,
  call: Call,
): Promise<boolean> {
  const waiting = new Deadline(call, app.clock, 'close').awaitAtMost(step.then(() => true))
  return waiting.then(Boolean, () => false)
}

function listOf(names: Iterable<string>): string {
  return [...new Set(names)].slice(0, 20).join(', ') || 'the end of its session'
}
