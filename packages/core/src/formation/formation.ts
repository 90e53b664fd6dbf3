/**
 * Formation: how a peer with discovery finds or begins its ensemble, gets its number, and leaves. It only chooses
 * configurations; agreement (zab/) commits them like any other.
 *
 *   roster.ts      lookups and probes, and what they have found
 *   neighbours.ts  whom a peer probes, and keeps links to
 *   search.ts      which ensemble a peer without data joins, and when it begins one
 *   steward.ts     the leader proposes what policy.ts plans
 *   departure.ts   when a closing member may go
 *
 * A peer's number is that of its directory in the committed configuration. Invariants F1 to F8: docs/internals/PROTOCOL.md.
 */
import {
  formatAddress,
  isBound,
  memberWith,
  sameAddress,
  type Configuration,
  type Member,
  type MemberAddress,
} from '../ensemble/configuration.ts'
import type { ErrorCode } from '../errors.ts'
import type { DirectoryId, EnsembleId } from '../ids.ts'
import type { Random } from '../random.ts'
import type { Replica } from '../state/replica.ts'
import type { Standing } from '../step/effects.ts'
import type { FormationEvent } from '../step/events.ts'
import type { FormationOptions } from '../step/recovered-state.ts'
import type { ZabState } from '../zab/state.ts'
import type { Zab } from '../zab/zab.ts'
import type { Announcement, DirectoryMark, ProbeResult } from '../step/announcement.ts'
import { Departure } from './departure.ts'
import { Neighbours } from './neighbours.ts'
import { Roster, type Heard } from './roster.ts'
import { Search } from './search.ts'
import { defaultVoterCount, Steward } from './steward.ts'

export interface FormationParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly random: Random
  readonly replica: () => Replica
}

/** What `status()` shows of formation. */
export interface FormationView {
  readonly directoryId: DirectoryId
  readonly waitsFor: string | null
  readonly discoveryFailure: string | null
  /** The latest first. */
  readonly changes: readonly {
    readonly version: number
    readonly atMs: number
    readonly cause: string
  }[]
  readonly otherEnsembles: readonly {
    readonly ensembleId: EnsembleId
    readonly address: string | undefined
    readonly hasLeader: boolean
  }[]
}

/** Time between two rounds of decisions, unless something happens. */
const decideMs = 100
/** After this time without a leader, the status names `recover`. */
const leaderlessMs = 3_000
const maxChanges = 20

export class Formation {
  readonly #options: FormationOptions
  readonly #parts: FormationParts
  readonly #state: ZabState
  readonly #roster: Roster
  readonly #neighbours: Neighbours
  readonly #search: Search
  readonly #boot: number
  readonly #marks: Record<DirectoryMark, boolean>
  readonly #askedMarks = new Set<DirectoryMark>()
  #changes: FormationView['changes'] = []
  #wallMs = 0
  #nextDecisionMs = 0
  /** The committed configuration in the last round of decisions. */
  #known: Configuration | null
  /** The discovered address at which this peer has found itself, and one that only a connection suggests. */
  #foundAddress: MemberAddress | undefined
  #guessedAddress: MemberAddress | undefined
  /** Where a copy of this directory would run. The peer takes its number only after it has looked there (F2). */
  #unchecked: MemberAddress | undefined
  /** The ensemble that this peer belongs to or wants to, or 0. */
  #chosen: EnsembleId = 0
  /** When the peer was last synced with a leader or had links to a quorum, and since when it is synced or not. */
  #quorumMs = -Infinity
  #synced = { is: false, sinceMs: Infinity }
  #hasJoined = false
  #hasFailed = false
  #waitsFor: string | null = 'waits for discovery'
  #steward: Steward | null = null
  #departure: Departure | null = null

  constructor(options: FormationOptions, parts: FormationParts) {
    this.#options = options
    this.#parts = parts
    this.#state = parts.state
    this.#roster = new Roster(parts.state.outbox)
    this.#neighbours = new Neighbours(parts.state, this.#roster)
    this.#search = new Search(this.#roster, parts.random)
    this.#boot = parts.random.identifier()
    this.#marks = { hasSeenData: options.hasSeenData, mayBind: options.mayBind }
    this.#known = parts.state.configurations.committed
    this.#unchecked = this.#member?.address
  }

