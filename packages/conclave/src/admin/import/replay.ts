/**
 * Rebuilds the tree of a stopped Apache ZooKeeper as its own restart does: loads the last complete snapshot, then
 * replays the logs.
 *
 * A snapshot is *fuzzy*: ZooKeeper writes it while txns continue, so it can contain parts of txns after the zxid in its
 * name. A *digest* is ZooKeeper's checksum of the whole tree at one zxid.
 *
 * ZooKeeper starts with whatever files it finds, but an import must be complete or fail. Zxids must be contiguous
 * within an epoch, and the final tree must match ZooKeeper's last digest. Without a digest, every txn must apply
 * cleanly. Anything that cannot be verified is reported to `onNote`.
 */
import { CoordinationError, epochOf, counterOf, type Zxid } from '@conclave/core/internal'
import {
  FuzzyTree,
  hasDigest,
  MalformedError,
  MissedTxns,
  readLog,
  readSnapshot,
  readSnapshotDigest,
  RecordInput,
  type DigestAt,
  type LoggedTxn,
} from '@conclave/zookeeper'
import { bytesOfFile, currentEpochBeside, type SourceFile } from './source-files.ts'

export interface ReplayListener {
  /** Called for each chunk that is read. May throw, to cancel. */
  onRead(bytes: number, znodes: number): void
  onNote(note: string): void
  /** Called if the files are readable, but do not give the tree that ZooKeeper had. */
  onMismatch(path: string, why: string): void
}

export class Replay {
  tree = new FuzzyTree()
  /** The last txn that the tree has. */
  zxid = 0 as Zxid
  readonly #listener: ReplayListener
  /** The digest that the tree must have if no more txns follow, and its file. */
  #expectedDigest: (DigestAt & { readonly path: string }) | undefined
  /** Describes the last epoch change in the logs, where a missing log would not show in the zxids. */
  #epochChange: string | undefined

  constructor(listener: ReplayListener) {
    this.#listener = listener
  }

