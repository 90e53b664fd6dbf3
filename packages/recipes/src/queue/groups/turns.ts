/** The order in which groups start jobs, and when a worker serves a group of another worker's lane. */

/**
 * A worker takes a foreign group that has been open for `afterMs`, if it has none of its own. Otherwise that group must be
 * clearly behind, because two workers in one lane cause conflicts.
 */
export const stealing = { afterMs: 20, marginMs: 50 }

/** What takes turns: a group, or all jobs without one. */
export interface Rival {
  /** That of its next job. */
  priority: number
  runningCount: number
  /** Rises with each start of any rival, so the lowest has waited longest. */
  turn: number
  /** True if its last job in this worker was brief. */
  isBrief: boolean
}

/** A rival that belongs to one worker. */
export interface OwnedRival extends Rival {
  /** The local time of its last start, or since which it has had jobs. */
  turnMs: number
  /** The local time since which it may start a job. */
  openSinceMs: number
}

export function goesBefore(a: Rival, b: Rival): boolean {
  return (a.priority - b.priority || a.runningCount - b.runningCount || a.turn - b.turn) < 0
}

/** Chooses between the first of a worker's own groups, and the first of all others. */
export function choose<One extends OwnedRival>(
  own: One | undefined,
  foreign: One | undefined,
  localMs: number,
): One | undefined {
  if (foreign === undefined || localMs < foreign.openSinceMs + stealing.afterMs) return own
  if (own === undefined) return foreign
  if (own.priority !== foreign.priority) return own.priority < foreign.priority ? own : foreign
  if (own.runningCount < foreign.runningCount) return own
  const runsFarLess = own.runningCount > 2 * foreign.runningCount + 1
  const waitsFarLonger = localMs - foreign.turnMs >= 2 * (localMs - own.turnMs) + stealing.marginMs
  return runsFarLess || waitsFarLonger ? foreign : own
}

/**
 * Returns true if a job of this rival may be claimed without a free slot. Prefetched jobs start in order, whatever has ended,
 * so a row of slow ones would take every slot.
 */
export function mayPrefetch({ runningCount, isBrief }: Rival): boolean {
  return runningCount === 0 || isBrief
}
