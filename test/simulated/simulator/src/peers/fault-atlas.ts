/**
 * Limits how many peers' stores a simulation run may lose or corrupt at the same time. There are two modes.
 *
 * With `recoverable`, the members with intact data remain a quorum of every configuration that may be in force, so
 * everything committed survives. With `beyond`, more stores can be corrupted. The ensemble must then halt rather than
 * give wrong answers.
 *
 * The "founders" are the members of the first configuration.
 */
import type { Member as ListedMember } from '@conclave/core/internal'
import { isBeforeFounding } from '../disk/restored-log.ts'
import type { Member, StoreLoss } from './member.ts'
import { suffices } from '../model/sufficiency.ts'
import type { Observed } from '../observed/observation.ts'

export type CorruptionBound = 'recoverable' | 'beyond'

/** The part of a configuration that decides about quorums. */
interface Electorate {
  readonly version: number
  readonly members: readonly ListedMember[]
}

export class FaultAtlas {
  readonly #members: readonly Member[]
  readonly #bound: CorruptionBound
  readonly #known: Pick<Observed, 'committed' | 'model' | 'founders'>
  /** Every configuration that was requested. */
  readonly #electorates: Electorate[]

  constructor(
    members: readonly Member[],
    bound: CorruptionBound,
    known: Pick<Observed, 'committed' | 'model' | 'founders'>,
  ) {
    this.#members = members
    this.#bound = bound
    this.#known = known
    this.#electorates = [{ version: 1, members: known.founders }]
  }

  /**
   * Registers a configuration that a client is about to request. Returns false, without registering it, if the members
   * with intact data are not a quorum of that configuration.
   */
  tryRegister(version: number, members: readonly ListedMember[]): boolean {
    const electorate = { version, members }
    if (!isQuorum(this.whole, electorate)) return false
    this.#electorates.push(electorate)
    return true
  }

  /**
   * Returns true if this member's store may be lost or corrupted now. Always false before the first commit.
   *
   * The mode `beyond` allows no more wipes than `recoverable`: if all stores were empty, the peers would bootstrap a
   * new ensemble, and could not detect the loss. For the same reason, at least one founding voter is spared from
   * `restore`, which resets a store to the backup that the ensemble began with.
   */
  mayCorrupt(member: Member, how: StoreLoss): boolean {
    if (isBeforeFounding(this.#known.committed.end)) return false
    if (this.#bound === 'beyond' && how === 'restore') {
      return this.whole.some((one) => one !== member && this.#isFounder(one, 'voter'))
    }
    if (!hasIntactData(member)) return true
    if (this.#bound === 'beyond' && how === 'damage') return true
    const left = this.whole.filter((one) => one !== member)
    // At least one founder must keep its data, or the empty founders would bootstrap a second ensemble.
    if (this.#isFounder(member) && !left.some((one) => this.#isFounder(one))) return false
    return this.#possiblyInForce
      .filter(({ members }) => members.some(({ id, role }) => id === member.id && role === 'voter'))
      .every((electorate) => isQuorum(left, electorate))
  }

  /**
   * True if the members that still have their data are a quorum, or if nothing was committed yet.
   */
  get hasQuorum(): boolean {
    const { whole } = this
    return (
      isBeforeFounding(this.#known.committed.end) ||
      this.#possiblyInForce.every((one) => isQuorum(whole, one))
    )
  }

  /** Removes members as long as the rest is a quorum, and returns that rest. */
  coreOf(members: readonly Member[]): readonly Member[] {
    let core = members
    for (const member of members) {
      const rest = core.filter((one) => one !== member)
      if (this.#possiblyInForce.every((one) => isQuorum(rest, one))) core = rest
    }
    return core
  }

  /** The members that still have their data. */
  get whole(): readonly Member[] {
    return this.#members.filter(hasIntactData)
  }

  #isFounder({ id }: Member, as?: ListedMember['role']): boolean {
    const founder = this.#known.founders.find((one) => one.id === id)
    return founder !== undefined && (as === undefined || founder.role === as)
  }

  /** The last committed configuration, the one before it, and later ones that were requested. */
  get #possiblyInForce(): readonly Electorate[] {
    const version = this.#known.model.configuration?.version ?? 1
    return this.#electorates.filter((one) => one.version >= version - 1)
  }
}

function isQuorum(left: readonly Member[], { members }: Electorate): boolean {
  return suffices(members, (id) => left.some((one) => one.id === id))
}

/**
 * Returns true if the member would vote after a start. False if it has never received a txn, if its store is corrupt,
 * or if it has lost its store and the repair is not durable yet.
 */
function hasIntactData(member: Member): boolean {
  const { durable, disk, isAmnesiac } = member
  const hasPages = !isBeforeFounding(durable.end)
  return !isAmnesiac && hasPages && durable.damaged === null && !disk.isRotten
}
