/**
 * Prepares another bucket or database for a service, so that a rollout to its URL continues the service. history.ts has the
 * operations on one place.
 *
 * The new head names the running members, so new replicas join them. The first of those that leads then continues the chain.
 */
import type { Call } from '@conclave/core'
import { CoordinationError, messageOf, type Head } from '@conclave/core/internal'
import { machineClock, warn } from '@conclave/runtime'
import {
  batchesOf,
  getBatch,
  nextStarts,
  runsUpTo,
  type Archive,
  type ObjectStore,
  type StoredObject,
} from '@conclave/storage'
import { leaveMoveNote, removeMoveNote } from '../../archive/move-note.ts'
import { originOf } from '../../archive/origin.ts'
import { resolveCall } from '../../options/options.ts'
import { chainsAheadOf } from './history.ts'
import { usingArchive } from './using-archive.ts'

interface Content {
  readonly head: Head
  /** The runs in their order, and then the parts of the snapshot. */
  readonly objects: readonly StoredObject[]
  readonly contents: ReadonlyMap<string, Uint8Array>
}

const what = 'moveBackup()'
const maxParallelRequests = 4

/**
 * Copies the current data of a service, and the addresses of its replicas, from the URL `from` to the URL `to`. Replicas that
 * start with `to` then join the running ones, so this is no way to make a copy for tests. At `from` it only leaves a note,
 * which makes replicas that start there warn. Needs the memory of the compressed data. Rejects with `BAD_BACKUP` if `from` has no
 * complete and current data, or if `to` has anything but an earlier state of the same service.
 */
export async function moveBackup(from: string, to: string, call?: Call): Promise<void> {
  const [{ signal, timeoutMs }, begunMs] = [resolveCall(call), machineClock.nowMs()]
  const rest = (): Call => ({
    signal,
    timeoutMs: timeoutMs && Math.max(1, Math.ceil(begunMs + timeoutMs - machineClock.nowMs())),
  })
  // The move works without the notes, for example with credentials that may only read `from`.
  const orWarn = (flaw: string) => (error: unknown) => {
    if (signal?.aborted === true) throw error
    warn(
      'CONCLAVE_SERVICE_MOVED',
      `the data is copied, but ${flaw}. The cause: ${messageOf(error)}`,
    )
  }
  const [content, origin] = await usingArchive(
    what,
    from,
    call,
    async (archive, location) => [await read(archive), originOf(location)] as const,
  )
  const target = await usingArchive(what, to, rest(), async (archive, location) => {
    await write(archive, content)
    await removeMoveNote(archive).catch(
      orWarn('the new URL may still have the note of an earlier move'),
    )
    return location
  })
  if (originOf(target) === origin) return
  await usingArchive(what, from, rest(), (archive) =>
    leaveMoveNote(archive, target, new Date(machineClock.wallMs())),
  ).catch(orWarn('a replica that starts with the old URL will not warn of the move'))
}

async function read(archive: Archive): Promise<Content> {
  const reading = await archive.withTail(await archive.readHead())
  if (!reading.head?.chain)
    throw new CoordinationError('BAD_BACKUP', 'it has no data: check the prefix')
  const { head, inherited } = reading
  const { chain } = reading.head
  // Such a head names no members (U16), so new replicas would continue the service beside the running ones.
  if (inherited !== undefined && !head.isClosed)
    throw new CoordinationError(
      'BAD_BACKUP',
      'the service has not written to it since it was restarted, restored or copied: wait 10 s, or start a replica with this URL first',
    )
  const incomplete = (): Error =>
    new CoordinationError(
      'BAD_BACKUP',
      'objects of its current data are missing: wait until the service has uploaded them again',
    )
  const stored = await archive.chain(chain.id)
  if (!stored?.snapshot || !(await archive.isComplete(chain))) throw incomplete()
  const objects = [...runsUpTo(stored, chain.end.last), ...stored.snapshot.parts]
  const contents = new Map<string, Uint8Array>()
  const { place } = archive
  await inParallel(batchesOf(objects, place.getAll !== undefined), async (batch) => {
    const found = await getBatch(place, batch)
    for (const [at, key] of batch.keys.entries()) {
      if (!found[at]) throw incomplete()
      contents.set(key, found[at])
    }
  })
  return { head, objects, contents }
}

async function write(archive: Archive, { head, objects, contents }: Content): Promise<void> {
  const found = await archive.readHead()
  if (found.head !== null) refuseUnlessEarlier(found.head, head)
  await archive.checkConditionalWrites()
  const ahead = found.head === null ? [] : await chainsAheadOf(archive, found.head)
  // Until the head follows, these make a new replica wait instead of starting empty.
  // The last part of the snapshot makes the chain a part of the history, so it waits for all others.
  for (const some of [objects.slice(0, -1), objects.slice(-1)])
    await upload(archive.place, some, contents)
  const starts = found.head
    ? nextStarts(
        found.head,
        ahead.filter(({ id }) => id !== head.chain?.id),
        head.starts ?? [],
      )
    : head.starts
  // A casting vote belongs to one head (U13).
  const next = { ...head, pairing: undefined, starts }
  if ((await archive.writeHead(next, found.head === null ? null : found.version)) === null)
    throw new CoordinationError(
      'BAD_BACKUP',
      'its head has changed during the copy: stop the replicas that use it, and try again',
    )
}

/** Lets a service return to a place that it has left, and an operator repeat the copy. */
function refuseUnlessEarlier(found: Head, head: Head): void {
  if (found.service !== head.service)
    throw new CoordinationError('BAD_BACKUP', 'another service uses it: choose another prefix')
  const isAncestor = found.lineage.slice(-1).every((owner) => head.lineage.includes(owner))
  const ahead = found.epoch - head.epoch || found.counter - head.counter
  if (!isAncestor || ahead > 0)
    throw new CoordinationError(
      'BAD_BACKUP',
      'the service has already continued there: check the order of the URLs, or choose another prefix',
    )
}

function upload(
  place: ObjectStore,
  objects: readonly StoredObject[],
  contents: Content['contents'],
): Promise<void> {
  return inParallel(batchesOf(objects, place.putAll !== undefined), async ({ keys }) => {
    const batch = new Map(keys.map((key) => [key, contents.get(key) as Uint8Array]))
    // An array of parameters travels as hex, which would double a large object.
    if (place.putAll && batch.size > 1) await place.putAll(batch)
    else for (const [key, bytes] of batch) await place.put(key, bytes)
  })
}

async function inParallel<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < items.length; at += maxParallelRequests)
    await Promise.all(items.slice(at, at + maxParallelRequests).map(work))
}
