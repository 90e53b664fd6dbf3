/** The times of a shutdown. The app, its sessions and each layer of the peer wait for these, and compute none. */
import { defaultCloseMs } from '@conclave/core/internal'

/** The default time of callbacks and handles after their signals have aborted. */
export const defaultWorkMs = 10_000
/** The same with discovery, so that the vote is gone within the 10 s that Docker gives a container. */
export const voterWorkMs = 7_000
/** The default time of a shutdown with a peer, within the 30 s that Kubernetes gives a pod. */
const defaultTotalMs = 28_000
/** Reserved for the peer. After a long grace, callbacks get as much. */
const peerMs = 4_000
/** The time of writes that were accepted before the abort. */
const flushMs = 2_000
/** The time of a step that should be instant: a release, closing files, or a callback's reaction to a closing peer. */
export const briefStepMs = 1_000

/** What is known so far. A step that ends early moves later ones forward, so plan again after each. */
export interface ShutdownFacts {
  readonly startMs: number
  /** When the signals have aborted, and when the peer has begun to close. Default: as late as possible. */
  readonly abortMs?: number
  readonly leaveMs?: number
  readonly sessionTimeoutMs?: number | undefined
  /** Set if a peer closes too: the longest time that it waits for callbacks. For `timeoutMs`, that option limits only them. */
  readonly peer?: { readonly workMs: number | 'timeoutMs' | undefined } | undefined
}

/** When each step ends at the latest. Until `lease`, no other process can get what a callback still owns. */
export type Schedule = Record<
  'grace' | 'flush' | 'handles' | 'callbacks' | 'peer' | 'lease',
  number
>

/** Plans the shutdown of an app. */
export function planShutdown(
  { graceMs = 0, timeoutMs }: Partial<Record<'graceMs' | 'timeoutMs', number | undefined>>,
  { startMs, abortMs, leaveMs, sessionTimeoutMs = 0, peer }: ShutdownFacts,
): Schedule {
  let [workMs, totalMs, maxPeerMs] = [timeoutMs, Infinity, Infinity]
  if (peer?.workMs === 'timeoutMs') {
    workMs ??= defaultWorkMs
    totalMs = Math.max(defaultTotalMs, graceMs + workMs + defaultCloseMs)
    maxPeerMs = defaultTotalMs
  } else if (peer !== undefined) {
    workMs = peer.workMs
    totalMs = timeoutMs ?? Math.max(defaultTotalMs, graceMs + 2 * peerMs)
  }
  const endMs = startMs + totalMs
  const beforePeer = (ms: number): number => Math.min(ms, endMs - Math.min(peerMs, totalMs / 2))
  const grace = abortMs ?? beforePeer(startMs + graceMs)
  workMs ??= Infinity
  const callbacks = leaveMs ?? beforePeer(grace + workMs)
  return {
    grace,
    flush: grace + flushMs,
    handles: beforePeer(grace + (workMs === Infinity ? defaultWorkMs : workMs)),
    callbacks,
    peer: Math.min(endMs, callbacks + maxPeerMs),
    // A session without heartbeats lasts at least two thirds of its timeout.
    lease: Math.min(endMs, callbacks + (sessionTimeoutMs * 2) / 3),
  }
}

/** Divides the peer's step into the hand-over, and the overtime of the last voters. The rest is for closing its files. */
export function planPeerClose(totalMs: number): { withinMs: number; overtimeMs: number } {
  const leftMs = totalMs - Math.min(briefStepMs, totalMs / 5)
  const withinMs = Math.min(leftMs, defaultCloseMs)
  return { withinMs, overtimeMs: Math.min(leftMs - withinMs, 2 ** 31 - 1) }
}

/** Limits a step before the hand-over, such as closing sessions, so that the later steps get their share. */
export function planPeerStep(leftMs: number): number {
  return Math.ceil(Math.min(leftMs / 2, defaultCloseMs))
}
