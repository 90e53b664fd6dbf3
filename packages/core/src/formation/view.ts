/** What `status()` shows of formation. support/reasons.ts has the text of `waitsFor`. */
import { formatAddress } from '../ensemble/configuration.ts'
import type { DirectoryId, EnsembleId, PeerId } from '../ids.ts'
import type { Change } from './chosen-ensemble.ts'
import type { Heard } from './discovery/discovered-peers.ts'

export interface FormationView {
  readonly directoryId: DirectoryId
  readonly discoveryFailure: string | null
  /** The latest first. */
  readonly changes: readonly Change[]
  readonly otherEnsembles: readonly {
    readonly ensembleId: EnsembleId
    readonly address: string | undefined
    readonly hasLeader: boolean
  }[]
  /** True if another peer of this ensemble has just announced that it has a leader. */
  readonly seesLeader: boolean
  /**
   * True if a closing voter is in overtime, to wait for a replica that replaces it, or has not decided that yet. After a
   * stall, the timeout of `close()` comes before the step that decides.
   */
  readonly mayNeedOvertime: boolean
  /** From a leader with the option `backup`: the voters that lack it. */
  readonly votersWithoutArchive: readonly PeerId[]
  /** On the only voter, with a registry: why a second replica does not vote. */
  readonly withheldVote: string | undefined
  /** When this peer took part in bootstrapping its ensemble, in ms since 1970; 0 if it has not since it started. */
  readonly bootstrappedAtMs: number
  /** The pending automatic recovery: its kind, and the time until it starts. */
  readonly restart: { readonly type: 'recover' | 'bootstrap'; readonly inMs: number } | null
}

/** Returns the ensembles with data besides `ownId`, each once, and by a peer with a leader if there is one. */
export function otherEnsemblesAmong(
  introduced: readonly Heard[],
  ownId: EnsembleId,
): FormationView['otherEnsembles'] {
  const others = introduced
    .filter((one) => one.hasData && ownId !== 0 && one.ensembleId !== ownId)
    .sort((a, b) => a.leader - b.leader)
    .map(({ ensembleId, address, leader }) => ({
      ensembleId,
      address: address && formatAddress(address),
      hasLeader: leader !== 0,
    }))
  return [...new Map(others.map((one) => [one.ensembleId, one])).values()]
}
