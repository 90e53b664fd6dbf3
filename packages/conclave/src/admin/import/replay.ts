/** Rebuilds the tree of a stopped Apache ZooKeeper as its own restart does: the last whole snapshot, then the logs. */
import { CoordinationError, epochOf, counterOf, type Zxid } from '@conclave/core/internal'
import { FuzzyTree, MalformedError, readLog, readSnapshot, RecordInput } from '@conclave/zookeeper'
import { bytesOfFile, type SourceFile } from './source-files.ts'

export interface ReplayListener {
  /** Called for each chunk that is read. May throw, to cancel. */
  onRead(bytes: number, znodes: number): void
  onNote(note: string): void
}

export class Replay {
  tree = new FuzzyTree()
  /** The last txn that the tree has. */
  zxid = 0 as Zxid
  readonly #listener: ReplayListener

  constructor(listener: ReplayListener) {
    this.#listener = listener
  }

  /** Both lists have the oldest file first, and there is a snapshot. */
  async run(snapshots: readonly SourceFile[], logs: readonly SourceFile[]): Promise<void> {
    await this.#loadSnapshot(snapshots)
    const first = logs.findLastIndex(({ zxid }) => zxid <= this.zxid + 1)
    for (const log of logs.slice(Math.max(0, first))) await this.#replay(log)
    const newest = snapshots.at(-1)
    // A snapshot from the leader can be named for an epoch that has no txn yet.
    if (newest === undefined || newest.zxid <= this.zxid) return
    throw unusable(
      newest.path,
      `it ends too early, and the logs only reach zxid ${hex(this.zxid)}. Check the directory of the logs; or move the file away, to import the older state`,
    )
  }

  async #loadSnapshot(snapshots: readonly SourceFile[]): Promise<void> {
    for (const file of snapshots.toReversed()) {
      this.tree = new FuzzyTree()
      this.zxid = file.zxid as Zxid
      const advice =
        'Move it away, so that the snapshot before it is used, or import another server of the ensemble'
      if (await this.#read(file, advice, (input) => readSnapshot(input, this.tree))) return
      this.#listener.onNote(`${file.path} was not written to its end, so it is left out`)
    }
    const why =
      'it ends too early, and there is no whole snapshot. Import another server of the ensemble'
    throw unusable(snapshots.at(-1)?.path ?? '', why)
  }

  async #replay(log: SourceFile): Promise<void> {
    const isTorn = await this.#read(log, 'Import another server of the ensemble', (input) =>
      readLog(input, (txn) => {
        if (txn.zxid <= this.zxid) return
        const isNext = epochOf(txn.zxid) > epochOf(this.zxid) && counterOf(txn.zxid) <= 1
        if (!isNext && txn.zxid !== this.zxid + 1) {
          const why = `it goes on at zxid ${hex(txn.zxid)}, but what comes before it ends at ${hex(this.zxid)}. A log is missing: put it back, or import another server of the ensemble`
          throw unusable(log.path, why)
        }
        this.tree.apply(txn)
        this.zxid = txn.zxid
      }),
    )
    if (isTorn) this.#listener.onNote(`the last record of ${log.path} is torn, so it is left out`)
  }

  async #read<T>(
    file: SourceFile,
    advice: string,
    read: (input: RecordInput) => Promise<T>,
  ): Promise<T> {
    const input = new RecordInput(this.#reported(file))
    try {
      return await read(input)
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error
      const why = `it is corrupt or unsupported near byte ${String(input.offset)}: ${error.message}. ${advice}`
      throw unusable(file.path, why)
    } finally {
      await input.close()
    }
  }

  async *#reported(file: SourceFile): AsyncGenerator<Uint8Array> {
    for await (const chunk of bytesOfFile(file)) {
      this.#listener.onRead(chunk.length, this.tree.size)
      yield chunk
    }
  }
}

function hex(zxid: number): string {
  return `0x${zxid.toString(16)}`
}

function unusable(path: string, why: string): CoordinationError {
  return new CoordinationError('BAD_BACKUP', `${path} cannot be imported: ${why}`, { path })
}