  /** Rebuilds the tree. Both lists must be sorted oldest first, and `snapshots` must not be empty. */
  async run(snapshots: readonly SourceFile[], logs: readonly SourceFile[]): Promise<void> {
    const snapshot = await this.#loadSnapshot(snapshots)
    const isFuzzy = snapshot.zxid > 0 || this.#newestWrite() > 0
    const missed = new MissedTxns(this.tree, isFuzzy)
    const first = logs.findLastIndex(({ zxid }) => zxid <= this.zxid + 1)
    for (const log of logs.slice(Math.max(0, first))) await this.#replayLog(log, snapshot, missed)
    const newest = snapshots.at(-1) ?? snapshot
    // The logs must reach the newest snapshot, even one that is incomplete and was not loaded. If the leader sent that
    // snapshot, the zxid in its file name can be the start of an epoch without txns.
    if (newest.zxid > this.zxid) {
      throw unusable(
        newest.path,
        `it ends too early, and the logs only reach zxid ${hex(this.zxid)}. Check the directory of the logs; or move the file away, to import the older state`,
      )
    }
    this.#checkTree(snapshot, logs, missed)
    const hint = await this.#missingLogHint(snapshot, logs)
    if (hint === undefined) return
    this.#listener.onNote(
      `${hint}. That is right if no client has connected or written since; otherwise its last log is missing. Compare the zxid with that of srvr`,
    )
  }

  /** Returns a hint that the newest log may be missing. This is a heuristic, because no file names its successor. */
  async #missingLogHint(
    snapshot: SourceFile,
    logs: readonly SourceFile[],
  ): Promise<string | undefined> {
    const end = `its files end at zxid ${hex(this.zxid)}`
    const epoch = await currentEpochBeside(snapshot)
    if (epoch > epochOf(this.zxid))
      return `the server has reached epoch ${String(epoch)}, but ${end}`
    // ZooKeeper starts a new log within a few txns of each snapshot. If the snapshot is nearer to the end of the last
    // log than to its start, that new log may be missing.
    const begin = logs.at(-1)?.zxid ?? 0
    if (this.zxid - snapshot.zxid > snapshot.zxid - begin) return undefined
    return `the server has no log that begins with ${snapshot.path}, and ${end}`
  }

  /** Loads the newest complete snapshot, and returns its file. */
  async #loadSnapshot(snapshots: readonly SourceFile[]): Promise<SourceFile> {
    for (const file of snapshots.toReversed()) {
      this.tree = new FuzzyTree()
      this.zxid = file.zxid as Zxid
      const advice =
        'Move it away, so that the snapshot before it is used, or import another server of the ensemble'
      const isWhole = await this.#read(file, advice, async (input) => {
        if (!(await readSnapshot(input, this.tree))) return false
        const end = await readSnapshotDigest(input)
        // As in ZooKeeper, ignore a digest that is older than the snapshot: it belongs to an earlier tree.
        if (end !== undefined && end.zxid >= file.zxid)
          this.#expectedDigest = { ...end, path: file.path }
        return true
      })
      if (isWhole) return file
      this.#listener.onNote(`${file.path} was not written to its end, so it is left out`)
    }
    const why =
      'it ends too early, and there is no whole snapshot. Import another server of the ensemble'
    throw unusable(snapshots.at(-1)?.path ?? '', why)
  }

  async #replayLog(log: SourceFile, snapshot: SourceFile, missed: MissedTxns): Promise<void> {
    const counts = { all: 0, repeated: 0 }
    const isTorn = await this.#read(log, 'Import another server of the ensemble', (input) =>
      readLog(input, (txn) => {
        counts.all += 1
        if (txn.zxid > this.zxid) this.#apply(txn, log, missed)
        else if (txn.zxid > snapshot.zxid) counts.repeated += 1
      }),
    )
    if (isTorn) this.#listener.onNote(`the last record of ${log.path} is torn, so it is left out`)
    else if (counts.all === 0) this.#listener.onNote(`${log.path} has no txn`)
    if (counts.repeated === 0) return
    this.#listener.onNote(
      `txns of ${log.path} whose zxids are not above those before them are left out: ${String(counts.repeated)}`,
    )
  }

  /** Applies a txn. Throws unless its zxid directly follows the previous one, or begins a new epoch. */
  #apply(txn: LoggedTxn, { path }: SourceFile, missed: MissedTxns): void {
    const { zxid, changes, digest } = txn
    const isContinuous = zxid === this.zxid + 1
    if (!isContinuous) {
      const step = `continues at zxid ${hex(zxid)}, but what comes before it ends at ${hex(this.zxid)}`
      if (epochOf(zxid) === epochOf(this.zxid) || counterOf(zxid) > 1) {
        const advice = 'A log is missing: put it back, or import another server of the ensemble'
        throw unusable(path, `it ${step}. ${advice}`)
      }
      // The very first txn, after the empty snapshot, is not an epoch change.
      if (this.zxid > 0 || epochOf(zxid) > 1) this.#epochChange = `${path} ${step}`
    }
    for (const change of changes) {
      missed.check(change, zxid)
      this.tree.apply(change, txn)
    }
    this.zxid = zxid
    // A snapshot is fuzzy: up to the zxid of its digest, the tree can already contain later txns.
    if (zxid <= (this.#expectedDigest?.zxid ?? 0)) return
    if (digest !== undefined) this.#expectedDigest = { zxid, digest, path }
    else if (changes.length > 0 || !isContinuous) this.#expectedDigest = undefined
  }

  /**
   * Verifies the final tree. A matching digest proves it complete. Otherwise reports the first case that applies:
   * - The snapshot has writes from beyond the end of the logs.
   * - A txn did not fit the tree, so an earlier txn is missing.
   * - The digest differs.
   * - There is no digest, and a log could be missing at an epoch change. This is only a note.
   */
  #checkTree(snapshot: SourceFile, logs: readonly SourceFile[], missed: MissedTxns): void {
    const expected = this.#expectedDigest
    if (expected !== undefined && hasDigest(this.tree.znodes(), expected.digest)) return
    const reached = Math.max(this.#newestWrite(), Number(expected?.zxid ?? 0))
    // Without an epoch change no txn can be missing, so a jump in a version is ZooKeeper's own doing.
    const misfit = missed.absence ?? (this.#epochChange === undefined ? undefined : missed.jump)
    const gap = this.#epochChange === undefined ? '' : `; ${this.#epochChange}`
    if (reached > this.zxid) {
      const why = `it has a part of the txns up to zxid ${hex(reached)}, but the logs only reach ${hex(this.zxid)}`
      this.#listener.onMismatch(snapshot.path, why)
    } else if (misfit !== undefined) {
      const { path } = logs.findLast(({ zxid }) => zxid <= misfit.zxid) ?? snapshot
      this.#listener.onMismatch(path, `the txn ${hex(misfit.zxid)} ${misfit.what}${gap}`)
    } else if (expected !== undefined) {
      const why = `the tree does not have ZooKeeper's digest for zxid ${hex(Number(expected.zxid))}${gap}`
      this.#listener.onMismatch(expected.path, why)
    } else if (this.#epochChange !== undefined) {
      this.#listener.onNote(
        `${this.#epochChange}. That is usual after an election, and all txns fit, but only a digest could prove that no log is missing there, and these files end without one. Compare the number of znodes with that of srvr`,
      )
    }
  }

  #newestWrite(): number {
    let newest = 0
    for (const { mzxid, pzxid } of this.tree.znodes()) newest = Math.max(newest, mzxid, pzxid)
    return newest
  }

  async #read<T>(
    file: SourceFile,
    advice: string,
    read: (input: RecordInput) => Promise<T>,
  ): Promise<T> {
    const input = new RecordInput(this.#chunksWithProgress(file))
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

  async *#chunksWithProgress(file: SourceFile): AsyncGenerator<Uint8Array> {
    for await (const chunk of bytesOfFile(file)) {
      this.#listener.onRead(chunk.length, this.tree.size)
      yield chunk
    }
  }
}

function hex(zxid: number): string {
  return `0x${zxid.toString(16)}`
}

export function unusable(path: string, why: string): CoordinationError {
  return new CoordinationError('BAD_BACKUP', `${path} cannot be imported: ${why}`, { path })
}
