/**
 * The data that peers exchange during discovery. A probe is a short connection on which both sides authenticate with
 * the shared secret and send one announcement, which describes the sender. A probe needs neither a server id nor a
 * quorum, so it works for new peers and for peers whose address has changed.
 */
import type { MemorySize } from '../budgets.ts'
import type { Configuration, MemberAddress } from '../ensemble/configuration.ts'
import type { CastingVote } from '../ensemble/pair.ts'
import type { DirectoryId, EnsembleId, PeerId } from '../ids.ts'
import type { Zxid } from '../zxid.ts'

/** A record that the peer with this data directory answered at an address that discovery listed. */
export interface Sighting {
  readonly directoryId: DirectoryId
  readonly address: MemberAddress
}

/**
 * Maximum number of sightings in an announcement. They are not needed if discovery lists more replicas than this at
 * once.
 */
export const maxSightings = 64
/** The longest name of an ensemble. */
export const maxNameLength = 255

/** A peer's description of itself. */
export interface Announcement {
  readonly directoryId: DirectoryId
  /** The boot id, random for each start. It lets a peer tell itself from a process with a copy of its directory. */
  readonly boot: number
  /** The sender's server id; 0 if it is not a member. */
  readonly id: PeerId
  /** The address at which other peers reach the sender, if known. */
  readonly address: MemberAddress | undefined
  readonly zone: string | undefined
  /** 0 if the sender belongs to no ensemble. */
  readonly ensembleId: EnsembleId
  /** The last configuration that the sender knows to be committed. */
  readonly configuration: Configuration | null
  /** True if `configuration` is on the sender's disk. */
  readonly isDurable: boolean
  /** True if the sender has joined an epoch or logged a page, even if its store was later found corrupt. */
  readonly hasData: boolean
  /** The sender's currentEpoch, and the last zxid in its log. */
  readonly epoch: number
  readonly last: Zxid
  /** The established leader that the sender is synced with, possibly itself; otherwise 0. */
  readonly leader: PeerId
  /** From a leader: all voters are synced, and no change is pending. */
  readonly isStable: boolean
  /** The ensemble that the sender asks to join, or 0. */
  readonly joins: EnsembleId
  readonly isLeaving: boolean
  /** True if the format of the sender's directory supports binding server ids to directories. */
  readonly mayBind: boolean
  /** True if the sender has ever seen a peer with data. */
  readonly hasSeenData: boolean
  /** The number of replicas that the sender needs to bootstrap an ensemble; 0 if it only joins. */
  readonly founderCount: number
  /** A hash of the directory ids at the sender's discovered addresses; 0 unless every address answers. */
  readonly view: number
  /** The sender's option `name`, if set. */
  readonly name: string | undefined
  /** The peers that the sender's discovery has listed recently. */
  readonly sightings: readonly Sighting[]
  /** From a leader: the boot ids of the members that answer its probes at their addresses. */
  readonly reached: readonly number[]
  /**
   * True if the sender may be killed soon. If it is leaving, its shutdown deadline is near. Otherwise it is *stopping*: its
   * application has been shutting down for a while, and still needs its sessions (F22).
   */
  readonly isNearDeadline: boolean
  /** Only from a peer with a registry. */
  readonly healing?: HealingClaims | undefined
  /** True if the sender's disk hangs (F20). */
  readonly isDiskHung?: boolean | undefined
  /** True if the sender's store was corrupt, and is not restored yet. It does not vote (Z19). */
  readonly isDamaged?: boolean | undefined
  /**
   * While the sender's log has a configuration that is not known to be committed: the voters of the configuration before,
   * and those of that one. The sender needs a majority of both (Z18).
   */
  readonly jointVoters?: readonly (readonly PeerId[])[] | undefined
  /** True if the sender has the option `backup`. */
  readonly hasArchive?: boolean | undefined
  /** Only from a peer with a registry. */
  readonly ownership?: Ownership | undefined
  /** Only from a peer with a registry that has measured its memory. */
  readonly memorySize?: MemorySize | undefined
}

