/** The errors that stop a peer, and the outcome of the calls that are unanswered at that time. */
import {
  CoordinationError,
  isError,
  messageOf,
  type CallId,
  type Effect,
  type Event,
  type PeerCore,
  type PeerId,
} from '@conclave/core/internal'

/** Returns the error for a bug in the peer: a broken invariant, or an unexpected exception. */
export function brokenPeer(cause: unknown): CoordinationError {
  const why = isError(cause) ? `${cause.name}: ${cause.message}` : String(cause)
  return new CoordinationError(
    'PEER_FAILED',
    `${why}; the data directory is unchanged: open the peer again, and report this bug`,
    { outcome: 'unknown', cause },
  )
}

/** Returns the error for a failed store. After it, the peer cannot know which data is durable. */
export function storageError(what: string, cause: unknown): CoordinationError {
  if (cause instanceof CoordinationError) return cause
  return new CoordinationError(
    'STORAGE_FAILED',
    `${what} failed: ${messageOf(cause)}; the data on disk may be incomplete: free space or repair the disk, then open the peer again`,
    { outcome: 'unknown', cause },
  )
}

/**
 * Returns the calls that never left this peer, and so can fail as `not-applied` (C1): the `waiting` ones, which the
 * core (the peer's state machine) has not seen yet, and those that the core reports as not applied.
 */
export function neverForwarded(
  core: PeerCore | undefined,
  waiting: readonly Event[],
  { code, message }: CoordinationError,
): ReadonlySet<CallId> {
  const calls = new Set<CallId>()
  for (const event of waiting) {
    if ('call' in event && event.type !== 'call-aborted') calls.add(event.call)
  }
  for (const effect of effectsOfFailing(core, code, message)) {
    const answers = effect.type === 'deliver' ? effect.items : [effect]
    for (const answer of answers) {
      if ('outcome' in answer && answer.outcome === 'not-applied') calls.add(answer.call)
    }
  }
  return calls
}

/** Makes the core fail all its calls. If a broken core throws, returns nothing, so they count as possibly applied. */
function effectsOfFailing(
  core: PeerCore | undefined,
  ...why: Parameters<PeerCore['failAll']>
): readonly Effect[] {
  try {
    return core?.failAll(...why) ?? []
  } catch {
    return []
  }
}

/** Waits for one of several tasks that must all run, even if some fail. Never rejects. */
export async function settled(
  work: Promise<void> | undefined,
): Promise<PromiseSettledResult<void>> {
  const [result] = await Promise.allSettled([work])
  return result
}

/** Returns the error for calls of a peer that is closing or closed. */
export function closedError(id: PeerId): CoordinationError {
  return new CoordinationError('PEER_CLOSED', `peer ${String(id)} is closed: open it again`)
}
