/**
 * Replaces the store of a running peer, with discovery or the option `backup`. A recovery starts a new ensemble
 * from this peer's data; `set-aside` moves the data away to join a recovered ensemble; `take-back` undoes that; and
 * `restore` switches to the data from the archive.
 *
 * The peer stops at once, but holds the directory lock until the new store is in place, so no process can open the old
 * one meanwhile. reopener.ts then opens the next backend. A crash leaves the old store, or a switch that the next start
 * completes.
 */
import {
  CoordinationError,
  formatZxid,
  messageOf,
  dataLostCause,
  type MemberAddress,
  type Reopening,
  type Replica,
  type Survivor,
} from '@conclave/core/internal'
import {
  prepareStore,
  pruneKeptStores,
  removeDirectory,
  setStoreAside,
  StoppedStore,
  switchToPrepared,
  takeStoreBack,
  type DiskStore,
  type LockedDirectory,
  type RestartNote,
} from '@conclave/storage'
import { machineClock } from '@conclave/runtime'
import type { PeerOptions } from '../../options/options.ts'
import { newDirectoryId, systemEntropy } from '../../platform/entropy.ts'
import type { PreparedRestore } from '../archive/archive-work.ts'
import { closedError, storageError } from '../driver/failures.ts'
import type { Warn } from '../driver/formation-work.ts'
import {
  askOthers,
  noData,
  notRecovered,
  seedFrom,
  type Recovered,
  type Seeding,
} from './recovery.ts'
import type { StartedPeer } from '../start-peer.ts'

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

type Change<T> = (directory: LockedDirectory) => Promise<T>

const restartCode = 'CONCLAVE_RESTARTED'
/** No operator cleans up after an automatic recovery, so only this many old stores are kept. */
const maxKeptCount = 3

const nothingLost = 'Each acknowledged write had reached the shared storage'

export class StoreReplacement {
  readonly #started: StartedPeer
  readonly #parts: ReplacementParts
  /** What the prepared store has, and what it may lack. */
  #prepared: Omit<PreparedRestore, 'backup' | 'seed'> = { lastWriteMs: 0, loss: null }

  constructor(started: StartedPeer, parts: ReplacementParts) {
    this.#started = started
    this.#parts = parts
    started.backend.lastRestart = parts.store.restart ?? undefined
  }

  /** Performs a manual recovery. If it rejects, the peer continues with its old data, reopening if necessary. */
  async recover({ minEpoch, force, addresses }: RecoveryRequest): Promise<Recovered> {
    const { options, lookUp } = this.#parts
    const survivor = this.#requireRecoverable()
    const lookup = async (): Promise<readonly MemberAddress[]> => [
      ...(await lookUp()),
      ...addresses,
    ]
    const silent = force ? [] : await askOthers(survivor, options, lookup())
    // Check again: a quorum may have returned during the probes.
    this.#requireRecoverable()
    const { backend } = this.#started
    if (backend.isClosing) throw closedError(backend.id)
    const seeding = {
      minEpoch: Math.max(minEpoch, options.minEpoch),
      archive: force ? null : options.archive,
      check: () => silent,
    }
    return this.#replace('it is being recovered', this.#seed('`conclave recover` was run', seeding))
  }

