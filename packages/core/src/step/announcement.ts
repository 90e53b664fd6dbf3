/**
 * What peers with discovery tell each other in a probe: a short connection on which both prove the secret and send one
 * announcement. A probe needs neither a number nor a quorum, so newcomers and peers that have moved use it.
 */
import type { Configuration, MemberAddress } from '../ensemble/configuration.ts'
import type { DirectoryId, EnsembleId, PeerId } from '../ids.ts'
import type { Zxid } from '../zxid.ts'

/** A directory that has answered at an address while discovery listed that. */
export interface Sighting {
  readonly directoryId: DirectoryId
  readonly address: MemberAddress
}

/** An announcement has at most this many sightings. Discovery that lists more replicas at once needs none. */
export const maxSightings = 64
/** The longest name of an ensemble. */
export const maxNameLength = 255

/** The fields from `name` on are `undefined` if the sender has an older version. */
export interface Announcement {
  readonly directoryId: DirectoryId
  /** Random for each start. A peer recognizes itself by it, and a copy of its directory. */
  readonly boot: number
  /** 0 while it is no member. */
  readonly id: PeerId
  /** Where the others reach it, if it knows that. */
  readonly address: MemberAddress | undefined
  readonly zone: string | undefined
  /** 0 while it belongs to none. */
  readonly ensembleId: EnsembleId
  /** The last configuration that it knows to be committed. */
  readonly configuration: Configuration | null
  /** True if that configuration is on its disk. */
  readonly isDurable: boolean
  /** True if it has joined an epoch or has a page, or had before its store was corrupt. */
  readonly hasData: boolean
  /** Its currentEpoch, and the end of its log. */
  readonly epoch: number
  readonly last: Zxid
  /** The established leader that it is synced with, which may be itself; otherwise 0. */
  readonly leader: PeerId
  /** From a leader: all voters are synced, and no change is pending. */
  readonly isStable: boolean
  /** The ensemble that it asks to join, or 0. */
  readonly joins: EnsembleId
  readonly isLeaving: boolean
  /** True if its directory has the format for bound members. */
  readonly mayBind: boolean
  /** True if it has ever seen a peer with data. */
  readonly hasSeenData: boolean
  /** The number of replicas that it needs for a bootstrap; 0 if it only joins. */
  readonly founderCount: number
  /** A hash of the directories that answer at the addresses it has discovered; 0 unless all of these answer. */
  readonly view: number
  /** The option `name`, if it has one. */
  readonly name: string | undefined
  /** What its own discovery has listed lately. */
  readonly sightings: readonly Sighting[] | undefined
  /** From a leader: the boots of the members that answer its probes at their addresses. */
  readonly reached: readonly number[] | undefined
  /** True if it leaves, and its time for that is nearly over. */
  readonly isNearDeadline: boolean | undefined
  /** Only from a peer with `volumes=false`. */
  readonly healing?: HealingClaims | undefined
}

/** What replicas without volumes must know of each other to start their ensemble again. */
export interface HealingClaims {
  /** A hash of the starts of the replicas with which it would do that; 0 if it would not. */
  readonly view: number
  /** How long they must agree on that, for the sessions in its log. */
  readonly holdMs: number
  /** True if they have agreed for that long, and it has stopped voting. */
  readonly hasAgreed: boolean
  /** True if its store was corrupt, and is not restored yet. */
  readonly isDamaged: boolean
  /** True if its directory says that a recovered ensemble has replaced its own. */
  readonly isSuperseded: boolean
  /** The highest epoch that it has heard of, in any ensemble. */
  readonly heardEpoch: number
  /** The epoch of its time of day; 0 if its clock must be wrong. */
  readonly clockEpoch: number
  /** Like `view`, but without the empty replicas if any has data. Peers of 0.4.0 lack the fields from here on. */
  readonly dataView?: number | undefined
  /** The rest of its hold, which empty replicas adopt; `null` while something blocks it. */
  readonly leftMs?: number | null | undefined
  /** True if it has neither data nor files that are set aside. */
  readonly isEmpty?: boolean | undefined
}

export type ProbeResult =
  | {
      readonly announcement: Announcement
      /** This peer's address, as far as the connection tells it. */
      readonly ownAddress: MemberAddress | undefined
    }
  | {
      /** Why there is no announcement, and what to do. */
      readonly failure: string
      /** True if something has answered, but the handshake has failed. */
      readonly isRefused: boolean
      /** True if the machine has said that nothing listens there. */
      readonly isVacant: boolean
    }

/**
 * A durable fact about a directory that stays true. `isSuperseded`: its peer has met an ensemble that was recovered from
 * its own. The others are explained in `Announcement`.
 */
export type DirectoryMark = 'hasSeenData' | 'mayBind' | 'isSuperseded'
