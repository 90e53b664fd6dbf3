/**
 * The policy: a pure function from what the leader knows of the replicas to at most one reconfiguration. It admits
 * newcomers as observers, keeps the number of voters, spreads them over zones, and gives the vote of a replica that has
 * gone to an observer in the same step.
 *
 * Invariant F4: only an observer that has caught up and stays gets a vote, and there are fewer voters only if the option
 * asks for that.
 */
import {
  maxCauseLength,
  sameAddress,
  type Configuration,
  type Member,
  type MemberAddress,
} from '../ensemble/configuration.ts'
import type { DirectoryId, PeerId } from '../ids.ts'

/** What a replica has recently said of itself. */
export interface Claims {
  readonly directoryId: DirectoryId
  readonly address: MemberAddress | undefined
  readonly zone: string | undefined
  readonly isLeaving: boolean
}

/** A member as the leader sees it. */
export interface Condition {
  /** For how long it has been no learner of this leader; 0 if it is one. */
  readonly silentMs: number
  /** True if it is synced, and has what was committed a moment ago. */
  readonly isCaughtUp: boolean
  readonly claims: Claims | undefined
}

export interface Situation {
  readonly configuration: Configuration
  readonly leader: PeerId
  readonly conditionOf: (member: Member) => Condition
  /** Peers that ask to join. */
  readonly applicants: readonly Claims[]
  /** Returns true if sessions of a former member with this number are left. */
  readonly hasSessions: (id: PeerId) => boolean
  /** How many voters there should be. */
  readonly voterCount: number
  readonly replaceAfterMs: number
  /** The highest number to give out. */
  readonly maxId: PeerId
}

/** A voter that leaves waits for an observer that has been silent for less than this. */
const awaitedMs = 2_000

/** Returns the next configuration, or `null` if the present one should stay. */
export function planMembers(situation: Situation): Configuration | null {
  const plan = new Plan(situation)
  plan.updateMembers()
  plan.admitApplicants()
  plan.replaceVoters()
  plan.adjustVoters()
  return plan.configuration
}

/** Removes and returns the first of the candidates whose zones have the fewest voters. */
export function takeFromEmptiestZone<T extends { readonly zone?: string | undefined }>(
  candidates: T[],
  voters: readonly Member[],
): T | undefined {
  const counts = candidates.map(({ zone }) => countIn(zone, voters))
  return candidates.splice(counts.indexOf(Math.min(...counts)), 1)[0]
}

function countIn(zone: string | undefined, voters: readonly Member[]): number {
  return voters.filter((voter) => voter.zone === zone).length
}

class Plan {
  readonly #situation: Situation
  readonly #members: Map<PeerId, Member>
  readonly #causes: string[] = []
  /** The observers that may get a vote. */
  readonly #spares: Member[] = []
  /** True if an observer is about to catch up. */
  #awaitsObserver = false

  constructor(situation: Situation) {
    this.#situation = situation
    this.#members = new Map(situation.configuration.members.map((member) => [member.id, member]))
  }

