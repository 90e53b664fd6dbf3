/**
 * Performs the disk I/O for snapshots that are sent to other peers or received from them. The core (the peer's pure
 * state machine) requests each operation as an *effect*. The effects of a transfer run in order, and each is answered
 * with an event.
 *
 * A failed transfer ends with `snapshot-failed`, and leaves the current snapshot unchanged. A disk error when receiving
 * stops the whole peer, because every retry would fail too.
 */
import {
  messageOf,
  type CoordinationError,
  type Event,
  type Replica,
} from '@conclave/core/internal'
import {
  CorruptionError,
  type Snapshot,
  type SnapshotInstaller,
  type SnapshotReader,
  TransferError,
} from '@conclave/storage'
import { storageError } from './failures.ts'
import { ReplacedTree } from './replaced-tree.ts'

type TransferredSnapshot = Pick<Snapshot<Replica>, 'openReader' | 'openDataReader' | 'beginInstall'>

interface Transfer {
  /** Settles after the last effect so far. The next effect waits for it. */
  tail: Promise<void>
  reader: SnapshotReader | undefined
  installer: SnapshotInstaller<Replica> | undefined
  readCount: number
  /** The core has closed the transfer, so it gets no more events. */
  isClosed: boolean
  /** Called when the resources are freed. */
  onFreed: () => void
}

export class SnapshotTransfers {
  readonly #snapshot: TransferredSnapshot
  readonly #onEvent: (event: Event) => void
  readonly #onStoreFailed: (error: CoordinationError) => void
  readonly #replaced: ReplacedTree
  readonly #transfers = new Map<number, Transfer>()
  /** Closed transfers whose resources are being freed. */
  readonly #freeing = new Set<Promise<void>>()
  /**
   * Resolves when the last incoming transfer is freed. The store receives one snapshot at a time, and a peer
   * that has lost its leader can begin the next one while the last one is still being written or deleted.
   */
  #incoming: Promise<void> = Promise.resolve()

  /**
   * `onStoreFailed` is called if an offloaded value cannot be read, or the disk refuses a received
   * snapshot. `current` returns the replica in use, or `undefined` once the peer has stopped.
   */
  constructor(
    snapshot: TransferredSnapshot,
    onEvent: (event: Event) => void,
    onStoreFailed: (error: CoordinationError) => void,
    current: () => Replica | undefined = () => undefined,
  ) {
    this.#replaced = new ReplacedTree(snapshot, current, onStoreFailed)
    this.#snapshot = snapshot
    this.#onEvent = onEvent
    this.#onStoreFailed = onStoreFailed
  }

  /** Opens the current snapshot. Answers with `snapshot-opened`. */
  open(transfer: number): void {
    this.#enqueue(transfer, 'send', async (state) => {
      state.reader = await this.#snapshot.openReader()
      return { type: 'snapshot-opened', transfer, at: state.reader.summary.end }
    })
  }

  /** Reads the next chunk. Answers with `snapshot-read`. */
  read(transfer: number): void {
    if (!this.#transfers.has(transfer)) return
    this.#enqueue(transfer, 'send', async (state) => {
      if (state.reader === undefined) return undefined
      const { bytes, last } = await state.reader.read()
      const number = state.readCount
      state.readCount += 1
      return { type: 'snapshot-read', transfer, number, bytes, last }
    })
  }

  /** Writes a chunk. Answers with `snapshot-written`, or with `snapshot-received` after the last one. */
  write(transfer: number, number: number, bytes: Uint8Array, last: boolean): void {
    // The transfer has failed, but the core does not know that yet.
    if (number !== 0 && !this.#transfers.has(transfer)) return
    this.#enqueue(transfer, 'receive', async (state) => {
      state.installer ??= await this.#snapshot.beginInstall()
      await state.installer.write(bytes)
      if (!last) return { type: 'snapshot-written', transfer, number }
      const replica = await state.installer.finish()
      return { type: 'snapshot-received', transfer, replica }
    })
  }

  /** Called while a received snapshot is loaded, with the size of its tree so far. */
  onLoading(treeBytes: number): void {
    this.#replaced.onLoading(treeBytes)
  }

  /**
   * Frees the resources of a transfer after its running effect. A received snapshot that the log refers to
   * by then stays in the store.
   */
  close(transfer: number): void {
    const state = this.#transfers.get(transfer)
    if (state === undefined) return
    this.#transfers.delete(transfer)
    state.isClosed = true
    const freeing = state.tail.then(() => this.#free(state))
    this.#freeing.add(freeing)
    void freeing.then(() => {
      this.#freeing.delete(freeing)
      state.onFreed()
    })
  }

  /** Closes all transfers, and resolves once their resources are freed. Never rejects. */
  async closeAll(): Promise<void> {
    for (const transfer of [...this.#transfers.keys()]) this.close(transfer)
    await Promise.all(this.#freeing)
  }

  #enqueue(
    transfer: number,
    way: 'send' | 'receive',
    act: (state: Transfer) => Promise<Event | undefined>,
  ): void {
    const state = this.#transfers.get(transfer) ?? this.#begin(transfer, way)
    state.tail = state.tail.then(async () => {
      if (state.isClosed) return
      try {
        const event = await act(state)
        if (event !== undefined) this.#answer(state, event)
      } catch (error) {
        if (way === 'receive' && isRefusedByDisk(error)) {
          this.#onStoreFailed(storageError('writing a received snapshot', error))
        }
        this.#answer(state, { type: 'snapshot-failed', transfer, reason: messageOf(error) })
        this.close(transfer)
      }
    })
  }

  #begin(transfer: number, way: 'send' | 'receive'): Transfer {
    const state: Transfer = {
      tail: way === 'send' ? Promise.resolve() : this.#incoming,
      reader: undefined,
      installer: undefined,
      readCount: 0,
      isClosed: false,
      onFreed: () => undefined,
    }
    if (way === 'receive') {
      this.#incoming = new Promise((resolve) => {
        state.onFreed = resolve
      })
    }
    this.#transfers.set(transfer, state)
    return state
  }

  async #free({ reader, installer }: Transfer): Promise<void> {
    try {
      await reader?.close()
      await installer?.discard()
    } catch {
      // The next start of the store finds and removes the rest.
    }
    if (installer === undefined) return
    await this.#replaced.end().catch((error: unknown) => {
      this.#onStoreFailed(storageError('reading the snapshot', error))
    })
  }

  #answer(state: Transfer, event: Event): void {
    if (!state.isClosed) this.#onEvent(event)
  }
}

/** The messages of the system for EMFILE and ENFILE. LevelDB reports errors as text only. */
const tooManyFiles = /EMFILE|ENFILE|Too many open files|No file descriptors available/

/** Returns true for a permanent disk error. Invalid chunks and a lack of file descriptors are retryable. */
function isRefusedByDisk(error: unknown): boolean {
  const isInvalid = error instanceof TransferError || error instanceof CorruptionError
  return !isInvalid && !tooManyFiles.test(messageOf(error))
}