/** Whether the sender's ensemble may serve as the owner of the archive's head. */
export interface Ownership {
  /** The time that is left of its lease, or 0. */
  readonly leaseMs: number
  /** The longest session timeout for which that lease holds. */
  readonly sessionMs: number
  /** True if the ensemble has never served, and its claim was removed. */
  readonly hasLostClaim: boolean
  /** True if the sender's last request for the head has failed. */
  readonly isHeadFailing?: boolean
  /** From a voter of a pair that cannot use the archive: the vote that another replica should fetch (U19). */
  readonly wantedVote?: CastingVote | undefined
  readonly relayed?: RelayedVote | undefined
  /** The same for the claim of a survivor without a quorum (U20). */
  readonly wantedClaim?: WantedClaim | undefined
  readonly relayedClaim?: RelayedClaim | undefined
}

export interface WantedClaim {
  /** The ensemble that the sender would recover. */
  readonly ensembleId: EnsembleId
  /** Where the sender tries to read the head. */
  readonly origin: string
  /** Those of its data. */
  readonly service: number
  readonly generation: number
  readonly sessionMs: number
}

/** A claim that the sender has seen in the head, with the first epoch of that ensemble. */
export interface RelayedClaim {
  readonly ensembleId: EnsembleId
  readonly epoch: number
}

/** A casting vote that the sender has seen in the head, with the head's epoch and the end of its chain. */
export interface RelayedVote extends LogPosition {
  readonly vote: CastingVote
}

/** Returns a positive number if the log of `a` is newer than that of `b`, as in an election. */
export function compareLogs(a: LogPosition, b: LogPosition): number {
  return a.epoch - b.epoch || a.last - b.last
}

export type LogPosition = Pick<Announcement, 'epoch' | 'last'>

/**
 * Returns the voters that the sender needs for a quorum in addition to those that are `present`. That is none, unless a
 * reconfiguration is pending in its log, of which peers with older logs know nothing.
 */
export function votersAwaitedBy(sender: Announcement, present: readonly PeerId[]): PeerId[] {
  return (sender.jointVoters ?? []).flatMap((voters) => {
    const absent = voters.filter((id) => !present.includes(id))
    return 2 * absent.length >= voters.length ? absent : []
  })
}

/** The state that replicas with a registry exchange to agree on the automatic recovery of a lost ensemble. */
export interface HealingClaims {
  /** The hold time: how long the replicas must agree on `dataView` first, given the sessions in the sender's log. */
  readonly holdMs: number
  /** True if the hold time has passed, and the sender has stopped voting. */
  readonly hasAgreed: boolean
  /** True if the sender's store was corrupt, and is not restored yet. */
  readonly isDamaged: boolean
  /** True if the sender's directory records that a recovered ensemble has replaced the sender's ensemble. */
  readonly isSuperseded: boolean
  /** The highest epoch that the sender has heard of, in any ensemble. */
  readonly heardEpoch: number
  /** The epoch derived from the sender's wall clock; 0 if the clock is implausible. */
  readonly clockEpoch: number
  /**
   * A hash of the boot ids of the replicas that the sender would recover with, without the empty ones if any has data;
   * 0 if it would not recover.
   */
  readonly dataView: number
  /** The sender's remaining hold time, which empty replicas adopt; `null` while recovery is blocked. */
  readonly leftMs: number | null
  /** True if the sender has neither intact data nor set-aside files of an earlier store. */
  readonly isEmpty: boolean
}

export type ProbeResult =
  | {
      readonly announcement: Announcement
      /** This peer's own address, if the connection reveals it. */
      readonly ownAddress: MemberAddress | undefined
    }
  | {
      /** Why there is no announcement, and what to do. */
      readonly failure: string
      /** True if something has answered, but the handshake has failed. */
      readonly isRefused: boolean
      /** True if the handshake has failed only by its timeout, as with a proxy in front of a dead machine. */
      readonly isTimedOut?: boolean
      /** True if the tunnel knows why a mailbox cannot be used, which is more than silence. */
      readonly isExplained?: boolean
      /** True if the remote host reported that nothing listens on the port. */
      readonly isVacant: boolean
    }

/**
 * A flag that is stored in a data directory and never cleared. `isSuperseded`: the peer has met an ensemble that was
 * recovered from its own. For the other flags, see `Announcement`.
 */
export type DirectoryMark = 'hasSeenData' | 'mayBind' | 'isSuperseded'
