/**
 * Creates, opens and seals the znodes of one topic. The root holds a JSON header. Its children are *segments*, and
 * their children are batches of messages. *Sealing* a segment bumps its version, which stops further appends.
 *
 * Invariants: only the newest segment has version 0, and each batch is written with a check of that version. So a
 * sealed segment never changes its batches, and the order of (segment, batch) is the order of the commits.
 */
import { CoordinationError, type Session, type Stat } from '@conclave/core'
import { parentOf } from '@conclave/core/internal'
import { isRecord } from '@conclave/runtime'
import { codeOf, ignoring } from '../support/error-codes.ts'
import { ensureZnode, isConflict, retry, type Dependencies } from '../support/writes/retry.ts'
import { maxTopics } from './limits.ts'
import {
  positionOf,
  segmentPath,
  startOf,
  withBatch,
  type Position,
  type SegmentId,
} from './position.ts'
import { drawSkip, mayHaveLostEnd } from './skips.ts'

/** How much of a topic is kept. */
export interface Retention {
  readonly maxAgeMs: number
  readonly maxBytes: number
}

export const defaultRetention: Retention = { maxAgeMs: 10 * 60_000, maxBytes: 32 * 1024 * 1024 }

/** The data of a topic's root, as JSON. */
export interface Header extends Retention {
  readonly incarnation: string
  /** The oldest segment that retention has not deleted. */
  readonly first: number
  /** The position after the last batch that retention has deleted. A subscriber at that position has missed nothing. */
  readonly sweptTo: readonly [segment: number, batch: number]
}

/** The codes of writes that an ACL or a limit forbids. */
const refusals = ['NO_AUTH', 'QUOTA_EXCEEDED', 'LIMIT_EXCEEDED']

/** A topic as it was read. */
export interface Root {
  /** `undefined` if the znode has other data. */
  readonly header: Header | undefined
  readonly stat: Stat
  /**
   * The segments, oldest first. Any of another incarnation are leftovers of a topic that was partly deleted by hand.
   */
  readonly segments: readonly SegmentId[]
}

/** A topic that exists. */
export interface OpenTopic {
  readonly header: Header
  /** The position of the next batch. */
  readonly end: Position
}

/** What `openTopic` writes to the root. */
export interface Opening {
  /** Overwrites the stored retention. */
  readonly retention?: Partial<Retention> | undefined
  /** The retention to use if the topic has to be created. */
  readonly initial?: Partial<Retention> | undefined
  /** Keeps an empty topic from being deleted as unused. */
  readonly isTouching?: boolean | undefined
  /** True for a subscriber, which can read the topic even if its maintenance writes are refused. */
  readonly isReading?: boolean | undefined
}

export async function readRoot(session: Session, path: string): Promise<Root | undefined> {
  try {
    const [{ data, stat }, names] = await Promise.all([session.get(path), session.children(path)])
    return { header: headerOf(data), stat, segments: names.flatMap((one) => positionOf(one) ?? []) }
  } catch (error) {
    if (codeOf(error) === 'NO_NODE') return undefined
    throw error
  }
}

/** Returns the number of batches that were ever written to a segment. `cversion` counts creates and deletes. */
export function batchCountOf({ cversion, numChildren }: Stat): number {
  return (cversion + numChildren) / 2
}

export function isSealed(segment: Stat): boolean {
  return segment.version > 0
}

/**
 * Finds the end of a topic, and creates the topic if necessary. Rejects with `LIMIT_EXCEEDED` if there are too many
 * topics.
 */
export async function openTopic(
  dependencies: Dependencies,
  path: string,
  opening: Opening,
): Promise<OpenTopic> {
  const attempt = (): Promise<OpenTopic | undefined> => tryOpen(dependencies, path, opening)
  for (;;) {
    const opened = await retry(dependencies, attempt, { onConflict: 'retry' })
    if (opened !== undefined) return opened
  }
}

/**
 * Seals a segment, and creates the next. Returns the new start position, or `undefined` if the segment was already
 * sealed or deleted.
 */
export async function seal(
  dependencies: Dependencies,
  path: string,
  id: SegmentId,
): Promise<Position | undefined> {
  const stat = await retry(dependencies, () => dependencies.session.exists(segmentPath(path, id)))
  // After a disaster recovery, jump over the segment numbers that lost messages may have used.
  const skips = stat !== undefined && (await mayHaveLostEnd(dependencies, stat))
  const start = startOf(id, id.segment + (skips ? drawSkip(dependencies) : 1))
  const next = segmentPath(path, start)
  try {
    await retry(dependencies, () =>
      dependencies.session.txn().set(segmentPath(path, id), '', 0).create(next).commit(),
    )
    return start
  } catch (error) {
    if (isConflict(error)) return undefined
    throw error
  }
}