  /**
   * Performs a replacement that the core (the peer's state machine) has requested. If it fails, the peer reopens its
   * old store, and the core decides again.
   */
  perform(reopening: Reopening): void {
    const { backend, driver } = this.#started
    // A closing peer still performs a recovery, to hand its data over (F19), but no other replacement. The core has
    // already halted itself, so stop the driver too, or `close()` would wait for it.
    if (backend.isClosing && reopening.type !== 'recover')
      return driver.stop(closedError(backend.id))
    const [why, change] = this.#changeFor(reopening)
    this.#replace(why, async (directory) => {
      if (reopening.type !== 'take-back') await pruneKeptStores(directory, maxKeptCount - 1)
      await change(directory)
    }).catch((error: unknown) => {
      const message = `the peer in ${this.#parts.options.dir} has stopped, because ${why}. That has failed, and it is opened again: ${messageOf(error)}`
      this.#parts.warn('CONCLAVE_PEER_FAILED', message)
    })
  }

  /** Builds the store for the reopening `restore`. */
  async prepare({ backup, seed, ...prepared }: PreparedRestore): Promise<void> {
    const { dir, id } = this.#parts.options
    await prepareStore(backup, { ...seed, dir, peerId: id, clock: machineClock })
    this.#prepared = prepared
  }

  /** Forwards a warning of the core. A bootstrap after total data loss is also recorded in `status().lastRestart`. */
  onWarning(code: string, message: string): void {
    const { store, warn } = this.#parts
    warn(code, message)
    const { backend, driver, core } = this.#started
    if (code !== 'CONCLAVE_BOOTSTRAP' || core.inspect().configuration?.cause !== dataLostCause)
      return
    backend.lastRestart = noteOf(
      `the replicas have begun a new ensemble, because none of them has the former data any more. The new ensemble is ${String(core.inspect().ensembleId)}. All of the former data is lost`,
    )
    warn(restartCode, backend.lastRestart.message)
    store.noteRestart(backend.lastRestart).catch((error: unknown) => {
      driver.fail(storageError('conclave.json', error))
    })
  }

  /** Returns this peer's configuration and log position. Throws if it has a leader, or no data. */
  #requireRecoverable(): Survivor {
    const { dir } = this.#parts.options
    const { configuration, currentEpoch, lastLogged, status } = this.#started.core.inspect()
    if (configuration === null || currentEpoch === 0) throw noData(dir)
    if (status.leader !== 0)
      throw notRecovered(dir, 'its peer runs and has a leader, so nothing is lost')
    return { configuration, id: status.id, epoch: currentEpoch, last: lastLogged }
  }

  #changeFor(reopening: Reopening): readonly [why: string, change: Change<unknown>] {
    switch (reopening.type) {
      case 'recover': {
        const cause = 'its quorum is gone and has not returned'
        const seeding = { minEpoch: 0, chosen: reopening, check: () => [] }
        return ['it starts its ensemble again', this.#seed(cause, seeding)]
      }
      case 'set-aside':
        return [
          'it joins the ensemble that has replaced its own',
          this.#setAside(reopening.successorId),
        ]
      case 'restore':
        return ['it restores from the shared storage', this.#restore(reopening.hasData)]
      case 'take-back':
        return [
          'it takes its former data back',
          (directory) => takeStoreBack(directory, machineClock),
        ]
    }
  }

  get #commitsWait(): boolean {
    return this.#started.core.inspect().archive?.commitsWait === true
  }

  /** Returns a change that makes this peer's data the start of a new ensemble. */
  #seed(cause: string, seeding: Seeding): Change<Recovered> {
    const { ensembleId, lastLogged } = this.#started.core.inspect()
    const time = this.#lastWriteTime()
    const loss = this.#commitsWait
      ? nothingLost
      : `Writes after zxid ${formatZxid(lastLogged)} may be lost, also acknowledged ones`
    const restart = (successorId: number): RestartNote =>
      noteOf(
        `this replica has started ensemble ${String(ensembleId)} again from its own data, because ${cause}. The new ensemble is ${String(successorId)}. The last write that was kept is from ${time}. ${loss}, and every lock and leadership has ended with the session of its owner`,
      )
    return async ({ path, identity }) => {
      const recovered = await seedFrom(new StoppedStore(path, identity), { ...seeding, restart })
      this.#announce(restart(recovered.ensembleId), recovered.keptIn)
      return { ...recovered, wasRunning: true }
    }
  }

  /** Returns a change that sets this peer's data aside, so that it can join the ensemble `successorId`. */
  #setAside(successorId: number): Change<void> {
    const { ensembleId, lastLogged } = this.#started.core.inspect()
    const why =
      successorId === ensembleId
        ? 'another replica leads it too, as after the restore of an earlier head or disk'
        : `ensemble ${String(successorId)} has replaced that`
    const loss =
      this.#commitsWait && successorId !== ensembleId
        ? nothingLost
        : `Its writes up to ${this.#lastWriteTime()} (zxid ${formatZxid(lastLogged)}) are lost unless the other one has them, also acknowledged ones`
    const restart = noteOf(
      `this replica has given up the data of ensemble ${String(ensembleId)}, because ${why}. ${loss}, and all its sessions and locks have ended`,
    )
    return async (directory) => {
      const next = { directoryId: newDirectoryId(systemEntropy), restart }
      this.#announce(restart, await setStoreAside(directory, next, machineClock))
    }
  }

  /** Returns a change that switches to the prepared store. A restore that has lost nothing is no news. */
  #restore(hasData: boolean): Change<void> {
    const { options, warn } = this.#parts
    const { lastWriteMs, loss } = this.#prepared
    const replaced = `this replica has replaced its data by the newer data at ${options.archive?.label ?? ''}. The last write that it has is from ${new Date(lastWriteMs).toISOString()}`
    const message = loss ?? (hasData ? replaced : null)
    const restart = message === null ? null : noteOf(message)
    return async (directory) => {
      const keptIn = await switchToPrepared(directory, restart, machineClock)
      if (!hasData) await removeDirectory(keptIn)
      if (restart === null) return
      if (hasData) this.#announce(restart, keptIn)
      else warn(restartCode, restart.message)
    }
  }

  #lastWriteTime(): string {
    return new Date(this.#started.core.lastWriteMs).toISOString()
  }

  #announce({ message }: RestartNote, keptIn: string): void {
    this.#parts.warn(restartCode, `${message}. The former files are in ${keptIn}`)
  }

  /**
   * Stops the peer synchronously, then applies `change`. `why` goes into the error of its sessions and pending calls.
   */
  #replace<T>(why: string, change: Change<T>): Promise<T> {
    const message = `this peer has stopped, because ${why}, and opens again by itself. An app of join() continues, and needs no action; replace only a session that you opened yourself`
    const ending = new CoordinationError('PEER_CLOSED', message)
    const { backend, core } = this.#started
    return backend.endFor(ending, () =>
      this.#parts.store.closeAfter((directory) => {
        // The store is closed, so no checkpoint reads the tree any more.
        core.replica.tree.discard()
        return change(directory)
      }),
    )
  }
}

function noteOf(message: string): RestartNote {
  return { atMs: machineClock.wallMs(), message }
}
