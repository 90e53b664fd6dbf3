/**
 * Computes all deadlines of a shutdown, as pure functions. The app, its sessions and the peer only wait for these
 * deadlines.
 */
import { defaultCloseMs } from '@conclave/core/internal'

/** How long the application gets by default to drain its requests. */
export const defaultDrainMs = 10_000
/** How long running work gets by default to finish in a deploy. */
const deployGraceMs = 20_000
/** How long callbacks and handles get by default to finish after their signals abort. */
export const defaultWorkMs = 10_000
/**
 * Replaces `defaultWorkMs` for a peer with discovery, so that it hands over its vote within Docker's 10 s stop timeout.
 */
export const voterWorkMs = 7_000
/** A shutdown that lasts this long hands over the peer's vote beside its other steps, because Docker kills after 10 s. */
export const keepVoteMs = 2_000
/** How long a server's `close` event waits for the runs, leaders and partitions that a stop signal has aborted. */
export const retireMs = 4_000
/** The default time of a shutdown with a peer, within the 30 s that Kubernetes gives a pod. */
const defaultTotalMs = 28_000
/** The time reserved for closing the peer. After a long grace period, callbacks get the same amount. */
const peerMs = 4_000
/** How long writes that were accepted before the abort get to complete. */
const flushMs = 2_000
/**
 * The timeout of a step that should be instant: a release, closing files, or a callback's reaction to a closing peer.
 */
export const briefStepMs = 1_000

/** Returns the default `graceMs` of a deploy. Within a `timeoutMs`, it leaves the later steps their time. */
export function defaultGraceMs(timeoutMs = Infinity): number {
  return Math.max(0, Math.min(deployGraceMs, timeoutMs - 2 * peerMs))
}

/** The progress of the shutdown so far. A step that ends early moves later ones forward, so plan again after each. */
export interface ShutdownFacts {
  readonly startMs: number
  /** The time limit of the drain, if there is one. */
  readonly drainMs?: number | undefined
  /** When the signals have aborted, and when the peer has begun to close. Default: as late as possible. */
  readonly abortMs?: number
  readonly leaveMs?: number
  readonly sessionTimeoutMs?: number | undefined
  /**
   * Set if a peer closes too. `workMs` is the longest wait for callbacks. With `'timeoutMs'`, the `timeoutMs`
   * option limits the callbacks only, instead of the whole shutdown.
   */
  readonly peer?: { readonly workMs: number | 'timeoutMs' | undefined } | undefined
}

/**
 * When each step ends at the latest:
 * - `drain`: the application finishes its requests. The grace period runs meanwhile.
 * - `grace`: running work may finish undisturbed. Then all signals abort.
 * - `flush`: writes that were already accepted complete.
 * - `handles`: the application releases the locks that it got from `acquire`.
 * - `callbacks`: the aborted callbacks return.
 * - `peer`: the peer hands its vote over to another peer, and closes.
 * - `lease`: until then, no other process can get a lock that a callback still holds.
 */
export type Schedule = Record<
  'drain' | 'grace' | 'flush' | 'handles' | 'callbacks' | 'peer' | 'lease',
  number
>

/**
 * Plans the shutdown of an app. `timeoutMs` limits the whole shutdown if a peer closes too. Without a peer, or with
 * `workMs: 'timeoutMs'`, it limits only the wait for callbacks.
 */
export function planShutdown(
  { graceMs = 0, timeoutMs }: Partial<Record<'graceMs' | 'timeoutMs', number | undefined>>,
  { startMs, drainMs = 0, abortMs, leaveMs, sessionTimeoutMs = 0, peer }: ShutdownFacts,
): Schedule {
  const undisturbedMs = Math.max(drainMs, graceMs)
  let [workMs, totalMs, maxPeerMs] = [timeoutMs, Infinity, Infinity]
  if (peer?.workMs === 'timeoutMs') {
    workMs ??= defaultWorkMs
    totalMs = Math.max(defaultTotalMs, undisturbedMs + workMs + defaultCloseMs)
    maxPeerMs = defaultTotalMs
  } else if (peer !== undefined) {
    workMs = peer.workMs
    totalMs = timeoutMs ?? Math.max(defaultTotalMs, undisturbedMs + 2 * peerMs)
  }
  const endMs = startMs + totalMs
  // Caps a deadline, so that `peerMs` (at most half of the total) is left for closing the peer.
  const beforePeer = (ms: number): number => Math.min(ms, endMs - Math.min(peerMs, totalMs / 2))
  const grace = abortMs ?? beforePeer(startMs + graceMs)
  workMs ??= Infinity
  const callbacks = leaveMs ?? beforePeer(grace + workMs)
  return {
    // Leave time for closing the session.
    drain: Math.min(startMs + drainMs, beforePeer(Infinity) - Math.min(briefStepMs, totalMs / 4)),
    grace,
    flush: grace + flushMs,
    handles: beforePeer(grace + (workMs === Infinity ? defaultWorkMs : workMs)),
    callbacks,
    peer: Math.min(endMs, callbacks + maxPeerMs),
    // A session without heartbeats lasts at least two thirds of its timeout.
    lease: Math.min(endMs, callbacks + (sessionTimeoutMs * 2) / 3),
  }
}

/**
 * Splits the peer's time into the hand-over of its vote (`withinMs`), and extra time in which the last voters wait for
 * successors (`overtimeMs`). The rest is for closing files.
 */
export function planPeerClose(totalMs: number): { withinMs: number; overtimeMs: number } {
  const leftMs = totalMs - Math.min(briefStepMs, totalMs / 5)
  const withinMs = Math.min(leftMs, defaultCloseMs)
  return { withinMs, overtimeMs: Math.min(leftMs - withinMs, 2 ** 31 - 1) }
}

/** Limits a step before the hand-over, such as closing sessions, so that the later steps get their share. */
export function planPeerStep(leftMs: number): number {
  return Math.ceil(Math.min(leftMs / 2, defaultCloseMs))
}