  get announcement(): Announcement {
    const { id, ensembleId, configurations, currentEpoch, history } = this.#state
    const { directoryId, zone, bootstrap, voters = defaultVoterCount } = this.#options
    const { ready, leader } = this.#parts.zab.standing
    const isApplying = this.#member === undefined || this.#chosen !== ensembleId
    return {
      directoryId,
      boot: this.#boot,
      id,
      address: this.#address,
      zone,
      ensembleId,
      configuration: configurations.committed,
      isDurable: this.#state.isConfigurationDurable,
      hasData: this.#hasData,
      epoch: currentEpoch,
      last: history.end.last,
      leader: ready ? leader : 0,
      isStable: this.#steward?.isStable ?? false,
      joins: isApplying && id === 0 ? this.#chosen : 0,
      isLeaving: this.#departure !== null,
      mayBind: this.#marks.mayBind,
      hasSeenData: this.#marks.hasSeenData || this.#askedMarks.has('hasSeenData'),
      founderCount: bootstrap ? voters : 0,
      view: this.#search.view,
    }
  }

  get view(): FormationView {
    const { ensembleId } = this.#state
    const others = this.#roster.heard
      .filter((one) => one.hasData && ensembleId !== 0 && one.ensembleId !== ensembleId)
      .sort((a, b) => a.leader - b.leader)
      .map(({ ensembleId: other, address, leader }) => ({
        ensembleId: other,
        address: address && formatAddress(address),
        hasLeader: leader !== 0,
      }))
    return {
      directoryId: this.#options.directoryId,
      waitsFor: this.#waitsFor,
      discoveryFailure: this.#roster.failure,
      changes: this.#changes,
      otherEnsembles: [...new Map(others.map((one) => [one.ensembleId, one])).values()],
    }
  }

