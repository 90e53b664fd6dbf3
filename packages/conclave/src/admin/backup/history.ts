/** Lists what the shared storage has kept, exports it, goes back to a time, and starts afresh. */
import type { Call, Zxid } from '@conclave/core'
import {
  CoordinationError,
  decodeMarker,
  dropSpareSlabs,
  epochOf,
  makeZxid,
  markerPath,
  rewoundHead,
  systemRecords,
  type Chain,
  type ChainStart,
  type Head,
} from '@conclave/core/internal'
import {
  badOption,
  callKeys,
  checkCallOptions,
  epochMsOf,
  isPointInTime,
  machineClock,
  type PointInTime,
} from '@conclave/runtime'
import {
  backupOfReplica,
  backupOfZnodes,
  CorruptHead,
  isOvertaken,
  loadCurrent,
  maxClockSkewMs,
  nextStarts,
  planStart,
  runsUpTo,
  tryLoad,
  type Archive,
  type LoadedChain,
  type StoredChain,
} from '@conclave/storage'
import { systemEntropy } from '../../platform/entropy.ts'
import { usingArchive } from '../../archive/using-archive.ts'
import { refuseOmitted, tailsOf, withoutTailsIn, type TailOptions } from './omitted-jobs.ts'
import { refuseChangedTails } from './stored-tails.ts'

/** A snapshot, and the log that continues it. The data can be restored to any time of its span. */
export interface BackupSpan {
  /** The name of its folder below `chains/`. */
  readonly id: string
  /** When the snapshot was taken. */
  readonly from: Date
  /** When its last write was uploaded. */
  readonly to: Date
  /** Its size in the shared storage. */
  readonly bytes: number
  /** True for the span that empty replicas would restore. */
  readonly isCurrent: boolean
}

/** The result of `listBackups`. */
export interface BackupHistory {
  /**
   * `open`: an ensemble runs, or has crashed. `closed`: it has stopped, and lost nothing. `broken`: the head is corrupt or deleted.
   * `incomplete`: objects of the current span were deleted or archived.
   */
  readonly state: 'empty' | 'open' | 'closed' | 'broken' | 'incomplete'
  /** The oldest first. */
  readonly spans: readonly BackupSpan[]
}

/** Options of `resetBackup` and `rewindBackup`. */
export interface RewindOptions extends Call {
  /** The `name` of the ensemble that may use the shared storage from now on. Default: the present one. */
  readonly name?: string | undefined
}

/** The result of `rewindBackup`. */
export interface Rewound {
  /** The time of the last write that is kept, or of the snapshot that has it. */
  readonly upTo: Date
  /** That write's zxid. */
  readonly zxid: Zxid
}

/** Stands for the timeout of the sessions if the head is lost. */
const unknownSessionMs = 60_000

/** Lists the spans of time that `backup`, a URL as for `open`, has kept. Rejects with `STORAGE_FAILED` if it is unreachable. */
export function listBackups(backup: string, call?: Call): Promise<BackupHistory> {
  return usingArchive('listBackups()', backup, call, async (archive) => {
    const { head } = await findHead(archive)
    const spans: BackupSpan[] = []
    for await (const chain of archive.history(head)) {
      spans.unshift({
        id: chain.id,
        from: new Date(chain.fromMs),
        to: new Date(runsUpTo(chain).at(-1)?.atMs ?? chain.fromMs),
        bytes: chain.objects.reduce((sum, { bytes }) => sum + bytes, 0),
        isCurrent: chain.id === head?.chain?.id,
      })
    }
    if (head === null) return { state: (await hasObjects(archive)) ? 'broken' : 'empty', spans }
    if (head.chain !== null && !(await archive.isComplete(head.chain)))
      return { state: 'incomplete', spans }
    return { state: head.isClosed ? 'closed' : 'open', spans }
  })
}

/** Unlike `hasChains`, ignores the files of other programs. */
async function hasObjects(archive: Archive): Promise<boolean> {
  return (await archive.chains().next()).done !== true
}

/**
 * Yields a backup file, for `restore`, with the data that `backup` had `at` a time; by default its current data. Needs
 * the memory of that data. Throws `BAD_BACKUP` if it has none from then, or if a part is corrupt, and `NOT_EMPTY` if jobs waited
 * in the tail of a queue.
 */
export async function* exportBackup(
  backup: string,
  options: Call & TailOptions & { readonly at?: PointInTime | undefined } = {},
): AsyncGenerator<Uint8Array, void, undefined> {
  const withoutTails = withoutTailsIn(
    checkCallOptions(options, [...callKeys, 'at', 'withoutTails']),
  )
  const { at, signal, timeoutMs } = options
  const atMs = at === undefined ? undefined : timeOption(at, 'at')
  const { replica, upToMs } = await usingArchive(
    'exportBackup()',
    backup,
    { signal, timeoutMs },
    async (archive) => {
      const { head } = atMs === undefined ? await findHead(archive) : { head: null }
      return intact(
        await (head === null ? loadAt(archive, atMs ?? Infinity) : loadCurrent(archive, head)),
      )
    },
  )
  if (!withoutTails) refuseOmitted(tailsOf(replica), 'copy')
  yield* backupOfReplica(replica, upToMs)
  // No tree follows in this thread.
  dropSpareSlabs()
}

