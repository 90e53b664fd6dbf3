/** The leader's state for one learner (a follower or observer): its progress through Zab on the current link. */
import type { PeerId } from '../ids.ts'
import type { LearnerSync } from './learner-sync.ts'
import type { Message } from '../step/messages.ts'
import type { PageEnd } from '../zxid.ts'
import type { ZabState } from './state.ts'

export type Received<T extends Message['type']> = Extract<Message, { type: T }>
export type FollowerInfo = Received<'follower-info'>

export interface Learner {
  readonly peer: PeerId
  readonly info: FollowerInfo
  /**
   * The first heartbeat round after FOLLOWERINFO. A peer that has lost its store may have forgotten a promise to
   * another leader, so it gets UPTODATE only once a quorum has confirmed this leader in that round or a later one.
   */
  readonly joinRound: number
  /**
   * met: FOLLOWERINFO received. informed: LEADERINFO sent. promised: ACKEPOCH received. syncing:
   * its history is being made the leader's. acked: ACK-LD received. synced: UPTODATE sent.
   */
  stage: 'met' | 'informed' | 'promised' | 'syncing' | 'acked' | 'synced'
  /**
   * Whether its acks count in quorums, if it is a voter. False until UPTODATE for a peer that has lost its store (Z19).
   */
  counts: boolean
  /** The history that ACKEPOCH reported, until synchronization starts. */
  history: { readonly end: PageEnd; readonly epochEnds: readonly PageEnd[] } | null
  sync: LearnerSync | null
  /** The end of the durable part of its log, in this leader's history; 0 before ACK-LD. */
  ackedUpTo: number
  /** The end of its log, durable or not, as far as it has told. */
  receivedUpTo: number
  /** The highest zxid that a LEADER-ACK to it has named. */
  leaderAckedUpTo: number
  /** The last heartbeat round that it has echoed while it was synced. */
  round: number
  lastHeardMs: number
  lastProgressMs: number
  /** The learner's own progress counter, from its last PONG. */
  progress: number
  /** How late its thread runs, from the same PONG. */
  lateMs: number
}

/** Returns the record of a learner that has just sent FOLLOWERINFO. */
export function newLearner(
  info: FollowerInfo,
  facts: { peer: PeerId; counts: boolean; joinRound: number; nowMs: number },
): Learner {
  const { peer, counts, joinRound, nowMs } = facts
  return {
    peer,
    info,
    joinRound,
    stage: 'met',
    counts,
    history: null,
    sync: null,
    ackedUpTo: 0,
    receivedUpTo: 0,
    leaderAckedUpTo: 0,
    round: 0,
    lastHeardMs: nowMs,
    lastProgressMs: nowMs,
    progress: 0,
    lateMs: 0,
  }
}

/** Returns the learners that count in quorums and are in one of the given stages. */
export function countedIn(
  learners: Iterable<Learner>,
  ...stages: readonly Learner['stage'][]
): PeerId[] {
  const counted: PeerId[] = []
  for (const { peer, counts, stage } of learners) {
    if (counts && stages.includes(stage)) counted.push(peer)
  }
  return counted
}

/**
 * Returns why a learner's link must end, or `null`: it is silent, or the log cannot be kept for it
 * any longer. The learner will connect again.
 */
export function dropReasonOf({ lastHeardMs, sync }: Learner, state: ZabState): string | null {
  const { nowMs, retention, history } = state
  if (state.silence.hasPassed(lastHeardMs, nowMs)) {
    return 'silent for longer than the silent-peer deadline'
  }
  const pin = sync?.pinned ?? null
  return pin !== null && history.bytesAfter(pin) > retention.maxPinnedBytes
    ? 'too slow: the log cannot be kept for it any longer'
    : null
}

/** Returns the synced learners, voters or not. */
export function syncedAmong(learners: Iterable<Learner>): PeerId[] {
  const synced: PeerId[] = []
  for (const { peer, stage } of learners) if (stage === 'synced') synced.push(peer)
  return synced
}

const activities = {
  discovery: 'waits for a quorum to promise an epoch',
  synchronization: 'synchronizes a quorum',
  broadcast: 'leads',
} as const

/** Describes what a leader does in a phase, and with which learners. */
export function describeLeadership(
  phase: keyof typeof activities,
  learners: Iterable<PeerId>,
): string {
  return `${activities[phase]}; learners: ${[...learners].join(', ') || 'none'}`
}
