/**
 * Prepares another bucket or database for a service, so that a rollout to its URL continues the service. The core's
 * formation/archive/head/move.ts has the rules (U21), and history.ts the operations on one place.
 *
 * The new head names the running members, so new replicas join them. The first of those that leads then completes the copy.
 */
import type { Call } from '@conclave/core'
import { badOption, callKeys, checkCallOptions, machineClock } from '@conclave/runtime'
import type { Archive } from '@conclave/storage'
import { endpointOf } from '../../../archive/url/archive-options.ts'
import { locationOf, usingArchive } from '../../../archive/using-archive.ts'
import { withoutTailsIn, type TailOptions } from '../omitted-jobs.ts'
import { markAsMoved, readSource, refuseTails, sealIfEnded } from './source.ts'
import { prepareTarget, writeCopy } from './target.ts'

/** One of the two storages. */
interface Side {
  readonly label: string
  readonly use: <T>(work: (archive: Archive) => Promise<T>) => Promise<T>
}

/**
 * Copies the current data of a service, and the addresses of its replicas, from the URL `from` to the URL `to`. Replicas that
 * start with `to` then join the running ones, so this is no way to make a copy for tests. From then on, no replica restores
 * the data at `from`. If the service ends before a replica with `to` has led it, call this again.
 *
 * Takes up to 30 s to learn whether the service runs, and needs the memory of the data. Rejects with `BAD_BACKUP` if
 * `from` has no complete and current data, or if `to` has anything but an earlier state of the same service. Rejects with
 * `NOT_EMPTY` while jobs wait in the tail of a queue.
 */
export async function moveBackup(
  from: string,
  to: string,
  options: Call & TailOptions = {},
): Promise<void> {
  const withoutTails = withoutTailsIn(checkCallOptions(options, [...callKeys, 'withoutTails']))
  const [{ signal, timeoutMs }, begunMs] = [options, machineClock.nowMs()]
  const rest = (): Call => ({
    signal,
    timeoutMs: timeoutMs && Math.max(1, Math.ceil(begunMs + timeoutMs - machineClock.nowMs())),
  })
  const sideOf = (url: string): Side => ({
    label: labelOf(url),
    use: (work) => usingArchive('moveBackup()', url, rest(), work),
  })
  const [source, target] = [sideOf(from), sideOf(to)]
  if (source.label === target.label)
    throw badOption('to', target.label, 'expected another URL than the one to move from')
  const checksTails = !withoutTails && locationOf(from).place.type === 'postgres'
  if (checksTails) await source.use(refuseTails)
  const isComplete = await copy(source, target, { isSecondCopy: false, checksTails })
  if (!isComplete && (await source.use(sealIfEnded)))
    await copy(source, target, { isSecondCopy: true, checksTails: false })
}

/** Returns true if the copy is complete. A failure before the last two writes leaves the service as it was. */
async function copy(
  source: Side,
  target: Side,
  { isSecondCopy, checksTails }: { isSecondCopy: boolean; checksTails: boolean },
): Promise<boolean> {
  const content = await source.use(readSource)
  const move = { head: content.head, from: source.label, to: target.label, isSecondCopy }
  const plan = await target.use((archive) => prepareTarget(archive, move, content))
  if (plan === 'done') return true
  // A tail can open until the head is marked.
  if (checksTails) await source.use(refuseTails)
  await source.use((archive) => markAsMoved(archive, target.label))
  await target.use((archive) => writeCopy(archive, move, plan))
  return content.head.movedTo?.isSealed === true
}

/** Two vendors may have a bucket of the same name. */
function labelOf(url: string): string {
  const { label, place } = locationOf(url)
  const endpoint = endpointOf(place) ?? ''
  const host = URL.canParse(endpoint) ? new URL(endpoint).host : ''
  return host === '' ? label : `${label} at ${host}`
}