/**
 * Makes one attempt to open the topic. Starts a new *incarnation* (a fresh id and an empty segment) if the topic is
 * missing or damaged. Returns `undefined` if the topic must be read again.
 */
async function tryOpen(
  dependencies: Dependencies,
  path: string,
  { retention, initial = retention, isTouching = false, isReading = false }: Opening,
): Promise<OpenTopic | undefined> {
  const { session } = dependencies
  const root = await readRoot(session, path)
  const own = root?.segments.filter((one) => one.incarnation === root.header?.incarnation) ?? []
  const newest = own.at(-1)
  if (root?.header === undefined || newest === undefined) {
    return begin(dependencies, path, root, initial)
  }
  const segment = await session.exists(segmentPath(path, newest))
  if (segment === undefined) return undefined
  if (isSealed(segment)) {
    // Sealing creates the next segment atomically. If the root's children are unchanged, that segment was deleted by
    // hand.
    const isBroken = (await session.exists(path))?.pzxid === root.stat.pzxid
    return isBroken ? begin(dependencies, path, root, initial) : undefined
  }
  const header = { ...root.header, ...retention }
  const text = JSON.stringify(header)
  const changesRetention = text !== JSON.stringify(root.header)
  try {
    await sealLoaded(session, path, own.slice(0, -1))
    if (await mayHaveLostEnd(dependencies, segment)) {
      await seal(dependencies, path, newest)
      return undefined
    }
    if (changesRetention || (isTouching && segment.numChildren === 0))
      await session.set(path, text, { version: root.stat.version })
  } catch (error) {
    // The next publisher makes the same writes before it appends.
    if (!isReading || changesRetention || !refusals.includes(codeOf(error) ?? '')) throw error
  }
  return { header, end: withBatch(newest, batchCountOf(segment)) }
}

/** Reseals the older segments after a load from a dump, which resets their versions. */
async function sealLoaded(
  session: Session,
  path: string,
  older: readonly SegmentId[],
): Promise<void> {
  const oldest = older[0] && (await session.exists(segmentPath(path, older[0])))
  if (oldest === undefined || isSealed(oldest)) return
  // The oldest segment is sealed last, because its version tells the next process that all are sealed.
  for (const id of older.toReversed()) {
    await session.set(segmentPath(path, id), '', { version: 0 }).catch(ignoring('BAD_VERSION'))
  }
}

/** Creates the topic with a new incarnation id. `root` is what remains of an earlier incarnation, if anything. */
async function begin(
  dependencies: Dependencies,
  path: string,
  root: Root | undefined,
  retention: Partial<Retention> | undefined,
): Promise<OpenTopic> {
  const { session, entropy } = dependencies
  if (root === undefined) await prepareParent(dependencies, path)
  const incarnation = entropy.id().slice(-12)
  const header: Header = {
    ...(root?.header ?? defaultRetention),
    ...retention,
    incarnation,
    first: 0,
    sweptTo: [0, 0],
  }
  const end = startOf(header, 0)
  const txn = session.txn()
  if (root === undefined) txn.create(path, JSON.stringify(header))
  else txn.set(path, JSON.stringify(header), root.stat.version)
  await txn.create(segmentPath(path, end)).commit()
  return { header, end }
}

async function prepareParent(dependencies: Dependencies, path: string): Promise<void> {
  const parent = await dependencies.session.exists(parentOf(path))
  if (parent === undefined) await ensureZnode(dependencies, parentOf(path))
  else if (parent.numChildren >= maxTopics) {
    const message = `topic ${path} cannot be made: the app has ${String(parent.numChildren)} topics, and the limit is ${String(maxTopics)}; use fewer topics, and put the key into the message`
    throw new CoordinationError('LIMIT_EXCEEDED', message, { path })
  }
}

export function headerOf(data: Uint8Array): Header | undefined {
  let header: unknown
  try {
    header = JSON.parse(Buffer.from(data).toString())
  } catch {
    return undefined
  }
  const isValid =
    isRecord(header) &&
    /^[\da-f]{12}$/.test(String(header['incarnation'])) &&
    Array.isArray(header['sweptTo']) &&
    [header['maxAgeMs'], header['maxBytes'], header['first']].every(Number.isSafeInteger)
  return isValid ? (header as Header) : undefined
}