/**
 * Makes the data that `backup` had at a time its newest data. A running ensemble stops serving within 10 s, and then
 * restores it, as empty replicas do. Nothing is deleted, so another call can undo this. Rejects like `exportBackup`,
 * except for a tail that has not changed since, and with `BAD_OPTION` for a time in the future.
 */
export async function rewindBackup(
  backup: string,
  to: PointInTime,
  options: RewindOptions & TailOptions = {},
): Promise<Rewound> {
  const bag = checkCallOptions(options, [...callKeys, 'name', 'withoutTails'])
  const [name, withoutTails] = [nameOption(bag['name']), withoutTailsIn(bag)]
  const call = { signal: options.signal, timeoutMs: options.timeoutMs }
  return usingArchive('rewindBackup()', backup, call, async (archive, { place }) => {
    const { chain, replica, upToMs } = intact(
      await loadAt(archive, pastTime(to, 'to', 'rewind to')),
    )
    if (!withoutTails) await refuseChangedTails(replica, place, call)
    const { id, generation } = chain
    await replaceHead(archive, name, {
      id,
      generation,
      end: replica.end,
      upToMs,
      runCount: 0,
      logBytes: 0,
    })
    return { upTo: new Date(upToMs), zxid: replica.end.last }
  })
}

/**
 * Does the same as `rewindBackup` with an empty tree, so that the service starts afresh. Fencing tokens still rise.
 * Rejects with `BAD_BACKUP` if no service has used `backup`.
 */
export async function resetBackup(backup: string, options: RewindOptions = {}): Promise<void> {
  const name = nameOption(checkCallOptions(options, [...callKeys, 'name'])['name'])
  const call = { signal: options.signal, timeoutMs: options.timeoutMs }
  return usingArchive('resetBackup()', backup, call, async (archive) => {
    await replaceHead(archive, name, ({ generation, chain }) => {
      const [last, upToMs] = [chain?.end.last ?? makeZxid(1, 1), Math.floor(machineClock.wallMs())]
      const start = { end: { last, crc: 0 }, generation: generation + 1, upToMs }
      return archive.uploadSnapshot(backupOfZnodes(systemRecords(), last, upToMs), start)
    })
  })
}

export function nameOption(name: unknown): string | undefined {
  if (name === undefined || typeof name === 'string') return name
  throw badOption('name', name, 'expected the name of an ensemble')
}

function timeOption(time: unknown, name: string): number {
  const ms = isPointInTime(time) ? epochMsOf(time) : NaN
  if (!Number.isNaN(ms)) return ms
  throw badOption(name, time, 'expected a Date, or a Temporal.Instant or ZonedDateTime')
}

/** A rewind to the future would undo nothing, but stop the service. */
export function pastTime(time: unknown, name: string, action: string): number {
  const [timeMs, nowMs] = [timeOption(time, name), machineClock.wallMs()]
  if (timeMs <= nowMs + maxClockSkewMs) return timeMs
  throw new CoordinationError(
    'BAD_OPTION',
    `cannot ${action} ${new Date(timeMs).toISOString()}, which is in the future: it is ${new Date(nowMs).toISOString()} now. End a time in UTC with Z`,
  )
}

/** Reads the head. It is `null` if it is missing or corrupt. */
export async function findHead(
  archive: Archive,
): Promise<{ readonly head: Head | null; readonly version: string | null }> {
  try {
    const reading = await archive.withTail(await archive.readHead())
    return reading.head === null ? { head: null, version: null } : reading
  } catch (error) {
    if (error instanceof CorruptHead) return { head: null, version: error.version }
    throw error
  }
}

/** Loads the data of a time from the last chain of the history that had begun by then. */
export async function loadAt(archive: Archive, atMs: number): Promise<LoadedChain> {
  const { head } = await findHead(archive)
  const history = archive.history(head, atMs)
  for await (const chain of history) {
    const { value: previous } = await history.next()
    if (previous && isOvertaken(chain, previous)) {
      const longer = await tryLoad(archive, previous, { upToMs: atMs })
      if (typeof longer !== 'string' && longer.damage === null) return longer
      if (typeof longer !== 'string') longer.replica.tree.discard()
    }
    const loaded = await tryLoad(archive, chain, { upToMs: atMs })
    if (typeof loaded !== 'string')
      return atMs > loaded.upToMs ? loaded : { ...loaded, damage: null }
    throw new CoordinationError(
      'BAD_BACKUP',
      `${loaded}: choose a time before ${new Date(chain.fromMs).toISOString()}`,
    )
  }
  let why = 'it has no data'
  for await (const { fromMs } of archive.history(head))
    why = `its oldest data is from ${new Date(fromMs).toISOString()}: choose a later time`
  throw new CoordinationError('BAD_BACKUP', why)
}

