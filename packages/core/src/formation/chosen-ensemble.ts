/**
 * The ensemble that a peer with discovery belongs to, or wants to join: what its other peers announce, and the
 * configurations that this peer adopts from them. membership/search.ts makes the choice for a peer without data.
 */
import { causeOf } from '../ensemble/cause.ts'
import { memberWith, type Configuration, type Member } from '../ensemble/configuration.ts'
import type { DirectoryId, EnsembleId } from '../ids.ts'
import type { ZabState } from '../zab/state.ts'
import type { Zab } from '../zab/zab.ts'
import type { DiscoveredPeers, Heard } from './discovery/discovered-peers.ts'
import { leaderlessMs } from './support/timing.ts'

/** A committed configuration, and when this peer learned of it, in ms since 1970. */
export interface Change {
  readonly version: number
  readonly atMs: number
  readonly cause: string
}

const maxChanges = 20

export class ChosenEnsemble {
  /** 0 while the peer has chosen none. */
  id: EnsembleId = 0
  /** The latest first. */
  changes: readonly Change[] = []
  /** The committed configuration at the last call of `adoptNewest`. */
  lastCommitted: Configuration | null
  readonly #state: ZabState
  readonly #zab: Zab
  readonly #discovered: DiscoveredPeers
  readonly #directoryId: DirectoryId

  constructor(state: ZabState, zab: Zab, discovered: DiscoveredPeers, directoryId: DirectoryId) {
    this.#state = state
    this.#zab = zab
    this.#discovered = discovered
    this.#directoryId = directoryId
    this.lastCommitted = state.configurations.committed
  }

  /** This peer in its committed configuration. */
  get member(): Member | undefined {
    return memberWith(this.#state.configurations.committed, this.#directoryId)
  }

  /** The announcements of the ensemble's other peers. */
  get others(): readonly Heard[] {
    return this.#discovered.heard.filter(
      (one) => one.ensembleId !== 0 && one.ensembleId === this.id,
    )
  }

  /** True if one of them has just announced that it has a leader. */
  get hasLeader(): boolean {
    return this.others.some(
      (one) => one.leader !== 0 && this.#state.nowMs - one.atMs < leaderlessMs,
    )
  }

  /** The newest configuration that any peer knows to be committed. */
  get newest(): Configuration | null {
    const all = [
      this.#state.configurations.committed,
      ...this.others.map((one) => one.configuration),
    ]
    const ofChosen = all.filter((one) => one?.ensembleId === this.id)
    return ofChosen.sort((a, b) => (b?.version ?? 0) - (a?.version ?? 0))[0] ?? null
  }

  /** The members of `newest`, without this peer. */
  get otherMembers(): readonly Member[] {
    return (this.newest?.members ?? []).filter((one) => one.directoryId !== this.#directoryId)
  }

  /** Adopts the newest announced configuration of this peer's ensemble, or of an ensemble that has admitted it. */
  adoptNewest(wallMs: number): void {
    const { newest } = this
    const { ensembleId, configurations } = this.#state
    if (newest !== null && this.#zab.role === 'looking') {
      const isOwn = newest.ensembleId === ensembleId
      if (isOwn && configurations.committed !== null) this.#zab.learnOf(newest)
      else if (isOwn || memberWith(newest, this.#directoryId)) this.switchTo(newest)
    }
    const { committed } = configurations
    if (committed === this.lastCommitted) return
    const isNew = committed?.version !== this.lastCommitted?.version
    this.lastCommitted = committed
    if (committed?.cause === undefined || !isNew) return
    const change = { version: committed.version, atMs: wallMs, cause: causeOf(committed).text }
    this.changes = [change, ...this.changes].slice(0, maxChanges)
  }

  /** Durably switches to this ensemble. That is safe, because a peer without data has acknowledged nothing. */
  switchTo(configuration: Configuration): void {
    this.id = configuration.ensembleId
    this.#zab.renumber(0)
    this.#state.append({ type: 'configuration', configuration })
  }
}
