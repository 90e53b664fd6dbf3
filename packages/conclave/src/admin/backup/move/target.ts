/** What a move does with the new storage. During a rollout, a leader may have saved more there than at the former one. */
import { CoordinationError, type Head } from '@conclave/core/internal'
import { nextStarts, type Archive, type StoredChain } from '@conclave/storage'
import { chainsAheadOf } from '../history.ts'
import { upload, type Content } from './content.ts'
import { findHead, rewrite, type FoundHead } from './heads.ts'

export interface Move {
  /** The head of the former storage, with its tail. */
  readonly head: Head
  /** The labels of both. */
  readonly from: string
  readonly to: string
  /** True if this run of the command has written the target before. */
  readonly isSecondCopy: boolean
}

/** Either the target's own chain has all writes, or the uploaded one replaces it. `version` is that of the head before the upload. */
type Plan = 'keep' | { readonly version: string | null; readonly ahead: readonly StoredChain[] }

/** Refuses a wrong target, and uploads the data if the target lacks it. */
export async function prepareTarget(
  archive: Archive,
  move: Move,
  content: Content,
): Promise<Plan | 'done'> {
  const found = await archive.withTail(await archive.readHead())
  const { head } = found
  if (head?.service === move.head.service && isCompleted(head, move)) {
    if (move.isSecondCopy || head.epoch <= move.head.epoch) return 'done'
  }
  refuseWrongTarget(head, move)
  await archive.checkConditionalWrites()
  if (head !== null && isInMove(head) && (await leadOf(archive, head, move)) >= 0) return 'keep'
  const ahead = head === null ? [] : await chainsAheadOf(archive, head)
  await upload(archive, content)
  return { version: head === null ? null : found.version, ahead }
}

/** Writes the head of the copy, which is complete only if the former one is sealed. */
export async function writeCopy(archive: Archive, move: Move, plan: Plan): Promise<void> {
  if (plan === 'keep') return keepChain(archive, move)
  // A casting vote belongs to one head (U13).
  const next = { ...withoutRoute(move.head), ...marksOf(move), pairing: undefined }
  const version =
    plan.version === null
      ? await archive.writeHead(next, null)
      : await replaceChain(archive, move, next, plan)
  if (version !== null) return
  await refuseSameStorage(archive, move)
  throw new CoordinationError('BAD_BACKUP', 'its head has changed during the copy: try again')
}

async function replaceChain(
  archive: Archive,
  move: Move,
  next: Head,
  plan: Exclude<Plan, 'keep'>,
): Promise<string | null> {
  let found: FoundHead = await findHead(archive)
  if (found.version !== plan.version) return null
  if (isInMove(found.head)) {
    // An append does not change the version, so fence the appends before looking for them.
    const version = await rewrite(archive, found, found.head)
    const { head } = await archive.withTail(found)
    if (version === null || head === null || (await leadOf(archive, head, move)) > 0) return null
    found = { head: { ...found.head, counter: found.head.counter + 1 }, version }
  }
  const ahead = plan.ahead.filter(({ id }) => id !== next.chain?.id)
  const starts = nextStarts(found.head, ahead, next.starts ?? [])
  return rewrite(archive, found, { ...next, starts })
}

/** The chain stays, so that an append in flight stays a part of its tail. The later leader describes the owner. */
async function keepChain(archive: Archive, move: Move): Promise<void> {
  for (;;) {
    const found = await findHead(archive)
    if (isCompleted(found.head, move)) return
    const own = (await archive.withTail(found)).head ?? found.head
    const lead = own.epoch - move.head.epoch
    const owner = lead > 0 || (lead === 0 && !move.head.isClosed) ? own : move.head
    const { chain, uploader, pairing, starts } = own
    const next = { ...withoutRoute(owner), chain, uploader, pairing, starts, ...marksOf(move) }
    if ((await rewrite(archive, found, next)) !== null) return
  }
}

/** The command vouches for the copy, so replicas with any URL of it join the running ones (U22). */
function withoutRoute(head: Head): Head {
  return { ...head, profile: head.profile && { ...head.profile, route: undefined } }
}

function marksOf({ head, from }: Move): Pick<Head, 'moves' | 'movedTo' | 'copiedFrom'> {
  const copiedFrom = head.movedTo?.isSealed === true ? undefined : from
  return { moves: (head.moves ?? 0) + 1, movedTo: undefined, copiedFrom }
}

function isInMove({ movedTo, copiedFrom }: Head): boolean {
  return movedTo !== undefined || copiedFrom !== undefined
}

/** Returns by how many moves the target is later than the former storage. */
function movesBetween(target: Head | null, { head }: Move): number {
  return (target?.moves ?? 0) - (head.moves ?? 0)
}

function isCompleted(target: Head, move: Move): boolean {
  return move.head.movedTo !== undefined && !isInMove(target) && movesBetween(target, move) === 1
}

/** Returns a number above 0 if the target has later writes, and below 0 if it lacks some. Both have a part of the same log. */
async function leadOf(archive: Archive, target: Head, { head }: Move): Promise<number> {
  if (target.chain === null || !(await archive.isComplete(target.chain))) return -1
  return target.generation - head.generation || target.chain.end.last - (head.chain?.end.last ?? 0)
}

/** Lets a service return to a place that it has left, and an operator repeat a move or call it off. */
function refuseWrongTarget(target: Head | null, move: Move): void {
  const { service, lineage, epoch, counter, movedTo, copiedFrom } = move.head
  const refuse = (why: string): never => {
    throw new CoordinationError('BAD_BACKUP', why)
  }
  if (target !== null && target.service !== service)
    refuse('another service uses it: choose another prefix')
  const moves = movesBetween(target, move)
  const isCopy = moves === 1 && target?.copiedFrom !== undefined
  if (isCopy || (moves === -1 && target?.movedTo !== undefined)) return
  if (movedTo !== undefined && movedTo.label !== move.to)
    refuse(`${move.from} has been moved to ${movedTo.label}: move on from there`)
  if (copiedFrom !== undefined)
    refuse(`${move.from} is an incomplete copy of ${copiedFrom}: finish that move, or move back`)
  if (target === null || (moves < 0 && isInMove(target))) return
  const isAncestor = target.lineage.slice(-1).every((owner) => lineage.includes(owner))
  const lead = target.epoch - epoch || target.counter - counter
  if (moves > 0 || !isAncestor || lead > 0)
    refuse(
      'the service has already continued there: check the order of the URLs, or choose another prefix',
    )
}

/** Two URLs can lead to one head, which then says that it has moved to itself. */
async function refuseSameStorage(archive: Archive, { from, to }: Move): Promise<void> {
  let found = await findHead(archive)
  if (found.head.movedTo?.label !== to) return
  while ((await rewrite(archive, found, { ...found.head, movedTo: undefined })) === null)
    found = await findHead(archive)
  throw new CoordinationError(
    'BAD_BACKUP',
    `it is the same storage as ${from}, so there is nothing to copy: roll out the new URL`,
  )
}