/** Throws `BAD_BACKUP` if the data ends early, because an object is damaged. */
export function intact(loaded: LoadedChain): LoadedChain {
  if (loaded.damage === null) return loaded
  throw new CoordinationError(
    'BAD_BACKUP',
    `${loaded.damage}: choose a time up to ${new Date(loaded.upToMs).toISOString()}`,
  )
}

/** Data that is not from the archive's own history. It may also go into an empty archive. */
interface Import {
  readonly service: number
  /** Returns the head to continue from. Throws if the data must not replace that of `head`. */
  readonly prepare: (head: Head) => Head
}

/**
 * Writes the head of the next generation. Repeats that if a leader renews the head meanwhile. `source` is a chain of the
 * history, or uploads a new one, whose start is returned.
 */
export async function replaceHead(
  archive: Archive,
  name: string | undefined,
  source: Chain | ((head: Head) => Promise<Chain>),
  imported?: Import,
): Promise<ChainStart | undefined> {
  const operatorId = systemEntropy.seed() + 1
  let chain: Chain | undefined
  let start: ChainStart | undefined
  let ahead: readonly StoredChain[] | undefined
  let replaced: Head | undefined
  for (;;) {
    const found = await findHead(archive)
    // A conflict can be a retry that has met its own write.
    if (found.head?.lineage.includes(operatorId) === true) break
    if (!imported && found.version === null && !(await archive.hasChains()))
      throw new CoordinationError('BAD_BACKUP', 'it has no data: check the prefix')
    const current = found.head ?? (await guessHead(archive, imported?.service))
    const head = imported?.prepare(current) ?? current
    // Only once, because each request between the read and the write of the head makes a conflict more likely.
    ahead ??= await chainsAheadOf(archive, current)
    chain ??= typeof source === 'function' ? await source(head) : source
    replaced = current
    if (chain !== source) start = planStart(current, chain, Math.floor(machineClock.wallMs()))
    const starts = nextStarts(current, ahead, start ? [start] : [])
    const next = { ...rewoundHead(head, chain, operatorId), name: name ?? head.name, starts }
    if ((await archive.writeHead(next, found.version)) !== null) break
  }
  return start && chain && replaced && followAppends(archive, replaced, chain, start)
}

/** An append leaves the head's version alone, so the last ones show only now. Moves the start of `chain` behind them. */
async function followAppends(
  archive: Archive,
  replaced: Head,
  chain: Chain,
  start: ChainStart,
): Promise<ChainStart> {
  const { head } = await archive.withTail({ head: replaced, version: '' })
  if (head === null || head.chain === replaced.chain) return start
  const later = planStart(head, chain, Math.floor(machineClock.wallMs()))
  for (;;) {
    const found = await archive.readHead()
    if (found.head === null) return start
    const starts = nextStarts(found.head, [], [later])
    const next = { ...found.head, counter: found.head.counter + 1, starts }
    if ((await archive.writeHead(next, found.version)) !== null) return later
  }
}

/** Lists the chains that have a later generation than the head. */
export async function chainsAheadOf(archive: Archive, head: Head): Promise<StoredChain[]> {
  const chains: StoredChain[] = []
  for await (const chain of archive.chains(({ generation }) => generation > head.generation))
    chains.push(chain)
  return chains
}

/** Returns a substitute for a head that is lost, which is at least as new as all chains. `fallback` is its service if no chain names one. */
export async function guessHead(archive: Archive, fallback?: number): Promise<Head> {
  const chains: { readonly generation: number; readonly last: Zxid }[] = []
  let service: number | undefined
  for await (const chain of archive.chains()) {
    const { generation, snapshot, runs } = chain
    chains.push({ generation, last: runs.at(-1)?.last ?? snapshot?.last ?? makeZxid(1, 1) })
    if (service !== undefined) continue
    const loaded = await tryLoad(archive, chain, { upTo: 0 })
    if (typeof loaded !== 'string')
      service = decodeMarker(loaded.replica.tree.get(markerPath)?.data)?.service
  }
  return {
    service: service ?? fallback ?? systemEntropy.seed(),
    name: null,
    // An earlier rewind may have begun a generation that has no chain yet.
    generation: 1 + Math.max(0, ...chains.map(({ generation }) => generation)),
    counter: 0,
    lineage: [],
    epoch: Math.max(0, ...chains.map(({ last }) => epochOf(last))),
    claimant: 0,
    sessionMs: chains.length === 0 ? 0 : unknownSessionMs,
    isClosed: chains.length === 0,
    chain: null,
    uploader: 0,
  }
}
