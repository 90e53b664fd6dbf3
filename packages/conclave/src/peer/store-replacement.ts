/**
 * Replaces the store of a running peer with discovery. The peer stops at once, and keeps the lock of its directory until the
 * new store is in place: no process opens the former one in between. reopening-peer.ts then opens the next peer.
 *
 * A crash leaves the former store, or one that the next start completes.
 */
import {
  CoordinationError,
  formatZxid,
  type MemberAddress,
  type Replica,
  type Survivor,
} from '@conclave/core/internal'
import { StoppedStore, type DiskStore } from '@conclave/storage'
import { systemClock } from '@conclave/runtime'
import type { PeerOptions } from '../options/options.ts'
import type { Warn } from './driver/formation-work.ts'
import { askOthers, noData, notRecovered, seedFrom, type Recovered } from './recovery.ts'
import type { StartedPeer } from './start-peer.ts'

/** What `recover` asks of a running peer. */
export interface RecoveryRequest {
  readonly minEpoch: number
  readonly force: boolean
  /** Replicas to ask besides those that the peer knows. */
  readonly addresses: readonly MemberAddress[]
}

export type Recover = (request: RecoveryRequest) => Promise<Recovered>

export interface ReplacementParts {
  readonly options: PeerOptions
  readonly store: DiskStore<Replica>
  readonly lookUp: () => Promise<readonly MemberAddress[]>
  readonly warn: Warn
}

export class StoreReplacement {
  readonly #started: StartedPeer
  readonly #parts: ReplacementParts

  constructor(started: StartedPeer, parts: ReplacementParts) {
    this.#started = started
    this.#parts = parts
    started.peer.lastRestart = parts.store.restart ?? undefined
  }

  /** Rejects like `recover`. The peer then continues with its data, if necessary after it has opened again. */
  async recover({ minEpoch, force, addresses }: RecoveryRequest): Promise<Recovered> {
    const { options, lookUp } = this.#parts
    const survivor = this.#survivor()
    const lookup = async (): Promise<readonly MemberAddress[]> => [
      ...(await lookUp()),
      ...addresses,
    ]
    const silent = force ? [] : await askOthers(survivor, options, lookup())
    // Again, because a quorum may have returned during the questions.
    this.#survivor()
    return this.#seed('`conclave recover` was run', { minEpoch, silent })
  }

  /** Returns what this peer has. Throws if it has a leader, or no data. */
  #survivor(): Survivor {
    const { dir } = this.#parts.options
    const { configuration, currentEpoch, lastLogged, status } = this.#started.core.inspect()
    if (configuration === null || currentEpoch === 0) throw noData(dir)
    if (status.leader !== 0)
      throw notRecovered(dir, 'its peer runs and has a leader, so nothing is lost')
    return { configuration, id: status.id, epoch: currentEpoch, last: lastLogged }
  }

  #seed(
    cause: string,
    { minEpoch, silent }: { readonly minEpoch: number; readonly silent: readonly string[] },
  ): Promise<Recovered> {
    const { options, store, warn } = this.#parts
    const { ensembleId, lastLogged } = this.#started.core.inspect()
    const message = `this replica has started ensemble ${String(ensembleId)} again from its own data, because ${cause}. Writes after zxid ${formatZxid(lastLogged)} may be lost, also acknowledged ones, and all sessions and locks have ended`
    const restart = { atMs: systemClock.wallMs(), message }
    const seeding = { minEpoch: Math.max(minEpoch, options.minEpoch), check: () => silent, restart }
    return this.#started.peer.endFor(reopeningError('it is being recovered'), () =>
      store.closeAfter(async ({ path, identity }) => {
        const recovered = await seedFrom(new StoppedStore(path, identity), seeding)
        warn('CONCLAVE_RESTARTED', `${message}. The former files are in ${recovered.keptIn}`)
        return { ...recovered, wasRunning: true }
      }),
    )
  }
}

/** Returns the error of the sessions and calls that end with the former store. */
function reopeningError(why: string): CoordinationError {
  const message = `this peer has stopped, because ${why}, and opens again by itself: open a new session`
  return new CoordinationError('PEER_CLOSED', message)
}