  /** Adds what formation knows to the standing of agreement. */
  amend(standing: Standing): Standing {
    const hasJoined = this.#hasJoined
    if (hasJoined && standing.ready) return standing
    return { ...standing, hasJoined, reason: this.#waitsFor ?? standing.reason }
  }

  tick(wallMs: number): void {
    this.#wallMs = wallMs
  }

  handle(event: FormationEvent): void {
    this.#nextDecisionMs = 0
    switch (event.type) {
      case 'discovered':
        return this.#roster.onDiscovered(event.addresses, this.#state.nowMs)
      case 'discovery-failed':
        return this.#roster.onDiscoveryFailed(event.reason)
      case 'probed':
        return this.#onProbed(event.address, event.result)
      case 'announced':
        return this.#hear(event.announcement, undefined)
      case 'directory-marked':
        this.#marks[event.mark] = true
    }
  }

  /** Leaves the ensemble, and then closes agreement. */
  leave(): void {
    this.#departure ??= new Departure(this.#state.nowMs)
    this.#nextDecisionMs = 0
  }

  /** True if decisions can wait for the steps of heartbeats. */
  get isSettled(): boolean {
    return this.#waitsFor === null && this.#departure === null
  }

  /** Makes all decisions, if it is time or something has happened. */
  step(): void {
    const { nowMs, configurations } = this.#state
    if (this.#hasFailed) return
    if (nowMs < this.#nextDecisionMs && configurations.committed === this.#known) return
    this.#nextDecisionMs = nowMs + decideMs
    this.#roster.forgetOld(nowMs)
    this.#waitsFor = this.#departure === null ? this.#choose() : null
    this.#learn()
    this.#takeNumber()
    const { ready, leader } = this.#parts.zab.standing
    if (ready !== this.#synced.is || this.#synced.sinceMs === Infinity) {
      this.#synced = { is: ready, sinceMs: nowMs }
    }
    const leading = ready ? this.#state.members.find(({ id }) => id === leader) : undefined
    this.#lead()
    this.#waitsFor ??= ready ? this.#joiningObstacle(leading) : this.#leaderObstacle()
    this.#hasJoined ||= ready && this.#waitsFor === null
    this.#depart(ready)
    this.#neighbours.connect()
    const asked = this.#neighbours.addressesOf(this.#askedOf(leading))
    const urgent = this.#unchecked === undefined ? asked : [this.#unchecked, ...asked]
    this.#neighbours.probe(urgent, leading === undefined || !this.#state.isBound)
  }

  get #hasData(): boolean {
    const { currentEpoch, history, damaged, ensembleId } = this.#state
    return currentEpoch > 0 || !history.isEmpty || (damaged !== null && ensembleId !== 0)
  }

  /** This peer in the committed configuration. */
  get #member(): Member | undefined {
    return memberWith(this.#state.configurations.committed, this.#options.directoryId)
  }

  get #address(): MemberAddress | undefined {
    return this.#options.address ?? this.#foundAddress ?? this.#guessedAddress
  }

  /** The announcements of the chosen ensemble's other peers. */
  get #fellows(): readonly Heard[] {
    return this.#roster.heard.filter(
      (one) => one.ensembleId !== 0 && one.ensembleId === this.#chosen,
    )
  }

  /** The newest committed configuration of the chosen ensemble. */
  get #newest(): Configuration | null {
    const all = [
      this.#state.configurations.committed,
      ...this.#fellows.map((one) => one.configuration),
    ]
    const ofChosen = all.filter((one) => one?.ensembleId === this.#chosen)
    return ofChosen.sort((a, b) => (b?.version ?? 0) - (a?.version ?? 0))[0] ?? null
  }

  #onProbed(address: MemberAddress, result: ProbeResult): void {
    this.#roster.onProbed(address, result)
    if (sameAddress(address, this.#unchecked)) this.#unchecked = undefined
    const isOwn = 'announcement' in result && result.announcement.boot === this.#boot
    if (isOwn) this.#foundAddress ??= address
    if (isOwn || 'failure' in result) return
    if (sameAddress(address, this.#foundAddress)) this.#foundAddress = undefined
    this.#guessedAddress ??= result.ownAddress
    this.#hear(result.announcement, address)
  }

  #hear(other: Announcement, reachedAt: MemberAddress | undefined): void {
    const { id, ensembleId, nowMs } = this.#state
    if (other.boot === this.#boot) return
    const address = other.address ?? reachedAt
    const where = address === undefined ? 'another replica' : formatAddress(address)
    if (other.directoryId === this.#options.directoryId) {
      // The one that is a member stays. Otherwise the boots decide, the same way on both sides.
      if ((Math.sign(id) - Math.sign(other.id) || other.boot - this.#boot) > 0) return
      const detail = `${where} runs on a copy of this peer's directory: start this replica on an empty one, and put no directory into an image`
      return this.#fail('DIR_FOREIGN', detail)
    }
    if (this.#hasData && other.configuration?.supersedes?.includes(ensembleId) === true) {
      const detail = `this peer belongs to ensemble ${String(ensembleId)}, which \`conclave recover\` has replaced, as ${where} says: start this replica on an empty directory`
      return this.#fail('CONFIG_MISMATCH', detail)
    }
    if (other.hasData && !this.#hasData) this.#mark('hasSeenData')
    this.#roster.hear(other, reachedAt, nowMs)
  }

  #fail(code: ErrorCode, detail: string): void {
    this.#hasFailed = true
    this.#state.fail(code, detail)
  }

  #mark(mark: DirectoryMark): void {
    if (this.#marks[mark] || this.#askedMarks.has(mark)) return
    this.#askedMarks.add(mark)
    this.#state.outbox.add({ type: 'mark-directory', mark })
  }

  /** Chooses the ensemble, or begins one. Returns what prevents that. */
  #choose(): string | null {
    const { ensembleId, nowMs } = this.#state
    const before = this.#chosen
    this.#chosen = ensembleId
    if (this.#hasData || this.#parts.zab.role !== 'looking') return null
    const choice = this.#search.choose(this.announcement, nowMs)
    if (choice.type === 'found') this.#enter(choice.configuration)
    else this.#chosen = choice.type === 'join' ? choice.ensembleId : 0
    // The ensemble gets its time to elect a leader, however long this peer has searched.
    if (this.#chosen !== before) this.#synced = { is: false, sinceMs: nowMs }
    return choice.type === 'wait' ? choice.reason : null
  }

  /** Takes over the newest configuration: of its own ensemble, or of one that has made this peer a member. */
  #learn(): void {
    const newest = this.#newest
    const { ensembleId, configurations } = this.#state
    if (newest !== null && this.#parts.zab.role === 'looking') {
      const isOwn = newest.ensembleId === ensembleId
      if (isOwn && configurations.committed !== null) this.#parts.zab.learnOf(newest)
      else if (isOwn || memberWith(newest, this.#options.directoryId)) this.#enter(newest)
    }
    const { committed } = configurations
    if (committed === this.#known) return
    const isNew = committed?.version !== this.#known?.version
    this.#known = committed
    if (committed?.cause === undefined || !isNew) return
    const change = { version: committed.version, atMs: this.#wallMs, cause: committed.cause }
    this.#changes = [change, ...this.#changes].slice(0, maxChanges)
  }

  /** Durably makes this the peer's ensemble. A peer without data has acknowledged nothing in its former one. */
  #enter(configuration: Configuration): void {
    this.#chosen = configuration.ensembleId
    this.#parts.zab.renumber(0)
    this.#state.append({ type: 'configuration', configuration })
  }

  #takeNumber(): void {
    // A member that leaves keeps its number: the sessions of its clients move on, and must not end here.
    if (this.#departure !== null) return
    const { ensembleId, configurations } = this.#state
    const { committed } = configurations
    const isListed = committed !== null && !isBound(committed)
    const isWithheld = this.#unchecked !== undefined || this.#chosen !== ensembleId
    const bound = isWithheld ? 0 : (this.#member?.id ?? 0)
    this.#parts.zab.renumber(isListed ? this.#options.listedId : bound)
  }

  #lead(): void {
    const learners = this.#parts.zab.servedLearners
    if (learners === null) {
      this.#steward = null
      return
    }
    if (this.#steward?.epoch !== this.#state.currentEpoch) {
      this.#steward = new Steward({ ...this.#parts, ...this.#options, roster: this.#roster })
    }
    this.#steward.step(this.announcement, learners)
  }

  /** Returns why the next replica must not be stopped yet, although this peer is synced (F6). */
  #joiningObstacle(leading: Member | undefined): string | null {
    if (!this.#state.isBound) {
      const ids = new Set([this.#state.id, ...this.#fellows.map(({ id }) => id)])
      if (this.#state.members.every(({ id }) => ids.has(id))) this.#mark('mayBind')
      return null
    }
    const member = this.#member
    if (this.#hasJoined || (member?.role === 'voter' && member.hasLeft === undefined)) return null
    const heard = this.#roster.heardOf(leading?.directoryId)
    if (heard?.isStable === true && heard.atMs > this.#synced.sinceMs) return null
    return 'is synced, and waits until it votes, or all voters are synced'
  }

  /** Returns why this peer has no leader, if there is more to say than an election does. */
  #leaderObstacle(): string | null {
    const { id, nowMs, voters } = this.#state
    // A quorum has promised this epoch. Before that, elections can repeat for ever although the quorum is lost.
    if (this.#parts.zab.standing.phase === 'synchronization') return null
    const name = `ensemble ${String(this.#chosen)}`
    if (this.#fellows.some(({ leader, atMs }) => leader !== 0 && nowMs - atMs < leaderlessMs)) {
      if (id !== 0) return null
      if (isBound(this.#newest)) return `asks the leader of ${name} to admit this peer`
      return `${name} admits newcomers once all its listed members use discovery`
    }
    if (nowMs - this.#synced.sinceMs < leaderlessMs) return id === 0 ? `joins ${name}` : null
    const missing = voters.filter((voter) => voter !== id && !this.#state.isLinked(voter))
    const silent =
      id === 0 || missing.length === 0 ? '' : `, and voters ${missing.join(', ')} do not answer`
    return (
      `${name} has no leader${silent}: start a quorum of its voters on their directories; if their disks are gone for ` +
      'good, run `conclave recover --dir` on the survivor with the newest data'
    )
  }

  #depart(isSynced: boolean): void {
    const { id, nowMs, quorum, links, options } = this.#state
    if (isSynced || quorum.includes([id, ...links])) this.#quorumMs = nowMs
    if (this.#departure === null) return
    const own = this.announcement
    const newest = this.#newest
    // Links break in every election, and return slowly on a busy machine. To go then could cost the quorum.
    const isAlone = nowMs - this.#quorumMs > 3 * options.timing.silentPeerMs
    const mustWait = id !== 0 && !isAlone && newest !== null && isBound(newest)
    if (mustWait && !this.#departure.isOver(own, [own, ...this.#fellows], newest, nowMs)) return
    this.#parts.zab.close()
  }

  /** Returns the members that this peer wants something of. */
  #askedOf(leading: Member | undefined): readonly Member[] {
    const members = this.#newest?.members ?? []
    const { id } = this.#state
    const others = members.filter(({ directoryId }) => directoryId !== this.#options.directoryId)
    if (this.#departure?.isCommitted === true) return others.filter(({ role }) => role === 'voter')
    if (id === 0) {
      const leaders = this.#fellows.map(({ leader }) => leader)
      return isBound(this.#newest) ? others.filter((one) => leaders.includes(one.id)) : []
    }
    const member = this.#member
    if (member === undefined || leading === undefined || leading.id === id) return []
    const isKnown =
      sameAddress(member.address, this.#address ?? member.address) &&
      member.zone === this.#options.zone &&
      member.hasLeft === undefined
    return this.#hasJoined && isKnown && this.#departure === null ? [] : [leading]
  }
}