  get configuration(): Configuration | null {
    if (this.#causes.length === 0) return null
    const { configuration } = this.#situation
    const members = [...this.#members.values()].sort((a, b) => a.id - b.id)
    const cause = this.#causes.join('; ').slice(0, maxCauseLength)
    return { ...configuration, version: configuration.version + 1, members, cause }
  }

  get #voters(): Member[] {
    return [...this.#members.values()].filter(({ role }) => role === 'voter')
  }

  /** Takes over what members say of themselves, and removes the observers that have gone. */
  updateMembers(): void {
    for (const listed of [...this.#members.values()]) {
      const { silentMs, isCaughtUp, claims } = this.#situation.conditionOf(listed)
      const member = claims === undefined || silentMs > 0 ? listed : this.#updated(listed, claims)
      this.#members.set(member.id, member)
      if (member.role === 'voter') continue
      const absence = this.#absenceOf(member)
      if (absence !== null) this.#remove(member, `observer ${String(member.id)} ${absence}`)
      else if (isCaughtUp) this.#spares.push(member)
      else if (silentMs < awaitedMs) this.#awaitsObserver = true
    }
  }

  admitApplicants(): void {
    for (const { directoryId, address, zone, isLeaving } of this.#situation.applicants) {
      const id = this.#freeNumber()
      if (id === null || address === undefined || isLeaving) continue
      const member = placed({ id, role: 'observer', directoryId }, address, zone)
      this.#set(member, `peer ${String(id)} joins`)
      this.#awaitsObserver = true
    }
  }

  /** Gives the votes of those that have gone to observers. Silent voters are first: those that leave still count. */
  replaceVoters(): void {
    const silenceOf = (voter: Member): number => this.#situation.conditionOf(voter).silentMs
    for (const voter of this.#voters.sort((a, b) => silenceOf(b) - silenceOf(a))) {
      const absence = this.#absenceOf(voter)
      if (absence === null) continue
      const name = `voter ${String(voter.id)}`
      const isLeaving = this.#situation.conditionOf(voter).claims?.isLeaving === true
      if (this.#spares.length > 0) {
        this.#members.delete(voter.id)
        this.#promote(`instead of ${name}, which ${absence}`)
      } else if (isLeaving && voter.hasLeft === undefined && !this.#awaitsObserver) {
        this.#set({ ...voter, hasLeft: true }, `${name} has left without a successor`)
      }
    }
  }

  /** Brings the voters to their number, and moves one vote out of a crowded zone. */
  adjustVoters(): void {
    const { voterCount, leader, conditionOf } = this.#situation
    while (this.#voters.length < voterCount && this.#spares.length > 0) {
      this.#promote(`to make ${String(voterCount)} voters`)
    }
    if (this.#causes.length > 0) return
    const voters = this.#voters
    const surplus = voters.length > voterCount
    const crowding = (voter: Member): number =>
      surplus && !conditionOf(voter).isCaughtUp ? voters.length + 1 : countIn(voter.zone, voters)
    const [worst] = voters
      .filter(({ id }) => id !== leader)
      .sort((a, b) => crowding(b) - crowding(a))
    if (worst === undefined) return
    const demoted = placed({ ...worst, role: 'observer' }, worst.address, worst.zone)
    const name = `voter ${String(worst.id)}`
    const isRoomier = ({ zone }: Member): boolean =>
      countIn(zone, voters) + 1 < countIn(worst.zone, voters)
    if (surplus) {
      this.#set(demoted, `${name} becomes an observer, to make ${String(voterCount)} voters`)
    } else if (this.#spares.some(isRoomier)) {
      this.#members.set(worst.id, demoted)
      this.#promote(`instead of ${name}, to spread the voters over the zones`)
    }
  }

  #updated(member: Member, { address = member.address, zone, isLeaving }: Claims): Member {
    const changes = [
      sameAddress(address, member.address) ? [] : 'has a new address',
      zone === member.zone ? [] : 'is in another zone',
      member.hasLeft === true && !isLeaving ? 'is back' : [],
    ].flat()
    if (changes.length === 0 || isLeaving) return member
    this.#causes.push(`peer ${String(member.id)} ${changes.join(' and ')}`)
    return placed(member, address, zone)
  }

  /** Returns why a member has gone, or `null` if it has not. */
  #absenceOf(member: Member): string | null {
    const { conditionOf, replaceAfterMs } = this.#situation
    const { silentMs, claims } = conditionOf(member)
    if (claims?.isLeaving === true) return 'leaves'
    if (member.hasLeft === true && silentMs > 0) return 'has left'
    return silentMs >= replaceAfterMs ? `was silent for ${String(replaceAfterMs)} ms` : null
  }

  #promote(why: string): void {
    const spare = takeFromEmptiestZone(this.#spares, this.#voters)
    if (spare === undefined) return
    this.#set({ ...spare, role: 'voter' }, `peer ${String(spare.id)} votes ${why}`)
  }

  /** Returns a number that is free. The search begins at the version, so that a number rests long before its reuse. */
  #freeNumber(): PeerId | null {
    const { configuration, hasSessions, maxId } = this.#situation
    for (let step = 0; step < maxId; step += 1) {
      const id = ((configuration.version + step) % maxId) + 1
      // A number that this plan removes still counts in the configuration before.
      const isTaken = this.#members.has(id) || configuration.members.some((one) => one.id === id)
      if (!isTaken && !hasSessions(id)) return id
    }
    return null
  }

  #set(member: Member, cause: string): void {
    this.#members.set(member.id, member)
    this.#causes.push(cause)
  }

  #remove({ id }: Member, cause: string): void {
    this.#members.delete(id)
    this.#causes.push(cause)
  }
}

/** Returns the member at this address and in this zone, without the mark that it has left. */
export function placed(
  { id, role, clientAddress, directoryId }: Member,
  address: MemberAddress | undefined,
  zone: string | undefined,
): Member {
  const fields = Object.entries({ address, clientAddress, directoryId, zone })
  return { id, role, ...Object.fromEntries(fields.filter(([, value]) => value !== undefined)) }
}
